# SPDX-License-Identifier: GPL-2.0-or-later
"""apphbd's entry point: reads apphbd.cf, opens the watchdog, and runs the core in apphbd's loop."""

from __future__ import annotations

import os
import sys

from msgspec.structs import replace

from ha.apphbd.core.machine import build
from ha.apphbd.io import failure_file, in_force, lease_file, stop_notice
from ha.apphbd.io.beats import inherited_line
from ha.apphbd.io.loop import Loop, boot_time_ms
from ha.apphbd.io.realtime import PRIORITY, lock_memory, stop_collecting, take_priority
from ha.apphbd.io.rmd import Rmd, Takeover, short_lives, take_stall_timeout_ms
from ha.apphbd.io.settings import read_settings
from ha.apphbd.io.stderr import to_stderr
from ha.apphbd.io.watchdog import Watchdog, WatchdogError
from ha.apphbd.io.watchdog_check import allows_fakes, check_device
from ha.apphbd.model import Settings, driver
from ha.apphbd.msg import ClientEvent
from ha.lib.directives import ConfigError
from ha.lib.sbd.settings import refuse_shared_watchdog
from ha.rmd.msg import PAIR_VARIABLE
from ha.root import Root

EXIT_CONFIG = 78  # sysexits.h: EX_CONFIG
EXIT_DEVICE = 71  # EX_OSERR


def main(root: Root) -> int:
    pair = os.environ.get(PAIR_VARIABLE, "")
    stall_timeout_ms = take_stall_timeout_ms()
    try:
        settings = choose_settings(root, pair)
        rmd = Rmd.from_environment()
    except ConfigError as error:
        print(error, file=sys.stderr)
        return EXIT_CONFIG
    except ProcessLookupError as error:
        # rmd died while it was starting apphbd, so take over at once.
        raise Takeover("it died while starting apphbd", short_lives() + 1) from error
    try:
        watchdog = Watchdog(settings, fakes_allowed=allows_fakes(root)) if settings.watchdog_device else None
    except WatchdogError as error:
        print(error, file=sys.stderr)
        return EXIT_DEVICE
    in_force.keep(root, in_force.InForce(pair, settings, watchdog.driver if watchdog else None))
    stop_notice.keep(root, None)
    try:
        lease_until = lease_file.load(root)
    except lease_file.LeaseFileError as error:
        # A lease of unknown length counts as expired: crmd renews it, or the watchdog fires.
        print(error, file=sys.stderr)
        lease_until = boot_time_ms()
    machine = build(
        rmd_pid=rmd.pid if rmd else None,
        watchdog_interval_ms=driver.feed_interval_ms(settings, watchdog.driver) if watchdog else None,
        watchdog_timeout_ms=watchdog.driver.timeout_ms if watchdog else 0,
        watchdog_stops_on_close=watchdog is not None and watchdog.driver.stops_on_close,
        short_lives=short_lives(),
        lease_until=lease_until,
        failure=former_failure(root),
        stall_timeout_ms=stall_timeout_ms,
    )
    loop = Loop(machine, root=root, line=inherited_line(), rmd=rmd, watchdog=watchdog)
    if settings.realtime:
        stop_collecting()
    for warning in (*settings.warnings, *(take_priority(PRIORITY) if settings.realtime else [])):
        loop.note("info", warning)
    if watchdog is not None:
        loop.note("info", watchdog.identity())
        for concern in driver.concerns(settings, watchdog.driver):
            loop.note("warning", f"{concern.what}; {concern.remedy}")
        if reasons := watchdog.boot_reasons():
            loop.note(
                "warning",
                f"watchdog {watchdog.device} reports the cause of the machine's last reset: {', '.join(reasons)}",
            )
    loop.begin()
    for warning in lock_memory() if settings.realtime else []:
        loop.note("info", warning)
    status = loop.run()
    in_force.keep(root, None)
    if watchdog and (notice := driver.stop_notice(watchdog.device, watchdog.driver, disarmed=watchdog.is_disarmed)):
        to_stderr(f"warning: {notice.text}\n")
        stop_notice.keep(root, notice)
    return status


def former_failure(root: Root) -> ClientEvent | None:
    """Return the saved failure for which the node must still be reset, or None.

    An unreadable record is ignored. It may be from an earlier boot, and would then reset the node at every start.
    """
    try:
        return failure_file.load(root)
    except failure_file.FailureFileError as error:
        print(f"ignoring the record of a failed application: {error}", file=sys.stderr)
        return None


def choose_settings(root: Root, pair: str) -> Settings:
    """Return the configured settings. Raises ConfigError.

    If apphbd is restarting and the files are now invalid or name another watchdog, return the previous apphbd's
    settings, so that the running watchdog is still fed.
    """
    former = in_force.load(root)
    if former is None or former.pair != pair:
        return _unshared_settings(root)
    try:
        settings = _unshared_settings(root)
        check_device(former.settings, settings)
    except ConfigError as error:
        return replace(former.settings, warnings=(f"keeping the settings of the previous apphbd: {error}",))
    return settings


def _unshared_settings(root: Root) -> Settings:
    settings = read_settings(root)
    refuse_shared_watchdog(root, settings.watchdog_device)
    return settings

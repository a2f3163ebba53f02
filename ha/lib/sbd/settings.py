# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads sbd's configuration file, and checks that sbd and apphbd do not use the same watchdog device.

Source: sbd(8) of sbd 1.5.2. Options in SBD_OPTS override the variables.
"""

from __future__ import annotations

import getopt
import os
from collections.abc import Mapping

from msgspec import Struct

from ha.lib.directives import TRUE_WORDS
from ha.lib.environment.files import read_file, sbd_file
from ha.lib.saved_text import ConfigError
from ha.root import Root

PROGRAM = "/usr/sbin/sbd"
DEFAULT_WATCHDOG = "/dev/watchdog"
"""sbd's default device, which is the kernel's alias for /dev/watchdog0."""
DEFAULT_TIMEOUT = "5"
DEFAULT_IO_TIMEOUT = "3"
_OPTIONS = "czC:DPRTWZhvw:d:n:p:1:2:3:4:5:t:I:F:S:s:r:"


class SbdSettings(Struct, frozen=True):
    """The settings with which sbd would start."""

    source: str
    disks: tuple[str, ...]
    watchdog: str
    """The device that sbd opens; "" if it runs without one."""
    follows_pacemaker: bool
    syncs_startup: bool
    timeout: str
    """The watchdog's timeout as it is written, in Pacemaker's syntax. A disk's header overrides it."""
    io_timeout: str = DEFAULT_IO_TIMEOUT
    """The option -I as it is written, in seconds."""
    follows_corosync: bool = False
    needs_cluster: bool = False
    """The option -z: the disks alone no longer suffice once sbd has found the cluster healthy."""


def read_sbd_settings(root: Root) -> SbdSettings | None:
    """Return sbd's settings, or None if sbd is not installed or has no disk. Raises ConfigError."""
    settings = read_settings_file(root)
    return settings if settings is not None and settings.disks else None


def read_settings_file(root: Root) -> SbdSettings | None:
    """Return sbd's settings with or without a disk, or None if sbd is not installed. Raises ConfigError."""
    if not root.prefix and not os.path.exists(PROGRAM):
        return None  # a removed package leaves its file behind
    path = sbd_file(root)
    if path is None:
        return None
    return _settings_of({each.name: each.value.strip() for each in read_file(path).assignments}, str(path))


def _settings_of(values: Mapping[str, str], source: str) -> SbdSettings:
    """Interpret the variables of sbd's file. Raises ConfigError."""
    try:
        options, _ = getopt.gnu_getopt(values.get("SBD_OPTS", "").split(), _OPTIONS)
    except getopt.GetoptError as error:
        raise ConfigError(f"{source}: invalid SBD_OPTS: {error}") from error

    def is_on(variable: str, flag: str = "") -> bool:
        count = sum(name == flag for name, _ in options)  # a flag that is given twice means "off"
        return count % 2 == 1 if count else (values.get(variable) or "yes").lower() in TRUE_WORDS

    disks = tuple(value for name, value in options if name == "-d") or split_disks(values.get("SBD_DEVICE", ""))
    watchdog = dict(options).get("-w") or values.get("SBD_WATCHDOG_DEV") or DEFAULT_WATCHDOG
    return SbdSettings(
        source=source,
        disks=disks,
        watchdog=watchdog if watchdog != os.devnull and is_on("SBD_WATCHDOG", "-W") else "",
        follows_pacemaker=is_on("SBD_PACEMAKER", "-P"),
        syncs_startup=is_on("SBD_SYNC_RESOURCE_STARTUP"),
        timeout=dict(options).get("-1") or values.get("SBD_WATCHDOG_TIMEOUT") or DEFAULT_TIMEOUT,
        io_timeout=dict(options).get("-I", DEFAULT_IO_TIMEOUT),
        follows_corosync=is_on("SBD_PACEMAKER", "-c"),
        needs_cluster="-z" in dict(options),
    )


def split_disks(text: str) -> tuple[str, ...]:
    """Return the paths of a list in the form of SBD_DEVICE."""
    return tuple(filter(None, (disk.strip() for disk in text.split(";"))))


def refuse_shared_watchdog(root: Root, device: str) -> None:
    """Raise ConfigError if sbd is configured to open `device`, the watchdog of apphbd ("" for none)."""
    sbd = read_sbd_settings(root) if device else None
    if sbd is not None and sbd.watchdog and canonical_watchdog(sbd.watchdog) == canonical_watchdog(device):
        raise ConfigError(
            f"watchdog {device} is claimed twice, by this node and by sbd ({sbd.source}), and only one process can "
            "open it. ",
            "To fence with sbd, remove watchdog_device from apphbd.cf and watchdog from ha.cf; "
            f"otherwise remove SBD_DEVICE from {sbd.source}",
        )


def canonical_watchdog(device: str) -> str:
    """Return the one path that stands for all names of a watchdog device."""
    path = os.path.realpath(device)
    return f"{path}0" if path == DEFAULT_WATCHDOG else path

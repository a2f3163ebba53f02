# SPDX-License-Identifier: GPL-2.0-or-later
"""The logd process: reads the log settings from ha.cf and logd.cf, and runs the core with its adapters."""

from __future__ import annotations

import os
import sys

from msgspec.structs import replace

from ha.directives import ConfigError
from ha.ipc import restrictions
from ha.logd.core import build
from ha.logd.io.collector import Collector
from ha.logd.io.outlets import File, Outlets, Syslog
from ha.logd.io.records import Records
from ha.logd.model import DEFAULT_FACILITY, Settings, Target, log_format, read_ha_cf, read_logd_cf
from ha.root import Root
from ha.shell import BeatTimes, run_worker
from ha.whole_file import config_text

FORMAT_VARIABLE = "HA_LOG_FORMAT"
"""An environment variable, text or json, that overrides the configuration files."""

SYSLOG_SOCKET = "/dev/log"
JOURNAL_SOCKET = "/run/systemd/journal/socket"

EXIT_CONFIG = 78  # sysexits.h: EX_CONFIG


def main(root: Root) -> int:
    try:
        settings = read_settings(root)
    except ConfigError as error:
        print(error, file=sys.stderr)
        return EXIT_CONFIG
    return run_worker(
        "logd",
        build(node=root.node_name(), pid=os.getpid(), settings=settings),
        root=root,
        adapters=[Records(), Outlets(targets(root, settings)), Collector()],
        beat=BeatTimes(),
    )


def check(root: Root) -> None:
    """Raise ConfigError if `main` could not start."""
    read_settings(root)


def targets(root: Root, settings: Settings) -> dict[Target, File | Syslog]:
    found: dict[Target, File | Syslog] = {}
    if settings.logfile:
        found["log"] = _file(root, settings.logfile, settings.mode)
    if settings.debugfile:
        found["debug"] = _file(root, settings.debugfile, settings.mode)
    if settings.facility:
        path = root.path(JOURNAL_SOCKET if settings.has_journal else SYSLOG_SOCKET)
        found["syslog"] = Syslog(path, may_be_absent=settings.is_facility_default)
    return found


def _file(root: Root, name: str, mode: int) -> File:
    """Return a log file. While ACLs are enabled, the log directory is closed, and a file outside it is private."""
    path = root.path(name)
    return File(path, mode, lambda: root.log_dir not in path.parents and restrictions.load(root) is not None)


def default_settings(root: Root) -> Settings:
    """Return the settings that apply where no file sets one. Only the machine's own node logs to syslog unasked."""
    syslog, journal = (os.path.realpath(root.path(path)) for path in (SYSLOG_SOCKET, JOURNAL_SOCKET))
    has_journal = os.path.exists(journal) and os.path.dirname(syslog) == os.path.dirname(journal)
    return Settings(facility="" if root.prefix else DEFAULT_FACILITY, is_facility_default=True, has_journal=has_journal)


def read_settings(root: Root) -> Settings:
    """Read ha.cf, logd.cf and HA_LOG_FORMAT, each overriding the one before. Raises ConfigError."""
    settings = read_ha_cf(config_text(root.ha_cf), str(root.ha_cf), default_settings(root))
    path = root.config_dir / "logd.cf"
    settings = read_logd_cf(config_text(path), str(path), settings)
    override = os.environ.get(FORMAT_VARIABLE)
    return settings if override is None else replace(settings, format=log_format(override, FORMAT_VARIABLE))

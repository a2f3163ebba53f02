# SPDX-License-Identifier: GPL-2.0-or-later
"""The logd process: runs the core with its adapters and the node's log settings."""

from __future__ import annotations

import os
import sys

from ha.ipc import restrictions
from ha.lib.directives import ConfigError
from ha.logd.core.logd import build
from ha.logd.io.collector import Collector
from ha.logd.io.outlets import File, Outlets, Syslog
from ha.logd.io.records import Records
from ha.logd.io.settings import JOURNAL_SOCKET, SYSLOG_SOCKET, read_settings
from ha.logd.model import Settings, Target
from ha.root import Root
from ha.shell.beats import BeatTimes
from ha.shell.worker import run_worker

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

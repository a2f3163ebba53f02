# SPDX-License-Identifier: GPL-2.0-or-later
"""Looks for the local sbd daemon and reads its disks' headers, in a thread. Gives fence_sbd its default disks."""

from __future__ import annotations

import re
from collections.abc import Mapping

from ha.lib.saved_text import ConfigError
from ha.lib.sbd.header import read_slot_name, read_timeouts_s
from ha.lib.sbd.settings import SbdSettings, read_sbd_settings
from ha.lib.sbd.watchers import find_daemon
from ha.root import Root
from ha.shell.loop import Loop
from ha.stonith.model.sbd import FENCE_SBD, FindSbdWatchers, SbdWatchers
from ha.stonith.model.sbd_lease import ReadSbdSetup, SbdSetup
from ha.stonith.model.sbd_slot import ReadSbdSlotName
from ha.stonith.model.sbd_timeout import ReadSbdMsgwait


class SbdAdapter:
    requests: tuple[type, ...] = (FindSbdWatchers, ReadSbdMsgwait, ReadSbdSetup, ReadSbdSlotName)

    def __init__(self, root: Root) -> None:
        self._root = root

    def open(self, loop: Loop) -> None:
        self._loop = loop

    def close(self) -> None:
        """Do nothing: the adapter holds nothing open."""

    def execute(self, operation: str, request: object) -> None:
        if isinstance(request, ReadSbdMsgwait):
            self._loop.in_thread(operation, msgwait_s, self._root, request.disks)
            return
        if isinstance(request, ReadSbdSetup):
            self._loop.in_thread(operation, read_setup, self._root, request.disks)
            return
        if isinstance(request, ReadSbdSlotName):
            self._loop.in_thread(operation, read_slot_name, self._root, request.slots)
            return
        assert isinstance(request, FindSbdWatchers), request
        self._loop.in_thread(operation, self._find, request)

    def _find(self, request: FindSbdWatchers) -> SbdWatchers:
        configured = _configured_disks(self._root) if request.with_configured else ()
        return SbdWatchers(find_daemon((*request.disks, *configured)), configured)


def msgwait_s(root: Root, disks: tuple[str, ...]) -> int:
    """Return msgwait of these disks, or else of those in sbd's configuration. Blocks. Raises OSError."""
    disks = disks or _configured_disks(root)
    if not disks:
        raise OSError("neither the device nor SBD_DEVICE names a disk")
    return read_timeouts_s(root, disks, "msgwait")[0]


def read_setup(root: Root, disks: tuple[str, ...]) -> SbdSetup:
    """Return what sbd's file and the headers of these disks set. Blocks. Raises OSError."""
    settings = _settings(root)
    if settings is None:
        raise OSError("sbd's file names no disk")
    if not re.fullmatch("[0-9]{1,9}", settings.io_timeout):
        raise OSError(f"{settings.source}: invalid -I {settings.io_timeout!r} in SBD_OPTS: expected seconds")
    watchdog_s, loop_s = read_timeouts_s(root, disks, "watchdog", "loop")
    return SbdSetup(watchdog_s, loop_s, int(settings.io_timeout), bool(settings.watchdog), settings.needs_cluster)


def default_disks(root: Root, agent: str, options: Mapping[str, str]) -> dict[str, str]:
    """Return the option `devices` for a fence_sbd that lacks it, from sbd's configuration. Raises OSError.

    The agent falls back to SBD_DEVICE only since fence-agents 4.17, and never to the disks in SBD_OPTS. With the option
    it writes to the disks for which the nodes have reported a watcher.
    """
    disks = _configured_disks(root) if agent == FENCE_SBD and not options.get("devices", "").strip() else ()
    return {"devices": ",".join(disks)} if disks else {}


def _configured_disks(root: Root) -> tuple[str, ...]:
    settings = _settings(root)
    return settings.disks if settings else ()


def _settings(root: Root) -> SbdSettings | None:
    try:
        return read_sbd_settings(root)
    except ConfigError as error:
        raise OSError(str(error)) from error

# SPDX-License-Identifier: GPL-2.0-or-later
"""Looks for the local sbd daemon and reads its disks' headers, in a thread. Gives fence_sbd its default disks."""

from __future__ import annotations

from collections.abc import Mapping

from ha.root import Root
from ha.saved_text import ConfigError
from ha.sbd.header import read_msgwait_s
from ha.sbd.settings import read_sbd_settings
from ha.sbd.watchers import find_daemon
from ha.shell.loop import Loop
from ha.stonith.model.sbd import FENCE_SBD, FindSbdWatchers, SbdWatchers
from ha.stonith.model.sbd_timeout import ReadSbdMsgwait


class SbdAdapter:
    requests: tuple[type, ...] = (FindSbdWatchers, ReadSbdMsgwait)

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
    return read_msgwait_s(root, disks)


def default_disks(root: Root, agent: str, options: Mapping[str, str]) -> dict[str, str]:
    """Return the option `devices` for a fence_sbd that lacks it, from sbd's configuration. Raises OSError.

    The agent falls back to SBD_DEVICE only since fence-agents 4.17, and never to the disks in SBD_OPTS. With the option
    it writes to the disks for which the nodes have reported a watcher.
    """
    disks = _configured_disks(root) if agent == FENCE_SBD and not options.get("devices", "").strip() else ()
    return {"devices": ",".join(disks)} if disks else {}


def _configured_disks(root: Root) -> tuple[str, ...]:
    try:
        settings = read_sbd_settings(root)
    except ConfigError as error:
        raise OSError(str(error)) from error
    return settings.disks if settings else ()

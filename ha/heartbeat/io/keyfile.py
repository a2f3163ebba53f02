# SPDX-License-Identifier: GPL-2.0-or-later
"""Detects changes of authkeys, so that keys can be rotated without restarting heartbeat."""

from __future__ import annotations

from ha.heartbeat.io.config import load_usable_keys
from ha.heartbeat.model.authkeys import AuthKeysError, WatchKeys
from ha.heartbeat.model.ticks import next_tick
from ha.root import Root
from ha.shell.loop import Loop

POLL_INTERVAL_MS = 2_000


class KeyFile:
    """The adapter for WatchKeys. It polls the file with one stat, so the real-time process needs no extra thread."""

    requests: tuple[type, ...] = (WatchKeys,)

    def __init__(self, root: Root) -> None:
        self._root = root
        self._seen: tuple[int, int, int] | None = None
        self._problem = ""
        self._warnings: tuple[str, ...] = ()

    def open(self, loop: Loop) -> None:
        self._loop = loop

    def close(self) -> None:
        """Do nothing: this adapter holds no resources."""

    def execute(self, operation: str, request: object) -> None:
        assert isinstance(request, WatchKeys)
        self._poll(operation, request)

    def _poll(self, operation: str, request: WatchKeys) -> None:
        state = self._state()
        if state is not None and state != self._seen:
            self._seen = state
            try:
                content = load_usable_keys(self._root)
            except AuthKeysError as error:
                if str(error) != self._problem:
                    self._problem = str(error)
                    self._loop.note("error", f"{error}; keeping the current keys")
            else:
                self._problem = ""
                if content.warnings != self._warnings:
                    self._warnings = content.warnings
                    for warning in content.warnings:
                        self._loop.note("warning", warning)
                if content.keys != request.known:
                    self._loop.finish(operation, content.keys)
                    return
        poll_at = next_tick(self._loop.now(), self._loop.wall_offset_ms(), POLL_INTERVAL_MS)  # with a keepalive
        self._loop.call_at(poll_at, lambda: self._poll(operation, request))

    def _state(self) -> tuple[int, int, int] | None:
        """Return the file's inode and timestamps, which change with its content or mode.

        Return None if it is missing.
        """
        try:
            status = self._root.authkeys.stat()
        except OSError:
            return None
        return status.st_ino, status.st_mtime_ns, status.st_ctime_ns

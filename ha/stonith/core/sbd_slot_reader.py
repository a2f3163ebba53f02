# SPDX-License-Identifier: GPL-2.0-or-later
"""Schedules the reading of the name of the slot that this node's sbd watches.

A watcher's title has only the slot's number, and the name is on the shared disk, which can hang. So the reading runs
beside the checks of `sbd_monitor`. Its retries become rarer, because each may leave a process that cannot be killed.
"""

from __future__ import annotations

from msgspec.structs import replace

from ha.lib.machine import Execute, Instant, Outbox
from ha.lib.sbd.model import Daemon
from ha.stonith.model.sbd import SeenWatchers
from ha.stonith.model.sbd_slot import ReadSbdSlotName

OPERATION = "slot"
FIRST_RETRY_MS, LONGEST_RETRY_MS = 1_000, 300_000


class SlotReader:
    def __init__(self, outbox: Outbox) -> None:
        self._outbox = outbox
        self._daemon = Daemon()
        """The daemon for which the latest reading was started."""
        self._is_reading = False
        self._failure = ""
        self._retry_at: Instant = 0
        self._retry_ms = FIRST_RETRY_MS

    def failure(self, pid: int) -> str:
        """Return why the last reading for the inquisitor `pid` has failed, or ""."""
        return self._failure if pid == self._daemon.pid else ""

    def read_if_due(self, daemon: Daemon, seen: SeenWatchers) -> None:
        """Start a reading if the daemon watches a slot that it did not watch when its name was read."""
        if self._is_reading or daemon.slots <= seen.named_slots:
            return
        if daemon.pid != self._daemon.pid:
            self._forget_failure()
        if self._outbox.now >= self._retry_at:
            self._daemon, self._is_reading = daemon, True
            self._outbox.emit(Execute(OPERATION, ReadSbdSlotName(tuple(sorted(daemon.slots)))))

    def on_result(self, name: str | OSError, seen: SeenWatchers) -> SeenWatchers:
        """Return `seen` with the name, unless the reading has failed or sbd has been restarted meanwhile."""
        self._is_reading = False
        if isinstance(name, OSError):
            if not self._failure:
                self._outbox.log("warning", f"cannot find out which slot sbd reads on this node; retrying: {name}")
            self._failure, self._retry_at = str(name), self._outbox.now + self._retry_ms
            self._retry_ms = min(2 * self._retry_ms, LONGEST_RETRY_MS)
            return seen
        self._forget_failure()
        return replace(seen, slot=name, named_slots=self._daemon.slots) if seen.pid == self._daemon.pid else seen

    def _forget_failure(self) -> None:
        self._failure, self._retry_at, self._retry_ms = "", 0, FIRST_RETRY_MS

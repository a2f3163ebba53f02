# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides which timeouts of recurring monitors are no failure, because the agent may be waiting for a fencing.

A run is excused if it overlaps the time that the crmd has named, even if it times out later. Its result is then neither
reported nor saved. The first run that begins after that time counts again.

The monitor of a connection is never excused, because its timeout has ended the session with the remote node.
"""

from __future__ import annotations

from ha.lib.machine import Instant, Outbox
from ha.lrm.model.results import describe
from ha.lrm.msg import ExcuseTimeouts, OperationResult


class Excuses:
    def __init__(self, outbox: Outbox) -> None:
        self._outbox = outbox
        self._until: Instant | None = None
        self._logged: set[tuple[str, int]] = set()
        """The resource and interval of each monitor that has been excused since the excuse began."""

    def on_message(self, message: ExcuseTimeouts) -> None:
        if self._until is None or self._until < self._outbox.now < message.until:
            self._logged.clear()
        self._until = message.until

    def excuse(self, result: OperationResult, began_at: Instant) -> bool:
        """Return True if this result of a recurring operation must be dropped. Log the first of each monitor."""
        if (result.operation, result.status) != ("monitor", "timeout") or result.resource.is_connection:
            return False
        if self._until is None or began_at >= self._until:
            return False
        if (key := (result.resource.id, result.interval_ms)) not in self._logged:
            self._logged.add(key)
            text = f"{describe(result)} timed out while the peer was lost and not fenced; this is not a failure"
            self._outbox.log("warning", text)
        return True

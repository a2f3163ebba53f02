# SPDX-License-Identifier: GPL-2.0-or-later
"""What the dialogues with systemd share: daemon-reloads, and the bus's allowance of pending replies.

Problem. systemd serves no other call during a daemon-reload, which takes half a second with 300 units. One reload for
each operation makes simultaneous stops time out.

Rule. One reload serves all starts that wait. A stop waits for none: the reload that makes systemd forget its drop-in is
sent when no unit has been stopping for a while. So is the reload for the drop-in of a unit that was found running.
The reload that lowers the limit of a slow stop cannot wait for the stops, because it is what ends them.
"""

from __future__ import annotations

from collections.abc import Hashable
from typing import Generic, TypeVar

GATHER_MS = 50
"""A start's reload waits this long for other starts of the same transition."""
STOPS_FIRST_MS = 3_000
"""A start's reload waits this long for running stops. It cannot wait for ever: one stop may take many minutes."""
QUIET_MS = 2_000
"""The time without a stop after which changed drop-ins are reloaded. It spans the gaps between ordered stops."""
CALL_WINDOW = 100
"""dbus-daemon's system bus rejects a connection's calls beyond 128 pending replies. The rest is for our own calls."""

Operation = TypeVar("Operation", bound=Hashable)


class Reloads(Generic[Operation]):
    """Decides when a daemon-reload is sent, and which operations it serves."""

    def __init__(self) -> None:
        self._stops: set[Operation] = set()
        self._waiting: dict[Operation, int] = {}
        """The operations that wait for the next reload, with the time at which each began to wait."""
        self._served: set[Operation] = set()
        """The operations that the reload in flight serves."""
        self._last_stop_ms = 0
        self._last_served_ms = 0
        self.has_changed_drop_ins = False

    def on_stop_begun(self, operation: Operation) -> None:
        self._stops.add(operation)

    def on_drop_in_changed(self, now: int) -> None:
        self.has_changed_drop_ins = True
        self._last_stop_ms = now

    def request(self, operation: Operation, now: int) -> None:
        """Queue the operation for the next reload. The one in flight may have missed its drop-in."""
        self._waiting[operation] = now

    def release(self, operation: Operation, now: int) -> None:
        """Forget an operation that has ended, or whose reload has finished."""
        self._waiting.pop(operation, None)
        if operation in self._stops:
            self._stops.remove(operation)
            self._last_stop_ms = now
        if operation in self._served:
            self._served.remove(operation)
            self._last_served_ms = now

    def due_at(self) -> int | None:
        """Return the time of the next reload, or None if none is needed or an event must come first."""
        if self._served:
            return None
        if self._waiting:
            oldest = next(iter(self._waiting.values()))
            yields_to_stops = self._stops and self._stops.isdisjoint(self._waiting)
            return max(oldest, self._last_served_ms) + (STOPS_FIRST_MS if yields_to_stops else GATHER_MS)
        if self.has_changed_drop_ins and not self._stops:
            return self._last_stop_ms + QUIET_MS
        return None

    def begin(self) -> list[Operation]:
        """Record that a reload is sent, and return the operations that it serves."""
        assert not self._served, "a reload is in flight"
        served = list(self._waiting)
        self._served, self._waiting = set(served), {}
        self.has_changed_drop_ins = False
        return served


def may_call(pending_replies: int) -> bool:
    """Return True if a dialogue's call may be sent now. Otherwise it waits for a reply to another."""
    return pending_replies < CALL_WINDOW

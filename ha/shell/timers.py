# SPDX-License-Identifier: GPL-2.0-or-later
"""The deadlines of one worker: the named timers of its core, and the delayed calls of its adapters."""

from __future__ import annotations

import heapq
from collections.abc import Callable

from ha.lib.machine import Fired, Instant


class Timers:
    """Runs calls and posts Fired events, in the order of their deadlines."""

    def __init__(self, post: Callable[[Fired], None]) -> None:
        self._post = post
        self._heap: list[tuple[Instant, int, Callable[[], None] | str]] = []
        """Calls and timer names. The entry of a disarmed or re-armed timer stays, and is skipped."""
        self._serial = 0
        self._armed: dict[str, Instant] = {}
        self._expired: set[str] = set()
        """Timers whose Fired event is still in the event queue."""

    def call_at(self, deadline: Instant, call: Callable[[], None]) -> None:
        self._push(deadline, call)

    def arm(self, timer: str, deadline: Instant) -> None:
        self._expired.discard(timer)
        if self._armed.get(timer) != deadline:
            self._armed[timer] = deadline
            self._push(deadline, timer)

    def disarm(self, timer: str) -> None:
        self._expired.discard(timer)
        self._armed.pop(timer, None)

    def take_expired(self, timer: str) -> bool:
        """Return True, once, if the timer has expired and has not been disarmed or re-armed since."""
        is_expired = timer in self._expired
        self._expired.discard(timer)
        return is_expired

    def next_deadline(self, latest: Instant) -> Instant:
        """Return the earliest deadline, or `latest` if there is none before it."""
        while self._heap:
            deadline, _, call = self._heap[0]
            if not isinstance(call, str) or self._armed.get(call) == deadline:
                return min(latest, deadline)
            heapq.heappop(self._heap)
        return latest

    def run_due(self, now: Instant) -> None:
        while self._heap and self._heap[0][0] <= now:
            deadline, _, call = heapq.heappop(self._heap)
            if not isinstance(call, str):
                call()
            elif self._armed.get(call) == deadline:
                del self._armed[call]
                self._expired.add(call)
                self._post(Fired(call))

    def _push(self, deadline: Instant, call: Callable[[], None] | str) -> None:
        self._serial += 1
        heapq.heappush(self._heap, (deadline, self._serial, call))

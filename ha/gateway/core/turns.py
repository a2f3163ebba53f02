# SPDX-License-Identifier: GPL-2.0-or-later
"""Limits the load that gatewayd's clients put on the other workers, and on gatewayd itself.

Their requests are served one at a time, in the order of arrival. Each is followed by a pause as long as it took. So the
clients together keep a worker busy for at most half of the time, however many they are.
"""

from __future__ import annotations

from collections import deque
from functools import partial

from ha.lib.machine import Instant, Outbox
from ha.proxy.core.calls import Refused, Session
from ha.proxy.core.tasks import OnEnd, Task, Tasks

MIN_PAUSE_MS = 2
MAX_PAUSE_MS = 2_000
"""A longer wait for an answer means that a worker was down, not that it was busy."""
TIMER = "turn"


class Turns:
    def __init__(self, outbox: Outbox, tasks: Tasks) -> None:
        self._outbox, self._tasks = outbox, tasks
        self._waiting: deque[tuple[Session, Task, OnEnd]] = deque()
        self._is_busy = False

    def add(self, session: Session, task: Task, on_end: OnEnd) -> None:
        self._waiting.append((session, task, on_end))
        if not self._is_busy:
            self.on_timer()

    def forget(self, session: Session) -> None:
        """Drop the waiting request of a session that has ended."""
        self._waiting = deque(each for each in self._waiting if each[0] is not session)

    def on_timer(self) -> None:
        self._is_busy = bool(self._waiting)
        if self._waiting:
            _, task, on_end = self._waiting.popleft()
            self._tasks.start(task, partial(self._on_end, on_end, self._outbox.now))

    def _on_end(self, on_end: OnEnd, began: Instant, refusal: Refused | None) -> None:
        self._outbox.arm_in(TIMER, min(max(self._outbox.now - began, MIN_PAUSE_MS), MAX_PAUSE_MS))
        on_end(refusal)

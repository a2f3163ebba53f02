# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides when a worker that died is restarted, and when it has died too often.

The first restart is immediate. If the worker dies again soon, the delay doubles each time, up to one second. The limit
of so many restarts per period is the restart intensity of Erlang's supervisors.
"""

from __future__ import annotations

from collections import deque
from enum import Enum

from msgspec import Struct

from ha.lib.machine import Instant
from ha.rmd.model import MGMTD, Escalation, Recovery

FIRST_DELAY_MS = 50
MAX_DELAY_MS = 1_000

WELL_MS = 2_000
"""After a worker has run this long, its next restart is immediate again."""


MIN_START_DEADLINE_MS = 300
"""The shortest deadline for a first heartbeat. With four busy processes per core, heartbeat needed 64 to 115 ms."""

START_MARGIN = 3
"""A start may take this many times as long as the slowest earlier one before the worker counts as hung."""

FATAL_EXIT_CODES = frozenset({71, 78})
"""EX_OSERR and EX_CONFIG of sysexits.h. A worker that exits so before it was ever ready would fail again."""

MGMTD_RETRY_MS = 5_000
"""The pause after a failed start of mgmtd. Each try costs a second of CPU time, which the workers may need."""


class Exit(Struct, frozen=True):
    """An unrequested exit of a process whose stanza asks for a restart."""

    worker: str
    status: int | None
    lived_ms: int
    became_ready: bool
    """This process became ready before it exited."""
    was_ever_ready: bool
    """This process or an earlier one of the same stanza became ready."""
    was_hung: bool
    """rmd killed it for a missed deadline."""


class Response(Enum):
    """What rmd does after an exit."""

    RESTART = "restart"
    RESTART_OVER_LIMIT = "restart over limit"
    """HA_RESTARTS is exceeded, but HA_ESCALATION is `keep`: log an error and restart."""
    GIVE_UP = "give up"
    """HA_RESTARTS is exceeded: stop restarting, and escalate."""
    CANNOT_START = "cannot start"
    """The worker rejects its configuration: do not restart it, and escalate."""


class Verdict(Struct, frozen=True):
    """The delay before a restart. `exceeded` is True only for the death that crosses the HA_RESTARTS limit."""

    delay_ms: int
    exceeded: bool


class Restarts:
    """The restart history of one worker. `restarts` counts all its deaths."""

    def __init__(self, recovery: Recovery) -> None:
        self._recovery = recovery
        self._in_period: deque[Instant] = deque()
        self._soon = 0
        self.restarts = 0
        self._deadline_ms = 0
        self._slowest_start_ms = 0
        self._hung_starts = 0

    @property
    def start_deadline_ms(self) -> int:
        """The time from fork to first heartbeat after which the worker counts as hung; 0 if it sends no heartbeats.

        The stanza's value applies until the worker has been ready once. After that its absence matters and its start
        time is known, so a shorter deadline applies. That doubles after every start that misses it.
        """
        configured_ms = self._recovery.start_deadline_ms
        if not self._deadline_ms:
            return configured_ms
        own_ms = max(self._deadline_ms, START_MARGIN * self._slowest_start_ms, MIN_START_DEADLINE_MS)
        return min(configured_ms, own_ms << min(self._hung_starts, 16))

    def became_ready(self, start_ms: int, deadline_ms: int) -> None:
        """Record that the first heartbeat came `start_ms` after the fork, and announced `deadline_ms`."""
        self._deadline_ms = deadline_ms
        self._slowest_start_ms = max(self._slowest_start_ms, start_ms)
        self._hung_starts = 0

    def hung_in_start(self) -> None:
        """Record that the worker was killed before its first heartbeat."""
        self._hung_starts += 1

    def on_exit(self, ended: Exit, now: Instant) -> tuple[Response, int]:
        """Record an exit. Return the response to it, and the delay in milliseconds before a restart."""
        if ended.status in FATAL_EXIT_CODES and not ended.was_ever_ready:
            return Response.CANNOT_START, 0
        if ended.was_hung and not ended.became_ready:
            self.hung_in_start()
        verdict = self.died(ended.lived_ms, now)
        if verdict.exceeded and self._recovery.escalation is not Escalation.KEEP:
            return Response.GIVE_UP, 0
        delay_ms = MGMTD_RETRY_MS if ended.worker == MGMTD and not ended.became_ready else verdict.delay_ms
        return Response.RESTART_OVER_LIMIT if verdict.exceeded else Response.RESTART, delay_ms

    def died(self, lived_ms: int, now: Instant) -> Verdict:
        """Record the death of a process that ran for `lived_ms`. Return the restart delay and whether the limit is
        exceeded.
        """
        self.restarts += 1
        if lived_ms >= WELL_MS:
            self._soon = 0
        delay_ms = min(MAX_DELAY_MS, FIRST_DELAY_MS << (self._soon - 1)) if self._soon else 0
        self._soon = min(self._soon + 1, 32)
        while self._in_period and self._in_period[0] <= now - self._recovery.period_ms:
            self._in_period.popleft()
        self._in_period.append(now)
        exceeded = len(self._in_period) > self._recovery.max_restarts
        if exceeded:
            self._in_period.clear()
        return Verdict(delay_ms, exceeded)

    def clear_limit(self) -> None:
        """Clear the restart limit and the back-off, because the worker is being started on request."""
        self._in_period.clear()
        self._soon = 0

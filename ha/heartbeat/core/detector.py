# SPDX-License-Identifier: GPL-2.0-or-later
"""When silence means death.

Problem. A node that was itself stopped (a frozen virtual machine, SIGSTOP, a starved processor) finds on waking that
all peers have been silent for long, and would declare the whole cluster dead.

Rule. A peer is dead when nothing came from it for `deadtime` while we were listening. Time in which our own loop did
not run does not count as the peer's silence, and after such a stall each peer has at least `warntime` left.

A stall is detected with the keepalive timer, which fires at a known moment. When a step comes later than that by more
than a tolerance, the loop was stalled for the difference.

Prior art: Lifeguard's local health (Dadgar et al. 2018, memberlist's awareness.go).
"""

from __future__ import annotations

from collections import deque

from msgspec import Struct, field

from ha.heartbeat.model.ha_cf import Times
from ha.heartbeat.msg import LongSilence
from ha.lib.machine import Instant

MAX_LATENESSES = 100
FENCED_KEEPALIVES = 2
"""How many keepalives a node must stay silent after its confirmed fencing to be declared dead."""
MAX_LONG_SILENCES = 32
LONG_SILENCE_KEPT_MS = 3_600_000
"""For how long a silence that came close to the deadtime is reported."""


def is_close_to_deadtime(silent_ms: int, times: Times) -> bool:
    """Return True if a silence used up at least half of the margin between keepalive and deadtime."""
    return 2 * silent_ms >= times.keepalive_ms + times.deadtime_ms


class Silence(Struct):
    """The failure detector's state for one peer: when it last sent a status, and its deadline."""

    last_heard: Instant
    deadline: Instant
    """The peer is declared dead if no status arrives by then."""
    last_link: str = ""
    last_status: int = 0
    """The sequence number of that status."""
    last_packet: Instant = 0
    """When the last authentic packet of any type arrived."""
    excused_ms: int = 0
    """How much of the time since `last_heard` this node was itself stalled."""
    longest_ms: int = 0
    """The longest silence so far between two packets."""
    fenced: bool = False
    """The peer's fencing was confirmed after its last status."""
    restarted: bool = False
    """Its heartbeat worker has restarted since it was last heard."""
    long_silences: deque[tuple[Instant, int]] = field(default_factory=lambda: deque(maxlen=MAX_LONG_SILENCES))
    """The latest silences that came close to the deadtime: when each ended, and its length in ms."""

    def record(self, silent_ms: int, now: Instant, times: Times, *, is_alive: bool) -> None:
        """Keep a silence that has just ended, if it came close to the deadtime.

        The silence of a peer that was down or restarted says nothing about pauses of its host or of the network.
        """
        if is_alive and not self.restarted and is_close_to_deadtime(silent_ms, times):
            self.long_silences.append((now, silent_ms))
        self.restarted = False

    def longest_recent(self, now: Instant, times: Times) -> LongSilence | None:
        """Return the longest recent silence that is close to the present deadtime, which may have been raised."""
        recent = [
            (silent_ms, ended)
            for ended, silent_ms in self.long_silences
            if now - ended < LONG_SILENCE_KEPT_MS and is_close_to_deadtime(silent_ms, times)
        ]
        if not recent:
            return None
        silent_ms, ended = max(recent)
        return LongSilence(silent_ms=silent_ms, age_ms=now - ended, deadtime_ms=times.deadtime_ms)

    def heard(self, now: Instant, times: Times, link: str) -> int:
        """Record a status and extend the deadline. Return the silence that it ended, less this node's own stalls."""
        silent_ms = max(now - self.last_heard - self.excused_ms, 0)
        self.longest_ms = max(self.longest_ms, silent_ms)
        self.last_heard = now
        self.last_link = link
        self.excused_ms = 0
        self.fenced = False
        self.deadline = now + times.deadtime_ms
        return silent_ms

    def confirm_fenced(self, now: Instant, times: Times) -> None:
        """Shorten the deadline to a few keepalives, in which packets sent before the fencing may still arrive."""
        self.fenced = True
        self.deadline = min(self.deadline, now + FENCED_KEEPALIVES * times.keepalive_ms)

    def excuse(self, stall_ms: int, now: Instant, times: Times) -> None:
        """Extend the deadline by a stall of this node that has just ended, leaving the peer at least warntime."""
        assert stall_ms > 0
        self.excused_ms += stall_ms
        self.deadline = max(self.deadline + stall_ms, now + times.warntime_ms)

    def evidence(self, now: Instant, times: Times) -> str:
        silent = f"silent for {now - self.last_heard} ms (deadtime {times.deadtime_ms} ms)"
        last = f"last heard on {self.last_link}" if self.last_link else "never heard"
        away = f", of which we were away {self.excused_ms} ms" if self.excused_ms else ""
        fenced = ", its fencing is confirmed" if self.fenced else ""
        return f"{silent}{away}, {last}{fenced}"


class Punctuality:
    """Detects stalls of heartbeat's own loop, by comparing each step's time with the next keepalive's."""

    def __init__(self, times: Times) -> None:
        self.configure(times)
        self.expected_by: Instant | None = None
        """When the next keepalive is due, so that some step must run by then."""
        self.worst: deque[tuple[Instant, int]] = deque(maxlen=MAX_LATENESSES)
        """The recent delays of the loop: when each was noticed, and its length in ms."""

    def configure(self, times: Times) -> None:
        self.tolerance_ms = max(times.deadtime_ms // 8, 10)
        self.deadtime_ms = times.deadtime_ms

    def worst_ms(self, now: Instant) -> int:
        """Return the loop's longest delay within the last deadtime."""
        return max((late_ms for moment, late_ms in self.worst if moment > now - self.deadtime_ms), default=0)

    def expect(self, deadline: Instant) -> None:
        self.expected_by = deadline

    def stall_ms(self, now: Instant) -> int:
        """Return how long the loop was stalled until now, or 0 if its delay is within the tolerance."""
        if self.expected_by is None or now <= self.expected_by:
            return 0
        late_ms = now - self.expected_by
        if self.worst and self.worst[-1][0] - self.worst[-1][1] == self.expected_by:
            self.worst.pop()  # replace the earlier measurement of the same delay
        self.worst.append((now, late_ms))
        if late_ms <= self.tolerance_ms:
            return 0
        self.expected_by = now  # counted once
        return late_ms

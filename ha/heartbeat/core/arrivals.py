# SPDX-License-Identifier: GPL-2.0-or-later
"""The packet intervals of one link, from which the adaptive detector derives how long a silence is suspicious.

Only the distribution's tail is modelled. Whatever the distribution, the next interval exceeds the longest of N with a
probability of 1 / (N + 1). If long intervals come from lost packets or a busy host, the tail beyond the keepalive falls
at least exponentially. Twice the excess over the keepalive then has the square of that probability: with 10,000
intervals, one in a hundred million.

So a lossy network or a host that pauses gets more time automatically, and a regular link needs little. Intervals beyond
deadtime are ignored, since no permitted wait would have covered them.

Prior art: Hayashibara et al., "The phi accrual failure detector" (SRDS 2004), and for intervals that are not normally
distributed, Satzger et al., "A new adaptive accrual failure detector for dependable distributed systems" (SAC 2007). A
normal distribution does not fit rare long pauses.
"""

from __future__ import annotations

from collections import deque

from ha.heartbeat.model.ha_cf import Times

BLOCK = 100
MAX_BLOCKS = 100  # 10,000 silences: half an hour at a keepalive of 200 ms
LEAST_KNOWN = 100  # with fewer recorded intervals, the full deadtime applies
LAST = 5


class Arrivals:
    def __init__(self) -> None:
        self.last: deque[int] = deque(maxlen=LAST)
        """The latest intervals between packets in ms, shown as evidence when the node is declared dead."""
        self.longest: deque[int] = deque(maxlen=MAX_BLOCKS)
        """The longest interval in each block of BLOCK intervals, the latest block last."""
        self.count = 0

    def heard(self, silent_ms: int, deadtime_ms: int) -> None:
        """Record the interval since the previous packet."""
        self.last.append(silent_ms)
        if silent_ms >= deadtime_ms:
            return
        if self.count % BLOCK == 0:
            self.longest.append(silent_ms)
        elif silent_ms > self.longest[-1]:
            self.longest[-1] = silent_ms
        self.count += 1

    def limit_ms(self, times: Times) -> int:
        """Return the silence after which the peer is suspected, between the least deadtime and deadtime."""
        if self.count < LEAST_KNOWN:
            return times.deadtime_ms
        limit_ms = 2 * max(self.longest) - times.keepalive_ms
        return min(max(limit_ms, times.shortest_ms), times.deadtime_ms)

# SPDX-License-Identifier: GPL-2.0-or-later
"""How much later than its peers a partitioned node may notice the partition. See docs/internals/timing.md."""

from __future__ import annotations

SKEW_DEADTIMES = 2
"""A partitioned node notices at most one deadtime later than its peers. The second deadtime leaves time for its ccm."""

HUNG_WORKER_MS = 1_500
"""The delay if a worker on the partitioned node hangs at that moment: one second until it is killed, and half a second
for its replacement to start and reload its state.
"""


def detection_skew_ms(deadtime_ms: int, tie_breaker_wait_ms: int) -> int:
    """Return how much later than its peers a partitioned node may learn that it has no quorum."""
    return SKEW_DEADTIMES * deadtime_ms + tie_breaker_wait_ms

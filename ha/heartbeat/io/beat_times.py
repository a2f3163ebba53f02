# SPDX-License-Identifier: GPL-2.0-or-later
"""The times by which apphbd detects a hung heartbeat worker (docs/internals/timing.md)."""

from __future__ import annotations

from ha.heartbeat.model.ha_cf import Times
from ha.shell.beats import BeatTimes

MIN_HANG_DEADLINE_MS = 50
TIMER_SLACK_MS = 5
"""How late the keepalive may be before the loop wakes up only to send a heartbeat to apphbd."""


def beat_times(times: Times) -> BeatTimes:
    """Return the worker's hang timeouts. The deadline is a third of the shortest deadtime.

    The replacement of a hung worker then sends its first status before the peers declare this node dead. The wake-up
    for the keepalive also serves apphbd, if that leaves a third of the deadline for delays.
    """
    deadline_ms = max(times.shortest_ms // 3, MIN_HANG_DEADLINE_MS)
    interval_ms, with_keepalive_ms = deadline_ms * 2 // 5, times.keepalive_ms + TIMER_SLACK_MS
    if interval_ms < with_keepalive_ms <= deadline_ms * 2 // 3:
        interval_ms = with_keepalive_ms
    return BeatTimes(interval_ms=interval_ms, warntime_ms=(interval_ms + deadline_ms) // 2, deadline_ms=deadline_ms)

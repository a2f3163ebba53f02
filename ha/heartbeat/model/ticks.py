# SPDX-License-Identifier: GPL-2.0-or-later
"""When heartbeat does its periodic work.

Problem. Waking a process costs more than handling a packet, and each peer's keepalive would be one more wake-up.

Rule. Periodic work is due at multiples of its interval on the wall clock. Nodes with synchronized clocks then send
together, and read each other's keepalives in one or two wake-ups. The wall clock chooses only the phase: however wrong
it is, and however it jumps, no wait exceeds the interval.
"""

from __future__ import annotations

from ha.lib.machine import Instant


def next_tick(now: Instant, wall_offset_ms: int, interval_ms: int) -> Instant:
    """Return the first time after `now` at which the wall clock shows a multiple of `interval_ms`."""
    return now + interval_ms - (now + wall_offset_ms) % interval_ms

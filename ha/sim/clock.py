# SPDX-License-Identifier: GPL-2.0-or-later
"""The two clocks of a node: CLOCK_BOOTTIME, which may drift, and the wall clock, which may also be set wrongly."""

from __future__ import annotations

from msgspec import Struct

from ha.lib.machine import Instant

MAX_DRIFT_PPM = 500
"""The greatest drift that NTP corrects. A worse oscillator counts as broken."""

EPOCH_MS = 1_700_000_000_000
"""The Unix time at which every simulation starts (14 November 2023)."""


class NodeClock(Struct):
    """Converts between the simulation's time and the clocks of one node."""

    booted_us: int = 0
    """When the machine was powered on. CLOCK_BOOTTIME shows `uptime_ms` at that moment."""
    drift_ppm: int = 0
    skew_ms: int = 0
    """The error of the wall clock."""
    uptime_ms: int = 10_000

    def __post_init__(self) -> None:
        assert abs(self.drift_ppm) <= MAX_DRIFT_PPM, self.drift_ppm

    def instant(self, now_us: int) -> Instant:
        return self.uptime_ms + (now_us - self.booted_us) * (1_000_000 + self.drift_ppm) // 1_000_000_000

    def reaches(self, deadline: Instant) -> int:
        """Return the first simulation time, in microseconds, at which this clock shows `deadline` or more."""
        rate = 1_000_000 + self.drift_ppm
        return self.booted_us + -(-(deadline - self.uptime_ms) * 1_000_000_000 // rate)

    def wall_offset_ms(self, now_us: int) -> int:
        return EPOCH_MS + now_us // 1_000 + self.skew_ms - self.instant(now_us)

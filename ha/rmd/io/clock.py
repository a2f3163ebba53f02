# SPDX-License-Identifier: GPL-2.0-or-later
"""rmd's clock."""

from __future__ import annotations

import time

from ha.lib.machine import Instant


def now() -> Instant:
    """Return CLOCK_BOOTTIME in milliseconds."""
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1_000_000

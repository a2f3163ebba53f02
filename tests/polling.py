# SPDX-License-Identifier: GPL-2.0-or-later
"""The pauses of a loop that waits for a condition of real processes."""

from __future__ import annotations

import os
import select
import time
from collections.abc import Iterator

MAX_PAUSE_S = 0.5
PAUSE_PER_ATTEMPT = 9
"""The pause as a multiple of the time that the last attempt took, so that a poll uses about a tenth of a processor."""


def is_in_a_test() -> bool:
    """Return False in a benchmark or another program that reports times, and so must look often."""
    return "PYTEST_CURRENT_TEST" in os.environ


def pause_s(*, least_s: float, attempt_s: float, waited_s: float) -> float:
    """Return the time until the next attempt. A quick condition is polled often, and one that runs a command is not.

    The pause is at most the time waited so far, so that a short wait stays short.
    """
    return max(least_s, min(PAUSE_PER_ATTEMPT * attempt_s, waited_s, MAX_PAUSE_S))


def attempts(timeout_s: float, least_s: float) -> Iterator[None]:
    """Yield once for each attempt, and pause between them. The last attempt begins after the timeout.

    Only tests back off. Benchmarks take times from their polls, so they always pause for `least_s`.
    """
    began = time.monotonic()
    while True:
        before = time.monotonic()
        yield
        if before - began > timeout_s:
            return
        after = time.monotonic()
        backed_off_s = pause_s(least_s=least_s, attempt_s=after - before, waited_s=after - began)
        select.select([], [], [], backed_off_s if is_in_a_test() else least_s)

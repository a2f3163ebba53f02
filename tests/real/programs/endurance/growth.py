# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides from the samples of a worker whether it keeps growing."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise
from statistics import median_low
from typing import NamedTuple

PARTS = 4
MEMORY_STEP_KB = 256
"""Python takes memory for its objects in pieces of up to this size, so a smaller step is no sign of a leak."""


class Usage(NamedTuple):
    memory_kb: int
    open_files: int


def quarters(samples: Sequence[Usage]) -> list[Usage]:
    """Return the medians for each quarter of a worker's life."""
    bounds = [len(samples) * number // PARTS for number in range(PARTS + 1)]
    return [Usage(*map(median_low, zip(*samples[begin:end], strict=True))) for begin, end in pairwise(bounds)]


def keeps_growing(samples: Sequence[Usage]) -> bool:
    """Return True if the third and the fourth quarter both add memory, or both add open files.

    A worker loads code and fills caches when it first meets a kind of event, so one step is not growth.
    """
    steps = list(pairwise(quarters(samples)[1:]))
    gains_memory = all(later.memory_kb - earlier.memory_kb > MEMORY_STEP_KB for earlier, later in steps)
    return gains_memory or all(later.open_files > earlier.open_files for earlier, later in steps)

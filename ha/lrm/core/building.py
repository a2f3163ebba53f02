# SPDX-License-Identifier: GPL-2.0-or-later
"""Builds lrmd's core from its settings."""

from __future__ import annotations

from ha.lib.machine import Machine
from ha.lrm.core.manager import ResourceManager
from ha.rmd.model import STALL_TIMEOUT_MS

MIN_PARALLEL = 4


def build(*, node: str, processors: int = 1, stall_timeout_ms: int = STALL_TIMEOUT_MS) -> Machine:
    """Return the lrmd core for `node`.

    The limit on parallel operations is 4, or half the number of processors if that is more. It applies to monitors and
    other operations separately, and stops have a much higher one (`ha.lrm.core.slots`). Source: cluster-glue's
    max-children.
    """
    max_parallel = max(MIN_PARALLEL, processors // 2)
    return ResourceManager(node=node, max_parallel=max_parallel, stall_timeout_ms=stall_timeout_ms)

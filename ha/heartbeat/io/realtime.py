# SPDX-License-Identifier: GPL-2.0-or-later
"""Protecting heartbeat from delays: real-time priority, locked memory and no garbage collection."""

from __future__ import annotations

import gc
import os

from ha.apphbd.io.realtime import lock_memory, stop_collecting, take_priority
from ha.shell.loop import Loop

LOCK_AFTER_MS = 100
"""Memory is locked only after this delay, so that a restarted worker sends its first packets without waiting."""


class Punctual:
    """The adapter that applies these settings when the worker starts. `priority` 0 means the middle of the range."""

    requests: tuple[type, ...] = ()

    def __init__(self, realtime: bool, priority: int) -> None:
        self._realtime = realtime
        least, most = os.sched_get_priority_min(os.SCHED_RR), os.sched_get_priority_max(os.SCHED_RR)
        self._priority = min(max(priority or (least + most) // 2, least), most)

    def open(self, loop: Loop) -> None:
        def warn(problems: list[str]) -> None:
            for problem in problems:
                loop.note("warning", problem)

        gc.collect()
        stop_collecting()
        if self._realtime:
            warn(take_priority(self._priority))
            loop.call_at(loop.now() + LOCK_AFTER_MS, lambda: warn(lock_memory()))

    def execute(self, operation: str, request: object) -> None:
        raise AssertionError(f"serves no requests: {operation} {request!r}")

    def close(self) -> None:
        """Do nothing: this adapter holds no resources."""

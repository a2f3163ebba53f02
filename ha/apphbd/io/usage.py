# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the CPU scheduling statistics of a process. Source: proc(5); Documentation/scheduler/sched-stats.rst."""

from __future__ import annotations

import contextlib
import os

from ha.apphbd.model.starvation import Usage
from ha.lib import proc

NS_PER_MS = 1_000_000


def usage_of(pid: int) -> Usage | None:
    """Return a process's statistics, or None if it has exited or the kernel does not provide them."""
    process = proc.Process(pid)
    try:
        ran_ns, waited_ns, _ = process.numbers("schedstat")
        stat = process.stat()
        state = stat.state
        if state == "S" and _has_runnable_thread(process):
            state = "R"  # the loop waits for the interpreter lock as it would for a processor
    except (OSError, ValueError):
        return None
    return Usage(
        ran_ns // NS_PER_MS,
        waited_ns // NS_PER_MS,
        is_runnable=state == "R",
        is_asleep=state in {"S", "T"},
        all_threads_ran_ms=stat.processor_ticks * 1000 // os.sysconf("SC_CLK_TCK"),
    )


def _has_runnable_thread(process: proc.Process) -> bool:
    with contextlib.suppress(*proc.GONE):  # the process or a thread has just ended
        return any(process.thread(each).stat().state == "R" for each in process.threads())
    return False

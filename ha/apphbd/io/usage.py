# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the state and statistics of a process. Source: proc(5); Documentation/scheduler/sched-stats.rst."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator

from ha.apphbd.model.starvation import Usage
from ha.lib import proc

NS_PER_MS = 1_000_000


def usage_of(pid: int) -> Usage | None:
    """Return a process's statistics, or None if it has exited or the kernel does not provide them."""
    process = proc.Process(pid)
    try:
        ran_ns, waited_ns, _ = process.numbers("schedstat")
        stat = process.stat()
        states = {stat.state, *_states_of_threads(process)}
    except (OSError, ValueError):
        return None
    # A sleeping loop may wait for the interpreter lock, as it would for a processor.
    is_runnable = stat.state == "R" or (stat.state == "S" and "R" in states)
    is_blocked = "D" in states
    return Usage(
        ran_ns // NS_PER_MS,
        waited_ns // NS_PER_MS,
        is_runnable=is_runnable,
        is_asleep=stat.state in {"S", "T"} and not is_runnable and not is_blocked,
        all_threads_ran_ms=stat.processor_ticks * 1000 // os.sysconf("SC_CLK_TCK"),
        is_blocked=is_blocked,
        is_stopped=stat.state in {"T", "t"},
        major_faults=stat.major_faults,
    )


def _states_of_threads(process: proc.Process) -> Iterator[str]:
    """Yield the state of each thread. The loop's comes last, because the others may just have woken it."""
    for thread in reversed(process.threads()):
        with contextlib.suppress(*proc.GONE):  # the thread has just ended
            yield process.thread(thread).stat().state

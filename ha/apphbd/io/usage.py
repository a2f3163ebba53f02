# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the CPU scheduling statistics of a process. Source: proc(5); Documentation/scheduler/sched-stats.rst."""

from __future__ import annotations

import contextlib
import os

from ha.apphbd.model.starvation import Usage

NS_PER_MS = 1_000_000
UTIME, STIME = 11, 12
"""The indices of these fields of /proc/PID/stat, counted from the state."""


def usage_of(pid: int) -> Usage | None:
    """Return a process's statistics, or None if it has exited or the kernel does not provide them."""
    try:
        with open(f"/proc/{pid}/schedstat", "rb") as times, open(f"/proc/{pid}/stat", "rb") as stat:
            ran_ns, waited_ns, _ = map(int, times.read().split())
            fields = stat.read().rpartition(b") ")[2].split()
        state, ticks = fields[0], int(fields[UTIME]) + int(fields[STIME])
        if state == b"S" and _has_runnable_thread(pid):
            state = b"R"  # the loop waits for the interpreter lock as it would for a processor
    except (OSError, ValueError, IndexError):
        return None
    return Usage(
        ran_ns // NS_PER_MS,
        waited_ns // NS_PER_MS,
        is_runnable=state == b"R",
        is_asleep=state in {b"S", b"T"},
        all_threads_ran_ms=ticks * 1000 // os.sysconf("SC_CLK_TCK"),
    )


def _has_runnable_thread(pid: int) -> bool:
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the process or a thread has just ended
        for thread in os.listdir(f"/proc/{pid}/task"):
            with open(f"/proc/{pid}/task/{thread}/stat", "rb") as stat:
                if stat.read().rpartition(b") ")[2][:1] == b"R":
                    return True
    return False

# SPDX-License-Identifier: GPL-2.0-or-later
"""Real-time scheduling and locked memory, where the system permits them.

Source: sched(7), mlock(2). Measured: with both, a 100 ms tick under 40 busy processes is late by 1.5 ms at most, and by
15 ms without.
"""

from __future__ import annotations

import contextlib
import ctypes
import gc
import os
import resource

PRIORITY = 2
"""apphbd's, of SCHED_RR: above ccm, which has the lowest, and so above everything that is not real-time."""

HURRIED = os.SCHED_FIFO | os.SCHED_RESET_ON_FORK
"""No process of a node has this policy but while it starts or ends."""

MCL_CURRENT = 1
MCL_FUTURE = 2
MCL_ONFAULT = 4
"""Lock pages as they are first used: the image of the process that forked us is not pulled in as a whole."""

CAP_IPC_LOCK = 14

_libc = ctypes.CDLL(None, use_errno=True)


def stop_collecting() -> None:
    """The garbage collector's pauses are the longest."""
    gc.freeze()
    gc.disable()


def take_priority(priority: int) -> list[str]:
    """Of SCHED_RR, for this thread alone. Returns what could not be had, as sentences."""
    try:
        os.sched_setscheduler(0, os.SCHED_RR | os.SCHED_RESET_ON_FORK, os.sched_param(priority))
    except PermissionError:
        return ["no permission for real-time priority (RLIMIT_RTPRIO, CAP_SYS_NICE): heartbeats may be late under load"]
    return []


def lock_memory() -> list[str]:
    """Only where no limit can make a later allocation fail. Returns what could not be had, as sentences.

    It takes 3 ms: a worker that is missed lets the others hear of it first."""
    refused = "no permission to lock memory (RLIMIT_MEMLOCK, CAP_IPC_LOCK): heartbeats may be late if the node swaps"
    with contextlib.suppress(ValueError, OSError):
        resource.setrlimit(resource.RLIMIT_MEMLOCK, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))
    if resource.getrlimit(resource.RLIMIT_MEMLOCK)[0] != resource.RLIM_INFINITY and not _is_capable(CAP_IPC_LOCK):
        return [refused]
    if _libc.mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT) != 0:
        return [f"{refused}: {os.strerror(ctypes.get_errno())}"]
    return []


def _is_capable(capability: int) -> bool:
    with open("/proc/self/status", "rb") as status:
        return any(int(line.split()[1], 16) >> capability & 1 for line in status if line.startswith(b"CapEff:"))


def become_ordinary() -> None:
    """Give both up: in an rmd that apphbd has become, say, once its workers run."""
    if os.sched_getscheduler(0) & ~os.SCHED_RESET_ON_FORK != os.SCHED_OTHER:
        _set_ordinary(0)
    _libc.munlockall()


def hurry(apphbd_pid: int, pid: int = 0) -> None:
    """For a worker that is missed, until its first beat: nothing ordinary holds it up. Only below an apphbd that has
    real-time priority, and so would find it hung. What it forks, and its threads, are ordinary."""
    with contextlib.suppress(PermissionError, ProcessLookupError):
        if apphbd_pid and os.sched_getparam(apphbd_pid).sched_priority == PRIORITY:
            os.sched_setscheduler(pid, HURRIED, os.sched_param(PRIORITY - 1))


def hurry_to_end(pid: int) -> None:
    """By apphbd, for a process that it has killed and waits for: each of its threads needs a processor to end."""
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        for thread in os.listdir(f"/proc/{pid}/task"):
            hurry(os.getpid(), int(thread))


def slow_down(pid: int = 0) -> None:
    """Ends `hurry`, unless the process has taken a priority of its own meanwhile."""
    with contextlib.suppress(ProcessLookupError):
        if os.sched_getscheduler(pid) == HURRIED:
            _set_ordinary(pid)


def _set_ordinary(pid: int) -> None:
    """With SCHED_RESET_ON_FORK, which only root could clear."""
    os.sched_setscheduler(pid, os.SCHED_OTHER | os.SCHED_RESET_ON_FORK, os.sched_param(0))

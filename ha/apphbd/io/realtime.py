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
import sys

from ha.lib import proc
from ha.lib.errors import Error

PRIORITY = 2
"""apphbd's SCHED_RR priority. It is above that of ccm, which has the lowest real-time priority."""

HURRIED = os.SCHED_FIFO | os.SCHED_RESET_ON_FORK
"""The scheduling policy of `hurry`. A process of the node has it only while it starts or exits."""

CAP_IPC_LOCK, CAP_SYS_NICE = 14, 23

_libc = ctypes.CDLL(None, use_errno=True)


def stop_collecting() -> None:
    """Disable the garbage collector, which causes the longest pauses."""
    gc.freeze()
    gc.disable()


def take_priority(priority: int) -> list[str]:
    """Give the calling thread this SCHED_RR priority. Return a list with a warning if that is not permitted."""
    try:
        os.sched_setscheduler(0, os.SCHED_RR | os.SCHED_RESET_ON_FORK, os.sched_param(priority))
    except PermissionError:
        return [str(priority_refusal(os.getpid(), priority))]
    return []


def priority_refusal(pid: int, priority: int) -> Error:
    """Return why the kernel has refused this priority to a process. It has the same error number for both causes."""
    late = "heartbeats may be late under load"
    if _is_capable(pid, CAP_SYS_NICE) or _priority_limit(pid) >= priority:
        text = f"the node's control group has no budget for real-time priority (CONFIG_RT_GROUP_SCHED): {late}"
        return Error(text, "set kernel.sched_rt_runtime_us to -1 with sysctl and in /etc/sysctl.d")
    text = f"no permission for real-time priority (RLIMIT_RTPRIO, CAP_SYS_NICE): {late}"
    return Error(text, "grant either of them to the node or its container, or set `realtime off` in ha.cf")


def lock_flags(machine: str) -> int:
    """Return MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT, as asm/mman.h defines them for this kind of machine.

    The last locks pages only when they are first used, so that rmd's whole image is not faulted in.
    """
    return 0x2000 | 0x4000 | 0x8000 if machine.startswith(("ppc", "sparc", "alpha")) else 1 | 2 | 4


def lock_memory() -> list[str]:
    """Lock this process's memory, unless a limit could make later allocations fail. Return warnings if it is not
    locked.

    This takes 3 ms, so a restarting worker should call it after it has contacted its peers.
    """
    late = "heartbeats may be late if the node swaps"
    with contextlib.suppress(ValueError, OSError):
        resource.setrlimit(resource.RLIMIT_MEMLOCK, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))
    is_limited = resource.getrlimit(resource.RLIMIT_MEMLOCK)[0] != resource.RLIM_INFINITY
    if is_limited and not _is_capable(os.getpid(), CAP_IPC_LOCK):
        return [f"no permission to lock memory (RLIMIT_MEMLOCK, CAP_IPC_LOCK): {late}"]
    if _libc.mlockall(lock_flags(os.uname().machine)) != 0:
        return [f"cannot lock memory ({os.strerror(ctypes.get_errno())}): {late}"]
    return []


def _is_capable(pid: int, capability: int) -> bool:
    """Return True if the process has this capability. In a user namespace, it does not count for the machine."""
    process = proc.Process(pid)
    with contextlib.suppress(FileNotFoundError):
        if process.numbers("uid_map") != [0, 0, 4294967295]:
            return False
    return bool(int(process.status()["CapEff"], 16) >> capability & 1)


def _priority_limit(pid: int) -> int:
    soft, _ = proc.Process(pid).limits(unlimited=sys.maxsize)[resource.RLIMIT_RTPRIO]
    return soft


def become_ordinary() -> None:
    """Give up real-time priority and locked memory, as rmd does after a takeover once its workers are started."""
    if os.sched_getscheduler(0) & ~os.SCHED_RESET_ON_FORK != os.SCHED_OTHER:
        _set_ordinary(0)
    _libc.munlockall()


def hurry(apphbd_pid: int, pid: int = 0) -> None:
    """Give a restarting worker real-time priority until its first heartbeat. `pid` 0 means the calling process.

    This happens only if apphbd has a higher priority, so that it can still detect a hang. The worker's threads and
    children do not inherit the priority.
    """
    with contextlib.suppress(PermissionError, ProcessLookupError):
        if apphbd_pid and os.sched_getparam(apphbd_pid).sched_priority == PRIORITY:
            os.sched_setscheduler(pid, HURRIED, os.sched_param(PRIORITY - 1))


def hurry_to_end(pid: int) -> None:
    """Give all threads of a killed process real-time priority, because each needs a CPU in order to exit."""
    with contextlib.suppress(*proc.GONE):
        for thread in proc.Process(pid).threads():
            hurry(os.getpid(), thread)


def slow_down(pid: int = 0) -> None:
    """Undo `hurry`, unless the process has set its own priority meanwhile."""
    with contextlib.suppress(ProcessLookupError):
        if os.sched_getscheduler(pid) == HURRIED:
            _set_ordinary(pid)


def _set_ordinary(pid: int) -> None:
    """Set the normal scheduling policy. SCHED_RESET_ON_FORK stays set, because only root could clear it."""
    os.sched_setscheduler(pid, os.SCHED_OTHER | os.SCHED_RESET_ON_FORK, os.sched_param(0))

# SPDX-License-Identifier: GPL-2.0-or-later
"""From the fork to the worker's main: the steps between are few, and their order matters.

Signals are blocked around the fork and let in once the handlers are the default ones: a SIGTERM that comes early ends
the worker instead of being lost in rmd's handler. The garbage collector is frozen before anything else: no object of
rmd may be collected here and close a descriptor number that is the worker's by then. The parent-death signal is set
after privileges are dropped, because dropping them clears it. The process is left by os._exit alone.

Source: prctl(2) PR_SET_PDEATHSIG, fork(2), close_range(2).
"""

from __future__ import annotations

import contextlib
import ctypes
import fcntl
import gc
import os
import signal
import sys
import traceback
from collections.abc import Callable, Sequence
from typing import NoReturn

from setproctitle import setproctitle

from ha.apphbd.io.rmd import Succession
from ha.rmd.io import succession
from ha.root import Root
from ha.runner.process import share_the_risk

PR_SET_PDEATHSIG = 1

FIRST_HANDED = 3
"""The number that the first of the descriptors handed to a worker has there."""

EXIT_CRASHED = 70
"""sysexits.h EX_SOFTWARE: the worker's main raised; the trace is in its captured output."""

HANDLED_BY_RMD = (
    signal.SIGTERM, signal.SIGINT, signal.SIGQUIT, signal.SIGHUP, signal.SIGCHLD, signal.SIGUSR1, signal.SIGUSR2,
    signal.SIGALRM, signal.SIGPIPE,
)  # fmt: skip

_libc = ctypes.CDLL(None, use_errno=True)
"""Loaded in rmd, so that nothing has to be looked up in the fork."""


def fork() -> int:
    """The child goes on with `begin`. Raises OSError.

    The other signals do the same in both processes, and to name all 64 takes Python a millisecond on each side."""
    blocked = signal.pthread_sigmask(signal.SIG_BLOCK, HANDLED_BY_RMD)
    pid = -1
    try:
        pid = os.fork()
    finally:
        if pid != 0:
            signal.pthread_sigmask(signal.SIG_SETMASK, blocked)
    return pid


def begin(*, executes: bool) -> None:
    """First in the fork: nothing of rmd's may act here any more.

    A program gets the default of SIGPIPE, a worker Python's: a closed pipe is an error there, not an end.
    """
    gc.freeze()
    signal.set_wakeup_fd(-1)
    for number in HANDLED_BY_RMD:
        signal.signal(number, signal.SIG_DFL)
    if executes:
        share_the_risk()
    else:
        signal.signal(signal.SIGPIPE, signal.SIG_IGN)
    signal.pthread_sigmask(signal.SIG_SETMASK, set())


def prepare_descriptors(descriptors: Sequence[int]) -> None:
    """The first three become the standard streams, the others FIRST_HANDED and so on; everything else is closed."""
    streams, handed = descriptors[:FIRST_HANDED], descriptors[FIRST_HANDED:]
    for number, descriptor in enumerate(streams):
        os.dup2(descriptor, number)
    after = FIRST_HANDED + len(handed)
    # First out of the way of each other's new numbers.
    aside = [fcntl.fcntl(descriptor, fcntl.F_DUPFD_CLOEXEC, after) for descriptor in handed]
    for number, descriptor in enumerate(aside, FIRST_HANDED):
        os.dup2(descriptor, number, inheritable=False)
    os.closerange(after, os.sysconf("SC_OPEN_MAX"))


def take_priority(rtprio: int) -> None:
    """Before privileges are dropped, and for its threads too, unlike `ha.apphbd.io.realtime.take_priority`. Where rmd
    has no right to it heartbeat has none either, and warns of that."""
    with contextlib.suppress(PermissionError):
        os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(rtprio))


def bind_to_parent(parent: int) -> None:
    """From now on this process is killed when rmd ends; if rmd has ended already, at once."""
    if _libc.prctl(PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0) != 0:
        raise OSError(ctypes.get_errno(), "prctl(PR_SET_PDEATHSIG)")
    if os.getppid() != parent:
        os._exit(EXIT_CRASHED)


def run(name: str, node: str, main: Callable[[Root], int], root: Root, rmd_main: succession.RmdMain) -> NoReturn:
    """Call the worker's main and leave with its status."""
    setproctitle(f"ha-{name} {node}")
    status = EXIT_CRASHED
    try:
        status = main(root)
    except Succession as call:
        succession.succeed(root, call, rmd_main)
    except SystemExit as leaving:
        status = leaving.code if isinstance(leaving.code, int) else EXIT_CRASHED
        if isinstance(leaving.code, str):
            print(leaving.code, file=sys.stderr)
    except BaseException:
        traceback.print_exc()
    finally:
        for stream in (sys.stdout, sys.stderr):
            if stream is not None:
                stream.flush()
        os._exit(status & 0xFF)

# SPDX-License-Identifier: GPL-2.0-or-later
"""The I/O of a reload: re-executes rmd, and ends the old image's workers. `ha.rmd.core.handover` has the rule.

Source: execve(2), which keeps the pid, children, blocked signals and descriptors without FD_CLOEXEC, and does not
trigger a child's parent-death signal; pidfd_open(2).
"""

from __future__ import annotations

import os
import select
import signal
import sys
import time
from collections.abc import Sequence
from typing import NoReturn

from ha.lib import system_calls
from ha.lib.directives import ConfigError
from ha.rmd.core.handover import FormerWorker, Handover, from_text, to_text
from ha.rmd.io.takeover import GENERATIONS_VARIABLE, package_path
from ha.root import Root

HANDOVER_VARIABLE = "HA_RMD_HANDOVER"

HELD_SIGNALS = (signal.SIGHUP, signal.SIGTERM, signal.SIGINT, signal.SIGQUIT, signal.SIGUSR2, signal.SIGCHLD)
"""Signals that stay blocked across the exec until the new image has handlers. Most would otherwise kill rmd."""

STANDARD_STREAMS = (0, 1, 2)
"""python-daemon sets FD_CLOEXEC on these. If they were closed, the new image's sockets would get their numbers."""

MAX_LAST_OUTPUT_BYTES = 64 * 1024
"""How much of an old worker's output is read after its exit: the capacity of a pipe (pipe(7))."""


def re_execute(root: Root, handover: Handover) -> NoReturn:
    """Re-execute rmd in this process with the installed code, passing `handover` in the environment. Raises OSError."""
    command = [sys.executable, "-P", "-m", "ha.rmd", "--foreground", *(["--root", root.prefix] if root.prefix else [])]
    os.environ["PYTHONPATH"] = os.pathsep.join(package_path())
    os.environ[HANDOVER_VARIABLE] = to_text(handover)
    os.environ.pop(GENERATIONS_VARIABLE, None)
    for descriptor in (*STANDARD_STREAMS, *handover.descriptors):
        os.set_inheritable(descriptor, True)
    signal.pthread_sigmask(signal.SIG_BLOCK, HELD_SIGNALS)
    os.execv(sys.executable, command)


def inherited() -> Handover | None:
    """Return what the previous image handed over, or None if this is not a reload. Raises ConfigError."""
    text = os.environ.pop(HANDOVER_VARIABLE, None)
    if text is None:
        return None
    try:
        handover = from_text(text)
        for descriptor in handover.descriptors:
            os.set_inheritable(descriptor, False)
    except (ValueError, OSError) as error:
        raise ConfigError(f"{HANDOVER_VARIABLE}: {error}") from error
    return handover


def unblock_signals() -> None:
    """Unblock HELD_SIGNALS. Call this once their handlers are installed."""
    signal.pthread_sigmask(signal.SIG_UNBLOCK, HELD_SIGNALS)


def kill_and_reap(workers: Sequence[FormerWorker], timeout_ms: int) -> tuple[FormerWorker, ...]:
    """Kill and reap the old image's workers. Return those that have not exited within the timeout."""
    pidfds = {pidfd: worker for worker in workers if (pidfd := _kill(worker.pid)) is not None}
    poll = select.poll()
    for pidfd in pidfds:
        poll.register(pidfd, select.POLLIN)
    give_up_at = time.monotonic() + timeout_ms / 1000
    while pidfds and (left_s := give_up_at - time.monotonic()) > 0:
        for pidfd, _ in poll.poll(left_s * 1000):
            os.waitpid(pidfds.pop(pidfd).pid, 0)
            poll.unregister(pidfd)
            os.close(pidfd)
    for pidfd in pidfds:
        os.close(pidfd)
    return tuple(pidfds.values())


def _kill(pid: int) -> int | None:
    """Kill a child and return its pidfd. Return None if it has exited already or is not a child of this process."""
    try:
        if os.waitpid(pid, os.WNOHANG) != (0, 0):
            return None
    except ChildProcessError:
        return None
    pidfd = system_calls.pidfd_open(pid)
    system_calls.pidfd_send_signal(pidfd, signal.SIGKILL)
    return pidfd


def last_output(worker: FormerWorker) -> str:
    """Return the output of an old worker that the old image had not read yet, and close its pipes."""
    output = b""
    for descriptor in worker.outputs:
        os.set_blocking(descriptor, False)
        try:
            output += os.read(descriptor, MAX_LAST_OUTPUT_BYTES)
        except BlockingIOError:
            pass
        finally:
            os.close(descriptor)
    return output.decode("utf-8", "replace").strip()

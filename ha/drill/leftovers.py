# SPDX-License-Identifier: GPL-2.0-or-later
"""Kills the processes that the job's programs leave behind.

Problem. `su -c` and `setsid` begin a session of their own, which neither a timeout nor lrmd reaches. A preflight that
hangs there would add a process with every drill.

Rule. The job is the subreaper of its descendants, and kills those that remain when it ends.

Source: prctl(2) PR_SET_CHILD_SUBREAPER, proc(5) children.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
import signal
import time
from collections.abc import Iterator

from ha.lib import proc
from ha.runner.process import KILL_WAIT_MS, PR_SET_CHILD_SUBREAPER

POLL_S = 0.01


@contextlib.contextmanager
def without_leftovers() -> Iterator[None]:
    """Kill all descendants of this process after the block. One that cannot be killed is waited for only briefly."""
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    try:
        yield
    finally:
        deadline = time.monotonic() + KILL_WAIT_MS / 1000
        while (children := _children()) and time.monotonic() < deadline:
            for pid in children:  # the children of each become ours when it dies
                with contextlib.suppress(PermissionError, ProcessLookupError, ChildProcessError):
                    os.kill(pid, signal.SIGKILL)
                    os.waitpid(pid, os.WNOHANG)
            time.sleep(POLL_S)


def _children() -> list[int]:
    """Return the children of the main thread, or none if the kernel does not list them."""
    try:
        return proc.Process().thread(os.getpid()).numbers("children")
    except FileNotFoundError:
        return []

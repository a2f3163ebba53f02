# SPDX-License-Identifier: GPL-2.0-or-later
"""Stopping a node from another process, while rmd may die and be replaced by apphbd at any moment.

An rmd that exits removes its pid file. A pid file that nobody has locked therefore means that rmd died, and that a
successor may be about to lock it. A stop request that rmd has not yet recorded dies with it, and must be repeated.
"""

from __future__ import annotations

import contextlib
import os
import select
import signal
import time

from ha.apphbd.io import lease_file
from ha.lib import system_calls
from ha.rmd.io import clock, pidfile
from ha.root import Root

STOP_ASKED = "stop-asked"
"""This file exists in the run directory while the node is stopping. If rmd dies, its successor continues the stop."""

TAKEOVER_WAIT_MS = 5_000
"""How long apphbd may take to lock the pid file of an rmd that died."""


def running_rmd(root: Root) -> int | None:
    """Return the pid of the node's rmd, or None if there is none. Waits for a takeover that may be in progress."""
    path = root.run_dir / "rmd.pid"
    return pidfile.holder(path) or (_await_successor(root) if path.exists() else None)


def leave_stop_request(root: Root) -> int | None:
    """Make a successor that has not appeared yet stop the node. If one has appeared after all, return its pid instead.

    The request is written under the lock, and a successor looks for it after taking that. A fresh start removes it.
    """

    def record() -> None:
        with contextlib.suppress(OSError):  # a full run directory must not fail the stop of a node that is not running
            (root.run_dir / STOP_ASKED).touch()

    return pidfile.holder(root.run_dir / "rmd.pid", if_unlocked=record)


def reset_warning(root: Root) -> str:
    """Return a warning if the watchdog is about to reset this node, which a stop may not prevent. Otherwise ""."""
    try:
        until = lease_file.load(root)
    except lease_file.LeaseFileError as error:
        return f"cannot tell whether the watchdog stays armed: {error}"
    if until is None or until > clock.now():
        return ""
    return "the watchdog stays armed without quorum, and will reset this machine unless all its resources stop in time"


def stop_and_wait(root: Root, pid: int) -> bool:
    """Stop the rmd `pid` or its successors, however long that takes. Return False if the last one died instead."""
    recorded = root.run_dir / STOP_ASKED
    try:
        # Kept open to tell a successor, which locks the same file, from a node that was started again.
        pid_file = (root.run_dir / "rmd.pid").open("rb")
    except FileNotFoundError:
        return not recorded.exists()
    with pid_file:
        while True:
            # A second request would end the workers without waiting for the resources.
            _await_exit(pid, request_stop=not recorded.exists())
            if os.fstat(pid_file.fileno()).st_nlink == 0 and not recorded.exists():
                return True
            if (successor := _await_successor(root)) is None:
                return False
            pid = successor


def _await_exit(pid: int, *, request_stop: bool) -> None:
    with contextlib.suppress(ProcessLookupError), open(system_calls.pidfd_open(pid), "rb") as pidfd:
        if request_stop:
            system_calls.pidfd_send_signal(pidfd.fileno(), signal.SIGTERM)
        poll = select.poll()
        poll.register(pidfd, select.POLLIN)
        poll.poll()


def _await_successor(root: Root) -> int | None:
    deadline = time.monotonic() + TAKEOVER_WAIT_MS / 1000
    while time.monotonic() < deadline:
        if (pid := pidfile.holder(root.run_dir / "rmd.pid")) is not None:
            return pid
        time.sleep(0.05)
    return None

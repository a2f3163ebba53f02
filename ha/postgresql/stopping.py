# SPDX-License-Identifier: GPL-2.0-or-later
"""Stops a server within a time limit: first cleanly, then at once, and last with SIGKILL.

A stop that times out gets the node fenced, and a switchover waits for it. The signals lose no acknowledged write,
because that is in the WAL on disk. They only cost a crash recovery, unless the shutdown checkpoint is written.
"""

from __future__ import annotations

import signal
import sys
from collections.abc import Callable, Set
from typing import Protocol

from ha.lib.errors import Error
from ha.postgresql.clock import Clock
from ha.postgresql.control import Control

STOPPING = "stopping"
CLEAN_SHARE = 0.6
"""The part of the time limit that the clean shutdown gets."""
REACTION_S = 5
"""A postmaster that has not begun its shutdown after this time is frozen."""
ARCHIVER_S = 3
"""The time for the archiver after the shutdown checkpoint. A working one needs it for the last WAL file."""
SENDERS_S = 7
"""The further time for that checkpoint to reach the successor."""
QUIT_S = 2


class Stoppable(Protocol):
    clock: Clock

    def pid(self) -> int | None: ...
    def phase(self) -> str: ...
    def control(self) -> Control: ...
    def processes(self, sessions: Set[int] = frozenset()) -> set[int]: ...
    def send(self, pid: int | None, number: signal.Signals) -> None: ...


def shut_down(server: Stoppable, limit_s: float, is_received: Callable[[int], bool]) -> None:
    """Return when every process of the server has ended. `is_received` tests whether the successor has an LSN."""
    sessions = server.processes()  # Each leads a session, which also has the commands that it has started.
    if not sessions:
        return
    if server.pid() and (delay := _shut_down_cleanly(server, limit_s * CLEAN_SHARE, is_received)):
        print(f"{delay}, so its processes are ended", file=sys.stderr)
        sessions |= server.processes()
        server.send(server.pid(), signal.SIGQUIT)
        server.clock.wait_until(lambda: not server.pid(), min(QUIT_S, limit_s / 10))

    def kill_remaining() -> bool:
        remaining = server.processes(sessions)
        for pid in remaining:
            server.send(pid, signal.SIGKILL)
        return not remaining

    while not server.clock.wait_until(kill_remaining):
        print("the server's processes have not ended after SIGKILL", file=sys.stderr)


def _shut_down_cleanly(server: Stoppable, limit_s: float, is_received: Callable[[int], bool]) -> str:
    """Request a fast shutdown. Return "" if the server has ended, and otherwise why the wait was given up."""
    clock = server.clock
    deadline = clock.now() + limit_s

    def wait(seconds: float, condition: Callable[[], bool] = lambda: False) -> bool:
        return clock.wait_until(lambda: not server.pid() or condition(), min(seconds, deadline - clock.now()))

    server.send(server.pid(), signal.SIGINT)
    if not wait(REACTION_S, lambda: server.phase() == STOPPING):
        return "the server does not react to its shutdown"
    if wait(0.5):  # The usual case needs no look at the control file.
        return ""
    try:
        if not wait(limit_s, lambda: server.control().has_shutdown_checkpoint):
            return f"the server has not shut down within {limit_s:.0f} s"
        if wait(ARCHIVER_S):
            return ""
        checkpoint_lsn = server.control().checkpoint_lsn
    except (Error, OSError) as error:
        return "" if wait(limit_s) else f"the server has not shut down, and its control file cannot be read ({error})"
    wait(SENDERS_S, lambda: is_received(checkpoint_lsn))
    return "the server has written its shutdown checkpoint, and waits for its archiver or a WAL sender"

# SPDX-License-Identifier: GPL-2.0-or-later
"""A failure in toolsd affects only the one call."""

from __future__ import annotations

import os
import socket
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from ha.ipc.credentials import Peer
from ha.root import Root
from ha.toolsd import call_process, caller
from ha.toolsd.listener import CallListener
from ha.toolsd.request import OPENING, number


class Loop:
    """A stub of the worker's event loop. The test calls the listener directly."""

    def __init__(self, root: Root) -> None:
        self.root = root
        self.notes: list[str] = []
        self.readers: dict[int, Callable[[], None]] = {}

    def watch(self, fd: int, on_readable: Callable[[], None]) -> None:
        self.readers[fd] = on_readable

    def unwatch(self, fd: int) -> None:
        del self.readers[fd]

    def note(self, level: str, text: str) -> None:
        self.notes.append(f"{level}: {text}")


@pytest.mark.parametrize(
    ("body", "stays", "is_forked_for"),
    [(OPENING + b"crm_node", True, True), (OPENING + b"crm_node", False, False), (b"0.0\0crm_node", True, False)],
    ids=["a call", "it has given up", "of another version"],
)
def test_toolsd_forks_only_for_a_call_and_survives_a_failed_fork(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, body: bytes, stays: bool, is_forked_for: bool
) -> None:
    """The caller sees the connection close, and runs the command itself."""

    def fork() -> int:
        raise BlockingIOError(11, "Resource temporarily unavailable")

    loop, listener = Loop(Root(str(tmp_path))), CallListener(lambda: True)
    listener.open(loop)  # type: ignore[arg-type]
    monkeypatch.setattr(os, "fork", fork)
    theirs, ours = socket.socketpair()
    with theirs:
        listener._on_accept(ours)
        theirs.sendall(number(len(body)) + body)
        if not stays:
            theirs.close()
        loop.readers[ours.fileno()]()
        assert ours.fileno() == -1
    assert [note.startswith("warning: no process for a call") for note in loop.notes] == [True] * is_forked_for
    listener.close()
    assert not loop.readers


def test_a_spare_that_has_expired_is_sent_no_call(monkeypatch: pytest.MonkeyPatch) -> None:
    """Sending fails even before the process has exited, so toolsd forks another one and the call is not lost."""
    monkeypatch.setattr(call_process, "MAX_IDLE_S", 0)
    toolsds, spares = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with toolsds, spares, socket.socket(socket.AF_UNIX) as call:
        with pytest.raises(EOFError):
            call_process._next_call(spares)
        with pytest.raises(BrokenPipeError):
            call_process.send_call(toolsds, call)


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to be somebody else")
def test_groups_are_not_taken_from_a_reused_pid() -> None:
    other = subprocess.Popen(["sleep", "9"], user=1, group=1, extra_groups=[6])
    try:
        with pytest.raises(caller.Refused):
            caller.profile_of(Peer(other.pid, 65534, 65534))
    finally:
        other.kill()
        other.wait()


ADOPT = """
import os, sys
from ha.toolsd import caller
peer = caller.Peer(int(sys.argv[1]), 1, 1)
caller.adopt_identity(peer, caller.profile_of(peer), caller.ProcessProfile(os.getpid()))
print(os.getuid(), os.getgid(), os.getgroups())
"""


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to be somebody else")
def test_a_call_has_the_groups_of_its_caller_and_none_of_toolsd() -> None:
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE, cwd="/", user=1, group=1, extra_groups=[6]) as other:
        identity = subprocess.check_output([sys.executable, "-c", ADOPT, str(other.pid)], extra_groups=[4], text=True)
    assert identity == "1 1 [6]\n"

# SPDX-License-Identifier: GPL-2.0-or-later
"""The forked side of a call: take on the caller's identity, run the tool, and send back the exit code.

Problem. toolsd runs as root, but a tool must have exactly the rights and the view of the process that called it.

Rule. The fork copies the caller's user, groups, limits and directory, and drops its own privileges before it parses
more of the request than the version. What cannot be copied must already be equal. So a caller in another container,
under a seccomp filter or with fewer capabilities is refused, and runs the tool itself.

Source: unix(7) SO_PEERCRED; proc(5) status; fcntl(2) F_SETOWN, O_ASYNC.
"""

from __future__ import annotations

import fcntl
import os
import resource
import select
import signal
import socket
import sys
import time
import traceback
from typing import TextIO

from setproctitle import setproctitle

from ha.cli import entry
from ha.cli.utf8 import use_utf8_streams
from ha.ipc.credentials import Peer
from ha.lib import proc
from ha.toolsd.calls import FOR_AGENTS, is_served
from ha.toolsd.request import GO, MAX_REQUEST_BYTES, NUMBER_BYTES, RequestError, number, read_number, unpack

REQUEST_TIMEOUT_S = 2
"""How long the fork waits for the request. A real client sends all of it at once."""
CONFINED = ("NoNewPrivs", "Seccomp", "CapBnd")
"""The lines of /proc/PID/status that must be equal for toolsd and the caller."""
SHARED = ("ns/mnt", "ns/net", "ns/pid", "ns/user", "root")
INTERRUPTED = 128 + signal.SIGINT


class Refused(Exception):
    """toolsd does not serve this call, so the caller runs the tool itself."""


def run_call(connection: socket.socket, null: int) -> bool:
    """Run a call with the identity that this process has, and send its exit code. Return True if another may follow.

    `null` is a descriptor of /dev/null. If the connection closes before the client has sent GO, the client runs the
    tool itself. Raises Refused, RequestError, OSError.
    """
    connection.settimeout(REQUEST_TIMEOUT_S)
    command, arguments = _read_request(connection)
    _await_go(connection)
    setproctitle(" ".join(["toolsd:", command, *arguments]))  # a process named pacemakerd counts as Pacemaker
    sys.argv = [command, *arguments]
    code, has_crashed = _run_command(command)
    _release_caller(connection, null)
    connection.send(bytes((code & 0xFF,)))
    return command in FOR_AGENTS and not has_crashed and code != INTERRUPTED


def _run_command(command: str) -> tuple[int, bool]:
    """Run a command. Return the exit code that the Python interpreter would give, and whether the command crashed."""
    try:
        return entry.enter(command), False
    except SystemExit as leaving:
        if isinstance(leaving.code, str):
            print(leaving.code, file=sys.stderr)
        return leaving.code if isinstance(leaving.code, int) else int(leaving.code is not None), False
    except KeyboardInterrupt:
        return INTERRUPTED, False  # interrupted before the command's own handler was in place
    except BaseException:
        traceback.print_exc()
        return 1, True


# The caller --------------------------------------------------------------------------------------------------------


class ProcessProfile:
    """A process's identity, capabilities, namespaces and limits, as read from /proc."""

    def __init__(self, pid: int) -> None:
        """Read the values of process `pid`. Raises OSError."""
        process = proc.Process(pid)
        status = process.status()
        seen = [os.stat(process.path(name)) for name in SHARED]  # fails for a zombie, whose status lacks some lines
        self.confined = [status[name] for name in CONFINED]
        self.owner = int(status["Uid"].split()[1]), int(status["Gid"].split()[1])
        self.capabilities = int(status["CapEff"], 16)
        self.groups = [int(group) for group in status["Groups"].split()]
        self.umask = int(status["Umask"], 8)
        self.namespaces = [(one.st_dev, one.st_ino) for one in seen]
        self.limits = process.limits(unlimited=resource.RLIM_INFINITY)
        self.oom_score = process.text("oom_score_adj")
        self.priority = os.getpriority(os.PRIO_PROCESS, pid)

    def identity(self) -> tuple[object, ...]:
        """Return all values but the umask. Callers with equal values can be served by one process."""
        rights = self.owner, self.groups, self.capabilities, self.confined, self.namespaces
        return *rights, self.limits, self.oom_score, self.priority


def profile_of(peer: Peer) -> ProcessProfile:
    """Return the profile of the caller. Raises Refused, OSError."""
    profile = ProcessProfile(peer.pid)
    if profile.owner != (peer.uid, peer.gid):
        raise Refused("the caller has exited or changed its user")
    return profile


def adopt_identity(peer: Peer, theirs: ProcessProfile, own: ProcessProfile) -> None:
    """Take on the caller's identity, limits and directory.

    Raises Refused, OSError, or ValueError if a limit cannot be raised.
    """
    capabilities = own.capabilities if peer.uid == os.geteuid() else 0
    if (theirs.confined, theirs.namespaces, theirs.capabilities) != (own.confined, own.namespaces, capabilities):
        raise Refused("the caller has other namespaces, capabilities or restrictions")
    for limit, (allowed, before) in enumerate(zip(theirs.limits, own.limits, strict=True)):
        if allowed != before:
            resource.setrlimit(limit, allowed)
    if theirs.oom_score != own.oom_score:
        with open(proc.Process().path("oom_score_adj"), "w", encoding="ascii") as file:
            file.write(theirs.oom_score)
    os.setpriority(os.PRIO_PROCESS, 0, theirs.priority)
    adopt_directory(peer, theirs)
    if os.geteuid() == 0:
        os.setgroups(theirs.groups)
        os.setresgid(peer.gid, peer.gid, peer.gid)
        os.setresuid(peer.uid, peer.uid, peer.uid)
    elif peer.uid != os.geteuid():
        raise Refused("the caller is another user")


def adopt_directory(peer: Peer, theirs: ProcessProfile) -> None:
    """Take on the caller's working directory and umask. Raises OSError."""
    os.chdir(proc.Process(peer.pid).path("cwd"))
    os.umask(theirs.umask)


# The request -------------------------------------------------------------------------------------------------------


def _read_request(connection: socket.socket) -> tuple[str, list[str]]:
    """Read the request, adopt its environment, return (command, arguments). Raises Refused, RequestError, OSError."""
    data = connection.recv(1 << 16)
    size = read_number(data)
    if size > MAX_REQUEST_BYTES:
        raise RequestError("the request is too long")
    body = bytearray(data[NUMBER_BYTES:])
    while len(body) < size:
        more = connection.recv(size - len(body))
        if not more:
            raise RequestError("the request is truncated")
        body += more
    command, arguments, environment = unpack(bytes(body))
    decoded = [os.fsdecode(argument) for argument in arguments]
    if not is_served(command, decoded, os.fsdecode(environment.get(b"CIB_file", b""))):
        raise Refused(f"{command!r} is not served")
    os.environb.clear()
    os.environb.update(environment)
    time.tzset()
    return command, decoded


def _open_streams() -> None:
    """Reopen sys.stdin, sys.stdout and sys.stderr on the caller's descriptors, as Python does at start-up."""
    sys.stdin = open(0, encoding="utf-8", closefd=False)  # noqa: SIM115
    sys.stdout = _writer(1, lines=os.isatty(1))
    sys.stderr = _writer(2, lines=True)
    use_utf8_streams()


def _writer(stream: int, *, lines: bool) -> TextIO:
    return open(stream, "w", buffering=1 if lines else -1, encoding="utf-8", closefd=False)


def _await_go(connection: socket.socket) -> None:
    """Wait for GO and adopt the caller's streams. From then on, the fork gets SIGHUP when the caller exits.

    Raises Refused, OSError.
    """
    connection.send(number(os.getpid()))
    word, streams, _, _ = socket.recv_fds(connection, 1, 3)
    if word != GO or len(streams) != 3:
        raise Refused("the caller did not send GO")
    for place, stream in enumerate(streams):
        os.dup2(stream, place)
        os.close(stream)
    _open_streams()
    connection.settimeout(None)
    fcntl.fcntl(connection, fcntl.F_SETOWN, os.getpid())
    fcntl.fcntl(connection, fcntl.F_SETSIG, signal.SIGHUP)
    fcntl.fcntl(connection, fcntl.F_SETFL, fcntl.fcntl(connection, fcntl.F_GETFL) | os.O_ASYNC)
    if select.select([connection], [], [], 0)[0]:
        raise Refused("the caller has exited")


def _release_caller(connection: socket.socket, null: int) -> None:
    """Let go of the caller's streams and directory, and of its exit, which no longer ends this process."""
    for place in range(3):
        os.dup2(null, place)
    for stream in (sys.stdin, sys.stdout, sys.stderr):
        stream.close()  # what a broken pipe has left in the buffer must not reach a later caller
    os.chdir("/")
    fcntl.fcntl(connection, fcntl.F_SETFL, fcntl.fcntl(connection, fcntl.F_GETFL) & ~os.O_ASYNC)

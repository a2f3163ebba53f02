# SPDX-License-Identifier: GPL-2.0-or-later
"""The forked process becomes what its caller is, does the tool's work, and tells the exit code.

What cannot be taken over has to be the same already: a caller in another container, behind a filter of system calls or
with fewer capabilities does its work by itself. Nothing is done with more rights than the caller has: a worker of root
gives up its own before it looks at more than the version in what the caller says.

Source: unix(7) SO_PEERCRED; proc(5) status; fcntl(2) F_SETOWN, O_ASYNC.
"""

from __future__ import annotations

import fcntl
import gc
import os
import resource
import select
import signal
import socket
import sys
import time
import traceback
from typing import NoReturn, TextIO

from setproctitle import setproctitle

from ha.cli import entry
from ha.cli.utf8 import speak_utf8
from ha.ipc.credentials import Peer, peer_of
from ha.toolsd.calls import is_served
from ha.toolsd.request import GO, MAX_REQUEST_BYTES, NUMBER_BYTES, RequestError, number, read_number, unpack

REQUEST_S = 2
"""A caller has said everything at once; whoever has not by then is none."""
CONFINED = ("NoNewPrivs", "Seccomp", "CapBnd")
"""Lines of /proc/PID/status that have to be equal."""
SHARED = ("ns/mnt", "ns/net", "ns/pid", "ns/user", "root")
CONNECTION = 3
"""The descriptor of the connection; above it nothing is open."""


class Refused(Exception):
    """The caller has to do the work by itself."""


def serve(connection: socket.socket, own: Standing) -> NoReturn:
    """In the fork; `own` is the worker's standing. Never returns.

    A caller that sees the connection end before it has said GO does the work by itself.
    """
    try:
        connection = _alone_with(connection)
        _become(peer_of(connection), own)
        command, arguments = _take_request(connection)
        _begin(connection)
        setproctitle(" ".join([command, *arguments]))
        sys.argv = [command, *arguments]
        connection.send(bytes((_work(command) & 0xFF,)))
    except (Refused, ValueError, OSError):
        pass
    except BaseException:
        traceback.print_exc()
    finally:
        os._exit(0)


def _work(command: str) -> int:
    """What Python does with a program's end."""
    try:
        return entry.enter(command)
    except SystemExit as leaving:
        if isinstance(leaving.code, str):
            print(leaving.code, file=sys.stderr)
        return leaving.code if isinstance(leaving.code, int) else int(leaving.code is not None)
    except KeyboardInterrupt:
        return 128 + signal.SIGINT  # before the command could look out for it
    except BaseException:
        traceback.print_exc()
        return 1


def _alone_with(connection: socket.socket) -> socket.socket:
    """Nothing of the worker's is left but this connection."""
    gc.freeze()
    os.dup2(connection.fileno(), CONNECTION, inheritable=False)
    connection.detach()
    os.closerange(CONNECTION + 1, os.sysconf("SC_OPEN_MAX"))
    os.setsid()
    signal.set_wakeup_fd(-1)
    for sort in (signal.SIGTERM, signal.SIGHUP, signal.SIGCHLD):
        signal.signal(sort, signal.SIG_DFL)
    signal.signal(signal.SIGINT, signal.default_int_handler)
    connection = socket.socket(fileno=CONNECTION)
    connection.settimeout(REQUEST_S)
    return connection


# Who calls ---------------------------------------------------------------------------------------------------------


class Standing:
    """What the kernel lets a process see and do."""

    def __init__(self, pid: int) -> None:
        """Raises OSError."""
        with open(f"/proc/{pid}/status", encoding="utf-8") as file:
            told = dict(line.split(":", 1) for line in file)
        self.confined = [told[name] for name in CONFINED]
        self.owner = int(told["Uid"].split()[1]), int(told["Gid"].split()[1])
        self.capabilities = int(told["CapEff"], 16)
        self.groups = [int(group) for group in told["Groups"].split()]
        self.umask = int(told["Umask"], 8)
        seen = [os.stat(f"/proc/{pid}/{name}") for name in SHARED]
        self.places = [(one.st_dev, one.st_ino) for one in seen]
        with open(f"/proc/{pid}/limits", encoding="ascii") as file:
            self.limits = [_limits(line) for line in file.readlines()[1:]]
        with open(f"/proc/{pid}/oom_score_adj", encoding="ascii") as file:
            self.oom_score = file.read()


def _limits(line: str) -> tuple[int, int]:
    """(soft, hard) of a line of /proc/PID/limits, which come in the order of their numbers."""
    return _limit(line[26:47]), _limit(line[47:68])


def _limit(text: str) -> int:
    return resource.RLIM_INFINITY if text.strip() == "unlimited" else int(text)


def _become(peer: Peer, own: Standing) -> None:
    """Raises Refused, OSError; ValueError for a limit that may not be raised."""
    theirs = Standing(peer.pid)
    if theirs.owner != (peer.uid, peer.gid):
        raise Refused("who called has ended, or is another program now: its groups are somebody else's")
    capabilities = own.capabilities if peer.uid == os.geteuid() else 0
    if (theirs.confined, theirs.places, theirs.capabilities) != (own.confined, own.places, capabilities):
        raise Refused("the caller sees or may do something else")
    for limit, (allowed, before) in enumerate(zip(theirs.limits, own.limits, strict=True)):
        if allowed != before:
            resource.setrlimit(limit, allowed)
    if theirs.oom_score != own.oom_score:
        with open("/proc/self/oom_score_adj", "w", encoding="ascii") as file:
            file.write(theirs.oom_score)
    os.setpriority(os.PRIO_PROCESS, 0, os.getpriority(os.PRIO_PROCESS, peer.pid))
    os.chdir(f"/proc/{peer.pid}/cwd")
    if os.geteuid() == 0:
        os.setgroups(theirs.groups)
        os.setresgid(peer.gid, peer.gid, peer.gid)
        os.setresuid(peer.uid, peer.uid, peer.uid)
    elif peer.uid != os.geteuid():
        raise Refused("another user's caller")
    os.umask(theirs.umask)


# What it says ------------------------------------------------------------------------------------------------------


def _take_request(connection: socket.socket) -> tuple[str, list[str]]:
    """Takes the caller's environment. Returns (command, arguments). Raises Refused, RequestError, OSError."""
    data = connection.recv(1 << 16)
    size = read_number(data)
    if size > MAX_REQUEST_BYTES:
        raise RequestError("too much")
    body = bytearray(data[NUMBER_BYTES:])
    while len(body) < size:
        more = connection.recv(size - len(body))
        if not more:
            raise RequestError("it ends too early")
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
    """As Python opens them at its start. The worker's own stay open, and are not written to."""
    sys.stdin = open(0, encoding="utf-8", closefd=False)  # noqa: SIM115
    sys.stdout = _writer(1, lines=os.isatty(1))
    sys.stderr = _writer(2, lines=True)
    speak_utf8()


def _writer(stream: int, *, lines: bool) -> TextIO:
    return open(stream, "w", buffering=1 if lines else -1, encoding="utf-8", closefd=False)


def _begin(connection: socket.socket) -> None:
    """Waits for GO, with which the caller's streams come; from then on this process ends when its caller does.

    Raises Refused, OSError.
    """
    connection.send(number(os.getpid()))
    word, streams, _, _ = socket.recv_fds(connection, 1, 3)
    if word != GO or len(streams) != 3:
        raise Refused("it goes on by itself")
    for place, stream in enumerate(streams):
        os.dup2(stream, place)
        os.close(stream)
    _open_streams()
    connection.settimeout(None)
    fcntl.fcntl(connection, fcntl.F_SETOWN, os.getpid())
    fcntl.fcntl(connection, fcntl.F_SETSIG, signal.SIGHUP)
    fcntl.fcntl(connection, fcntl.F_SETFL, fcntl.fcntl(connection, fcntl.F_GETFL) | os.O_ASYNC)
    if select.select([connection], [], [], 0)[0]:
        raise Refused("it has ended")

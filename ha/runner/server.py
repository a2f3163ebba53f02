# SPDX-License-Identifier: GPL-2.0-or-later
"""The fork server: a small single-threaded process that forks runners for a worker.

The worker forks it before starting threads. For each runner, the worker sends one packet over a socket pair. The server
exits when the worker closes the socket, and init inherits the runners.

    worker ── b"fork" ──► server        server ── b"0", the runner's pidfd and socket ──► worker
                                        server ── b"ERRNO" ─────────────────────────────► worker      if fork failed
"""

from __future__ import annotations

import errno
import gc
import os
import select
import signal
import socket
import traceback
from typing import NoReturn

import setproctitle
from msgspec import Struct

from ha import system_calls
from ha.runner.process import SPARE_TITLE, keep_only, serve
from ha.runner.spool import Spool

__all__ = ["SPARE_TITLE", "ForkServer", "Forked"]

MAX_PACKET_BYTES = 16
EX_SOFTWARE = 70


class Forked(Struct, frozen=True):
    """A new runner. It reads job ids from the socket `channel`, and exits when that is closed."""

    pidfd: int
    channel: int


class ForkServer:
    """The worker's handle on the fork server. `socket` becomes readable when a runner was forked or the server died."""

    def __init__(self, pid: int, end: socket.socket) -> None:
        self.pid = pid
        self.socket = end

    @classmethod
    def start(cls, spool: Spool, title: str) -> ForkServer:
        """Fork the server. Call this while the process has only one thread."""
        ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        pid = os.fork()
        if pid == 0:
            _become_server(theirs, spool, title)
        theirs.close()
        ours.setblocking(False)
        return cls(pid, ours)

    def request(self) -> None:
        """Ask for a runner."""
        self.socket.send(b"fork")

    def answer(self) -> Forked | int | None:
        """Return the next runner, the errno of a failed fork, or None if there is no answer yet.

        Raises ChildProcessError if the server has died. The worker then restarts and adopts its jobs.
        """
        try:
            data, descriptors, _flags, _address = socket.recv_fds(self.socket, MAX_PACKET_BYTES, 2)
        except BlockingIOError:
            return None
        if not data:
            raise ChildProcessError("the fork server of the runners has died")
        if len(descriptors) == 2:
            return Forked(*descriptors)
        for descriptor in descriptors:
            os.close(descriptor)
        return int(data) or errno.EMFILE  # the kernel drops the descriptors that a process has no room for

    def kill(self) -> None:
        """Kill a server that does not answer. Its runners continue, and the next worker revokes the unclaimed jobs."""
        os.kill(self.pid, signal.SIGKILL)

    def stop(self) -> None:
        """Close the socket, which makes the server exit, and wait for it."""
        self.socket.close()
        os.waitpid(self.pid, 0)


def _become_server(end: socket.socket, spool: Spool, title: str) -> NoReturn:
    """Run the server in the forked child, after closing the worker's descriptors and resetting its signals."""
    try:
        descriptor = keep_only(end.detach())
        gc.disable()
        gc.freeze()
        signal.set_wakeup_fd(-1)
        for name in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
            signal.signal(name, signal.SIG_IGN)  # the server exits only with the worker
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_SETMASK, set())
        setproctitle.setproctitle(title)
        _Server(socket.socket(fileno=descriptor), spool).serve()
    except ConnectionError:
        os._exit(0)  # the worker has ended before it read an answer
    except BaseException:
        traceback.print_exc()
        raise
    finally:
        os._exit(EX_SOFTWARE)  # only after an error; `serve` exits by itself


class _Server:
    def __init__(self, end: socket.socket, spool: Spool) -> None:
        self._end = end
        self._spool = spool
        self._poll = select.poll()
        self._poll.register(end, select.POLLIN)
        self._pids: dict[int, int] = {}
        """The pid of each runner, by pidfd."""

    def serve(self) -> NoReturn:
        while True:
            ready = dict(self._poll.poll())
            for pidfd in sorted(ready.keys() - {self._end.fileno()}):
                self._reap(pidfd)
            if self._end.fileno() in ready:
                if not self._end.recv(MAX_PACKET_BYTES):
                    os._exit(0)
                self._answer()

    def _answer(self) -> None:
        try:
            runner = self._fork()
        except OSError as error:
            self._end.send(b"%d" % (error.errno or errno.EAGAIN))
            return
        socket.send_fds(self._end, [b"0"], [runner.pidfd, runner.channel])
        os.close(runner.channel)

    def _fork(self) -> Forked:
        """Fork a runner. Raises OSError."""
        ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        with ours, theirs:
            pid = os.fork()
            if pid == 0:
                _become_runner(theirs.fileno(), self._spool)
            pidfd = system_calls.pidfd_open(pid)  # the pid cannot be reused until the server reaps it
            self._pids[pidfd] = pid
            self._poll.register(pidfd, select.POLLIN)
            return Forked(pidfd, ours.detach())

    def _reap(self, pidfd: int) -> None:
        os.waitpid(self._pids.pop(pidfd), 0)
        self._poll.unregister(pidfd)
        os.close(pidfd)


def _become_runner(channel: int, spool: Spool) -> NoReturn:
    try:
        gc.freeze()
        gc.enable()
        serve(spool, keep_only(channel))
        os._exit(0)
    except BaseException:
        traceback.print_exc()  # goes to the worker's standard error; the worker finds no result
        raise
    finally:
        os._exit(EX_SOFTWARE)

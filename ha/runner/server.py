# SPDX-License-Identifier: GPL-2.0-or-later
"""The fork server: a small single-threaded process that forks runners for a worker.

The worker forks it before starting threads. For each job, the worker sends one packet over a socket pair, and receives
the runner's pidfd. The server exits when the worker closes the socket, and init inherits the runners.

    worker ── b"ID" ──► server        server ── b"ID", pidfd ──► worker
                                      server ── b"ID errno" ───► worker      if fork failed
"""

from __future__ import annotations

import contextlib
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
from ha.runner.process import detach, keep_only, run
from ha.runner.spool import Spool

MAX_PACKET_BYTES = 512
EX_SOFTWARE = 70

SPARE_AFTER_MS = 20
"""After this idle time following a job, a spare runner is forked.

The fork is most of the delay in starting an agent.
"""
SPARE_TITLE = "ha-spare-runner"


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

    def request(self, job_id: str) -> None:
        """Ask for a runner for the job. Raises BlockingIOError if the socket is full of pending requests."""
        self.socket.send(job_id.encode("ascii"))

    def answer(self) -> tuple[str, int, int] | None:
        """Return the next answer as (job id, pidfd, errno), or None if there is none yet. A failed fork has the pidfd
        -1.

        Raises ChildProcessError if the server has died. The worker then restarts and adopts its jobs.
        """
        try:
            data, descriptors, _flags, _address = socket.recv_fds(self.socket, MAX_PACKET_BYTES, 1)
        except BlockingIOError:
            return None
        if not data:
            raise ChildProcessError("the fork server of the runners has died")
        job_id, _, code = data.decode("ascii").partition(" ")
        if descriptors:
            assert code == ""
            return job_id, descriptors[0], 0
        return job_id, -1, int(code)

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


class _Runner(Struct, frozen=True):
    """A forked runner that waits for its job id on the pipe `job_pipe`. It exits if the pipe is closed without one."""

    pidfd: int
    job_pipe: int


class _Server:
    def __init__(self, end: socket.socket, spool: Spool) -> None:
        self._end = end
        self._spool = spool
        self._poll = select.poll()
        self._poll.register(end, select.POLLIN)
        self._pids: dict[int, int] = {}
        """The pid of each runner, by pidfd."""
        self._spare: _Runner | None = None
        self._wants_spare = False

    def serve(self) -> NoReturn:
        while True:
            ready = dict(self._poll.poll(SPARE_AFTER_MS if self._wants_spare else None))
            for pidfd in sorted(ready.keys() - {self._end.fileno()}):
                self._reap(pidfd)
            if self._end.fileno() in ready:
                job_id = self._end.recv(MAX_PACKET_BYTES)
                if not job_id:
                    os._exit(0)
                self._start(job_id)
            elif not ready:
                self._wants_spare = False
                with contextlib.suppress(OSError):  # the next job forks again and reports the error
                    self._spare = self._fork()

    def _start(self, job_id: bytes) -> None:
        spare, self._spare, self._wants_spare = self._spare, None, True
        try:
            runner = spare or self._fork()
        except OSError as error:
            self._end.send(b"%s %d" % (job_id, error.errno or errno.EAGAIN))
            return
        with contextlib.suppress(BrokenPipeError):  # the runner was just killed; the worker finds no result
            os.write(runner.job_pipe, job_id)
        os.close(runner.job_pipe)
        socket.send_fds(self._end, [job_id], [runner.pidfd])

    def _fork(self) -> _Runner:
        """Fork a runner that has no job yet. Raises OSError."""
        theirs, ours = os.pipe()
        try:
            pid = os.fork()
            if pid == 0:
                _become_runner(theirs, self._spool)
            pidfd = system_calls.pidfd_open(pid)  # the pid cannot be reused until the server reaps it
        except OSError:
            os.close(ours)
            raise
        finally:
            os.close(theirs)
        self._pids[pidfd] = pid
        self._poll.register(pidfd, select.POLLIN)
        return _Runner(pidfd, ours)

    def _reap(self, pidfd: int) -> None:
        os.waitpid(self._pids.pop(pidfd), 0)
        self._poll.unregister(pidfd)
        os.close(pidfd)
        if self._spare is not None and self._spare.pidfd == pidfd:
            os.close(self._spare.job_pipe)
            self._spare = None


def _become_runner(job_pipe: int, spool: Spool) -> NoReturn:
    try:
        job_pipe = keep_only(job_pipe)
        setproctitle.setproctitle(SPARE_TITLE)
        holder = detach()
        job_id = os.read(job_pipe, MAX_PACKET_BYTES).decode("ascii")
        os.close(job_pipe)
        if not job_id:
            os._exit(0)
        run(spool, job_id, holder)
    except BaseException:
        traceback.print_exc()  # goes to the worker's standard error; the worker finds no result
        raise
    finally:
        os._exit(EX_SOFTWARE)

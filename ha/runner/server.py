# SPDX-License-Identifier: GPL-2.0-or-later
"""The fork server: forks runners on behalf of a worker, from a small image without threads.

The worker makes it before it starts threads, speaks to it over a socket pair, one packet a job, and gets back a pidfd
for each runner. It keeps nothing: when the worker ends, it reads the end of the file and ends too, and the runners
are adopted by init.

    worker ── b"ID" ──► server        server ── b"ID", pidfd ──► worker
                                      server ── b"ID errno" ───► worker      when fork failed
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
"""When it has been quiet for so long after a job, the next one's runner is forked ahead: that is most of the time
between an order and its agent."""
SPARE_TITLE = "ha-spare-runner"


class ForkServer:
    """The worker's handle. `socket` is non-blocking and readable when a runner was forked, or the server has died."""

    def __init__(self, pid: int, end: socket.socket) -> None:
        self.pid = pid
        self.socket = end

    @classmethod
    def start(cls, spool: Spool, title: str) -> ForkServer:
        """Fork the server. To be called while this process has one thread."""
        ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        pid = os.fork()
        if pid == 0:
            _become_server(theirs, spool, title)
        theirs.close()
        ours.setblocking(False)
        return cls(pid, ours)

    def request(self, job_id: str) -> None:
        """Ask for a runner. Raises BlockingIOError when more are under way than the socket holds."""
        self.socket.send(job_id.encode("ascii"))

    def answer(self) -> tuple[str, int, int] | None:
        """The next answer: job id, pidfd (-1 when fork failed) and errno (0 when it did not); None for none yet.

        Raises ChildProcessError when the server is gone: the worker then restarts, and takes up its jobs again.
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
        """End a server that does not answer. Runners that it has forked go on; jobs not taken are revoked later."""
        os.kill(self.pid, signal.SIGKILL)

    def stop(self) -> None:
        """Let the server end, and wait for it."""
        self.socket.close()
        os.waitpid(self.pid, 0)


def _become_server(end: socket.socket, spool: Spool, title: str) -> NoReturn:
    """In the forked child: keep the socket and the three standard descriptors, nothing else of the worker's."""
    try:
        descriptor = keep_only(end.detach())
        gc.disable()
        gc.freeze()
        signal.set_wakeup_fd(-1)
        for name in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
            signal.signal(name, signal.SIG_IGN)  # it lives exactly as long as the worker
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
        os._exit(EX_SOFTWARE)  # `serve` leaves by itself


class _Runner(Struct, frozen=True):
    """Forked, and waiting for the id of its job on the pipe `order`. It ends when that is closed without one."""

    pidfd: int
    order: int


class _Server:
    def __init__(self, end: socket.socket, spool: Spool) -> None:
        self._end = end
        self._spool = spool
        self._poll = select.poll()
        self._poll.register(end, select.POLLIN)
        self._pids: dict[int, int] = {}
        """By pidfd."""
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
                with contextlib.suppress(OSError):  # the next job tries again, and is told why not
                    self._spare = self._fork()

    def _start(self, job_id: bytes) -> None:
        spare, self._spare, self._wants_spare = self._spare, None, True
        try:
            runner = spare or self._fork()
        except OSError as error:
            self._end.send(b"%s %d" % (job_id, error.errno or errno.EAGAIN))
            return
        with contextlib.suppress(BrokenPipeError):  # killed this instant: the missing result tells the worker
            os.write(runner.order, job_id)
        os.close(runner.order)
        socket.send_fds(self._end, [job_id], [runner.pidfd])

    def _fork(self) -> _Runner:
        """Raises OSError."""
        theirs, ours = os.pipe()
        try:
            pid = os.fork()
            if pid == 0:
                _become_runner(theirs, self._spool)
            pidfd = system_calls.pidfd_open(pid)  # sure to be this runner: it stays a zombie until we reap it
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
            os.close(self._spare.order)
            self._spare = None


def _become_runner(order: int, spool: Spool) -> NoReturn:
    try:
        order = keep_only(order)
        setproctitle.setproctitle(SPARE_TITLE)
        holder = detach()
        job_id = os.read(order, MAX_PACKET_BYTES).decode("ascii")
        os.close(order)
        if not job_id:
            os._exit(0)
        run(spool, job_id, holder)
    except BaseException:
        traceback.print_exc()  # to the worker's standard error; the missing result tells the worker
        raise
    finally:
        os._exit(EX_SOFTWARE)

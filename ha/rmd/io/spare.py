# SPDX-License-Identifier: GPL-2.0-or-later
"""A fork of rmd that waits to become the next worker: forking is a quarter of the time in which a worker is missed.

    rmd ── the worker's name, its descriptors ──► spare

It only saves time. Where there is none, or it is older than the worker's stanza, the worker is forked as ever. It ends
when it reads the end of its socket, and so with rmd.
"""

from __future__ import annotations

import contextlib
import os
import signal
import socket
import traceback
from typing import NoReturn

from setproctitle import setproctitle
from supervisor.states import ProcessStates

from ha.apphbd.io.realtime import hurry
from ha.machine import Instant
from ha.rmd.io import child, clock
from ha.rmd.io.options import RootOptions
from ha.rmd.io.process import Worker
from ha.rmd.io.workers import WorkerTable
from ha.runner.process import keep_only

REST_MS = 300
"""Between one spare's end and the next one's fork: the recovery that it was needed for has the processors."""
MAX_NAME_BYTES = 4096
MAX_DESCRIPTORS = 8


class Spare:
    """rmd's side. `pid` is 0 while there is none."""

    def __init__(self, options: RootOptions, node: str, workers: WorkerTable) -> None:
        self._options = options
        self._node = node
        self._workers = workers
        self.pid = 0
        self._order: socket.socket | None = None
        self._known: list[Worker] = []
        self._fork_at: Instant = 0

    @property
    def due(self) -> Instant | None:
        """When the next one is to be forked. Never while a worker starts: its first beat brings another turn."""
        if self.pid or not self._options.accepts_starts:
            return None
        workers = [worker for worker in self._workers.all() if worker.is_loaded]
        if any(worker.state == ProcessStates.STARTING for worker in workers):
            return None
        return self._fork_at if any(worker.watched for worker in workers) else None

    def turn(self) -> None:
        if (due := self.due) is not None and clock.now() >= due:
            self._rest()
            with contextlib.suppress(OSError):  # no process to be had: a worker's own fork will tell of that
                self._fork()

    def take(self, worker: Worker) -> int:
        """The pid of the spare, which is `worker`'s process from now on; 0: it has to be forked."""
        if self._order is None or not any(worker is known for known in self._known):
            return 0
        pid = self.pid
        os.kill(pid, signal.SIGCONT)  # nobody has watched whether it was stopped
        hurry(worker.hurried_below, pid)
        try:
            socket.send_fds(self._order, [worker.name.encode()], worker.descriptors(), socket.MSG_NOSIGNAL)
        except OSError:  # it has just died, or the kernel has no room for descriptors under way
            self.dismiss()
            return 0
        self._rest()
        return pid

    def dismiss(self) -> None:
        """It is reaped like any child."""
        if self.pid:
            os.kill(self.pid, signal.SIGKILL)
        self._rest()

    def finish(self, pid: int, status: int) -> None:
        """supervisor's call when it has reaped one that never became a worker."""
        if pid == self.pid:
            self._rest()

    def _rest(self) -> None:
        if self._order is not None:
            self._order.close()
        self.pid, self._order, self._fork_at = 0, None, clock.now() + REST_MS

    def _fork(self) -> None:
        """Raises OSError."""
        self._known = [worker for worker in self._workers.all() if worker.is_loaded]
        self._order, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET | socket.SOCK_CLOEXEC)
        with theirs:
            try:
                self.pid = child.fork()
            except OSError:
                self._rest()
                raise
            if self.pid == 0:
                self._wait(theirs.detach())
        self._options.pidhistory[self.pid] = self

    def _wait(self, descriptor: int) -> NoReturn:
        """In the fork."""
        try:
            child.begin(executes=False)
            with socket.socket(fileno=keep_only(descriptor)) as order:
                setproctitle(f"ha-spare {self._node}")
                name, descriptors, _, _ = socket.recv_fds(order, MAX_NAME_BYTES, MAX_DESCRIPTORS)
            if name:
                next(worker for worker in self._known if worker.name == name.decode()).become(descriptors)
        except BaseException:
            traceback.print_exc()
        finally:
            os._exit(child.EXIT_CRASHED)

# SPDX-License-Identifier: GPL-2.0-or-later
"""A spare fork of rmd that waits to become the next worker. Forking would take a quarter of a restart's time.

    rmd ── the worker's name and descriptors ──► spare

This is only an optimisation. If there is no spare, or it is older than the worker's stanza, the worker is forked
normally. The spare exits when its socket closes, and so together with rmd.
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

FORK_DELAY_MS = 300
"""The pause before the next spare is forked, which leaves the CPUs to the worker that is restarting."""
MAX_NAME_BYTES = 4096
MAX_DESCRIPTORS = 8


class Spare:
    """Creates the spare process and turns it into a worker. `pid` is 0 while there is none."""

    def __init__(self, options: RootOptions, node: str, workers: WorkerTable) -> None:
        self._options = options
        self._node = node
        self._workers = workers
        self.pid = 0
        self._socket: socket.socket | None = None
        self._known: list[Worker] = []
        self._fork_at: Instant = 0

    @property
    def due(self) -> Instant | None:
        """When the next spare must be forked; None if none is needed, or while a worker is starting."""
        if self.pid or not self._options.accepts_starts:
            return None
        workers = [worker for worker in self._workers.all() if worker.is_loaded]
        if any(worker.state == ProcessStates.STARTING for worker in workers):
            return None
        return self._fork_at if any(worker.watched for worker in workers) else None

    def turn(self) -> None:
        if (due := self.due) is not None and clock.now() >= due:
            self._forget()
            with contextlib.suppress(OSError):  # the next fork of a worker will report the same error
                self._fork()

    def take(self, worker: Worker) -> int:
        """Turn the spare into `worker` and return its pid. Return 0 if the worker must be forked instead."""
        if self._socket is None or not any(worker is known for known in self._known):
            return 0
        pid = self.pid
        os.kill(pid, signal.SIGCONT)  # the spare is not monitored, and may have been stopped
        hurry(worker.hurried_below, pid)
        try:
            socket.send_fds(self._socket, [worker.name.encode()], worker.descriptors(), socket.MSG_NOSIGNAL)
        except OSError:  # it has just died, or too many descriptors are in flight
            self.dismiss()
            return 0
        self._forget()
        return pid

    def dismiss(self) -> None:
        """Kill the spare process, if there is one."""
        if self.pid:
            os.kill(self.pid, signal.SIGKILL)
        self._forget()

    def finish(self, pid: int, status: int) -> None:
        """Forget a spare that exited unused. supervisor calls this after reaping the process."""
        if pid == self.pid:
            self._forget()

    def _forget(self) -> None:
        if self._socket is not None:
            self._socket.close()
        self.pid, self._socket, self._fork_at = 0, None, clock.now() + FORK_DELAY_MS

    def _fork(self) -> None:
        """Fork a new spare process. Raises OSError."""
        self._known = [worker for worker in self._workers.all() if worker.is_loaded]
        self._socket, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET | socket.SOCK_CLOEXEC)
        with theirs:
            try:
                self.pid = child.fork()
            except OSError:
                self._forget()
                raise
            if self.pid == 0:
                self._wait(theirs.detach())
        self._options.pidhistory[self.pid] = self

    def _wait(self, descriptor: int) -> NoReturn:
        """In the spare process, wait for a worker's name and descriptors, then become that worker."""
        try:
            child.begin(executes=False)
            with socket.socket(fileno=keep_only(descriptor)) as link:
                setproctitle(f"ha-spare {self._node}")
                name, descriptors, _, _ = socket.recv_fds(link, MAX_NAME_BYTES, MAX_DESCRIPTORS)
            if name:
                next(worker for worker in self._known if worker.name == name.decode()).become(descriptors)
        except BaseException:
            traceback.print_exc()
        finally:
            os._exit(child.EXIT_CRASHED)

# SPDX-License-Identifier: GPL-2.0-or-later
"""Handles the requests that workers and command-line tools send on rmd.sock."""

from __future__ import annotations

import os
from collections.abc import Callable

from supervisor.states import getProcessStateDescription

from ha.lib.machine import Client, Connected, Instant, Local, Message
from ha.rmd.io import clock
from ha.rmd.io.lease import LeaseKeeper
from ha.rmd.io.lifecycle import LifecycleRunner
from ha.rmd.io.options import RootOptions
from ha.rmd.io.poller import Poller
from ha.rmd.io.process import Worker
from ha.rmd.io.readiness import Readiness
from ha.rmd.io.rmd_socket import RmdSocket
from ha.rmd.io.workers import WorkerTable
from ha.rmd.msg import (
    GetWorkers,
    LeaseKept,
    LeftCluster,
    ReleaseLease,
    RenewLease,
    ResetNode,
    ResourcesStopped,
    StartWorker,
    StopWorker,
    WorkerLine,
    Workers,
)

CRMD = Local("crmd")
LRMD = Local("lrmd")
HARESOURCES = Local("haresources")
"""On a node without a CRM, this worker takes the roles of crmd and lrmd."""


class Requests:
    """Handles the connections and messages of rmd.sock."""

    def __init__(
        self, options: RootOptions, workers: WorkerTable, socket: RmdSocket, lease: LeaseKeeper,
        lifecycle: LifecycleRunner, readiness: Readiness, poller: Poller,
    ) -> None:  # fmt: skip
        self._options = options
        self._workers = workers
        self._socket = socket
        self._lease = lease
        self._lifecycle = lifecycle
        self._readiness = readiness
        self._poller = poller

    def now(self) -> Instant:
        return clock.now()

    # Callbacks of the socket -----------------------------------------------------------------------------------------

    def watch(self, descriptor: int, on_readable: Callable[[], None]) -> None:
        self._poller.watch(descriptor, on_readable)

    def watch_writable(self, descriptor: int, on_writable: Callable[[], None] | None) -> None:
        self._poller.watch_writable(descriptor, on_writable)

    def unwatch(self, descriptor: int) -> None:
        self._poller.unwatch(descriptor)

    def note_link(self, text: str) -> None:
        self._options.logger.info(text)

    def linked(self, peer: Local | Client) -> None:
        if peer == CRMD and self._lease.watchdog_timeout_ms:
            self._lease.send_to_crmd()
        if isinstance(peer, Local):
            self._lifecycle.handle(Connected(peer))

    def unlinked(self, peer: Local | Client) -> None:
        """Do nothing, because rmd learns of a worker's exit by reaping it."""

    def heard(self, peer: Local | Client, message: Message) -> None:
        if isinstance(message, GetWorkers):
            lines = [_line(worker) for worker in self._workers.of_node()]
            self._socket.send(peer, Workers(workers=lines, progress=self._readiness.progress()))
            return
        if isinstance(peer, Client) and peer.uid not in {0, os.geteuid()}:
            self._socket.complain(f"{peer.program} (uid {peer.uid}) may not send {type(message).__name__} to rmd")
            return
        match message:
            case StartWorker(worker=name) | StopWorker(worker=name):
                self._start_or_stop(name, start=isinstance(message, StartWorker), sender=peer)
            case LeftCluster() if peer in (CRMD, HARESOURCES):
                self._lifecycle.handle(message)
            case ResourcesStopped() if peer in (LRMD, HARESOURCES):
                self._lifecycle.handle(message)
            case RenewLease(until=until) if peer == CRMD:
                if self._lease.renew(until):
                    self._socket.send(CRMD, LeaseKept())
            case ReleaseLease() if peer == CRMD:
                self._lease.release()
            case ResetNode():
                self._lifecycle.handle(message)
            case _:
                self._socket.complain(f"ignoring unexpected message {type(message).__name__} from {peer}")

    def _start_or_stop(self, name: str, *, start: bool, sender: Local | Client) -> None:
        worker = self._workers.find(name)
        if worker is None:
            self._socket.complain(f"ignoring a request from {sender} for {name}, which no stanza defines")
        elif start and self._options.accepts_starts:
            worker.ensure_started()
        elif not start and isinstance(sender, Client):
            self._workers.stop_manually(worker)
        elif not start:
            worker.ensure_stopped()


def _line(worker: Worker) -> WorkerLine:
    return WorkerLine(
        worker=worker.name,
        pid=worker.pid,
        state=getProcessStateDescription(worker.state),
        restarts=worker.restarts.restarts,
        ready_ms=worker.ready_ms,
        on_demand=worker.on_demand,
    )

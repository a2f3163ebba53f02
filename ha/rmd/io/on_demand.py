# SPDX-License-Identifier: GPL-2.0-or-later
"""Starts a worker with HA_ON_DEMAND when a program connects to its socket.

While the worker is not running, rmd listens in its place. rmd reads nothing and closes each connection at once, so the
program does not wait, and must be able to do without the worker.
"""

from __future__ import annotations

import socket
from functools import partial

from ha.ipc.listener import Listener
from ha.rmd.io.log import Log
from ha.rmd.io.poller import Poller
from ha.rmd.io.process import Worker
from ha.rmd.io.workers import WorkerTable
from ha.root import Root

BACKLOG = 64


class OnDemand:
    """Holds the sockets of the workers that wait for a connection."""

    def __init__(self, root: Root, workers: WorkerTable, poller: Poller, log: Log) -> None:
        self._root = root
        self._workers = workers
        self._poller = poller
        self._log = log
        self._listeners: dict[str, Listener] = {}
        self._demanded: set[str] = set()
        self._failed: set[str] = set()
        """Workers whose socket could not be created. That is logged once, and retried at every turn."""

    def turn(self) -> None:
        """Start the workers that were asked for, and listen for those that are waiting."""
        idle = (worker for worker in self._workers.all() if worker.awaits_demand)
        waiting = {worker.name: worker for worker in idle if not worker.recovery.on_request}
        for name in self._listeners.keys() - waiting.keys():
            self.release(name)
        for name, worker in waiting.items():
            if name in self._demanded:
                worker.ensure_started()
            elif name not in self._listeners:
                self._listen(worker)
        self._demanded.clear()

    def release(self, name: str) -> None:
        """Remove rmd's socket for this worker, if there is one. Call this before the worker can create its own."""
        if (listener := self._listeners.pop(name, None)) is not None:
            listener.close()

    def close(self) -> None:
        for name in list(self._listeners):
            self.release(name)

    def _listen(self, worker: Worker) -> None:
        name = worker.name
        try:
            path = self._root.socket(name)
            self._listeners[name] = Listener(path, self._poller, partial(self._on_accept, name), BACKLOG)
        except OSError as error:
            if name not in self._failed:
                self._log.warn(f"{name} cannot be started on demand until its socket can be created: {error}")
            self._failed.add(name)
        else:
            self._failed.discard(name)

    def _on_accept(self, name: str, connection: socket.socket) -> None:
        connection.close()
        self._demanded.add(name)

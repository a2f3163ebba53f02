# SPDX-License-Identifier: GPL-2.0-or-later
"""After a takeover or a reload, heartbeat starts before the other workers, because the peers are missing the node."""

from __future__ import annotations

from supervisor.states import ProcessStates

from ha.lib.machine import Instant
from ha.rmd.io import clock
from ha.rmd.io.log import Log
from ha.rmd.io.process import Worker
from ha.rmd.io.workers import WorkerTable
from ha.rmd.model import APPHBD, HEARTBEAT

HEAD_START_MS = 300
"""The other workers wait this long at most for the heartbeat worker to become ready."""


class HeadStart:
    """Delays the first start of the other workers, so that heartbeat has the CPUs to itself."""

    def __init__(self, workers: WorkerTable, log: Log) -> None:
        self._workers = workers
        self._log = log
        self.until: Instant | None = None
        """When the head start ends; None if there is none."""
        self._down_since: Instant | None = None

    def begin(self, *, down_since: Instant | None = None) -> None:
        """Begin the head start, or begin it again. A reload passes the time at which it killed heartbeat."""
        self.until = clock.now() + HEAD_START_MS
        self._down_since = down_since

    def holds_back(self, worker: Worker) -> bool:
        """Return True if `worker` must not be started yet."""
        if self.until is None or worker.name in {APPHBD, HEARTBEAT}:
            return False
        heartbeat = self._workers.find(HEARTBEAT)
        waited = (ProcessStates.STOPPED, ProcessStates.STARTING)
        if heartbeat is None or heartbeat.state not in waited or clock.now() >= self.until:
            self.until = None
            return False
        return True

    def on_ready(self, worker: Worker) -> None:
        """Log for how long a reload has interrupted heartbeat."""
        if worker.name == HEARTBEAT and self._down_since is not None:
            self._log.info(f"reload: heartbeat was down for {clock.now() - self._down_since} ms")
            self._down_since = None

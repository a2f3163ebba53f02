# SPDX-License-Identifier: GPL-2.0-or-later
"""Reports the outcome of the workers' start to systemd and to the command that waits for it.

A fresh start fails if a vital worker is missing. After a takeover or a reload, resources may be running, so rmd keeps
trying.
"""

from __future__ import annotations

from collections.abc import Callable

from supervisor.states import ProcessStates

from ha.lib.machine import Instant
from ha.rmd.core.departure import Phase
from ha.rmd.core.lifecycle import Mode, WorkerGivenUp
from ha.rmd.core.readiness import Starter, complete_at
from ha.rmd.io import clock
from ha.rmd.io.lifecycle import LifecycleRunner
from ha.rmd.io.process import Worker
from ha.rmd.io.systemd import Systemd
from ha.rmd.io.workers import WorkerTable
from ha.rmd.model import Escalation
from ha.rmd.model.timeouts import START_TIMEOUT_MS
from ha.rmd.msg import Progress


class Readiness:
    """Follows one start of the workers."""

    def __init__(
        self, workers: WorkerTable, lifecycle: LifecycleRunner, systemd: Systemd, stall_timeout_ms: int
    ) -> None:
        self._workers = workers
        self._lifecycle = lifecycle
        self._systemd = systemd
        self._stall_timeout_ms = stall_timeout_ms
        self._on_ready: Callable[[], None] = lambda: None
        self._is_fresh = False
        self._begun: Instant = 0
        self._is_ready = False
        self._is_stopping = False
        self._missing: tuple[str, ...] = ()
        self.due: Instant | None = None
        """When `review` must be called again."""

    def begin(self, on_ready: Callable[[], None], *, is_fresh: bool) -> None:
        """`on_ready` is called once, if the start succeeds."""
        self._on_ready, self._is_fresh, self._begun = on_ready, is_fresh, clock.now()

    def review(self) -> None:
        """Report the end of the start, and the beginning of the stop. A failed start is never reported as ready."""
        self.due = None
        if not self._is_ready and not self._lifecycle.core.failure:
            self._review_start()
        if self._is_ready and self._lifecycle.core.phase is not Phase.MEMBER and not self._is_stopping:
            # From now on systemd only waits. Its SIGTERM would be a second stop request, which skips the leave message.
            self._is_stopping = True
            self._systemd.stopping()

    def progress(self) -> Progress:
        core = self._lifecycle.core
        return Progress(
            is_ready=self._is_ready, missing=self._missing, failure=core.failure, is_reloading=core.is_reloading,
            refused_reloads=core.refused_reloads, refusal=core.refusal,
        )  # fmt: skip

    def _review_start(self) -> None:
        if self._lifecycle.core.mode is Mode.EXITING:
            # systemd takes an exit before READY=1 for a failure, and would start the node again.
            self._systemd.ready("stopped during its start")
            self._is_ready = True
        if self._lifecycle.core.mode is not Mode.RUNNING:
            return
        starting = [worker for worker in self._workers.of_node() if worker.config.autostart]
        due = complete_at([_starter(worker) for worker in starting], self._begun, settles=self._is_fresh)
        if clock.now() < due:
            self.due = due
            return
        missing = [worker for worker in starting if worker.state != ProcessStates.RUNNING]
        if self._is_fresh and (needed := next(filter(_is_needed, missing), None)) is not None:
            if _is_in_first_start(needed) and clock.now() < needed.forked_at + self._stall_timeout_ms:
                self.due = needed.forked_at + self._stall_timeout_ms
            else:
                self._fail_for(needed)
            return
        self._is_ready = True
        self._missing = tuple(each.name for each in missing if each.is_wanted or each.state == ProcessStates.FATAL)
        self._systemd.ready(f"without {', '.join(self._missing)}" if self._missing else "every worker has started")
        self._on_ready()

    def _fail_for(self, worker: Worker) -> None:
        if worker.is_wanted:
            reason = f"{worker.name} has not started within {START_TIMEOUT_MS // 1000} s: {worker.last_log_line()}"
        else:
            reason = f"{worker.name} cannot start: {worker.spawnerr or worker.last_log_line()}"
        worker.ensure_stopped()  # so that the departure does not wait for it
        self._lifecycle.handle(WorkerGivenUp(worker.name, worker.recovery.escalation, reason))


def _starter(worker: Worker) -> Starter:
    ready_since = worker.forked_at + worker.ready_ms if worker.state == ProcessStates.RUNNING else None
    return Starter(worker.is_wanted, ready_since, has_died=worker.restarts.restarts > 0)


def _is_in_first_start(worker: Worker) -> bool:
    """Return True if the worker's first process is still starting. If it were hung, the guard would have killed it."""
    return worker.function is not None and worker.state == ProcessStates.STARTING and not worker.restarts.restarts


def _is_needed(worker: Worker) -> bool:
    return worker.recovery.vital and worker.recovery.escalation is not Escalation.KEEP

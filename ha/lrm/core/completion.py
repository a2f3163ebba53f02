# SPDX-License-Identifier: GPL-2.0-or-later
"""Handles the end of a job: reports the result to the crmd, saves it, and starts the tasks that waited."""

from __future__ import annotations

from msgspec.structs import replace

from ha.log_events import OperationFinished
from ha.lrm.core.cleanup import Cleanup
from ha.lrm.core.jobs import GUARD_MARGIN_MS, Jobs, timeout_ms
from ha.lrm.core.ladder import StopLadder
from ha.lrm.core.peers import CRMD
from ha.lrm.core.queue import RELOADS, STOP, Recurring, ResourceQueue, Task
from ha.lrm.core.recurring import RecurringOperations, recurring_timer
from ha.lrm.core.requests import HAS_MIGRATED, IN_THE_WAY
from ha.lrm.core.resources import Resources
from ha.lrm.core.results import describe, last_words, refused_result, result_of
from ha.lrm.core.slots import Slots
from ha.lrm.core.watches import Watches
from ha.lrm.model import codes
from ha.lrm.model.execution import (
    AgentResult,
    EvidenceKept,
    ProcessesKilled,
)
from ha.lrm.msg import (
    OperationResult,
)
from ha.machine import Level, Outbox
from ha.stonith.msg import DeviceOperationDone


class Completion:
    def __init__(
        self,
        outbox: Outbox,
        resources: Resources,
        slots: Slots,
        jobs: Jobs,
        recurring: RecurringOperations,
        cleanup: Cleanup,
        watches: Watches,
    ) -> None:
        self._outbox = outbox
        self._resources = resources
        self._slots = slots
        self._jobs = jobs
        self._recurring = recurring
        self._cleanup = cleanup
        self._watches = watches
        self._ladder = StopLadder(outbox, jobs)
        self._wall_offset_ms = 0

    def on_wall_clock(self, offset_ms: int) -> None:
        self._wall_offset_ms = offset_ms

    def ended(self, job: str, outcome: AgentResult) -> None:
        task = self._jobs.find(job)
        assert task is not None
        if task.cut and outcome.status != "done":
            self.settle(job, replace(outcome, status="cancelled", exit_reason=IN_THE_WAY))
        elif outcome.revoked:
            self._begin_again(self._jobs.release(job), task)
        elif task.discard or not self._ladder.climb(job, task, outcome):
            self.settle(job, self._ladder.verdict(task, outcome))

    def on_evidence_saved(self, job: str, evidence: EvidenceKept | OSError) -> None:
        """Pass the event to the stop escalation, and report the failed stop if the escalation ends here."""
        if (failure := self._ladder.evidence_kept(job, evidence)) is not None:
            self.settle(job, failure)

    def on_processes_killed(self, job: str, result: ProcessesKilled | OSError) -> None:
        """Pass the event to the stop escalation, and report the failed stop if the escalation ends here."""
        if (failure := self._ladder.killed(job, result)) is not None:
            self.settle(job, failure)

    def settle(self, job: str, outcome: AgentResult) -> None:
        """The task's place and slot are free; its outcome is final."""
        queue = self._jobs.release(job)
        task = queue.end()
        self._slots.reconsider(queue)
        self._outbox.disarm(f"guard {job}")
        self._conclude(queue, task, outcome)
        self._jobs.start_ready()

    def _begin_again(self, queue: ResourceQueue, task: Task) -> None:
        """An adopted job that no runner had begun: the order still stands, unless nobody wants it any more."""
        job = task.job
        task.attempt = STOP
        queue.put_back()
        if task.discard or queue.forgetters:
            queue.waiting.popleft()
        self._slots.reconsider(queue)
        self._outbox.disarm(f"guard {job}")
        self._jobs.drop(job)
        if queue.forgetters:
            self._cleanup.finish(queue)
        self._jobs.start_ready()

    def _conclude(self, queue: ResourceQueue, task: Task, outcome: AgentResult) -> None:
        """Tell, record, drop: in this order."""
        drop = "" if task.is_fence_device else task.job
        previous = task.recurring.last if task.recurring else None
        result = result_of(
            task, outcome, previous, wall_offset_ms=self._wall_offset_ms, newest_change_s=queue.newest_change_s(),
            deleted=bool(queue.forgetters),
        )  # fmt: skip
        if result.operation in RELOADS and queue.is_promoted:
            result = replace(result, promoted=True)
        if queue.forgetters:
            if not task.discard:
                self._outbox.send(CRMD, result)
            self._cleanup.finish(queue, drop)
            return
        if task.discard:
            self._jobs.drop(drop)
            return
        if task.recurring is None:
            self._report(queue, result, None, drop)
            if queue.has_migrated and result.operation == "migrate_to":
                self._watch_no_more(queue)
            again = [other for other in queue.waiting if other.order.operation == "migrate_to" and other.job == ""]
            if again and queue.has_migrated:
                self._slots.reject_waiting(queue, again, HAS_MIGRATED)
            return
        known = task.recurring
        self._recurring.schedule_next_run(queue, known)
        changed = previous is None or (previous.rc, previous.status) != (result.rc, result.status)
        if changed:
            self._report(queue, result, known, drop)
        else:
            self._jobs.drop(drop)
        self._watches.looked(queue, known, recurring_timer(queue, known), result, changed)

    def _report(self, queue: ResourceQueue, result: OperationResult, recurring: Recurring | None, drop: str) -> None:
        queue.remember(result, recurring)
        level: Level = "info" if result.status == "done" and result.rc in codes.NO_FAILURES else "warning"
        said = last_words(result) if level == "warning" else result.exit_reason
        reason = f" ({said})" if said else ""
        text = f"{describe(result)}: {result.status}, rc {result.rc}{reason}, {result.exec_ms} ms"
        event = OperationFinished(
            queue.resource.id, result.operation, result.interval_ms, result.status, result.rc, result.exec_ms
        )
        self._outbox.send(CRMD, result)
        self._resources.save(queue, drop)
        self._outbox.log(level, text, event)

    def overdue(self, job: str) -> None:
        """The guard's time is up: the runner is stuck, or stonithd is silent."""
        task = self._jobs.find(job)
        if task is None:
            return  # the timer had run out when it was disarmed
        if (failure := self._ladder.overdue(job)) is not None:
            self.settle(job, failure)
            return
        if task.is_fence_device:
            late = AgentResult(
                rc=codes.ERR_GENERIC,
                status="timeout",
                exit_reason=f"stonithd did not answer within {timeout_ms(task.order)} ms",
                exec_ms=self._outbox.now - task.begun_ms,
                started_ms=task.begun_ms,
            )
            self.ended(job, late)
            return
        task.killed = True
        text = (
            f"{describe(task.order)}: killing its runner, "
            f"which has not responded {GUARD_MARGIN_MS} ms after the timeout"
        )
        self._outbox.log("error", text)
        self._jobs.kill(job)

    def device_done(self, message: DeviceOperationDone) -> None:
        task = self._jobs.find(message.request_id)
        if task is None:
            return  # answered twice, or after its timeout
        outcome = AgentResult(
            rc=message.rc,
            status="timeout" if message.timed_out else "done",
            exit_reason=message.exit_reason,
            started_ms=task.begun_ms,
            exec_ms=message.exec_ms,
        )
        self.ended(message.request_id, outcome)

    def _watch_no_more(self, queue: ResourceQueue) -> None:
        withdrawn = self._recurring.withdraw_all(queue)
        if withdrawn:
            self._resources.save(queue)
        for known in withdrawn:
            self._outbox.send(CRMD, refused_result(known.order, HAS_MIGRATED, stale=True))

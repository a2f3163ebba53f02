# SPDX-License-Identifier: GPL-2.0-or-later
"""Handles the end of a job: reports the result to the crmd, saves it, and starts the tasks that waited."""

from __future__ import annotations

from msgspec.structs import replace

from ha.lib.log_events import OperationFinished
from ha.lib.machine import Instant, Level, Outbox
from ha.lrm.core.checks import Checks
from ha.lrm.core.cleanup import Cleanup
from ha.lrm.core.excuses import Excuses
from ha.lrm.core.forwarding import Forwarding
from ha.lrm.core.jobs import GUARD_MARGIN_MS, Jobs
from ha.lrm.core.recurring import RecurringOperations, recurring_timer
from ha.lrm.core.requests import URGENT_STOP
from ha.lrm.core.resources import Resources
from ha.lrm.core.slots import Slots
from ha.lrm.core.stop_escalation import StopEscalation
from ha.lrm.core.watches import Watches
from ha.lrm.model import codes, own_errors, tolerance
from ha.lrm.model.execution import (
    AgentResult,
    CheckResult,
    EvidenceKept,
    ProcessesKilled,
)
from ha.lrm.model.peers import CRMD
from ha.lrm.model.queue import HAS_MIGRATED, OVERTAKEN, RELOADS, STOP, STOPS, Recurring, ResourceQueue, Task, timeout_ms
from ha.lrm.model.results import check_failures_in_a_row, describe, failure_details, refused_result, repeats, result_of
from ha.lrm.msg import (
    OperationResult,
)
from ha.remote.msg import ConnectionOperationDone
from ha.stonith.msg import DeviceOperationDone

EXCUSED = "its first run timed out while the peer was not fenced"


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
        forwarding: Forwarding,
        excuses: Excuses,
        stall_timeout_ms: int,
    ) -> None:
        self._outbox = outbox
        self._resources = resources
        self._slots = slots
        self._jobs = jobs
        self._recurring = recurring
        self._cleanup = cleanup
        self._watches = watches
        self._forwarding = forwarding
        self._excuses = excuses
        self._stall_timeout_ms = stall_timeout_ms
        self._escalation = StopEscalation(outbox, jobs)
        self._checks = Checks(outbox, resources, jobs)
        self._wall_offset_ms = 0

    def on_wall_clock(self, offset_ms: int) -> None:
        self._wall_offset_ms = offset_ms

    def on_job_ended(self, job: str, outcome: AgentResult) -> None:
        """Handle the outcome of a job: report it, run the task again, begin a check, or escalate a stop."""
        task = self._jobs.find(job)
        assert task is not None
        if outcome.status == "done":
            task.killed = False  # lrmd itself was late, and the runner had finished
        if task.interrupted and outcome.status != "done":
            self.finish(job, replace(outcome, status="cancelled", exit_reason=URGENT_STOP))
        elif outcome.revoked:
            self._requeue(task)
        elif self._retry(task, outcome):
            return
        elif task.discard or not (self._checks.hold(task, outcome) or self._escalation.escalate(job, task, outcome)):
            self.finish(job, self._escalation.final_result(task, outcome))

    def on_check_result(self, attempt: str, result: CheckResult) -> None:
        if ending := self._checks.on_result(attempt, result):
            self._on_checked(*ending)

    def on_unit_ended(self, job: str, result: AgentResult) -> None:
        if ending := self._checks.on_unit_ended(job, result):
            self.finish(*ending)

    def on_check_timer(self, job: str) -> None:
        if ending := self._checks.on_timer(job):
            self._on_checked(*ending)

    def _on_checked(self, job: str, outcome: AgentResult) -> None:
        task = self._jobs.find(job)
        assert task is not None
        if not self._retry(task, outcome):
            self.finish(job, outcome)

    def _retry(self, task: Task, outcome: AgentResult) -> bool:
        """Have the task run again if its attempt has shown nothing about the resource. Return False if it counts."""
        queue, now = self._resources.queues[task.request.resource.id], self._outbox.now
        if task.discard or task.interrupted or queue.pending_cleanups or not own_errors.is_repeatable(task, outcome):
            return False
        # A stop that has been requested meanwhile makes the attempt needless, and must not wait for its repeats.
        if task.request.operation not in STOPS and any(each.request.operation == "stop" for each in queue.waiting):
            self._requeue(task, cancel=OVERTAKEN)
            return True
        since = now if task.retried_since is None else task.retried_since
        limit_ms = own_errors.limit_ms(task, self._stall_timeout_ms)
        if (due := own_errors.next_attempt_at(since, limit_ms, now)) is None:
            return False
        if task.retried_since is None:
            text = f"{outcome.exit_reason}; it is tried again, and fails if this lasts {limit_ms} ms"
            self._outbox.log("warning", f"{describe(task.request)} has no result: {text}")
        task.retried_since, task.obstacle, task.delayed = since, outcome.exit_reason, True
        self._outbox.arm_at(f"delay {task.serial} {queue.resource.id}", due)
        self._requeue(task)
        return True

    def cancel_unwanted_check(self) -> bool:
        """Finish one operation that must no longer wait for its check. Return False if there is none."""
        if ending := self._checks.cancel_unwanted():
            self.finish(*ending)
        return ending is not None

    def on_evidence_saved(self, job: str, evidence: EvidenceKept | OSError) -> None:
        """Pass the event to the stop escalation, and report the failed stop if the escalation ends here."""
        if (failure := self._escalation.on_evidence_saved(job, evidence)) is not None:
            self.finish(job, failure)

    def on_processes_killed(self, job: str, result: ProcessesKilled | OSError) -> None:
        """Pass the event to the stop escalation, and report the failed stop if the escalation ends here."""
        if (failure := self._escalation.on_processes_killed(job, result)) is not None:
            self.finish(job, failure)

    def finish(self, job: str, outcome: AgentResult) -> None:
        """Finish the job's task with its final outcome, free its slot, and start the tasks that waited for it."""
        queue = self._jobs.release(job)
        task = queue.end()
        self._slots.reconsider(queue)
        self._outbox.disarm(f"guard {job}")
        if task.retried_since is not None and not own_errors.is_repeatable(task, outcome):
            waited_ms = self._outbox.now - task.retried_since
            self._outbox.log("info", f"{describe(task.request)} has ended, {waited_ms} ms after its first attempt")
        self._conclude(queue, task, outcome)
        self._jobs.start_ready()

    def _requeue(self, task: Task, cancel: str = "") -> None:
        """Return a running task to its queue without a result, or drop it if that is no longer wanted.

        With `cancel`, it is reported as cancelled for that reason. The job is deleted, so a restarted lrmd does not
        know the request, and the crmd repeats it.
        """
        job = task.job
        queue = self._jobs.release(job)
        task.attempt, task.killed = STOP, False
        queue.put_back()
        if task.discard or queue.pending_cleanups:
            queue.waiting.popleft()
        elif cancel:
            self._slots.reject_waiting(queue, [task], cancel)
        self._slots.reconsider(queue)
        self._outbox.disarm(f"guard {job}")
        self._jobs.drop("" if task.worker else job)
        if queue.pending_cleanups:
            self._cleanup.finish(queue)
        self._jobs.start_ready()

    def _conclude(self, queue: ResourceQueue, task: Task, outcome: AgentResult) -> None:
        """Report a finished task and drop its job. A recurring operation is reported only if its result has changed."""
        drop = "" if task.worker else task.job
        previous = task.recurring.last if task.recurring else None
        result = result_of(
            task, outcome, previous, wall_offset_ms=self._wall_offset_ms, newest_change_s=queue.newest_change_s(),
            ran_as=queue.agent_and_parameters(task.request), deleted=bool(queue.pending_cleanups),
        )  # fmt: skip
        if result.operation in RELOADS and queue.is_promoted:
            result = replace(result, promoted=True)
        if outcome.is_check_failure:
            result = replace(result, failed_checks=check_failures_in_a_row(result, queue.last_failure))
        if queue.pending_cleanups:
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
                self._cancel_monitors_after_migration(queue)
            again = [other for other in queue.waiting if other.request.operation == "migrate_to" and other.job == ""]
            if again and queue.has_migrated:
                self._slots.reject_waiting(queue, again, HAS_MIGRATED)
            return
        if outcome.is_inconclusive and result.status == "timeout":  # its time is over, so it is not tolerated again
            result = replace(result, status="error")
        self._conclude_run(queue, task, task.recurring, result, outcome.started_ms or task.begun_ms)

    def _conclude_run(
        self, queue: ResourceQueue, task: Task, known: Recurring, result: OperationResult, began_at: Instant
    ) -> None:
        """Schedule the next run of a recurring operation, and report this one unless it is excused or tolerated."""
        drop, previous, timeouts = "" if task.worker else task.job, known.last, known.timeouts
        known.took_ms = result.exec_ms if result.status == "done" else 0
        is_excused = self._excuses.excuse(result, began_at)
        is_tolerated = not is_excused and tolerance.count_run(queue, known, result)
        self._recurring.schedule_next_run(queue, known)
        if is_excused:
            self._drop_excused(queue, known, drop)
            return
        if known.process_ended_at is not None and known.process_ended_at <= began_at:
            known.process_ended_at = None
        if is_tolerated:
            self._outbox.log("warning", *tolerance.warning_of(known))
            result = previous or tolerance.assumed_result(result)
        changed = previous is None or not repeats(previous, result.rc, result.status, result.exit_reason)
        if previous is not None and result.resource.is_connection:
            changed = previous.rc != result.rc  # a timeout and the error that follows it are one loss
        if changed:
            self._report(queue, result, known, drop)
        elif known.timeouts != timeouts:
            self._resources.save(queue, drop)
        else:
            self._jobs.drop(drop)
        if task.worker is None:
            self._watches.on_monitor_result(queue, known, recurring_timer(queue, known), result, changed)

    def _drop_excused(self, queue: ResourceQueue, known: Recurring, drop: str) -> None:
        """Drop a run's result. A first run is cancelled instead, because the DC waits for it. The DC then retries."""
        if known.last is not None:
            self._jobs.drop(drop)
            return
        self._recurring.withdraw(queue, known)
        self._outbox.send(CRMD, refused_result(known.request, EXCUSED, stale=True))
        self._resources.save(queue, drop)

    def _report(self, queue: ResourceQueue, result: OperationResult, recurring: Recurring | None, drop: str) -> None:
        """Send the result to the crmd, save it, and drop the job, in this order.

        A connection's result is saved first. It has no job from which a restarted lrmd could learn that it is started.
        """
        queue.remember(result, recurring)
        level: Level = "info" if result.status == "done" and result.rc in codes.NO_FAILURES else "warning"
        details = failure_details(result) if level == "warning" else result.exit_reason
        reason = f" ({details})" if details else ""
        text = f"{describe(result)}: {result.status}, rc {result.rc}{reason}, {result.exec_ms} ms"
        event = OperationFinished(
            queue.resource.id, result.operation, result.interval_ms, result.status, result.rc, result.exec_ms
        )
        if result.resource.is_connection:
            self._resources.save(queue)
            self._outbox.send(CRMD, result)
        else:
            self._outbox.send(CRMD, result)
            self._resources.save(queue, drop)
        self._outbox.log(level, text, event)

    def on_overdue(self, job: str) -> None:
        """Handle a job that has not finished long after its timeout: its runner or its worker is stuck."""
        task = self._jobs.find(job)
        if task is None:
            return  # the timer fired just before it was disarmed
        if (failure := self._escalation.on_overdue(job)) is not None:
            self.finish(job, failure)
            return
        if task.worker is not None:
            late = AgentResult(
                rc=codes.ERR_GENERIC,
                status="timeout",
                exit_reason=f"{task.worker.module} did not answer within {timeout_ms(task.request)} ms",
                exec_ms=self._outbox.now - task.begun_ms,
                started_ms=task.begun_ms,
            )
            self.on_job_ended(job, late)
            return
        task.killed = True
        text = (
            f"{describe(task.request)}: killing its runner, "
            f"which has not responded {GUARD_MARGIN_MS} ms after the timeout"
        )
        self._outbox.log("error", text)
        self._jobs.kill(job)

    def answer_without_worker(self, job: str) -> None:
        """Finish a forwarded task that was interrupted, or whose result is known while connectd is down."""
        if (task := self._jobs.find(job)) is None:
            return
        if task.interrupted:
            self.on_job_ended(job, AgentResult(rc=codes.ERR_GENERIC, status="cancelled", started_ms=task.begun_ms))
        elif (rc := self._forwarding.rc_without_connectd(task)) is not None:
            self.on_job_ended(job, AgentResult(rc=rc, status="done", started_ms=task.begun_ms))

    def on_worker_result(self, message: DeviceOperationDone | ConnectionOperationDone) -> None:
        task = self._jobs.find(message.request_id)
        if task is None:
            return  # answered twice, or after its timeout
        is_lost = isinstance(message, ConnectionOperationDone) and message.is_lost
        is_own_error = isinstance(message, DeviceOperationDone) and message.is_own_error
        outcome = AgentResult(
            rc=message.rc,
            status="timeout" if message.timed_out else "error" if is_lost else "done",
            exit_reason=message.exit_reason,
            started_ms=task.begun_ms,
            exec_ms=message.exec_ms,
            is_inconclusive=is_own_error,
            is_unlaunched=is_own_error,  # a device's operations change nothing, so each can be repeated
        )
        self.on_job_ended(message.request_id, outcome)

    def _cancel_monitors_after_migration(self, queue: ResourceQueue) -> None:
        """Cancel the monitors that were requested during a migration.

        They would report the resource's absence as a failure.
        """
        withdrawn = self._recurring.withdraw_all(queue)
        if withdrawn:
            self._resources.save(queue)
        for known in withdrawn:
            self._outbox.send(CRMD, refused_result(known.request, HAS_MIGRATED, stale=True))

# SPDX-License-Identifier: GPL-2.0-or-later
"""Holds back the success of a start or recurring monitor until the resource's check has decided.

    start succeeds ────► check ──► passes: success
                          ▲  └───► fails ──► the start's timeout is over: timeout
                          └─ pause ──┘
    monitor succeeds ──► check ──► has failed `failures` times in a row: failure; otherwise the agent's result

If the resource is a systemd unit, its end fails the start at once, also during an attempt.

An attempt that fails by lrmd's own error, such as a killed runner, is no evidence against the service. The monitor is
then tried again, as after any such error (`ha.lrm.model.own_errors`).

The task keeps its slot meanwhile, and the agent's job stays in the spool. A restarted lrmd therefore gets the agent's
result again, and repeats the check.
"""

from __future__ import annotations

from msgspec import Struct
from msgspec.structs import replace

from ha.cib.language.checks import Check, CheckError, consults_check, of_operation
from ha.lib.machine import Execute, Instant, Outbox
from ha.lrm.core.jobs import GUARD_MARGIN_MS, Jobs
from ha.lrm.core.resources import Resources
from ha.lrm.core.watches import RUNNING
from ha.lrm.model import codes
from ha.lrm.model.execution import CHECK_JOB_PREFIX, AgentResult, AwaitUnitEnd, CheckResult, RunCheck
from ha.lrm.model.queue import ResourceQueue, Task, timeout_ms
from ha.lrm.model.units import UNIT_CLASSES
from ha.lrm.msg import FailingCheck, RunOperation

RETRY_PAUSE_MS = 500
"""The pause between two attempts during a start."""
MIN_ATTEMPT_MS = 1_000
"""The operation's timeout shortens an attempt to no less than this. A shorter one would hide why the check fails."""

Ending = tuple[str, AgentResult]
"""The job of an operation, and its final result."""


class _Held(Struct, eq=False):
    """An operation whose agent has succeeded."""

    queue: ResourceQueue
    task: Task
    check: Check
    outcome: AgentResult
    attempt: str = ""
    """The job id of the running attempt, or "" during a pause."""

    @property
    def deadline(self) -> Instant:
        return self.outcome.started_ms + timeout_ms(self.task.request)

    @property
    def unit_watch(self) -> str:
        """The job that waits for the end of the unit, or "" unless this is the start of one."""
        is_unit_start = self.task.recurring is None and self.task.request.resource.agent_class in UNIT_CLASSES
        return f"unit-end-{self.task.job}" if is_unit_start else ""

    @property
    def is_unwanted(self) -> bool:
        is_stop_waiting = any(task.request.operation == "stop" for task in self.queue.waiting)
        return self.task.discard or self.task.interrupted or (is_stop_waiting and self.task.recurring is None)


class Checks:
    def __init__(self, outbox: Outbox, resources: Resources, jobs: Jobs) -> None:
        self._outbox = outbox
        self._resources = resources
        self._jobs = jobs
        self._held: dict[str, _Held] = {}
        """By the job id of the agent."""

    def hold(self, task: Task, outcome: AgentResult) -> bool:
        """Begin the check after an agent has ended. Return False if no check applies, so that the outcome is final."""
        request = task.request
        successes = RUNNING if request.interval_ms else (codes.SUCCESS, codes.DEGRADED)
        if task.worker or task.killed or outcome.status != "done" or outcome.rc not in successes:
            return False
        if (check := self._check_of(request)) is None:
            return False
        outcome = replace(outcome, started_ms=outcome.started_ms or task.begun_ms)
        held = self._held[task.job] = _Held(self._resources.queues[request.resource.id], task, check, outcome)
        self._outbox.disarm(f"guard {task.job}")
        if held.unit_watch:
            watch = AwaitUnitEnd(job=held.unit_watch, resource=request.resource, started_ms=outcome.started_ms)
            self._outbox.emit(Execute(f"unit-end {task.job}", watch))
        if not held.is_unwanted:
            self._attempt(held)
        return True

    def _check_of(self, request: RunOperation) -> Check | None:
        try:
            return of_operation(request.meta) if consults_check(request.operation, request.interval_ms) else None
        except CheckError as error:
            self._outbox.log("error", f"ignoring the check of {request.resource.id}: {error}")
            return None

    def on_result(self, attempt: str, result: CheckResult) -> Ending | None:
        """Handle the end of an attempt. Return None if the operation continues or has ended before."""
        held = next((each for each in self._held.values() if each.attempt == attempt), None)
        if held is None:
            return None
        held.attempt = ""
        return self._judge_start(held, result) if held.task.recurring is None else self._judge_monitor(held, result)

    def on_unit_ended(self, job: str, result: AgentResult) -> Ending | None:
        """Fail the start of a unit that has ended before its check has passed."""
        held = self._held.get(job)
        if held is None:
            return None
        if held.attempt:
            self._jobs.kill(held.attempt)
        return self._end(held, replace(held.outcome, rc=codes.ERR_GENERIC, exit_reason=result.exit_reason))

    def on_timer(self, job: str) -> Ending | None:
        """End a pause, or an attempt whose runner is stuck."""
        held = self._held.get(job)
        if held is None:
            return None  # the timer fired just before it was disarmed
        if not held.attempt:
            self._attempt(held)
            return None
        self._jobs.kill(held.attempt)
        return self.on_result(held.attempt, CheckResult(failure="its runner does not respond", is_own_error=True))

    def cancel_unwanted(self) -> Ending | None:
        """End one operation that was cancelled or that delays a stop, without waiting for its check."""
        held = next((each for each in self._held.values() if each.is_unwanted), None)
        if held is None:
            return None
        if held.attempt:
            self._jobs.kill(held.attempt)
        reason = f"a stop was requested before {held.check} passed"
        return self._end(held, replace(held.outcome, rc=codes.ERR_GENERIC, status="cancelled", exit_reason=reason))

    def _attempt(self, held: _Held) -> None:
        limit_ms = min(held.check.timeout_ms, max(held.deadline - self._outbox.now, MIN_ATTEMPT_MS))
        held.attempt = CHECK_JOB_PREFIX + self._jobs.new_job_id()
        self._outbox.arm_in(f"check {held.task.job}", limit_ms + GUARD_MARGIN_MS)
        check = replace(held.check, timeout_ms=limit_ms)
        run = RunCheck(job=held.attempt, resource_id=held.queue.resource.id, check=check)
        self._outbox.emit(Execute(f"check {held.attempt}", run))

    def _judge_start(self, held: _Held, result: CheckResult) -> Ending | None:
        wanted = self._check_of(held.task.request)  # the DC repeats a running start after a change of the check
        if not result.failure or wanted is None:
            return self._end(held, held.outcome)
        if wanted != held.check:
            held.check = wanted
            self._attempt(held)
            return None
        reason = f"{held.check} did not pass: {result.failure}"
        failed = replace(held.outcome, rc=codes.ERR_GENERIC, exit_reason=reason, output="", is_check_failure=True)
        if result.is_permanent:
            return self._end(held, failed)
        if self._outbox.now >= held.deadline:
            reason = f"{held.check} did not pass within the start's timeout: {result.failure}"
            return self._end(held, replace(failed, status="timeout", exit_reason=reason))
        self._outbox.arm_at(f"check {held.task.job}", min(self._outbox.now + RETRY_PAUSE_MS, held.deadline))
        return None

    def _judge_monitor(self, held: _Held, result: CheckResult) -> Ending:
        queue, check = held.queue, held.check
        is_promoted = held.outcome.rc in (codes.RUNNING_PROMOTED, codes.DEGRADED_PROMOTED)
        rc = codes.FAILED_PROMOTED if is_promoted else codes.ERR_GENERIC
        failed = replace(held.outcome, rc=rc, output="", is_check_failure=True)
        if result.is_own_error:
            reason = f"cannot run {check}: {result.failure}"
            return self._end(held, replace(failed, exit_reason=reason, is_inconclusive=True))
        count = min(queue.check_failures + 1, check.failures) if result.failure else 0
        if count != queue.check_failures:
            failing = FailingCheck(
                resource_id=queue.resource.id, check=str(check), failures=count, limit=check.failures,
                reason=result.failure,
            )  # fmt: skip
            queue.check_failures, queue.failing_check = count, failing if 0 < count < check.failures else None
            self._resources.save(queue)
            text = f"failed ({count} of {check.failures}): {result.failure}" if count else "passes again"
            self._outbox.log("warning" if count else "info", f"{queue.resource.id}: {check} {text}")
        if count < check.failures:
            return self._end(held, held.outcome)
        times = f" {count} times in a row" if count > 1 else ""
        return self._end(held, replace(failed, exit_reason=f"{check} failed{times}: {result.failure}"))

    def _end(self, held: _Held, outcome: AgentResult) -> Ending:
        job = held.task.job
        del self._held[job]
        self._outbox.disarm(f"check {job}")
        if held.unit_watch:
            self._jobs.kill(held.unit_watch)
        return job, replace(outcome, exec_ms=self._outbox.now - outcome.started_ms)

# SPDX-License-Identifier: GPL-2.0-or-later
"""Builds the OperationResult messages for the crmd."""

from __future__ import annotations

from msgspec.structs import replace

from ha.lrm.model import codes
from ha.lrm.model.execution import AgentResult
from ha.lrm.model.queue import Task
from ha.lrm.msg import ExecutionStatus, OperationResult, Resource, RunOperation

SERIES_GAP_S = 900
"""A failure of a check begins a new series if the previous one is this long ago."""


def result_of(
    task: Task,
    outcome: AgentResult,
    previous: OperationResult | None,
    *,
    wall_offset_ms: int,
    newest_change_s: int,
    ran_as: tuple[Resource, dict[str, str]],
    deleted: bool,
) -> OperationResult:
    """Return the result of a finished task.

    `previous` is the last reported result of the same recurring operation, and `newest_change_s` the resource's latest
    `last_rc_change_s`. `ran_as` has the agent and the parameters of the call.

    The scheduler orders results by `last_rc_change_s`. That value therefore never decreases, even if the wall clock
    does, and differs between two results of one call id. After the clock is set back, a failure may expire late
    (failure-timeout), but is never hidden.
    """
    request = task.request
    started_ms = outcome.started_ms or task.begun_ms
    last_run_s = (started_ms + wall_offset_ms) // 1000
    rc: int = codes.ERR_GENERIC if task.killed else outcome.rc
    status: ExecutionStatus = "timeout" if task.killed else outcome.status
    last_rc_change_s = max(last_run_s, newest_change_s)
    if previous is not None and repeats(previous, rc, status, outcome.exit_reason):
        last_rc_change_s = previous.last_rc_change_s
    elif previous is not None:
        last_rc_change_s = max(last_rc_change_s, previous.last_rc_change_s + 1)
    silent_ms = None
    if task.recurring is not None and task.recurring.alive_at is not None:
        silent_ms = max(0, started_ms - task.recurring.alive_at) + outcome.exec_ms
    is_changed = request.operation == "stop" and ran_as != (request.resource, request.parameters)
    return OperationResult(
        resource=request.resource,
        operation=request.operation,
        interval_ms=request.interval_ms,
        call_id=task.call_id,
        rc=rc,
        status=status,
        exit_reason=outcome.exit_reason,
        output=outcome.output,
        parameters=request.parameters,
        meta=request.meta,
        user_data=request.user_data,
        last_run_s=last_run_s,
        last_rc_change_s=last_rc_change_s,
        queue_ms=max(0, started_ms - task.queued_ms),
        exec_ms=outcome.exec_ms,
        silent_ms=silent_ms,
        started_as=ran_as if is_changed else None,
        deleted=deleted,
    )


def repeats(previous: OperationResult, rc: int, status: ExecutionStatus, exit_reason: str) -> bool:
    """Return True if a recurring operation has the same result again, which is then not reported.

    The reason of a degraded result counts too, because the status shows it for as long as the resource is degraded.
    """
    is_degraded = rc in (codes.DEGRADED, codes.DEGRADED_PROMOTED)
    return (previous.rc, previous.status) == (rc, status) and (not is_degraded or previous.exit_reason == exit_reason)


def check_failures_in_a_row(result: OperationResult, last_failure: OperationResult | None) -> int:
    """Return `failed_checks` for a result in which only the check has failed."""
    if last_failure is None:
        return 1
    gap_s = result.last_run_s - last_failure.last_run_s - last_failure.exec_ms // 1000
    return 1 if gap_s > SERIES_GAP_S else last_failure.failed_checks + 1


def refused_result(request: RunOperation, reason: str, *, stale: bool) -> OperationResult:
    """Return the result for a rejected request, which has call id 0 and is not in the history.

    A `stale` request is reported as cancelled, which is not a failure of the resource. Any other is invalid.
    """
    status: ExecutionStatus = "cancelled" if stale else "invalid"
    return _unrun(request, call_id=0, reason=f"operation rejected: {reason}", status=status, deleted=False)


def cancelled_result(request: RunOperation, call_id: int) -> OperationResult:
    """Return the result for a request that was still waiting when its resource was cleaned up."""
    return _unrun(
        request, call_id=call_id, reason="the resource was removed from lrmd", status="cancelled", deleted=True
    )


def unconnected_result(request: RunOperation, reason: str, *, now_s: int, call_id: int = 0) -> OperationResult:
    """Return the result for an operation on a remote node to which there is no connection. It may still have run."""
    result = _unrun(request, call_id=call_id, reason=reason, status="not connected", deleted=False)
    return replace(result, last_run_s=now_s, last_rc_change_s=now_s, node=request.node)


def _unrun(
    request: RunOperation, *, call_id: int, reason: str, status: ExecutionStatus, deleted: bool
) -> OperationResult:
    return OperationResult(
        resource=request.resource,
        operation=request.operation,
        interval_ms=request.interval_ms,
        call_id=call_id,
        rc=codes.ERR_GENERIC,
        status=status,
        exit_reason=reason,
        parameters=request.parameters,
        meta=request.meta,
        user_data=request.user_data,
        deleted=deleted,
    )


def failure_details(result: OperationResult) -> str:
    """Return the explanation of a failure: the agent's exit reason, and the last other line of its output.

    That line often comes from the program that the agent ran, and names the cause.
    """
    reason = result.exit_reason
    lines = (line.strip() for line in reversed(result.output.splitlines()))
    printed = next((line for line in lines if line and (not reason or reason not in line)), "")
    return "; ".join(filter(None, (reason, printed)))


def describe(of: RunOperation | OperationResult) -> str:
    """Return the name of an operation for the log, such as "monitor of web every 10000 ms"."""
    every = f" every {of.interval_ms} ms" if of.interval_ms else ""
    return f"{of.operation} of {of.resource.id}{every}"

# SPDX-License-Identifier: GPL-2.0-or-later
"""Converts the actions of a transition graph into requests for lrmd, and makes up the results that no agent gives."""

from __future__ import annotations

from collections.abc import Mapping

from ha.ccm.msg import ViewId
from ha.cib.language.history import GENERIC_ERROR, OK, TransitionKey, operation_key
from ha.crm.model.history import REPORTED_FAILURE, call_id
from ha.crm.model.status import ResourceRecord
from ha.lrm.msg import CancelOperation, OperationResult, Resource, RunOperation
from ha.te.msg import RequestAction


def remote_node_of(action: RequestAction) -> str:
    """Return the action's node if a connection host relays the action to it, and otherwise ""."""
    return action.node if action.router not in ("", action.node) else ""


def resource_of(action: RequestAction) -> Resource:
    return Resource(
        id=action.resource.get("id", ""),
        agent_class=action.resource.get("class", ""),
        agent_type=action.resource.get("type", ""),
        provider=action.resource.get("provider", ""),
    )


def is_for_connection(action: RequestAction) -> bool:
    return resource_of(action).is_connection


def operation_for(
    action: RequestAction, extra_meta: Mapping[str, str], view: ViewId | None, *, urgent: bool, is_paced: bool = False
) -> RunOperation:
    """Return the agent call for an action.

    The expected exit code travels with it, because a new DC must recognise old failures in lrmd's history.
    """
    meta = {**action.meta, **extra_meta, "op_target_rc": str(action.target_rc)}
    return RunOperation(
        resource=resource_of(action), operation=action.task, interval_ms=_milliseconds(meta.get("interval")),
        timeout_ms=action.timeout_ms, start_delay_ms=_milliseconds(meta.get("start_delay")),
        parameters=action.attributes, meta=meta, user_data=action.transition_key, view=view, urgent=urgent,
        is_paced=is_paced, node=remote_node_of(action),
    )  # fmt: skip


def cancellation_for(action: RequestAction) -> CancelOperation:
    return CancelOperation(
        resource_id=action.resource["id"],
        operation=action.meta.get("operation") or action.meta.get("name", "monitor"),
        interval_ms=_milliseconds(action.meta.get("interval")),
        user_data=action.transition_key,
        node=remote_node_of(action),
    )


def simulated_failure(record: ResourceRecord, reason: str, now_s: int, te_uuid: str) -> OperationResult:
    """Return a failure of the resource's monitor with the longest interval, which is later than its whole history."""
    history = record.operations.values()
    interval_ms = max((int(e.get("interval", "0")) for e in history if e.get("operation") == "monitor"), default=0)
    monitor = record.operations.get(operation_key(record.resource.id, "monitor", interval_ms), {})
    return OperationResult(
        resource=record.resource, operation="monitor", interval_ms=interval_ms,
        call_id=max(map(call_id, history), default=0) + 1, rc=GENERIC_ERROR, status="done", exit_reason=reason,
        last_rc_change_s=now_s, user_data=monitor.get("transition-key", f"0:0:0:{te_uuid}"),
    )  # fmt: skip


def reported_failure(record: ResourceRecord, now_s: int, te_uuid: str) -> OperationResult:
    """Return the failure that `crm_resource --fail` reports, which is later than the resource's whole history."""
    return OperationResult(
        resource=record.resource, operation=REPORTED_FAILURE, interval_ms=0, rc=GENERIC_ERROR, status="done",
        call_id=max(map(call_id, record.operations.values()), default=0) + 1, exit_reason="simulated failure",
        last_rc_change_s=now_s, user_data=str(TransitionKey(0, 0, OK, te_uuid)),
    )  # fmt: skip


def result_without_agent(request: RunOperation, rc: int, reason: str, number: int, now_s: int) -> OperationResult:
    """Return the result of an operation that the DC answers itself."""
    return OperationResult(
        resource=request.resource, operation=request.operation, interval_ms=request.interval_ms, call_id=number, rc=rc,
        status="done", exit_reason=reason, parameters=request.parameters, meta=request.meta,
        user_data=request.user_data, last_rc_change_s=now_s,
    )  # fmt: skip


def _milliseconds(text: str | None) -> int:
    """Parse a time of the graph, which is always a number of milliseconds. Return 0 if it is missing."""
    return int(text) if text is not None and text.isdecimal() else 0

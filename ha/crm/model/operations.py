# SPDX-License-Identifier: GPL-2.0-or-later
"""Converts the actions of a transition graph into requests for lrmd."""

from __future__ import annotations

from collections.abc import Mapping

from ha.ccm.msg import ViewId
from ha.lrm.msg import CancelOperation, Resource, RunOperation
from ha.te.msg import RequestAction


def operation_for(
    action: RequestAction, extra_meta: Mapping[str, str], view: ViewId | None, *, urgent: bool
) -> RunOperation:
    """Return the agent call for an action.

    The expected exit code travels with it, because a new DC must recognise old failures in lrmd's history.
    """
    meta = {**action.meta, **extra_meta, "op_target_rc": str(action.target_rc)}
    resource = Resource(
        id=action.resource["id"],
        agent_class=action.resource.get("class", ""),
        agent_type=action.resource.get("type", ""),
        provider=action.resource.get("provider", ""),
    )
    return RunOperation(
        resource=resource, operation=action.task, interval_ms=_milliseconds(meta.get("interval")),
        timeout_ms=action.timeout_ms, start_delay_ms=_milliseconds(meta.get("start_delay")),
        parameters=action.attributes, meta=meta, user_data=action.transition_key, view=view, urgent=urgent,
    )  # fmt: skip


def cancellation_for(action: RequestAction) -> CancelOperation:
    return CancelOperation(
        resource_id=action.resource["id"],
        operation=action.meta.get("operation") or action.meta.get("name", "monitor"),
        interval_ms=_milliseconds(action.meta.get("interval")),
        user_data=action.transition_key,
    )


def _milliseconds(text: str | None) -> int:
    """Parse a time of the graph, which is always a number of milliseconds. Return 0 if it is missing."""
    return int(text) if text is not None and text.isdecimal() else 0

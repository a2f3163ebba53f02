# SPDX-License-Identifier: GPL-2.0-or-later
"""Derives the current state of each resource on this node from its results and pending operations."""

from __future__ import annotations

from collections.abc import Iterable

from ha.lrm.model.queue import STATELESS_OPERATIONS
from ha.lrm.msg import Activity, OperationResult, RunOperation

_PENDING: dict[str, Activity] = {
    "start": "starting", "migrate_from": "starting", "promote": "promoting", "demote": "demoting",
    "migrate_to": "stopping", "stop": "stopping",
}  # fmt: skip
_RUNNING_CODES = (0, 190)
_PROMOTED_CODES = (8, 191)


def activities(results: Iterable[OperationResult], pending: Iterable[RunOperation]) -> dict[str, Activity]:
    """Return the state of each resource that is not stopped. `results` are ordered by call id for each resource."""
    found: dict[str, Activity | None] = {}
    for result in results:
        before = found.get(result.resource.id)
        if result.operation not in STATELESS_OPERATIONS and not (result.interval_ms and result.status == "cancelled"):
            found[result.resource.id] = _after(result, before)
    for request in pending:
        if request.operation in _PENDING and found.get(request.resource.id) != "stopping":
            found[request.resource.id] = _PENDING[request.operation]
    return {name: activity for name, activity in found.items() if activity is not None}


def _after(result: OperationResult, before: Activity | None) -> Activity | None:
    """Return the state after a result, or None for stopped. A good monitor does not hide the failure of another."""
    if result.leaves_inactive:
        return None
    if result.status != "done" or result.rc not in (*_RUNNING_CODES, *_PROMOTED_CODES):
        return "failed"
    if result.interval_ms and before not in ("started", "promoted"):
        return before
    if result.operation == "migrate_to":
        return "stopping"
    return "promoted" if result.operation == "promote" or result.promoted or result.rc in _PROMOTED_CODES else "started"

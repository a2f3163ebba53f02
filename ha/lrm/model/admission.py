# SPDX-License-Identifier: GPL-2.0-or-later
"""The reasons to reject an operation request. lrmd applies them to its own node, and connectd to each remote node."""

from __future__ import annotations

from collections.abc import Mapping

from ha.ccm.msg import ViewId
from ha.lrm.model.queue import ResourceQueue
from ha.lrm.msg import RunOperation

MAX_RESOURCES = 20_000
MAX_WAITING_TASKS = 100
"""The number of tasks that may wait for one resource. A request beyond either limit is rejected as `invalid`."""


def check_view(view: ViewId | None, newest: ViewId | None) -> str:
    """Return the reason to reject a request from an older membership view, or "" (guarantee: single DC)."""
    if view is not None and newest is not None and view < newest:
        return f"its membership view {view.instance} is older than the current view {newest.instance}"
    return ""


def check_limits(request: RunOperation, queues: Mapping[str, ResourceQueue]) -> str:
    """Return the reason to reject a request that is invalid or exceeds a limit, or "". `queues` is by resource id."""
    queue = queues.get(request.resource.id)
    if min(request.interval_ms, request.timeout_ms, request.start_delay_ms) < 0:
        return "its interval, timeout or start delay is negative"
    if queue is None and len(queues) >= MAX_RESOURCES:
        return f"the limit of {MAX_RESOURCES} resources is reached"
    if queue is not None and len(queue.waiting) >= MAX_WAITING_TASKS:
        return f"{MAX_WAITING_TASKS} operations are already queued for the resource"
    return ""

# SPDX-License-Identifier: GPL-2.0-or-later
"""The crmd's requests for resources on remote nodes, and the answers that need no connection."""

from __future__ import annotations

from typing import TypeAlias

from ha.lrm.model.results import unconnected_result
from ha.lrm.msg import Cancelled, CancelOperation, ForgetResource, Forgotten, OperationResult, RunOperation
from ha.remote.core.context import CRMD, Context

Request: TypeAlias = RunOperation | CancelOperation | ForgetResource

MAX_HELD_REQUESTS = 10_000
"""The number of requests that wait while a restarted connectd reconnects. Further ones fail at once."""


def answer_to(request: CancelOperation | ForgetResource) -> Cancelled | Forgotten:
    if isinstance(request, ForgetResource):
        return Forgotten(resource_id=request.resource_id, user_data=request.user_data, node=request.node)
    return Cancelled(
        resource_id=request.resource_id,
        operation=request.operation,
        interval_ms=request.interval_ms,
        user_data=request.user_data,
        node=request.node,
    )


def not_connected_result(context: Context, request: RunOperation, reason: str, call_id: int = 0) -> OperationResult:
    """Return the result of an operation whose fate is unknown: this or an earlier connectd may have sent it."""
    now_s = (context.now + context.wall_offset_ms) // 1000
    return unconnected_result(request, f"no connection to {request.node}: {reason}", now_s=now_s, call_id=call_id)


def answer_unconnected(context: Context, request: Request, reason: str) -> None:
    """Fail an operation. A cancellation or cleanup succeeds, because the next session begins without history."""
    if isinstance(request, RunOperation):
        context.outbox.send(CRMD, not_connected_result(context, request, reason))
    else:
        context.outbox.send(CRMD, answer_to(request))


class HeldRequests:
    """Requests that wait for a connection, in the order of their arrival."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._requests: list[Request] = []

    def add(self, request: Request) -> None:
        if len(self._requests) < MAX_HELD_REQUESTS:
            self._requests.append(request)
        else:
            answer_unconnected(self._context, request, f"{MAX_HELD_REQUESTS} requests are already waiting for it")

    def take(self) -> list[Request]:
        requests, self._requests = self._requests, []
        return requests

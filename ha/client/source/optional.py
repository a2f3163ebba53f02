# SPDX-License-Identifier: GPL-2.0-or-later
"""A request to a worker of this node, for a report that goes on without the answer."""

from __future__ import annotations

from typing import TypeVar

from ha.ipc.client import Connection, NotConnected
from ha.machine import Message
from ha.root import Root

ANSWER_TIMEOUT_MS = 2_000

M = TypeVar("M", bound=Message)


def try_ask(root: Root, worker: str, request: Message, kind: type[M], timeout_ms: int = ANSWER_TIMEOUT_MS) -> M | None:
    """Return the worker's answer, or None if none of this kind arrives in time."""
    try:
        with Connection.open(root, worker, program="ha", timeout_ms=timeout_ms) as link:
            answer = link.ask(request, timeout_ms)
    except NotConnected:
        return None
    return answer if isinstance(answer, kind) else None

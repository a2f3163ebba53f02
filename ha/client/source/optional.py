# SPDX-License-Identifier: GPL-2.0-or-later
"""Requests to the workers of this node, for a report that goes on without the answer."""

from __future__ import annotations

from typing import TypeVar

from ha.cib.msg import GetStorage, Storage
from ha.client.source.workers import ask_if_running
from ha.lib.machine import Message
from ha.root import Root
from ha.stonith.msg import FencingStatus, GetFencingStatus

ANSWER_TIMEOUT_MS = 2_000

M = TypeVar("M", bound=Message)


def try_ask(root: Root, worker: str, request: Message, kind: type[M], timeout_ms: int = ANSWER_TIMEOUT_MS) -> M | None:
    """Like `ask_if_running`, for a request that is ready to be sent."""
    return ask_if_running(root, worker, kind, lambda _: request, timeout_ms)


def cib_errors(root: Root) -> dict[str, str]:
    """Return the error of each node that cannot write the CIB, which the CIB itself does not record."""
    answer = try_ask(root, "cib", GetStorage(request_id="report"), Storage)
    return {} if answer is None else answer.failing


def fencing_status(root: Root, timeout_ms: int = ANSWER_TIMEOUT_MS) -> FencingStatus | None:
    return try_ask(root, "stonithd", GetFencingStatus(request_id="report"), FencingStatus, timeout_ms)

# SPDX-License-Identifier: GPL-2.0-or-later
"""How a tool has attrd change a transient attribute, though attrd may die over it."""

from __future__ import annotations

from ha.attrd.msg import UpdateAttribute
from ha.ipc.client import Connection, Gone, NotConnected
from ha.machine import Message


def change(attrd: Connection, request: UpdateAttribute, timeout_ms: int) -> Message:
    """attrd's answer. Raises NotConnected.

    To set a value twice does no harm. To count twice does, and the successor cannot tell what was counted.
    """
    if not _counts(request.value):
        return attrd.ask_patiently(request, timeout_ms)
    try:
        return attrd.ask(request, timeout_ms)
    except Gone as gone:
        raise NotConnected(
            f"attrd died over this request: whether {request.name} was counted by {request.value} is not known; "
            "query it before you count again"
        ) from gone


def _counts(value: str | None) -> bool:
    """`value++`, `NAME+=3`; also what only looks like it."""
    return value is not None and (value.endswith("++") or "+=" in value)

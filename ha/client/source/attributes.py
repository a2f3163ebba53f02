# SPDX-License-Identifier: GPL-2.0-or-later
"""Sends a change of a transient node attribute to attrd, and handles a restart of attrd during the request."""

from __future__ import annotations

from ha.attrd.msg import UpdateAttribute
from ha.ipc.client import Connection, Gone, NotConnected
from ha.machine import Message


def change(attrd: Connection, request: UpdateAttribute, timeout_ms: int) -> Message:
    """Send the update to attrd and return its answer. Raises NotConnected.

    If attrd dies, a plain update is resent to its replacement. An increment is not, because it might be applied twice.
    """
    if not _is_increment(request.value):
        return attrd.ask_with_retry(request, timeout_ms)
    try:
        return attrd.ask(request, timeout_ms)
    except Gone as gone:
        raise NotConnected(
            f"attrd died over this request: whether {request.name} was counted by {request.value} is not known; "
            "query it before you count again"
        ) from gone


def _is_increment(value: str | None) -> bool:
    """Return True if the value is, or looks like, an increment such as `value++` or `NAME+=3`."""
    return value is not None and (value.endswith("++") or "+=" in value)

# SPDX-License-Identifier: GPL-2.0-or-later
"""What the DC is waiting for: it alone knows."""

from __future__ import annotations

from ha.client.source.cib import chosen_file
from ha.ipc.client import NotConnected
from ha.ipc.plain import connect, plain

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ha.crm.msg import GetState
    from ha.root import Root
else:
    (GetState,) = plain("crm", "GetState")

ANSWER_TIMEOUT_MS = 500
"""The DC may just have been lost, and the rest is worth telling without it."""


def told_waits(root: Root) -> list[str]:
    """Return the lines of `wait_lines` for the DC's present state."""
    return wait_lines(dc_state(root))


def dc_state(root: Root) -> object | None:
    """Return the DC's State, or None if it does not answer or a file is read instead."""
    if chosen_file() is not None:
        return None
    try:
        with connect(root, "crmd", "ha", ANSWER_TIMEOUT_MS) as crmd:
            return crmd.ask(GetState(request_id=crmd.new_request_id(), node="dc"), ANSWER_TIMEOUT_MS)
    except NotConnected:
        return None


def wait_lines(state: object | None) -> list[str]:
    """Return what the DC waits for, under a heading. An idle DC gives no lines."""
    waits = getattr(state, "waits", ())  # the crmd may be of an older release
    return ["", "The DC is waiting:", *(f"  - {wait}" for wait in waits)] if waits else []

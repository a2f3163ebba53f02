# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks the DC what it is waiting for. The CIB does not show this."""

from __future__ import annotations

from ha.client.source.cib import chosen_file
from ha.crm.msg import GetState, State
from ha.ipc.client import Connection, NotConnected
from ha.root import Root

ANSWER_TIMEOUT_MS = 500
"""Short, because the DC may just have been lost."""


def dc_waits(root: Root) -> tuple[str, ...]:
    """Return what keeps the DC from being idle. Empty if it does not answer, or a file is read instead."""
    if chosen_file() is not None:
        return ()
    try:
        with Connection.open(root, "crmd", program="ha", timeout_ms=ANSWER_TIMEOUT_MS) as crmd:
            state = crmd.ask(GetState(request_id=crmd.new_request_id(), node="dc"), ANSWER_TIMEOUT_MS)
    except NotConnected:
        return ()
    return tuple(state.waits) if isinstance(state, State) else ()


def told_waits(root: Root) -> list[str]:
    """Return `dc_waits` as lines under a heading. An idle DC gives no lines."""
    waits = dc_waits(root)
    return ["", "The DC is waiting:", *(f"  - {wait}" for wait in waits)] if waits else []

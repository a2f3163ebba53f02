# SPDX-License-Identifier: GPL-2.0-or-later
"""What the DC is waiting for, which the CIB does not show."""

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
"""Short, because the DC may just have been lost."""


def dc_waits(root: Root) -> tuple[str, ...]:
    """Return what keeps the DC from being idle. Empty if it does not answer, or a file is read instead."""
    if chosen_file() is not None:
        return ()
    try:
        with connect(root, "crmd", "ha", ANSWER_TIMEOUT_MS) as crmd:
            state = crmd.ask(GetState(request_id=crmd.new_request_id(), node="dc"), ANSWER_TIMEOUT_MS)
    except NotConnected:
        return ()
    return tuple(getattr(state, "waits", ()))  # the DC may be of an older release


def told_waits(root: Root) -> list[str]:
    """Return `dc_waits` as lines under a heading. An idle DC gives no lines."""
    waits = dc_waits(root)
    return ["", "The DC is waiting:", *(f"  - {wait}" for wait in waits)] if waits else []

# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks the DC what it is waiting for. The CIB does not show this."""

from __future__ import annotations

from ha.client.source.cib_choice import chosen_file
from ha.client.source.workers import ask_if_running
from ha.crm.msg import GetState, State
from ha.root import Root

ANSWER_TIMEOUT_MS = 500
"""Short, because the DC may just have been lost."""


def dc_state(root: Root, program: str = "ha") -> State | None:
    """Return the state of the DC, or None unless it answers at once."""
    return ask_if_running(root, "crmd", State, lambda n: GetState(request_id=n, node="dc"), ANSWER_TIMEOUT_MS, program)


def dc_waits(root: Root) -> tuple[str, ...]:
    """Return what keeps the DC from being idle. Empty if it does not answer, or a file is read instead."""
    state = dc_state(root) if chosen_file() is None else None
    return () if state is None else tuple(state.waits)

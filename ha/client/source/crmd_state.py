# SPDX-License-Identifier: GPL-2.0-or-later
"""The state of a crmd, for Pacemaker's tools. They must answer promptly, whatever that worker does."""

from __future__ import annotations

from ha.client.source.workers import ask_if_running
from ha.crm.msg import GetState, State
from ha.root import Root

BRIEF_TIMEOUT_MS = 500


def crmd_state(root: Root, node: str = "") -> State | None:
    """Return the state of this node's crmd, or with "dc" that of the DC. Return None unless it answers promptly."""
    state = ask_if_running(root, "crmd", State, lambda name: GetState(request_id=name, node=node), BRIEF_TIMEOUT_MS)
    return state if state is not None and state.fsm else None

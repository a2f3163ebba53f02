# SPDX-License-Identifier: GPL-2.0-or-later
"""The crmd's state under the names that Pacemaker's tools show, with the table of allowed changes.

A member is in S_NOT_DC while it has a DC, and in S_PENDING while it has none. The DC is in one of the states from
S_INTEGRATION to S_IDLE.
"""

from __future__ import annotations

from typing import Literal, TypeAlias

from ha.lib.log_events import LogEvent
from ha.lib.machine import Instant, Outbox

State: TypeAlias = Literal[
    "S_STARTING", "S_PENDING", "S_ELECTION", "S_NOT_DC", "S_INTEGRATION", "S_FINALIZE_JOIN",
    "S_POLICY_ENGINE", "S_TRANSITION_ENGINE", "S_IDLE", "S_STOPPING", "S_TERMINATE",
]  # fmt: skip

_WITHOUT_DC: tuple[State, ...] = ("S_PENDING", "S_ELECTION", "S_STOPPING")
MAY_BECOME: dict[State, tuple[State, ...]] = {
    "S_STARTING": _WITHOUT_DC,
    "S_PENDING": ("S_ELECTION", "S_NOT_DC", "S_INTEGRATION", "S_STOPPING"),
    "S_ELECTION": ("S_PENDING", "S_NOT_DC", "S_INTEGRATION", "S_STOPPING"),
    "S_NOT_DC": _WITHOUT_DC,
    "S_INTEGRATION": (*_WITHOUT_DC, "S_NOT_DC", "S_FINALIZE_JOIN"),
    "S_FINALIZE_JOIN": (*_WITHOUT_DC, "S_NOT_DC", "S_INTEGRATION", "S_POLICY_ENGINE", "S_IDLE"),
    "S_POLICY_ENGINE": (*_WITHOUT_DC, "S_NOT_DC", "S_INTEGRATION", "S_TRANSITION_ENGINE", "S_IDLE"),
    "S_TRANSITION_ENGINE": (*_WITHOUT_DC, "S_NOT_DC", "S_INTEGRATION", "S_POLICY_ENGINE", "S_IDLE"),
    "S_IDLE": (*_WITHOUT_DC, "S_NOT_DC", "S_INTEGRATION", "S_POLICY_ENGINE"),
    "S_STOPPING": ("S_TERMINATE",),
    "S_TERMINATE": (),
}


class Fsm:
    """Holds the state, and logs each change."""

    def __init__(self, outbox: Outbox) -> None:
        self._outbox = outbox
        self.state: State = "S_STARTING"
        self.without_dc_since: Instant | None = None
        """Since when this crmd has been waiting for an election."""
        self.is_starting = True
        """This crmd has neither followed a DC nor run the scheduler yet."""

    def become(self, state: State, reason: str, event: LogEvent | None = None) -> None:
        """Change to `state`, unless it is the current one or the crmd has terminated. MAY_BECOME must allow it."""
        if state == self.state or self.has_terminated:
            return
        assert state in MAY_BECOME[self.state], f"protocol error: {self.state} => {state} ({reason})"
        self._outbox.log("info", f"state {self.state} => {state}: {reason}", event)
        self.state = state
        if state in ("S_NOT_DC", "S_POLICY_ENGINE", "S_IDLE"):
            self.is_starting = False
        if state not in ("S_PENDING", "S_ELECTION"):
            self.without_dc_since = None
        elif self.without_dc_since is None:
            self.without_dc_since = self._outbox.now

    @property
    def has_terminated(self) -> bool:
        """True once this node has left the cluster. The process then only answers programs and rmd."""
        return self.state == "S_TERMINATE"

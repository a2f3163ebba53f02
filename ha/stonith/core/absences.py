# SPDX-License-Identifier: GPL-2.0-or-later
"""Since when a node has certainly been outside the membership, for the waits until it must have been reset."""

from __future__ import annotations

from ha.ccm.msg import MembershipEvent
from ha.lib.machine import Instant


class Absences:
    def __init__(self) -> None:
        self.members: frozenset[str] = frozenset()
        self.quorate = False
        self.in_doubt = False
        """ccm has reported that the membership is changing (NOT_PRIMARY)."""
        self._lost_at: dict[str, Instant] = {}
        self._early_ms: dict[str, int] = {}
        self._last_join_at: Instant = 0

    def on_membership_event(self, event: MembershipEvent, now: Instant) -> None:
        view, self.in_doubt = event.view, event.event == "NOT_PRIMARY"
        members = frozenset(view.names()) if view is not None else frozenset()
        if members - self.members:
            self._last_join_at = now
        self._lost_at.update(dict.fromkeys(self.members - members, now))
        self._early_ms = view.early_ms if view is not None else {}
        self.members, self.quorate = members, view is not None and view.quorate

    def since(self, node: str) -> Instant:
        """Return the last moment at which any member may have seen the absent node.

        A node that joins may have had it in its view until then. If power-off detection has skipped a part of the
        deadtime, that part is added.
        """
        return max(self._lost_at.get(node, 0), self._last_join_at) + self._early_ms.get(node, 0)

    def has_join_since_loss(self, node: str) -> bool:
        """Return True if this node or another has joined since the absent node was last a member here."""
        return self._last_join_at >= self._lost_at.get(node, 0)

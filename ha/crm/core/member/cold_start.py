# SPDX-License-Identifier: GPL-2.0-or-later
"""The wait for other nodes when a cluster starts (`initdead`).

Without it, the first two nodes of three would fence the third while it is still booting. A node waits once in each
incarnation. The end of the wait is stored on disk, so that a restarted crmd does not wait again.
"""

from __future__ import annotations

from collections.abc import Mapping

from ha.ccm.msg import View, lives
from ha.crm.core.member.context import Context
from ha.crm.core.member.losses import Losses
from ha.crm.core.member.membership import Membership
from ha.crm.model.status import NodeRecord
from ha.crm.msg import Startup
from ha.lib.machine import Keep

RECORD = "cold-start-over"
"""The name of the file that holds the node incarnation in which `initdead` has passed."""


class ColdStart:
    def __init__(self, context: Context, membership: Membership, losses: Losses) -> None:
        self._context, self._membership, self._losses = context, membership, losses
        self._seen: set[str] = set()
        self.distrusted: str | None = None
        """The node whose entry in the stored CIB does not count (`dc.absent_peer`). None until a DC has loaded that."""
        self._ended_in = ""
        """The node incarnation in which the wait has ended."""
        self._ended_before_start_in = ""
        """The same, as it was stored when this crmd started."""

    def on_started(self, persisted: Mapping[str, bytes]) -> None:
        self._ended_in = self._ended_before_start_in = persisted.get(RECORD, b"").decode("utf-8", "replace")
        self._context.arm_in("cold-start", self._context.settings.initdead_ms)

    def on_view(self, view: View) -> None:
        self._seen |= set(view.names())

    def on_timer(self) -> None:
        """Store that the wait is over. Before the first view the incarnation is unknown, so try again later."""
        incarnation = self._node_incarnation
        if not incarnation:
            self._context.arm_in("cold-start", self._context.settings.initdead_ms)
        elif incarnation != self._ended_in:
            self._ended_in = incarnation
            self._context.emit(Keep(RECORD, incarnation.encode()))

    @property
    def _node_incarnation(self) -> str:
        view = self._membership.view
        return lives(view.members).get(self._context.node, "") if view is not None else ""

    def unseen_nodes(self, status: Mapping[str, NodeRecord]) -> list[str]:
        """Return the nodes that may still be booting: no view has named them, and the CIB does not show them as down.

        If the CIB shows such a node as a member, that entry dates from before the whole cluster stopped.
        """
        return [
            node
            for node in dict.fromkeys((*self._membership.nodes, *status))
            if node not in self._seen
            and node not in self._losses.by_node
            and (node not in status or (status[node].in_cluster and not status[node].needs_confirmation))
        ]

    def has_never_met(self, node: str) -> bool:
        """Return True if all knowledge of the node may come from the CIB that this node read from disk at boot."""
        return node not in self._seen and self._ended_before_start_in != self._node_incarnation

    def describe(self, status: Mapping[str, NodeRecord], reported: tuple[str, ...] = ()) -> Startup:
        """Return the wait for the status. `reported` are the members whose present state is in the CIB."""
        wait_ms, view = self.remaining_ms(status), self._membership.view
        awaited = tuple(node for node in self.unseen_nodes(status) if wait_ms and node != self._context.node)
        has_quorum = view is not None and view.quorate
        return Startup(awaited=awaited, wait_ms=wait_ms, reported=reported, has_quorum=has_quorum)

    def remaining_ms(self, status: Mapping[str, NodeRecord]) -> int:
        """Return how much longer scheduling must wait for unseen nodes, or 0."""
        if (self._ended_in and self._node_incarnation == self._ended_in) or not self.unseen_nodes(status):
            return 0
        return max(0, self._context.started_at + self._context.settings.initdead_ms - self._context.now)

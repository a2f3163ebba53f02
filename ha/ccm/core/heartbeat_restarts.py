# SPDX-License-Identifier: GPL-2.0-or-later
"""A deadline for the other nodes that outlasts restarts of this node's heartbeat.

Problem. Each new heartbeat waits a whole deadtime before it declares a silent node dead. One that is restarted more
often, or that never gets as far as sending, declares nobody dead, so a partitioned node would keep its quorum.

Rule. When heartbeat exits, every peer must be reported as active again within a deadline, or it counts as dead.

Two nodes without a tie-breaker have no such deadline. There a takeover always needs a fencing or an operator, and the
node with the faulty heartbeat would fence its healthy peer.
"""

from __future__ import annotations

from ha.ccm.core.connectivity import SETTLED
from ha.ccm.core.context import Context
from ha.ccm.model.quorum import TwoNode
from ha.heartbeat.msg import NodeStatus

TIMER = "unconfirmed"
"""Prefix of the timer by which heartbeat must have reported on one node."""


class HeartbeatRestarts:
    def __init__(self, context: Context, *, deadline_ms: int) -> None:
        self._context, self._deadline_ms = context, deadline_ms

    def on_heartbeat_lost(self) -> None:
        """Start the deadline of each peer that counts as present, unless it runs since an earlier restart."""
        context = self._context
        held = () if context.state.view is None else context.state.view.names()
        has_deadline = context.has_tie_breaker or not isinstance(context.quorum, TwoNode)
        for node, peer in context.links.peers.items():
            if node != context.node and (peer.active or (node in held and peer.state not in ("dead", "left"))):
                peer.is_unconfirmed = True
                if has_deadline:
                    context.arm(f"{TIMER}/{node}", self._deadline_ms)

    def on_node_status(self, message: NodeStatus) -> None:
        if message.state in SETTLED:
            self._context.links.peers[message.node].is_unconfirmed = False
            self._context.disarm(f"{TIMER}/{message.node}")

    def status_after_deadline(self, node: str) -> NodeStatus:
        evidence = f"no contact for {self._deadline_ms} ms, since the worker heartbeat of {self._context.node} exited"
        return NodeStatus(node=node, state="dead", evidence=evidence)

# SPDX-License-Identifier: GPL-2.0-or-later
"""Nodes that come and go: who returned too often of late is held out for a growing time before it is let in again.

Each return costs a change of view, and what runs is moved for nothing. Held out is a node only by members of a view
with quorum that it is not in, so that holding out never costs anyone the quorum; a node that was started anew, or had
left, is not flapping. The times grow as in the damping of routes that flap (RFC 2439), without its figures.

A node that has quorum in a view of its own is never held out. That is split brain, which only a merge ends.
"""

from __future__ import annotations

from collections import deque

from ha.ccm.core.context import Context
from ha.ccm.msg import Report, View
from ha.heartbeat.msg import NodeState
from ha.machine import Instant

HOLD_TIMER = "held"
"""Prefix of the timer that ends the exclusion of one node."""

WINDOW_MS = 120_000
"""How long a return is remembered."""
FREE_RETURNS = 3
"""So many within the window are let in at once: a cable that is plugged in again, a switch that restarts."""
FIRST_HOLD_MS = 2_000
MAX_HOLD_MS = 60_000


class Returns:
    """When which node came back after it was lost, though it had not been started anew."""

    def __init__(self) -> None:
        self._returns: dict[str, deque[Instant]] = {}

    def returned(self, node: str, now: Instant) -> int:
        """Count a return; gives how long the node is to be held out, in ms (0: not at all)."""
        times = self._returns.setdefault(node, deque())
        times.append(now)
        while times[0] <= now - WINDOW_MS:
            times.popleft()
        excess = len(times) - FREE_RETURNS
        return min(FIRST_HOLD_MS << min(excess - 1, 16), MAX_HOLD_MS) if excess > 0 else 0

    def forget(self, node: str) -> None:
        self._returns.pop(node, None)


class SharedViews:
    """The latest view that this node shared with each other node."""

    def __init__(self) -> None:
        self._instances: dict[str, int] = {}

    def record(self, view: View) -> None:
        self._instances.update(dict.fromkeys(view.names(), view.id.instance))

    def has_separate_quorum(self, report: Report) -> bool:
        """Return True if the reporting node has quorum in a view that it formed after it last shared one with us.

        Quorum in the shared view does not count: the report is old, or the node has not yet noticed the partition.
        """
        return report.quorate and report.view is not None and report.view.instance > self._instances.get(report.node, 0)


class FlapDamping:
    """Excludes flapping nodes from views for a while, and admits them again."""

    def __init__(self, context: Context) -> None:
        self.context = context
        self._returns = Returns()
        self._shared_views = SharedViews()

    def on_view(self, view: View) -> None:
        self._shared_views.record(view)

    def on_hold_expired(self, node: str) -> None:
        self.context.log("notice", f"node {node} is no longer excluded")
        self.context.links.hold_out(node, "")

    def on_node_state(self, node: str, old_state: NodeState | None, *, is_same_boot: bool) -> None:
        """Hold a node out that has just come back, if it did so too often of late."""
        state = self.context.links.peers[node].state
        if state == "left" or not is_same_boot:
            self._returns.forget(node)
            self._admit(node)
        elif (old_state, state) == ("dead", "active"):
            hold_ms = self._returns.returned(node, self.context.now)
            if hold_ms and self._may_exclude(node):
                self._admit(node)
                self.context.log("warning", f"node {node} is flapping; excluding it for {hold_ms / 1000:.0f} s")
                self.context.links.hold_out(node, f"excluded for {hold_ms / 1000:.0f} s: it is flapping")
                self.context.arm(f"{HOLD_TIMER}/{node}", hold_ms)

    def admit_needed_nodes(self) -> None:
        """End each hold-out whose condition no longer holds."""
        for node, peer in self.context.links.peers.items():
            if not peer.held or self._may_exclude(node):
                continue
            if self._has_separate_quorum(node):
                self.context.log("warning", f"admitting node {node} to end a split brain: its partition has quorum")
            else:
                self.context.log("notice", f"admitting node {node}: it is a member, or is needed for quorum")
            self._admit(node)

    def _may_exclude(self, node: str) -> bool:
        """Return True if we have quorum without the node, and the node has none without us."""
        view = self.context.state.view
        is_dispensable = view is not None and self.context.in_force and view.quorate and node not in view.names()
        return is_dispensable and not self._has_separate_quorum(node)

    def _has_separate_quorum(self, node: str) -> bool:
        report = self.context.links.peers[node].report
        return report is not None and self._shared_views.has_separate_quorum(report)

    def _admit(self, node: str) -> None:
        self.context.disarm(f"{HOLD_TIMER}/{node}")
        self.context.links.hold_out(node, "")

# SPDX-License-Identifier: GPL-2.0-or-later
"""Flap damping: a node that fails and returns too often is excluded for a growing time.

Each return costs a view change and may move resources needlessly. Only members of a view with quorum exclude a node,
and only one outside that view, so exclusion never costs quorum. A node that rebooted or shut down cleanly is not
flapping. The times grow as in route flap damping (RFC 2439), with other figures.

A node that has quorum in a view of its own is never excluded. That is split brain, which only a merge ends.
"""

from __future__ import annotations

from collections import deque

from ha.ccm.core.context import Context
from ha.ccm.msg import Report, View
from ha.heartbeat.msg import NodeState
from ha.lib.machine import Instant

HOLD_TIMER = "held"
"""Prefix of the timer that ends the exclusion of one node."""

WINDOW_MS = 120_000
"""How long a return is remembered."""
FREE_RETURNS = 3
"""Returns within the window that are admitted at once, such as after a replugged cable or a restarted switch."""
FIRST_HOLD_MS = 2_000
MAX_HOLD_MS = 60_000


class Returns:
    """The recent times at which each node came back after being declared dead, without having rebooted."""

    def __init__(self) -> None:
        self._returns: dict[str, deque[Instant]] = {}

    def returned(self, node: str, now: Instant) -> int:
        """Record a node's return, and return how many milliseconds it should be excluded for, or 0."""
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
        self.context.links.set_flapping(node, "")

    def on_node_state(self, node: str, old_state: NodeState | None, *, is_same_boot: bool) -> None:
        """Exclude a node that has just come back if it has done so too often recently. A reboot or clean leave resets
        that.
        """
        state = self.context.links.peers[node].state
        if state == "left" or not is_same_boot:
            self._returns.forget(node)
            self._admit(node)
        elif (old_state, state) == ("dead", "active"):
            hold_ms = self._returns.returned(node, self.context.now)
            if hold_ms and self._may_exclude(node):
                self._admit(node)
                self.context.log("warning", f"node {node} is flapping; excluding it for {hold_ms / 1000:.0f} s")
                self.context.links.set_flapping(node, f"excluded for {hold_ms / 1000:.0f} s: it is flapping")
                self.context.arm(f"{HOLD_TIMER}/{node}", hold_ms)

    def admit_needed_nodes(self) -> None:
        """End the exclusion of nodes that are members, are needed for quorum, or have quorum in another partition."""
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
        is_dispensable = view is not None and self.context.is_installed and view.quorate and node not in view.names()
        return is_dispensable and not self._has_separate_quorum(node)

    def _has_separate_quorum(self, node: str) -> bool:
        report = self.context.links.peers[node].report
        return report is not None and self._shared_views.has_separate_quorum(report)

    def _admit(self, node: str) -> None:
        self.context.disarm(f"{HOLD_TIMER}/{node}")
        self.context.links.set_flapping(node, "")

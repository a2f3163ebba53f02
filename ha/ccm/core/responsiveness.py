# SPDX-License-Identifier: GPL-2.0-or-later
"""Exclusion of nodes that send heartbeats but whose ccm does not respond.

A view needs the acceptance of every member, so one hung ccm would otherwise block all membership changes.
"""

from __future__ import annotations

from ha.ccm.core.context import Context

RESPONSE_TIMER = "silent"
"""Prefix of the timer by which one node's ccm must have responded."""


class Responsiveness:
    """Gives another node's ccm `silence_ms` to respond, or `initdead_ms` if it has never sent a report."""

    def __init__(self, context: Context, *, silence_ms: int, initdead_ms: int) -> None:
        self.context = context
        self._silence_ms = silence_ms
        self._initdead_ms = initdead_ms

    def on_timeout(self, node: str) -> None:
        if self.context.links.hears(node) and self._receives_from_us(node):
            self.context.log("warning", f"excluding node {node}: it sends heartbeats, but its ccm does not respond")
            self.context.links.set_unresponsive(node, "its ccm did not respond")

    def expect_response(self, node: str) -> None:
        """Start the timeout for the node's ccm, unless the node cannot receive our messages anyway."""
        if self._receives_from_us(node):
            known = self.context.links.peers[node].report is not None
            self.context.arm(f"{RESPONSE_TIMER}/{node}", self._silence_ms if known else self._initdead_ms)

    def on_response(self, node: str) -> None:
        """Cancel the node's timeout, and end its exclusion for not responding."""
        self.context.disarm(f"{RESPONSE_TIMER}/{node}")
        if self.context.links.peers[node].silent:
            self.context.log("notice", f"node {node}: its ccm responds again")
            self.context.links.set_unresponsive(node, "")

    def unresponsive_nodes(self) -> list[str]:
        """Return the nodes that send heartbeats but are excluded because their ccm did not respond."""
        return [node for node, peer in self.context.links.peers.items() if peer.active and peer.silent]

    def _receives_from_us(self, node: str) -> bool:
        """Return False if the node's report shows that it does not receive this node's messages."""
        report = self.context.links.peers[node].report
        return report is None or self.context.node in report.hears

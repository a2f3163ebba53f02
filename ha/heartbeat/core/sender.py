# SPDX-License-Identifier: GPL-2.0-or-later
"""The sending side of the associations with the other nodes."""

from __future__ import annotations

from ha.heartbeat.core.association import QueueFull, Resized
from ha.heartbeat.core.context import Context
from ha.heartbeat.core.modules import HEARTBEAT
from ha.heartbeat.core.nodes import Node
from ha.heartbeat.core.pacing import Budget
from ha.heartbeat.core.peers import Peers
from ha.heartbeat.model.stream import Frame, Hello, to_fields


class Sender:
    def __init__(self, context: Context, peers: Peers) -> None:
        self.context = context
        self.peers = peers
        self.budget = Budget()

    def submit(self, node: Node, frame: Frame) -> None:
        """Queue a frame for a peer that has an association, and send what the window allows. A full queue resets it."""
        assert node.ours
        assert node.alive or node.greeting
        try:
            node.association.submit(frame)
        except QueueFull:
            self.reset_association(node, "the send queue is full")
            return
        if not node.association.outgoing.holds_back(frame.from_module):
            self.flush(node)

    def send_to_heartbeat(self, name: str, body: bytes) -> None:
        self.submit(self.peers.nodes[name], Frame("message", HEARTBEAT, HEARTBEAT, body))

    def submit_to_all(self, frame: Frame) -> None:
        """Queue a frame for every peer whose association is established or being established."""
        for node in self.peers.nodes.values():
            if node.ours and (node.alive or node.greeting):
                self.submit(node, frame)

    def report_congestion(self, node: Node) -> None:
        """Send the list of congested workers to a peer, if it has an association that can carry it."""
        if node.ours and (node.alive or node.greeting) and node.association.outgoing.batches:
            self.submit(node, Frame("congested", HEARTBEAT, body=" ".join(self.context.modules.congested).encode()))

    def reset_association(self, node: Node, why: str) -> None:
        """Drop all messages in flight to and from the node, and start a new session with it."""
        self.context.log("error", f"node {node.name}: resetting the connection: {why}")
        node.association.break_off(self.context.now, self.context.modules.names())
        self.flush(node)

    def on_resized(self, node: Node, change: Resized) -> None:
        """Log a new packet size. A peer that cannot take slices gets a new session, and the senders retry."""
        if change.is_full:
            self.context.log("notice", f"node {node.name}: the path passes long packets again")
            return
        self.context.log(
            "warning",
            f"node {node.name}: the path drops long packets and passes short ones; sending at most "
            f"{change.size_bytes} bytes of a message per packet, which is slower. Check the MTU of the network",
        )
        if change.needs_reset:
            self.reset_association(node, "its release cannot receive the messages in flight in shorter packets")

    def flush(self, node: Node) -> None:
        """Send the packets that are due to the node, and arm its timer for the next ones."""
        context = self.context
        for outbound in node.association.due(context.now, self.budget):
            items = [*to_fields(outbound.packet, node.packs), ("dest", node.name)]
            if isinstance(outbound.packet, Hello):
                context.transmitter.greet(items, node)
            else:
                context.transmitter.to_node(items, node, outbound.bulk)
        if node.association.established and context.transmitter.is_address_unknown(node):
            node.association.ask_again(context.now)
        context.wake_at(f"association:{node.name}", node.association.deadline())

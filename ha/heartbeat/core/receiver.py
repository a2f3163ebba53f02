# SPDX-License-Identifier: GPL-2.0-or-later
"""The receiving side of the associations: packets are reassembled into frames and passed to their recipients."""

from __future__ import annotations

from ha.heartbeat.core.api import Api
from ha.heartbeat.core.association import Began, Resized, Violation
from ha.heartbeat.core.context import Context
from ha.heartbeat.core.inquiries import Inquiries
from ha.heartbeat.core.liveness import Liveness
from ha.heartbeat.core.modules import HEARTBEAT
from ha.heartbeat.core.nodes import Node
from ha.heartbeat.core.notifier import Notifier
from ha.heartbeat.core.sender import Sender
from ha.heartbeat.model.api import PREFIX
from ha.heartbeat.model.stream import Frame, StreamPacket
from ha.heartbeat.msg import (
    Deliver,
)


class Receiver:
    def __init__(
        self, context: Context, sender: Sender, liveness: Liveness, notifier: Notifier, api: Api, inquiries: Inquiries
    ) -> None:
        self.context = context
        self.sender = sender
        self.liveness = liveness
        self.notifier = notifier
        self.api = api
        self.inquiries = inquiries

    def on_stream_packet(self, node: Node, packet: StreamPacket) -> None:
        """Pass a packet to the node's association, and deliver the frames that it completes.

        The packet is ignored before the node's first status and while it is dead, when there is no association.
        """
        if not node.alive and not node.greeting:
            return
        try:
            arrivals = node.association.receive(packet, self.context.now, self.context.modules.names())
        except Violation as violation:
            self.sender.reset_association(node, f"protocol violation: {violation}")
            return
        if node.association.established:
            self.liveness.promote(node)
        for arrival in arrivals:
            if isinstance(arrival, Began):
                self.notifier.mark_modules_down(node)
                if self.context.modules.congested:
                    self.sender.report_congestion(node)
            elif isinstance(arrival, Resized):
                self.sender.on_resized(node, arrival)
            else:
                self._deliver_frame(node, arrival)
        self.sender.flush(node)

    def on_hello(self, node: Node, medium: str, via: str, reached: str, met: str, asks: bool) -> None:
        """Learn from a peer's hello which addresses reach which node.

        `via` is the address to which the peer sent it, `reached` lists the addresses at which our hellos reached the
        peer, and `met` has those of nodes that joined later. With `asks`, the peer requests our hello again.
        """
        self.context.transmitter.reached(node, reached)
        # If we are asking too, our next hello is the answer. Otherwise the two nodes would answer each other for ever.
        if asks and node.association.established and not self.context.transmitter.is_address_unknown(node):
            node.association.answer_hello(self.context.now)
        if met:
            self.context.transmitter.adopt_addresses(medium, met)
        # Keep the first address. If two lead here, alternating hellos would be answered for ever.
        if medium not in node.via and (node.alive or node.greeting):
            node.via[medium] = via
            node.association.hello_at = self.context.now  # so that the node learns it too

    def _deliver_frame(self, node: Node, frame: Frame) -> None:
        context = self.context
        assert node.alive, node.state
        if frame.kind == "message" and frame.to_module.startswith(PREFIX):
            self.api.deliver(frame)  # never held: unlike a worker, a program may never come
        elif frame.kind == "message" and frame.to_module == HEARTBEAT:
            if frame.from_module == HEARTBEAT:  # remote workers may not address heartbeat itself
                self.inquiries.on_message(node.name, frame.body, context.transmitter.wall_offset_ms)
        elif frame.kind == "message":
            message = Deliver(from_node=node.name, from_module=frame.from_module, body=frame.body)
            context.modules.deliver(frame.to_module, message)
        elif frame.kind == "congested":
            node.association.outgoing.congested = frozenset(frame.body.decode("ascii", "replace").split())
        elif frame.kind == "up":
            if frame.from_module in node.modules:
                self.notifier.module_changed(node, frame.from_module, up=False)
            node.modules[frame.from_module] = None
            self.notifier.module_changed(node, frame.from_module, up=True)
        elif frame.from_module in node.modules:
            del node.modules[frame.from_module]
            self.notifier.module_changed(node, frame.from_module, up=False)

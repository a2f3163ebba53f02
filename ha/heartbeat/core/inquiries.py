# SPDX-License-Identifier: GPL-2.0-or-later
"""Collecting the failure reports of all nodes on a client's request.

Each node keeps its own (`failure_reports`). So no evidence has to be sent while nodes fail, and a node that was absent
can learn afterwards why it was declared dead.
"""

from __future__ import annotations

from msgspec import Struct

from ha.heartbeat.core.context import Context
from ha.heartbeat.core.failure_reports import FailureReports
from ha.heartbeat.core.modules import HEARTBEAT
from ha.heartbeat.core.nodes import Node
from ha.heartbeat.core.peers import Peers
from ha.heartbeat.core.sender import Sender
from ha.heartbeat.model.stream import Frame
from ha.heartbeat.msg import AccusationLine, Accusations, Inquiry, InquiryAnswer, NodeState
from ha.ipc.codec import CodecError, decode, encode
from ha.machine import Client

TIMER = "inquiry"
ANSWER_TIMEOUT_MS = 1_000
MAX_INQUIRIES = 32  # pending at a time
MAX_LINES = 50  # of one node, the latest


class PendingInquiry(Struct):
    """A client's request that still waits for the answers of the nodes in `awaited`."""

    client: Client
    node: str
    awaited: set[str]
    lines: list[AccusationLine]
    known: dict[str, NodeState]


class Inquiries:
    def __init__(self, context: Context, peers: Peers, sender: Sender, failure_reports: FailureReports) -> None:
        self.context = context
        self.peers = peers
        self.sender = sender
        self.failure_reports = failure_reports
        self.open: dict[int, PendingInquiry] = {}
        self.serial = 0

    def ask(self, client: Client, node: str, known: dict[str, NodeState]) -> None:
        """Request the peers' failure reports about `node`. The client gets its reply when all have answered or time is
        up.
        """
        lines = self.failure_reports.about(node, self.context.transmitter.wall_offset_ms)
        others = [peer for peer in self.peers.nodes.values() if peer.alive and peer.ours]
        self.serial += 1
        self.open[self.serial] = PendingInquiry(client, node, {peer.name for peer in others}, lines, known)
        body = encode(Inquiry(serial=self.serial, node=node))
        for peer in others:
            self.sender.submit(peer, Frame("message", HEARTBEAT, HEARTBEAT, body))
        self.context.wake_by(f"{TIMER}:{self.serial}", self.context.now + ANSWER_TIMEOUT_MS)
        self._conclude(self.serial)
        while len(self.open) > MAX_INQUIRIES:
            self.finish(next(iter(self.open)))

    def on_frame(self, node: Node, frame: Frame) -> None:
        """Handle a peer heartbeat's request for failure reports, or its answer to ours."""
        try:
            message = decode(frame.body)
        except CodecError as error:
            self.context.log_throttled(
                f"inquiry {node.name}", "warning", f"invalid message from the heartbeat of {node.name}: {error}"
            )
            return
        if isinstance(message, Inquiry):
            lines = self._own_about(message.node)
            body = encode(InquiryAnswer(serial=message.serial, lines=lines))
            self.sender.submit(node, Frame("message", HEARTBEAT, HEARTBEAT, body))
        elif isinstance(message, InquiryAnswer) and message.serial in self.open:
            self._on_answer(node.name, message)

    def _own_about(self, node: str) -> list[AccusationLine]:
        lines = self.failure_reports.about(node, self.context.transmitter.wall_offset_ms)
        return [line for line in lines if line.accuser == self.context.node][-MAX_LINES:]

    def _on_answer(self, accuser: str, answer: InquiryAnswer) -> None:
        """Add a peer's detailed reports to the pending request, replacing those derived from its status packets."""
        inquiry = self.open[answer.serial]
        if accuser in inquiry.awaited:
            inquiry.awaited.remove(accuser)
            reported = [line for line in answer.lines[-MAX_LINES:] if line.accuser == accuser]
            inquiry.lines = [line for line in inquiry.lines if line.accuser != accuser] + reported
            self._conclude(answer.serial)

    def _conclude(self, serial: int) -> None:
        if not self.open[serial].awaited:
            self.finish(serial)

    def finish(self, serial: int) -> None:
        """Reply to the client with the reports collected so far, and name the nodes that have not answered."""
        inquiry = self.open.pop(serial, None)
        self.context.fired(f"{TIMER}:{serial}")
        if inquiry is not None:
            lines = sorted(inquiry.lines, key=lambda line: line.at_ms)
            answer = Accusations(lines=lines, known=inquiry.known, silent=sorted(inquiry.awaited))
            self.context.reply(inquiry.client, answer)

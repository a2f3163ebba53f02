# SPDX-License-Identifier: GPL-2.0-or-later
"""Collecting the failure reports of all nodes on a client's request.

Each node keeps its own (`failure_reports`). So no evidence has to be sent while nodes fail, and a node that was absent
can learn afterwards why it was declared dead.
"""

from __future__ import annotations

from collections.abc import Callable

from msgspec import Struct

from ha.heartbeat.core.failure_reports import FailureReports
from ha.heartbeat.core.throttle import Throttle
from ha.heartbeat.msg import AccusationLine, Accusations, Inquiry, InquiryAnswer, NodeState
from ha.ipc.codec import CodecError, decode, encode
from ha.lib.machine import Client, Outbox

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
    def __init__(self, outbox: Outbox, own: str, reports: FailureReports, send: Callable[[str, bytes], None]) -> None:
        """`send` passes an encoded message to the heartbeat worker of the named node."""
        self.outbox = outbox
        self.throttle = Throttle(outbox)
        self.own = own
        self.failure_reports = reports
        self.send = send
        self.open: dict[int, PendingInquiry] = {}
        self.serial = 0

    def ask(
        self, client: Client, node: str, known: dict[str, NodeState], peers: list[str], wall_offset_ms: int
    ) -> None:
        """Request the peers' failure reports about `node`. The client gets its reply when all have answered or time is
        up.
        """
        lines = self.failure_reports.about(node, wall_offset_ms)
        self.serial += 1
        self.open[self.serial] = PendingInquiry(client, node, set(peers), lines, known)
        body = encode(Inquiry(serial=self.serial, node=node))
        for peer in peers:
            self.send(peer, body)
        self.outbox.arm_in(f"{TIMER}:{self.serial}", ANSWER_TIMEOUT_MS)
        self._conclude(self.serial)
        while len(self.open) > MAX_INQUIRIES:
            self.finish(next(iter(self.open)))

    def on_message(self, peer: str, body: bytes, wall_offset_ms: int) -> None:
        """Handle a peer heartbeat's request for failure reports, or its answer to ours."""
        try:
            message = decode(body)
        except CodecError as error:
            self.throttle.log(peer, "warning", f"invalid message from the heartbeat of {peer}: {error}")
            return
        if isinstance(message, Inquiry):
            lines = self.failure_reports.about(message.node, wall_offset_ms)
            own = [line for line in lines if line.accuser == self.own][-MAX_LINES:]
            self.send(peer, encode(InquiryAnswer(serial=message.serial, lines=own)))
        elif isinstance(message, InquiryAnswer) and message.serial in self.open:
            self._on_answer(peer, message)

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
        if inquiry is not None:
            lines = sorted(inquiry.lines, key=lambda line: line.at_ms)
            answer = Accusations(lines=lines, known=inquiry.known, silent=sorted(inquiry.awaited))
            self.outbox.reply(inquiry.client, answer)

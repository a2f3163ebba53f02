# SPDX-License-Identifier: GPL-2.0-or-later
"""Collecting the failure reports or the settings of all nodes on a client's request.

Each node keeps its own (`failure_reports`). So no evidence has to be sent while nodes fail, and a node that was absent
can learn afterwards why it was declared dead.
"""

from __future__ import annotations

from collections.abc import Callable

from msgspec import Struct

from ha.heartbeat.core.failure_reports import FailureReports
from ha.heartbeat.core.throttle import Throttle
from ha.heartbeat.model.peer_settings import compared
from ha.heartbeat.msg import (
    AccusationLine,
    Accusations,
    Inquiry,
    InquiryAnswer,
    NodeSettings,
    NodeState,
    PeerLine,
    PeerSettings,
)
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


class PendingSurvey(Struct):
    """The same for a request for the peers' settings."""

    client: Client
    own: NodeSettings
    asked: list[str]
    awaited: set[str]
    peers: dict[str, PeerLine]


class Inquiries:
    def __init__(
        self,
        outbox: Outbox,
        own: str,
        reports: FailureReports,
        send: Callable[[str, bytes], None],
        settings: Callable[[], NodeSettings] | None = None,
    ) -> None:
        """`send` passes an encoded message to the heartbeat worker of the named node.

        `settings` returns those of this node. On corosync there are none.
        """
        self.settings = settings
        self.outbox = outbox
        self.throttle = Throttle(outbox)
        self.own = own
        self.failure_reports = reports
        self.send = send
        self.open: dict[int, PendingInquiry | PendingSurvey] = {}
        self.serial = 0

    def ask(
        self, client: Client, node: str, known: dict[str, NodeState], peers: list[str], wall_offset_ms: int
    ) -> None:
        """Request the peers' failure reports about `node`. The client gets its reply when all have answered or time is
        up.
        """
        lines = self.failure_reports.about(node, wall_offset_ms)
        self._begin(PendingInquiry(client, node, set(peers), lines, known), node, peers)

    def ask_for_settings(self, client: Client, peers: list[str]) -> None:
        """Request the peers' keys and times in the same way."""
        assert self.settings is not None
        self._begin(PendingSurvey(client, self.settings(), peers, set(peers), {}), self.own, peers)

    def _begin(self, pending: PendingInquiry | PendingSurvey, node: str, peers: list[str]) -> None:
        self.serial += 1
        self.open[self.serial] = pending
        body = encode(Inquiry(serial=self.serial, node=node, wants_settings=isinstance(pending, PendingSurvey)))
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
            settings = self.settings() if self.settings and message.wants_settings else None
            self.send(peer, encode(InquiryAnswer(serial=message.serial, lines=own, settings=settings)))
        elif isinstance(message, InquiryAnswer) and message.serial in self.open:
            self._on_answer(peer, message)

    def _on_answer(self, accuser: str, answer: InquiryAnswer) -> None:
        """Add a peer's detailed reports to the pending request, replacing those derived from its status packets."""
        inquiry = self.open[answer.serial]
        if accuser not in inquiry.awaited:
            return
        inquiry.awaited.remove(accuser)
        if isinstance(inquiry, PendingInquiry):
            reported = [line for line in answer.lines[-MAX_LINES:] if line.accuser == accuser]
            inquiry.lines = [line for line in inquiry.lines if line.accuser != accuser] + reported
        elif answer.settings is not None:
            inquiry.peers[accuser] = compared(inquiry.own, answer.settings)
        self._conclude(answer.serial)

    def _conclude(self, serial: int) -> None:
        if not self.open[serial].awaited:
            self.finish(serial)

    def finish(self, serial: int) -> None:
        """Reply to the client with the reports collected so far, and name the nodes that have not answered."""
        inquiry = self.open.pop(serial, None)
        if isinstance(inquiry, PendingSurvey):
            silent = sorted(set(inquiry.asked) - inquiry.peers.keys())
            found = PeerSettings(own_pace=inquiry.own.pace, peers=inquiry.peers, silent=silent)
            self.outbox.reply(inquiry.client, found)
        elif inquiry is not None:
            lines = sorted(inquiry.lines, key=lambda line: line.at_ms)
            answer = Accusations(lines=lines, known=inquiry.known, silent=sorted(inquiry.awaited))
            self.outbox.reply(inquiry.client, answer)

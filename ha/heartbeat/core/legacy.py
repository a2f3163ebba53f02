# SPDX-License-Identifier: GPL-2.0-or-later
"""Interoperation with peers that run Heartbeat 3.0.6: retransmission, and messages between API clients.

Such a peer numbers every broadcast packet. It expects gaps to be requested (NS_rexmit), requests to be answered or
refused (NS_nak_rexmit), and every tenth packet to be acknowledged (NS_ackmsg). Its clients' messages are numbered
packets too. They are delivered in order, so one that follows a gap waits until the gap is filled or abandoned.

Source: Heartbeat 3.0.6 as observed on the wire.
"""

from __future__ import annotations

from collections.abc import Callable

from ha.heartbeat.core.announcements import ANNOUNCED_FIELDS, RESOURCES, Announcements
from ha.heartbeat.core.api import Api
from ha.heartbeat.core.context import Context
from ha.heartbeat.core.liveness import Liveness
from ha.heartbeat.core.nodes import Node
from ha.heartbeat.core.sequence import SERVICE
from ha.heartbeat.model.stream import is_module_name
from ha.heartbeat.model.wire import Fields, Value, WireError

CLIENT_STATUS = "hbapi-clstat"
QUERY, RESPONSE = "query-cstatus", "respond-cstatus"
SHUT_DOWN = "shutdone"
MAX_CLIENTS = 100  # of one node


class Legacy:
    def __init__(self, context: Context, announcements: Announcements, liveness: Liveness, api: Api) -> None:
        self.context = context
        self.announcements = announcements
        self.liveness = liveness
        self.api = api

    # Repeats ---------------------------------------------------------------------------------------------------------

    def on_packet(self, node: Node, seq: int, kind: str, fields: Fields) -> None:
        """Handle a Heartbeat 3.0.6's new packet: acknowledge it, request gaps, and deliver messages in order."""
        assert not node.ours
        self._acknowledge(node)
        self.request_missing(node)
        if kind not in SERVICE:
            node.held[seq] = fields
        self._release(node)

    def _acknowledge(self, node: Node) -> None:
        number = node.sequence.acknowledge()
        if number:
            self._answer(node, [("t", "NS_ackmsg"), ("ackseq", f"{number:x}")])

    def request_missing(self, node: Node) -> None:
        delay_ms = self.context.ha_cf.max_rexmit_delay_ms
        for number in node.sequence.requests(self.context.now, delay_ms):
            self._answer(node, [("t", "NS_rexmit"), ("firstseq", str(number)), ("lastseq", str(number))])

    def _answer(self, node: Node, items: list[tuple[str, Value]]) -> None:
        transmitter = self.context.transmitter
        transmitter.to_node([*items, ("dest", node.name)], node)

    def on_rexmit(self, node: Node, fields: Fields) -> None:
        """Answer NS_rexmit: resend the requested packets, or refuse if they are no longer in the history."""
        first, last = fields.decimal("firstseq"), fields.decimal("lastseq")
        if first is None or last is None or first > last:
            raise WireError("invalid retransmission request: expected firstseq <= lastseq")
        found, gone = self.context.history.repeat(first, last, self.context.now)
        transmitter = self.context.transmitter
        for items in found:
            transmitter.to_node([*items, ("srcuuid", transmitter.uuid)], node)
        for number in gone[:1]:
            self._answer(node, [("t", "NS_nak_rexmit"), ("firstseq", f"{number:x}"), ("info", "unknown or too old")])

    def on_nak_rexmit(self, node: Node, fields: Fields) -> None:
        """Handle NS_nak_rexmit: stop waiting for a packet that the peer no longer has."""
        number = fields.hexadecimal("firstseq")
        if number is None:
            raise WireError("invalid retransmission refusal: firstseq is missing")
        node.sequence.give_up(number)
        self._acknowledge(node)
        self._release(node)

    # Messages of clients ---------------------------------------------------------------------------------------------

    def _release(self, node: Node) -> None:
        """Deliver the held messages that no gap precedes any more."""
        gap = min(node.sequence.missing, default=node.sequence.last + 1)
        for seq in sorted(number for number in node.held if number < gap):
            fields = node.held.pop(seq, None)
            if fields is None:
                break  # the previous message made the node leave
            if fields.text("dest") in ("", self.context.node):
                self._handle(node, fields)
        assert len(node.held) <= node.sequence.last - gap + 1, (gap, node.sequence.last, list(node.held))

    def _handle(self, node: Node, fields: Fields) -> None:
        kind = fields.text("t")
        handler = HANDLERS.get(kind)
        if kind in RESOURCES:
            self.announcements.deliver(
                node.name, {name: fields.text(name) for name in ANNOUNCED_FIELDS if name in fields}
            )
        if handler is not None:
            handler(self, node, fields)
        elif fields.text("to_id") and kind not in RESOURCES:
            self.api.legacy_message(fields.text("to_id"), fields)

    def _on_client_status(self, node: Node, fields: Fields) -> None:
        name, state = fields.text("from_id"), fields.text("st")
        if not is_module_name(f"api-{name}") or state not in ("join", "leave"):
            raise WireError("invalid client status: expected a client name and join or leave")
        if state == "join" and len(node.modules) < MAX_CLIENTS:
            node.modules[f"api-{name}"] = None
        elif state == "leave":
            node.modules.pop(f"api-{name}", None)
        self.api.program_changed(node.name, f"api-{name}", state == "join")

    def _on_query(self, node: Node, fields: Fields) -> None:
        client, asker = fields.text("cn"), fields.text("from_id")
        there = self.context.modules.names()
        online = client in there or f"api-{client}" in there
        self.context.broadcast(
            [
                ("t", RESPONSE),
                ("dest", node.name),
                ("result", "OK"),
                ("cn", client),
                ("to_id", asker),
                ("cs", "online" if online else "offline"),
            ]
        )

    def _on_shutdone(self, node: Node, fields: Fields) -> None:
        """Treat `shutdone` as a leave message.

        A Heartbeat 3.0.6 sends it only with haresources, after releasing them.
        """
        if fields.text("st") == "dead":
            self.liveness.on_leave(node)

    def _on_response(self, _node: Node, fields: Fields) -> None:
        self.api.legacy_response(fields.text("to_id"), fields)


Handler = Callable[[Legacy, Node, Fields], None]

HANDLERS: dict[str, Handler] = {
    CLIENT_STATUS: Legacy._on_client_status,
    QUERY: Legacy._on_query,
    RESPONSE: Legacy._on_response,
    SHUT_DOWN: Legacy._on_shutdone,
}

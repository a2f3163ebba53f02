# SPDX-License-Identifier: GPL-2.0-or-later
"""What arrives on the wire: checked, then given to the handler of its type.

A new type of message is a new line in HANDLERS.
"""

from __future__ import annotations

from collections.abc import Callable

from ha.heartbeat.core.accusations import FailureReports
from ha.heartbeat.core.context import Context
from ha.heartbeat.core.legacy import Legacy
from ha.heartbeat.core.liveness import Liveness
from ha.heartbeat.core.node_list import FAREWELL, NodeList
from ha.heartbeat.core.nodes import Node
from ha.heartbeat.core.peers import Peers
from ha.heartbeat.core.probes import PROBE, Probes
from ha.heartbeat.core.receiver import Receiver
from ha.heartbeat.core.throttle import INTERVAL_MS, Throttle
from ha.heartbeat.core.transmitter import UNNUMBERED, VIA
from ha.heartbeat.model.ha_cf import MAX_NODES
from ha.heartbeat.model.stream import ACK, DATA, HELLO, from_fields
from ha.heartbeat.model.wire import BadSignature, Fields, WireError, unpack
from ha.heartbeat.msg import NodeState
from ha.machine import Instant, Wire

LATELY_MS = 10_000
MAX_NAMED_HOSTS = 8  # in the log per interval, beside those of nodes
MAX_VIA_LENGTH = 64  # of a peer's name on a medium
_ANNOUNCED: dict[str, NodeState] = {"init": "init", "up": "up", "active": "active", "dead": "dead"}


class Reception:
    def __init__(
        self,
        context: Context,
        peers: Peers,
        node_list: NodeList,
        liveness: Liveness,
        receiver: Receiver,
        legacy: Legacy,
        probes: Probes,
        failure_reports: FailureReports,
    ) -> None:
        self.context = context
        self.peers = peers
        self.node_list = node_list
        self.liveness = liveness
        self.receiver = receiver
        self.legacy = legacy
        self.probes = probes
        self.failure_reports = failure_reports
        self.strangers: set[str] = set()
        """Whose packets the log has a warning of."""
        self.unopened: dict[str, tuple[str, Instant]] = {}
        """By host, the longest silent first: from where and when its last packet came that no key of ours opens."""
        self.throttle = Throttle(context)
        """For bad packets alone: who has no key must not push out the subjects of other complaints."""
        self.named: set[str] = set()
        self.named_until: Instant = 0
        """The hosts whose bad packets have a line of their own in this interval, and its end."""

    def packet(self, wire: Wire, data: bytes) -> None:
        """Whatever came from the network. What is no authentic packet of the cluster is counted and dropped."""
        try:
            self._authentic(wire, unpack(data, self.context.keys))
        except WireError as error:
            if isinstance(error, BadSignature):
                self._keep_unopened(wire.peer)
            if self.context.ha_cf.log_badpack:
                text = f"bad packet of {len(data)} bytes from {wire.peer or '?'} on {wire.medium}: {error}"
                self.throttle.log(self._subject(wire), "warning", text)

    def _subject(self, wire: Wire) -> str:
        """Under which a bad packet is noted. Its sender chooses port and address, so only few hosts get a line of their
        own: those where we know a node to be, and the first others of each interval."""
        if self.context.now >= self.named_until:
            self.named, self.named_until = set(), self.context.now + INTERVAL_MS
        host = _host(wire.peer)
        if len(self.named) < MAX_NAMED_HOSTS:
            self.named.add(host)
        return f"{wire.medium} {host}" if host in self.named or self._is_of_a_node(host, wire.medium) else wire.medium

    def _is_of_a_node(self, host: str, medium: str) -> bool:
        heard = (node.sources[medium] for node in self.peers.nodes.values() if medium in node.sources)
        return any(_host(peer) == host for peer in (*self.context.transmitter.peers.get(medium, ()), *heard))

    def _keep_unopened(self, peer: str) -> None:
        host = _host(peer)
        self.unopened.pop(host, None)
        self.unopened[host] = (peer, self.context.now)
        if len(self.unopened) > MAX_NODES:
            del self.unopened[next(iter(self.unopened))]

    def unopened_lately(self) -> list[str]:
        return sorted(peer for peer, at in self.unopened.values() if self.context.now - at < LATELY_MS)

    def _authentic(self, wire: Wire, fields: Fields) -> None:
        source, kind, generation = fields.text("src"), fields.text("t"), fields.hexadecimal("hg") or 0
        if not source or not kind or not fields.hexadecimal("ts"):
            raise WireError("the field src, t or ts is missing")
        if source == self.context.node:
            self._own(fields, wire)
            return
        node = self.peers.known(source)
        if node is None:
            if source in self.peers.deleted and kind == FAREWELL and fields.text("dest") == self.context.node:
                self.node_list.on_deletion_notice(
                    source, fields.binary("body")
                )  # it has deleted us: one of us is wrong
            self._stranger(source)
            self.node_list.send_deletion_notice(source)
            return
        if generation < node.generation:
            text = (
                f"ignoring a packet from node {source} with the old generation {generation} (current: "
                f"{node.generation}): it may be a replay. If the node was reinstalled, its clock is behind: set the "
                "clock, then restart heartbeat there"
            )
            self.context.complain(f"replay {source}", "error", text)
            return
        if kind.startswith(UNNUMBERED):
            if generation == node.generation:
                self._handle(node, kind, fields, wire)
            return
        self._numbered(node, kind, fields, wire, generation)

    def _stranger(self, name: str) -> None:
        """It may speak for ever, a node that was deleted for example: once is enough for an operator."""
        text = f"ignoring packets from unknown node {name!a}: it is not in this cluster's node list"
        if name in self.strangers or len(self.strangers) >= MAX_NODES:
            self.context.complain(f"unknown {name}", "info", text)
        else:
            self.strangers.add(name)
            self.context.log("warning", text)

    def _own(self, fields: Fields, wire: Wire) -> None:
        """Our own packet, come back by broadcast; or somebody else uses our name: one of another uuid, or a copy of our
        disk, which has a generation that we have not reached."""
        uuid = fields.value("srcuuid")
        is_copy = (fields.hexadecimal("hg") or 0) > self.context.generation
        if is_copy or (isinstance(uuid, bytes) and uuid != self.context.transmitter.uuid):
            self.context.complain(
                "own name",
                "critical",
                f"another machine uses this node's name {self.context.node} ({wire.peer} on {wire.medium}): give each "
                "node a unique name",
            )

    def _numbered(self, node: Node, kind: str, fields: Fields, wire: Wire, generation: int) -> None:
        seq = fields.hexadecimal("seq")
        if not seq:
            raise WireError("the field seq is missing")
        if generation > node.generation:
            if kind != "status":
                return  # what is known of its new generation comes with a status
            self.liveness.on_new_generation(node, generation, fields.text("bootid"), fields.hexadecimal("ha") or 0)
        arrival = node.sequence.receive(seq, self.context.now)
        if kind == "status" and seq == node.sequence.last:
            self.liveness.on_link_status(node, wire, seq)
        if arrival == "duplicate":
            return
        if not node.ours:
            self.legacy.received(node, seq, kind, fields)
        if kind == "status" and arrival == "new":
            self._status(node, fields, wire)
        elif kind != "status":
            self._handle(node, kind, fields, wire)

    def _handle(self, node: Node, kind: str, fields: Fields, wire: Wire) -> None:
        dest = fields.text("dest")
        handler = HANDLERS.get(kind)
        if handler is not None and dest in ("", self.context.node):
            handler(self, node, fields, wire)

    def _status(self, node: Node, fields: Fields, wire: Wire) -> None:
        announced = _ANNOUNCED.get(fields.text("st"))
        if announced is None:
            raise WireError(f"invalid node status {fields.text('st')[:40]!a}: expected one of {', '.join(_ANNOUNCED)}")
        if announced == "dead":
            self.liveness.on_leave(node)
            return
        if node.ends:
            return
        self.liveness.on_status(node, wire)
        node.uuid, node.hears_everywhere = fields.binary("srcuuid"), "allup" in fields
        complaints = fields.text("lost"), fields.text("suspects"), fields.text("unheard")
        if complaints != node.complaints:  # they are the same, packet after packet
            self._complains(node, *complaints)
            node.complaints = complaints
        if node.lost_session:
            self.liveness.on_declared_dead(node, node.lost_session)
        self.liveness.on_announced_state(node, announced)

    def _complains(self, node: Node, lost: str, suspected: str, unheard: str) -> None:
        """The nodes that it does not hear. We may be among them."""
        entries = [entry.partition(":") for entry in lost.split(" ")[:MAX_NODES] if entry]
        known = [name for name, _, _ in entries if name == self.context.node or name in self.peers.nodes]
        self.failure_reports.others(node.name, known, self.context.now)
        suspects = suspected.split(" ")[:MAX_NODES]
        misses = frozenset(name for name in (*known, *suspects) if name in self.peers.nodes)
        self.liveness.on_observation(node, misses, misses.intersection(unheard.split(" ")[:MAX_NODES]))
        sessions = Fields((name, session) for name, _, session in entries if name == self.context.node)
        node.lost_session = sessions.hexadecimal(self.context.node) or 0

    def _probe(self, node: Node, fields: Fields, _wire: Wire) -> None:
        self.probes.asked(node, fields.text("late"))

    def _rexmit(self, node: Node, fields: Fields, _wire: Wire) -> None:
        self.legacy.repeat(node, fields)

    def _nak_rexmit(self, node: Node, fields: Fields, _wire: Wire) -> None:
        self.legacy.give_up(node, fields)

    def _reqnodes(self, node: Node, _fields: Fields, _wire: Wire) -> None:
        names = "".join(f"{name} " for name in sorted([*self.peers.nodes, self.context.node]))
        self.context.broadcast([("t", "repnodes"), ("dest", node.name), ("nodelist", names), ("delnodelist", " ")])

    def _hello(self, node: Node, fields: Fields, wire: Wire) -> None:
        hello, via = from_fields(fields), fields.text("via")
        if len(via) > MAX_VIA_LENGTH or VIA in via:
            raise WireError("invalid address in the field via")
        self.receiver.on_hello(node, wire.medium, via, fields.text("reached"), fields.text("met"), "asks" in fields)
        self.receiver.on_stream_packet(node, hello)

    def _stream(self, node: Node, fields: Fields, _wire: Wire) -> None:
        self.receiver.on_stream_packet(node, from_fields(fields))

    def _farewell(self, node: Node, fields: Fields, _wire: Wire) -> None:
        self.node_list.on_deletion_notice(node.name, fields.binary("body"))

    def _pass_by(self, _node: Node, _fields: Fields, _wire: Wire) -> None:
        """Understood, and nothing to do: NS_ackmsg (our history is bounded without it), repnodes (ha.cf decides)."""


def _host(peer: str) -> str:
    return peer.rpartition(":")[0]


Handler = Callable[[Reception, Node, Fields, Wire], None]

HANDLERS: dict[str, Handler] = {
    HELLO: Reception._hello,
    DATA: Reception._stream,
    ACK: Reception._stream,
    PROBE: Reception._probe,
    FAREWELL: Reception._farewell,
    "NS_rexmit": Reception._rexmit,
    "NS_nak_rexmit": Reception._nak_rexmit,
    "NS_ackmsg": Reception._pass_by,
    "reqnodes": Reception._reqnodes,
    "repnodes": Reception._pass_by,
}

__all__ = ["HANDLERS", "Reception"]

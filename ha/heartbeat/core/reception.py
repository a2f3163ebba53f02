# SPDX-License-Identifier: GPL-2.0-or-later
"""Received packets: authentication, replay checks, and dispatch to the handler of their type.

To add a packet type, add a line to HANDLERS.
"""

from __future__ import annotations

from collections.abc import Callable

from ha.heartbeat.core.context import Context
from ha.heartbeat.core.failure_reports import FailureReports
from ha.heartbeat.core.legacy import Legacy
from ha.heartbeat.core.liveness import Liveness
from ha.heartbeat.core.node_list import DELETION_NOTICE, NodeList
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
from ha.lib.machine import Instant, Wire

AUTH_FAILURE_RECENT_MS = 10_000
MAX_NAMED_HOSTS = 8  # with their own log line per interval, besides known nodes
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
        self.unknown_nodes: set[str] = set()
        """The unknown nodes that a warning has been logged for."""
        self.auth_failures: dict[str, tuple[str, Instant]] = {}
        """By host, oldest first: the address and time of its last packet that failed authentication."""
        self.throttle = Throttle(context)
        """A separate throttle for bad packets, so that a sender without a key cannot evict other subjects."""
        self.named: set[str] = set()
        self.named_until: Instant = 0
        """The end of the interval in which the hosts in `named` get their own log line for bad packets."""

    def on_packet(self, wire: Wire, data: bytes) -> None:
        """Authenticate and handle a packet from the network.

        An invalid one is dropped, and logged at a limited rate. An empty one is a probe of `ha cluster add-node`.
        """
        if not data:
            return
        try:
            self._dispatch(wire, unpack(data, self.context.keys))
        except WireError as error:
            if isinstance(error, BadSignature):
                self._record_auth_failure(wire.peer)
            if self.context.ha_cf.log_badpack:
                text = f"bad packet of {len(data)} bytes from {wire.peer or '?'} on {wire.medium}: {error}"
                self.throttle.log(self._subject(wire), "warning", text)

    def _subject(self, wire: Wire) -> str:
        """Return the throttle subject for a bad packet: its host for known nodes and a few others, else its medium.

        The sender can choose any source address, so the number of subjects must be limited.
        """
        if self.context.now >= self.named_until:
            self.named, self.named_until = set(), self.context.now + INTERVAL_MS
        host = _host(wire.peer)
        if len(self.named) < MAX_NAMED_HOSTS:
            self.named.add(host)
        return f"{wire.medium} {host}" if host in self.named or self._is_of_a_node(host, wire.medium) else wire.medium

    def _is_of_a_node(self, host: str, medium: str) -> bool:
        heard = (node.sources[medium] for node in self.peers.nodes.values() if medium in node.sources)
        return any(_host(peer) == host for peer in (*self.context.transmitter.peers.get(medium, ()), *heard))

    def _record_auth_failure(self, peer: str) -> None:
        host = _host(peer)
        self.auth_failures.pop(host, None)
        self.auth_failures[host] = (peer, self.context.now)
        if len(self.auth_failures) > MAX_NODES:
            del self.auth_failures[next(iter(self.auth_failures))]

    def recent_auth_failures(self) -> list[str]:
        """Return the addresses from which packets have recently failed authentication."""
        return sorted(
            peer for peer, at in self.auth_failures.values() if self.context.now - at < AUTH_FAILURE_RECENT_MS
        )

    def _dispatch(self, wire: Wire, fields: Fields) -> None:
        source, kind, generation = fields.text("src"), fields.text("t"), fields.hexadecimal("hg") or 0
        if not source or not kind or not fields.hexadecimal("ts"):
            raise WireError("the field src, t or ts is missing")
        if source == self.context.node:
            self._check_own_packet(fields, wire)
            return
        node = self.peers.known(source)
        if node is None:
            if source in self.peers.deleted and kind == DELETION_NOTICE and fields.text("dest") == self.context.node:
                self.node_list.on_deletion_notice(
                    source, fields.binary("body")
                )  # it has deleted us: one of us is wrong
            self._log_unknown_node(source)
            self.node_list.send_deletion_notice(source)
            return
        node.silence.last_packet = self.context.now
        if generation < node.generation:
            text = (
                f"ignoring a packet from node {source} with the old generation {generation} (current: "
                f"{node.generation}): it may be a replay. If the node was reinstalled, its clock is behind: set the "
                "clock, then restart heartbeat there"
            )
            self.context.log_throttled(f"replay {source}", "error", text)
            return
        if kind.startswith(UNNUMBERED):
            if generation == node.generation:
                self._handle(node, kind, fields, wire)
            return
        self._on_numbered(node, kind, fields, wire, generation)

    def _log_unknown_node(self, name: str) -> None:
        """Log a packet from an unknown node, as a warning only the first time. A deleted node may send for ever."""
        text = f"ignoring packets from unknown node {name!a}: it is not in this cluster's node list"
        if name in self.unknown_nodes or len(self.unknown_nodes) >= MAX_NODES:
            self.context.log_throttled(f"unknown {name}", "info", text)
        else:
            self.unknown_nodes.add(name)
            self.context.log("warning", text)

    def _check_own_packet(self, fields: Fields, wire: Wire) -> None:
        """Check a packet that carries this node's name, which is normally its own broadcast.

        Another UUID or a higher generation means that another machine, such as a clone of this one, uses the name.
        """
        uuid = fields.value("srcuuid")
        is_copy = (fields.hexadecimal("hg") or 0) > self.context.generation
        if is_copy or (isinstance(uuid, bytes) and uuid != self.context.transmitter.uuid):
            self.context.log_throttled(
                "own name",
                "critical",
                f"another machine uses this node's name {self.context.node} ({wire.peer} on {wire.medium}): give each "
                "node a unique name",
            )

    def _on_numbered(self, node: Node, kind: str, fields: Fields, wire: Wire, generation: int) -> None:
        seq = fields.hexadecimal("seq")
        if not seq:
            raise WireError("the field seq is missing")
        if generation > node.generation:
            if kind != "status":
                return  # a new generation is accepted only from a status packet
            self.liveness.on_new_generation(node, generation, fields.text("bootid"), fields.hexadecimal("ha") or 0)
        arrival = node.sequence.receive(seq, self.context.now)
        if kind == "status" and seq == node.sequence.last:
            self.liveness.on_link_status(node, wire, seq)
        if arrival == "duplicate":
            return
        if not node.ours:
            self.legacy.on_packet(node, seq, kind, fields)
        if kind == "status" and arrival == "new":
            self._on_status(node, fields, wire)
        elif kind != "status":
            self._handle(node, kind, fields, wire)

    def _handle(self, node: Node, kind: str, fields: Fields, wire: Wire) -> None:
        dest = fields.text("dest")
        handler = HANDLERS.get(kind)
        if handler is not None and dest in ("", self.context.node):
            handler(self, node, fields, wire)

    def _on_status(self, node: Node, fields: Fields, wire: Wire) -> None:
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
        node.silence.last_status, node.detects_power_off = node.sequence.last, "power" in fields
        complaints = fields.text("lost"), fields.text("suspects"), fields.text("unheard")
        if complaints != node.complaints:  # usually unchanged, so skip the parsing
            self._on_lost_nodes(node, *complaints)
            node.complaints = complaints
        if node.lost_session:
            self.liveness.on_declared_dead(node, node.lost_session)
        self.liveness.on_announced_state(node, announced)

    def _on_lost_nodes(self, node: Node, lost: str, suspected: str, unheard: str) -> None:
        """Apply the lists in a peer's status: the nodes that it has lost, suspects or never heard, perhaps including
        us.
        """
        entries = [entry.partition(":") for entry in lost.split(" ")[:MAX_NODES] if entry]
        known = [name for name, _, _ in entries if name == self.context.node or name in self.peers.nodes]
        self.failure_reports.record_peer(node.name, known, self.context.now)
        suspects = suspected.split(" ")[:MAX_NODES]
        misses = frozenset(name for name in (*known, *suspects) if name in self.peers.nodes)
        self.liveness.on_observation(node, misses, misses.intersection(unheard.split(" ")[:MAX_NODES]))
        sessions = Fields((name, session) for name, _, session in entries if name == self.context.node)
        node.lost_session = sessions.hexadecimal(self.context.node) or 0

    def _on_probe(self, node: Node, fields: Fields, _wire: Wire) -> None:
        self.probes.on_probe(node, fields.text("late"))

    def _on_rexmit(self, node: Node, fields: Fields, _wire: Wire) -> None:
        self.legacy.on_rexmit(node, fields)

    def _on_nak_rexmit(self, node: Node, fields: Fields, _wire: Wire) -> None:
        self.legacy.on_nak_rexmit(node, fields)

    def _on_reqnodes(self, node: Node, _fields: Fields, _wire: Wire) -> None:
        names = "".join(f"{name} " for name in sorted([*self.peers.nodes, self.context.node]))
        self.context.broadcast([("t", "repnodes"), ("dest", node.name), ("nodelist", names), ("delnodelist", " ")])

    def _on_hello(self, node: Node, fields: Fields, wire: Wire) -> None:
        hello, via = from_fields(fields), fields.text("via")
        if len(via) > MAX_VIA_LENGTH or VIA in via:
            raise WireError("invalid address in the field via")
        self.receiver.on_hello(node, wire.medium, via, fields.text("reached"), fields.text("met"), "asks" in fields)
        self.receiver.on_stream_packet(node, hello)

    def _on_stream_packet(self, node: Node, fields: Fields, _wire: Wire) -> None:
        self.receiver.on_stream_packet(node, from_fields(fields))

    def _on_deletion_notice(self, node: Node, fields: Fields, _wire: Wire) -> None:
        self.node_list.on_deletion_notice(node.name, fields.binary("body"))

    def _ignore(self, _node: Node, _fields: Fields, _wire: Wire) -> None:
        """Ignore NS_ackmsg, since the history is bounded anyway, and repnodes, since ha.cf determines the nodes."""


def _host(peer: str) -> str:
    return peer.rpartition(":")[0]


Handler = Callable[[Reception, Node, Fields, Wire], None]

HANDLERS: dict[str, Handler] = {
    HELLO: Reception._on_hello,
    DATA: Reception._on_stream_packet,
    ACK: Reception._on_stream_packet,
    PROBE: Reception._on_probe,
    DELETION_NOTICE: Reception._on_deletion_notice,
    "NS_rexmit": Reception._on_rexmit,
    "NS_nak_rexmit": Reception._on_nak_rexmit,
    "NS_ackmsg": Reception._ignore,
    "reqnodes": Reception._on_reqnodes,
    "repnodes": Reception._ignore,
}

__all__ = ["HANDLERS", "Reception"]

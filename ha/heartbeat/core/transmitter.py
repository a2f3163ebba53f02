# SPDX-License-Identifier: GPL-2.0-or-later
"""From fields to signed packets on the media that reach a node."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from ha.heartbeat.core.nodes import Node
from ha.heartbeat.model import AuthKeys, HaCf
from ha.heartbeat.model.ha_cf import MAX_NODES
from ha.heartbeat.model.medium import UNICAST, is_socket_name
from ha.heartbeat.model.wire import Compression, Fields, Nonces, Value, WireError, compress, pack
from ha.heartbeat.model.wire.sealed import SALT_BYTES
from ha.machine import Instant, Outbox, Packet, Wire

LOOPBACK_FRAGMENT_BYTES = 32 * 1024
ETHERNET_FRAGMENT_BYTES = 1200  # fits an MTU of 1500 with IP, UDP, our fields and the signature
MAX_BROADCAST_BYTES = 65_000  # UDP carries 65,507; a repetition may be signed by a key with a longer digest

UNNUMBERED = "NS_"  # types that begin so carry no seq

BROADCAST = "bcast"  # who listens there hears what is sent to its own address too
LOOPBACK = "127."
GUESS_MS = 100  # so long hellos go only to where the node is heard from; a wrong guess costs that much once
GREETED_AT_ONCE = 4  # then addresses take turns: n nodes that boot together would send n³ hellos, and hear nothing else
MAX_MET = MAX_NODES * 8  # on eight networks

VIA = "|"  # between entries of `reached`; no medium's or peer's name has it


class Transmitter:
    """Knows the media, signs, and adds the fields that every packet has."""

    def __init__(self, outbox: Outbox, node: str, ha_cf: HaCf, keys: AuthKeys) -> None:
        self.outbox = outbox
        self.node = node
        self.listed = ha_cf.nodes
        self.keys = keys
        self.configure(ha_cf)
        self.ttl = str(ha_cf.hopfudge + len(ha_cf.nodes))
        self.generation = 0
        self.uuid = b""
        self.nonces = Nonces(bytes(SALT_BYTES))
        self.wall_offset_ms = 0
        self.is_compact = False
        """Every node that may hear us knows the shorter form of packets."""
        self.links: dict[str, str] = {}
        """The link's name of each medium."""
        self.peers: dict[str, list[str]] = {}
        """The addresses of each medium: one per ucast line, else one that all listen on."""
        self.met: dict[tuple[str, str], str] = {}
        """By node and medium: the address of a node that no ucast line of ours names."""
        self.confirmed: set[tuple[str, str]] = set()
        """(medium, address), see `confirm`."""
        for medium in ha_cf.media:
            self.links[medium.name] = medium.link
            peers = self.peers.setdefault(medium.name, [])
            if medium.peer not in peers:
                peers.append(medium.peer)

    def configure(self, ha_cf: HaCf) -> None:
        """What may change while we run."""
        self.framing = ha_cf.framing
        self.patience_ms = ha_cf.times.warntime_ms
        self.compression = Compression(
            ha_cf.compression, ha_cf.compression_threshold_kib * 1024, ha_cf.traditional_compression
        )

    def begin(self, generation: int, uuid: bytes, nonces: Nonces) -> None:
        """Set the identity under which this run of heartbeat sends its packets."""
        self.generation, self.uuid, self.nonces = generation, uuid, nonces

    def _packet(self, items: Sequence[tuple[str, Value]], now: Instant, compact: bool = False) -> Packet:
        assert self.generation > 0
        common: list[tuple[str, Value]] = [
            ("src", self.node),
            ("hg", f"{self.generation:x}"),
            ("ts", f"{(now + self.wall_offset_ms) // 1000:x}"),
            ("ttl", self.ttl),
        ]
        fields = Fields([*items, *common])
        # Those of our associations are never compressed on this loop, and a status is short.
        if not compact and not fields.text("t").startswith(UNNUMBERED):
            fields = compress(fields, self.compression)
        return Packet(data=pack(fields, self.keys, self.framing, self.nonces, compact))

    def to_all(self, items: Sequence[tuple[str, Value]], compact: bool = False, times: int = 1) -> None:
        """`compact`: strings and bytes alone, in the shorter form where all know it. A node that does not, and starts
        now, is heard before it has missed anything. Raises WireError for what fits no datagram."""
        packet = self._packet(items, self.outbox.now, compact and self.is_compact)
        if len(packet.data) > MAX_BROADCAST_BYTES:
            raise WireError(f"a packet of {len(packet.data)} bytes exceeds the limit of {MAX_BROADCAST_BYTES}")
        confirmed = Packet(data=packet.data, confirmed=True)
        send = self.outbox.send
        for _ in range(times):
            for medium, peers in self.peers.items():
                for peer in peers:
                    send(Wire(medium, peer), confirmed if (medium, peer) in self.confirmed else packet)

    def confirm(self, nodes: Iterable[Node]) -> None:
        """Note the addresses at which we are known to be heard, for the kernel to be told.

        Else it asks twice a minute whether each neighbour is still there, and where some of those packets are lost it
        sends nothing at all for a second: a deadtime. That we hear a node is not enough: the way there may have
        changed, and then the kernel has to ask. Source: arp(7), send(2) on MSG_CONFIRM.
        """
        hearing = (node for node in nodes if node.hears_everywhere and node.alive)
        self.confirmed = {target for node in hearing for target in node.targets.items()}

    def hears_everywhere(self, nodes: Iterable[Node]) -> bool:
        """Whether we hear each of the living on every ucast medium."""
        media = [medium for medium in self.peers if medium.startswith(UNICAST)]
        return bool(media) and all(self._works(node, medium) for node in nodes if node.alive for medium in media)

    def to_node(self, items: Sequence[tuple[str, Value]], node: Node, bulk: bool = False) -> None:
        """By every medium, or by one that works when `bulk`. Where we know no address of the node, others that listen
        there see it too, and pass it by."""
        now = self.outbox.now
        packet = self._packet(items, now, self.is_compact)
        media = list(self.peers)
        if bulk:
            working = [medium for medium in media if self._works(node, medium)]
            media = sorted(working, key=lambda medium: medium.startswith("serial "))[:1] or media  # the slow ones last
        for medium in media:
            for peer in self._addresses(node, medium, now):
                self.outbox.send(Wire(medium, peer), packet)

    def greet(self, items: Sequence[tuple[str, Value]], node: Node) -> None:
        """A hello to each address, which it names in `via`: the node says in `reached` which of them are its own.

        A ucast address may lead through a relay, so where packets come from does not tell where to send them. But it
        mostly does, and is tried alone at first.
        """
        now = self.outbox.now
        if node.greeted_at is None:
            node.greeted_at = now
        said = [*items, ("reached", VIA.join(f"{medium} {peer}" for medium, peer in node.via.items()))]
        if self.seeks(node):
            said.append(("asks", "1"))
        for medium in self.peers:
            for peer in self._known(node, medium) or self._guess(node, medium, now) or self._next_few(node, medium):
                packet = self._packet([*said, ("via", peer), *self._others_met(node.name, medium)], now)
                self.outbox.send(Wire(medium, peer), packet)

    def seeks(self, node: Node) -> bool:
        """Whether we hear the node, and do not know which address is its own: what we send goes to all of them."""
        return any(
            medium not in node.targets and len(peers) > 1 and medium.startswith(UNICAST) and self._works(node, medium)
            for medium, peers in self.peers.items()
        )

    def _known(self, node: Node, medium: str) -> list[str]:
        """The address by which the node was reached, for as long as it answers."""
        return [node.targets[medium]] if node.association.established and medium in node.targets else []

    def _next_few(self, node: Node, medium: str) -> list[str]:
        peers, greeted = self.peers[medium], node.greeted.get(medium, 0)
        few = min(len(peers), GREETED_AT_ONCE)
        node.greeted[medium] = greeted + few
        return [peers[(greeted + number) % len(peers)] for number in range(few)]

    def _guess(self, node: Node, medium: str, now: Instant) -> list[str]:
        """The address from which the node is heard, for a short time after we first greet it."""
        source = node.sources.get(medium)
        if source is None or node.greeted_at is None or now >= node.greeted_at + GUESS_MS:
            return []
        return [source] if medium.startswith(BROADCAST) or source in self.peers[medium] else []

    def heard_from(self, node: Node, wire: Wire) -> None:
        """A status came from there. Several nodes of one machine share an address."""
        if not wire.peer.startswith(LOOPBACK):
            node.sources[wire.medium] = wire.peer

    def _others_met(self, reader: str, medium: str) -> list[tuple[str, Value]]:
        met = [f"{name} {peer}" for (name, where), peer in self.met.items() if where == medium and name != reader]
        return [("met", VIA.join(met))] if met else []

    def reached(self, node: Node, text: str) -> None:
        """The node tells by which of our addresses it was reached. What is none of ours is passed over.

        It names each medium after its own interface, which may be called otherwise here.
        """
        for entry in text.split(VIA):
            theirs, _, peer = entry.rpartition(" ")
            media = [medium for medium, peers in self.peers.items() if peer and peer in peers]
            for medium in [theirs] if theirs in media else media:
                node.targets[medium] = peer

    def is_refused(self, node: Node) -> bool:
        """Whether the node's port is said to be closed on every working medium that can tell. A process that dies
        closes them all: one alone is a firewall's doing."""
        if not node.closed_ports:
            return False
        working = {medium for medium in node.targets if self._works(node, medium)}
        return bool(working) and working <= node.closed_ports.keys()

    def _works(self, node: Node, medium: str) -> bool:
        link = node.links.get(self.links[medium])
        return link is not None and link.up

    def _addresses(self, node: Node, medium: str, now: Instant) -> list[str]:
        """On a broadcast medium the one from which the node is heard: else n nodes that tell each other something
        would read n³ packets. That address may be filtered, or taken by another machine, while the node is still heard:
        so when the association has its doubts, the one that all hear."""
        target = node.targets.get(medium)
        if target is not None:
            return [target]
        if medium.startswith(BROADCAST) and medium in node.sources and node.ours:
            return [node.sources[medium]] if now >= node.association.doubt_until else self.peers[medium]
        guess = self._guess(node, medium, now) if medium.startswith(UNICAST) else []
        return guess or self.peers[medium]

    def is_elsewhere(self, node: Node, now: Instant) -> bool:
        """It was greeted at all addresses of ha.cf, and does not answer: it may have another one by now."""
        if node.alive or node.greeted_at is None or now < node.greeted_at + GUESS_MS + self.patience_ms:
            return False
        return all(node.greeted.get(medium, 0) >= len(peers) for medium, peers in self.peers.items())

    def meet(self, node: Node, wire: Wire) -> bool:
        """A fresh packet of a node that no ucast line of ours reaches: it joined after our ha.cf was written, or its
        address has changed. It has a line for us, and sends from where it listens: so we have an address for it.
        Returns whether that is news."""
        if not wire.medium.startswith(UNICAST) or wire.peer in self.peers.get(wire.medium, [wire.peer]):
            return False
        former = self.met.pop((node.name, wire.medium), None)
        if former is not None:
            self.peers[wire.medium].remove(former)
            node.targets.pop(wire.medium, None)
        self._take_up(node.name, wire)
        return True

    def _take_up(self, name: str, wire: Wire) -> None:
        self.met[name, wire.medium] = wire.peer
        self.peers[wire.medium].append(wire.peer)

    def told_met(self, medium: str, text: str) -> None:
        """Another node tells on this medium whom it has met: two that joined later have no lines for each other."""
        for entry in text.split(VIA):
            name, _, peer = entry.partition(" ")
            is_news = name not in (self.node, *self.listed) and (name, medium) not in self.met
            is_usable = is_socket_name(peer) and peer not in self.peers.get(medium, [peer])
            if is_news and is_usable and len(self.met) < MAX_MET:
                self._take_up(name, Wire(medium, peer))

    def forget(self, name: str) -> None:
        for key in [key for key in self.met if key[0] == name]:
            self.peers[key[1]].remove(self.met.pop(key))

    def learn(self, node: Node, wire: Wire) -> None:
        """A fresh packet of a Heartbeat 3.0.6 came from there: the one peer's address on that host is the node's."""
        peers = self.peers.get(wire.medium, [])
        host = wire.peer.rpartition(":")[0]  # it sends from a port of its own
        same_host = [peer for peer in peers if peer.rpartition(":")[0] == host]
        if len(same_host) == 1:
            node.targets[wire.medium] = same_host[0]


def fragment_bytes(ha_cf: HaCf) -> int:
    """How much of a frame one packet carries: as ha.cf says, else what the media take without being split."""
    if ha_cf.fragment_bytes:
        return ha_cf.fragment_bytes
    on_loopback = all(medium.interface == "lo" for medium in ha_cf.media)
    return LOOPBACK_FRAGMENT_BYTES if on_loopback else ETHERNET_FRAGMENT_BYTES

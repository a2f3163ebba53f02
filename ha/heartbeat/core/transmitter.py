# SPDX-License-Identifier: GPL-2.0-or-later
"""Building signed packets, and choosing the addresses to send them to.

Problem. ucast lines in ha.cf list addresses without saying which node has which, and a packet's source address may be
that of a relay.

Rule. A hello is sent to each candidate address and names that address. The peer replies with the addresses that reached
it, and later packets go only there.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from ha.heartbeat.core.nodes import Node
from ha.heartbeat.model.authkeys import AuthKeys
from ha.heartbeat.model.ha_cf import MAX_NODES, PING, HaCf
from ha.heartbeat.model.medium import UNICAST, is_socket_name
from ha.heartbeat.model.wire import Compression, Fields, Nonces, Value, WireError, compress, pack
from ha.heartbeat.model.wire.sealed import SALT_BYTES
from ha.heartbeat.msg import MediumLine
from ha.ipc.cluster_size import size_factor
from ha.lib.machine import Instant, Outbox, Packet, Wire

LOOPBACK_FRAGMENT_BYTES = 32 * 1024
ETHERNET_FRAGMENT_BYTES = 1200  # fits an MTU of 1500 with IP, UDP, our fields and the signature
MAX_BROADCAST_BYTES = 65_000  # UDP carries 65,507; a repetition may be signed by a key with a longer digest

UNNUMBERED = "NS_"  # packet types with this prefix have no sequence number

BROADCAST = "bcast"  # a node that listens on it also receives unicast packets
LOOPBACK = "127."
GUESS_MS = 100  # how long hellos go only to the node's source address; a wrong guess costs this once
GREETED_AT_ONCE = 4  # addresses per hello round; without a limit, n booting nodes would send n³ hellos
DEADTIME_MS_PER_FACTOR = 1_000  # the deadtime for which the unscaled timeouts are chosen
MAX_MET = MAX_NODES * 8  # on eight networks

VIA = "|"  # between entries of `reached`; no medium's or peer's name has it


class Transmitter:
    """Adds the common fields to each packet, signs or encrypts it, and sends it to the right addresses."""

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
        """All known nodes understand the compact packet format."""
        self.links: dict[str, str] = {}
        """The link's name of each medium."""
        self.peers: dict[str, list[str]] = {}
        """The addresses of each medium: one per ucast line, otherwise a single one that all nodes listen on."""
        self.met: dict[tuple[str, str], str] = {}
        """By node and medium, the learned address of a node that no ucast line in our ha.cf reaches."""
        self.confirmed: set[tuple[str, str]] = set()
        """The (medium, address) pairs at which our packets are known to arrive; see `confirm`."""
        for medium in ha_cf.media:
            self.links[medium.name] = medium.link
            peers = self.peers.setdefault(medium.name, [])
            if medium.peer not in peers and (medium.peer or not medium.kind.startswith(UNICAST)):
                peers.append(medium.peer)
        self.unicast_media = [medium for medium in self.peers if medium.startswith(UNICAST)]

    def media(self) -> tuple[MediumLine, ...]:
        """Return the media with their current addresses, for the status."""
        return tuple(
            MediumLine(self.links[medium], medium.partition(" ")[0], tuple(filter(None, peers)))
            for medium, peers in self.peers.items()
            if not medium.startswith(PING)
        )

    def configure(self, ha_cf: HaCf) -> None:
        """Apply the settings of ha.cf that can change at run time."""
        self.framing = ha_cf.framing
        self.guess_ms = GUESS_MS * retry_factor(ha_cf)
        self.hello_timeout_ms = ha_cf.times.warntime_ms
        self.compression = Compression(
            ha_cf.compression, ha_cf.compression_threshold_kib * 1024, ha_cf.traditional_compression
        )

    def begin(self, generation: int, uuid: bytes, nonces: Nonces) -> None:
        """Set the identity under which this run of heartbeat sends its packets."""
        self.generation, self.uuid, self.nonces = generation, uuid, nonces

    def set_keys(self, keys: AuthKeys) -> None:
        self.keys = keys

    def set_wall_offset(self, offset_ms: int) -> None:
        self.wall_offset_ms = offset_ms

    def choose_format(self, nodes: Iterable[Node]) -> None:
        """Use the compact packet format from now on if all of `nodes` understand it."""
        self.is_compact = all(node.packs for node in nodes)

    def _packet(self, items: Sequence[tuple[str, Value]], now: Instant, compact: bool = False) -> Packet:
        assert self.generation > 0
        common: list[tuple[str, Value]] = [
            ("src", self.node),
            ("hg", f"{self.generation:x}"),
            ("ts", f"{(now + self.wall_offset_ms) // 1000:x}"),
            ("ttl", self.ttl),
        ]
        fields = Fields([*items, *common])
        # Association packets are never compressed, which would delay the loop, and a status is short.
        if not compact and not fields.text("t").startswith(UNNUMBERED):
            fields = compress(fields, self.compression)
        return Packet(data=pack(fields, self.keys, self.framing, self.nonces, compact))

    def to_all(self, items: Sequence[tuple[str, Value]], compact: bool = False, times: int = 1) -> None:
        """Send a packet to every address of every medium, `times` times. Raises WireError if it exceeds a datagram.

        With `compact`, the values must be strings or bytes, and the compact format is used if all nodes know it. An
        older node that starts meanwhile is detected before it has missed anything.
        """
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
        """Record the addresses at which peers report receiving our packets, so that sends there can use MSG_CONFIRM.

        Without the flag the kernel revalidates each neighbour twice a minute. If those ARP packets are lost, it sends
        nothing for a second, a whole deadtime. Receiving from a node is not enough, since the path to it may have
        changed. Source: arp(7), send(2).
        """
        self.confirmed.clear()
        for node in nodes:
            if node.hears_everywhere and node.alive:
                self.confirmed.update(node.targets.items())

    def hears_everywhere(self, nodes: Iterable[Node]) -> bool:
        """Return True if there are ucast media, and the link to every live node is up on each of them."""
        for node in nodes:
            for medium in self.unicast_media:
                if not self._works(node, medium) and node.alive:
                    return False
        return bool(self.unicast_media)

    def to_node(self, items: Sequence[tuple[str, Value]], node: Node, bulk: bool = False) -> None:
        """Send a packet to one node on every medium, or with `bulk` on only one that works.

        Where the node's address is unknown, other nodes receive the packet too, and ignore it.
        """
        now = self.outbox.now
        packet = self._packet(items, now, self.is_compact)
        media = list(self.peers)
        if bulk:
            working = [medium for medium in media if self._works(node, medium)]
            media = sorted(working, key=lambda medium: medium.startswith("serial "))[:1] or media  # the slow ones last
        for medium in media:
            for peer in self._addresses(node, medium, now):
                self.outbox.send(Wire(medium, peer), packet)

    def begin_greeting(self, node: Node) -> None:
        """Start the time in which the source address of the node's packets is taken as its own."""
        if node.greeted_at is None:
            node.greeted_at = self.outbox.now

    def greet(self, items: Sequence[tuple[str, Value]], node: Node) -> None:
        """Send a hello to the node's candidate addresses, naming each in `via`, to find out which are the node's own.

        The source address of its packets is usually right, and is tried alone at first.
        """
        now = self.outbox.now
        self.begin_greeting(node)
        fields = [*items, ("reached", VIA.join(f"{medium} {peer}" for medium, peer in node.via.items()))]
        if self.is_address_unknown(node):
            fields.append(("asks", "1"))
        for medium in self.peers:
            for peer in self._known(node, medium) or self._guess(node, medium, now) or self._next_few(node, medium):
                packet = self._packet([*fields, ("via", peer), *self._others_met(node.name, medium)], now)
                self.outbox.send(Wire(medium, peer), packet)

    def reaches_alone(self, node: Node) -> bool:
        """Return True if `to_node` would send one packet on each medium, and none that other nodes receive."""
        addresses = [self._addresses(node, medium, self.outbox.now) for medium in self.peers]
        return all(len(peers) == 1 and peers[0] for peers in addresses)

    def is_address_unknown(self, node: Node) -> bool:
        """Return True if the node's packets arrive on a ucast medium where it is still unknown which address is its
        own.
        """
        return any(
            medium not in node.targets and len(peers) > 1 and medium.startswith(UNICAST) and self._works(node, medium)
            for medium, peers in self.peers.items()
        )

    def _known(self, node: Node, medium: str) -> list[str]:
        """Return the node's confirmed address on the medium in a list, if the association is established."""
        return [node.targets[medium]] if node.association.established and medium in node.targets else []

    def _next_few(self, node: Node, medium: str) -> list[str]:
        """Return the addresses whose turn it is, and the node's source address, since the node may only be slow."""
        peers, greeted = self.peers[medium], node.greeted.get(medium, 0)
        few = min(len(peers), GREETED_AT_ONCE)
        node.greeted[medium] = greeted + few
        turn = [peers[(greeted + number) % len(peers)] for number in range(few)]
        source = node.sources.get(medium, "")
        return [*turn, source] if source in peers and source not in turn else turn

    def _guess(self, node: Node, medium: str, now: Instant) -> list[str]:
        """Return the source address of the node's packets during GUESS_MS after the first hello, else an empty list."""
        source = node.sources.get(medium)
        if source is None or node.greeted_at is None or now >= node.greeted_at + self.guess_ms:
            return []
        return [source] if medium.startswith(BROADCAST) or source in self.peers[medium] else []

    def heard_from(self, node: Node, wire: Wire) -> None:
        """Record the source address of a node's status. Loopback addresses are skipped, since nodes share them."""
        if not wire.peer.startswith(LOOPBACK):
            node.sources[wire.medium] = wire.peer

    def _others_met(self, reader: str, medium: str) -> list[tuple[str, Value]]:
        met = [f"{name} {peer}" for (name, where), peer in self.met.items() if where == medium and name != reader]
        return [("met", VIA.join(met))] if met else []

    def reached(self, node: Node, text: str) -> None:
        """Record the addresses at which a node reports that our hellos reached it. Unknown addresses are skipped.

        The node names each medium by its own interface, which may have another name here.
        """
        for entry in text.split(VIA):
            theirs, _, peer = entry.rpartition(" ")
            media = [medium for medium, peers in self.peers.items() if peer and peer in peers]
            for medium in [theirs] if theirs in media else media:
                node.targets[medium] = peer

    def is_refused(self, node: Node) -> bool:
        """Return True if ICMP reports the node's port as closed on every working medium where its address is known.

        A process that dies closes all its ports. A single closed one suggests a firewall.
        """
        if not node.closed_ports:
            return False
        working = {medium for medium in node.targets if self._works(node, medium)}
        return bool(working) and working <= node.closed_ports.keys()

    def _works(self, node: Node, medium: str) -> bool:
        link = node.links.get(self.links[medium])
        return link is not None and link.up

    def _addresses(self, node: Node, medium: str, now: Instant) -> list[str]:
        """Return the addresses on a medium to which a packet for this node is sent.

        On a broadcast medium this is the node's source address, or all nodes would have to read all n³ packets. That
        address may be filtered or taken over, so after repeated retransmissions the broadcast address is used.
        """
        target = node.targets.get(medium)
        if target is not None:
            return [target]
        if medium.startswith(BROADCAST) and medium in node.sources and node.ours:
            return [node.sources[medium]] if now >= node.association.doubt_until else self.peers[medium]
        guess = self._guess(node, medium, now) if medium.startswith(UNICAST) else []
        return guess or self.peers[medium]

    def is_elsewhere(self, node: Node, now: Instant) -> bool:
        """Return True if the node has not answered hellos at any address of ha.cf, so its address may have changed."""
        if node.alive or node.greeted_at is None or now < node.greeted_at + self.guess_ms + self.hello_timeout_ms:
            return False
        return all(node.greeted.get(medium, 0) >= len(peers) for medium, peers in self.peers.items())

    def meet(self, node: Node, wire: Wire) -> bool:
        """Adopt a packet's source as the address of a node that no ucast line reaches. Return True if the address is
        new.

        The node joined after our ha.cf was written, or has moved. It sends from the address on which it listens.
        """
        if not wire.medium.startswith(UNICAST) or wire.peer in self.peers.get(wire.medium, [wire.peer]):
            return False
        former = self.met.pop((node.name, wire.medium), None)
        if former is not None:
            self.peers[wire.medium].remove(former)
            node.targets.pop(wire.medium, None)
        self._add_address(node.name, wire)
        return True

    def _add_address(self, name: str, wire: Wire) -> None:
        self.met[name, wire.medium] = wire.peer
        self.peers[wire.medium].append(wire.peer)

    def adopt_addresses(self, medium: str, text: str) -> None:
        """Adopt the addresses that a peer has learned.

        Two nodes that joined later have no ucast lines for each other.
        """
        for entry in text.split(VIA):
            name, _, peer = entry.partition(" ")
            is_news = name not in (self.node, *self.listed) and (name, medium) not in self.met
            is_usable = is_socket_name(peer) and peer not in self.peers.get(medium, [peer])
            if is_news and is_usable and len(self.met) < MAX_MET:
                self._add_address(name, Wire(medium, peer))

    def forget(self, name: str) -> None:
        for key in [key for key in self.met if key[0] == name]:
            self.peers[key[1]].remove(self.met.pop(key))

    def learn(self, node: Node, wire: Wire) -> None:
        """Set the address of a Heartbeat 3.0.6 from its packet's source, if exactly one ucast line names that host."""
        peers = self.peers.get(wire.medium, [])
        host = wire.peer.rpartition(":")[0]  # it sends from a port of its own
        same_host = [peer for peer in peers if peer.rpartition(":")[0] == host]
        if len(same_host) == 1:
            node.targets[wire.medium] = same_host[0]


def retry_factor(ha_cf: HaCf) -> int:
    """Return the factor for the timeouts of hellos and retransmissions. Several attempts must fit into deadtime."""
    return max(1, min(size_factor(len(ha_cf.nodes)), ha_cf.times.shortest_ms // DEADTIME_MS_PER_FACTOR))


def fragment_bytes(ha_cf: HaCf) -> int:
    """Return the most message bytes per packet: the value in ha.cf, or what fits the media's MTU."""
    if ha_cf.fragment_bytes:
        return ha_cf.fragment_bytes
    on_loopback = all(medium.interface == "lo" for medium in ha_cf.media)
    return LOOPBACK_FRAGMENT_BYTES if on_loopback else ETHERNET_FRAGMENT_BYTES

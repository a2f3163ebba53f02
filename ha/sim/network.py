# SPDX-License-Identifier: GPL-2.0-or-later
"""The simulated network between heartbeat workers, with delay, jitter, loss, duplication, reordering and one-way cuts.

Every node has one interface on every medium. A Wire without a peer is a broadcast to all other nodes. A Wire with a
peer (`ADDRESS:PORT`) reaches the node with that address, whatever the port.

A path can drop the packets above a length without any report, as a tunnel does whose ICMP is filtered.

A machine that is up while its heartbeat is down answers a packet with ICMP "port unreachable", which can be delayed or
lost like any packet. As in `ha.heartbeat.io.udp`, only ucast media receive it.
"""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct

from ha.heartbeat.model.medium import UNICAST
from ha.heartbeat.msg import PortClosed
from ha.lib.machine import Message, Packet, Received, Wire
from ha.sim.environment import Environment
from ha.sim.node import Node

MAX_PACKET_BYTES = 65_507
"""The maximum payload of a UDP datagram over IPv4. A longer packet is a bug in the sender."""

HEADER_BYTES = 28
"""The IPv4 and UDP headers, which count towards a path's limit."""

PORT = 694

UCAST_MEDIA = ("ucast eth0", "ucast eth1")

PING_ADDRESS = "192.0.2.254"
"""The address of the ping node, in configurations that have one."""


def address_of(number: int) -> str:
    """Return the IP address of the node with this number, which is the same on every medium."""
    return f"10.0.0.{number}"


def ucast_lines(nodes: tuple[str, ...], own: str, media: int) -> list[str]:
    """Return the `ucast` lines for the ha.cf of the node `own`: one for each other node on each medium."""
    others = [address_of(number) for number, name in enumerate(nodes, start=1) if name != own]
    return [f"{medium} {address}" for medium in UCAST_MEDIA[:media] for address in others]


class LinkQuality(Struct):
    """The quality of all links. `loss`, `duplication` and `reordering` are probabilities per packet."""

    delay_us: int = 300
    jitter_us: int = 0
    loss: float = 0.0
    duplication: float = 0.0
    reordering: float = 0.0
    reordering_us: int = 30_000

    @property
    def calm(self) -> bool:
        """True if nothing is random, so that all receivers get a packet at the same time."""
        return not (self.jitter_us or self.loss or self.duplication or self.reordering)


class Network:
    def __init__(self, env: Environment, nodes: Mapping[str, Node]) -> None:
        self._env = env
        self._nodes = nodes
        self._addresses = {name: address_of(number) for number, name in enumerate(nodes, start=1)}
        self.chance = env.chance("network")
        self.quality = LinkQuality()
        self.cuts: set[tuple[str, str, str]] = set()
        """Directions in which no packet passes, as (sender, receiver, medium). The medium "" stands for all media."""
        self.rejecting: set[tuple[str, str, str]] = set()
        """The cuts at which a firewall answers with "port unreachable"."""
        self.limits: dict[tuple[str, str, str], int] = {}
        """The longest IP packet that passes in a direction. The keys are those of `cuts`."""
        self.minority: set[str] = set()
        """Nodes in a long partition: they reach only each other, and healing the cuts does not change that."""
        self.silent_pings: set[str] = set()
        """Addresses of ping nodes that do not answer."""
        self.lossy_nodes: dict[str, float] = {}
        """Nodes with a bad cable, and the fraction of their packets that is lost in each direction."""
        self._owners: dict[str, list[Node]] = {}
        self.sent = 0
        self.lost = 0

    def cut(self, sender: str, receiver: str, medium: str = "") -> None:
        self.cuts.add((sender, receiver, medium))

    def reject(self, sender: str, receiver: str, medium: str = "") -> None:
        self.cut(sender, receiver, medium)
        self.rejecting.add((sender, receiver, medium))

    def limit(self, sender: str, receiver: str, longest_bytes: int, medium: str = "") -> None:
        self.limits[sender, receiver, medium] = longest_bytes

    def lift_limit(self, sender: str, receiver: str, medium: str = "") -> None:
        self.limits.pop((sender, receiver, medium), None)

    def heal(self, sender: str, receiver: str) -> None:
        self.cuts = {cut for cut in self.cuts if cut[:2] != (sender, receiver)}
        self.rejecting &= self.cuts

    def heal_all(self) -> None:
        self.cuts.clear()
        self.rejecting.clear()
        self.limits.clear()

    def is_cut(self, sender: str, receiver: str, medium: str) -> bool:
        if (sender in self.minority) != (receiver in self.minority):
            return True
        return (sender, receiver, "") in self.cuts or (sender, receiver, medium) in self.cuts

    def is_too_long(self, sender: str, receiver: str, medium: str, payload: bytes) -> bool:
        """Return True if the path drops a UDP datagram with this payload because of its length."""
        limits = (self.limits.get((sender, receiver, each)) for each in ("", medium))
        return any(limit is not None and len(payload) + HEADER_BYTES > limit for limit in limits)

    def send(self, sender: Node, wire: Wire, data: bytes) -> None:
        assert len(data) <= MAX_PACKET_BYTES, f"{sender.name} sends a packet of {len(data)} bytes"
        self._env.digest(data)
        if wire.medium.startswith("ping "):
            self._echo(sender, wire, data)
            return
        receivers = self._receivers(sender, wire)
        self.sent += len(receivers)
        for node in receivers if self.rejecting else ():
            if not self.rejecting.isdisjoint((sender.name, node.name, medium) for medium in ("", wire.medium)):
                self.report_port_closed(sender, node, wire.medium)
        if self.cuts or self.minority:
            reached = [node for node in receivers if not self.is_cut(sender.name, node.name, wire.medium)]
            self.lost += len(receivers) - len(reached)
            receivers = reached
        if self.limits:
            reached = [each for each in receivers if not self.is_too_long(sender.name, each.name, wire.medium, data)]
            self.lost += len(receivers) - len(reached)
            receivers = reached
        source, packet = Wire(wire.medium, self._endpoint(sender)), Packet(data=data)
        if self.quality.calm and not self.lossy_nodes:
            self._env.agenda.after(self.quality.delay_us, lambda: self._arrive(receivers, source, packet))
            return
        for receiver in receivers:
            if self.chance.random() < self.quality.loss or self._lost_on_cables(sender.name, receiver.name):
                self.lost += 1
                continue
            self._carry(receiver, source, packet)
            if self.quality.duplication and self.chance.random() < self.quality.duplication:
                self._carry(receiver, source, packet)

    def report_port_closed(self, receiver: Node, about: Node, medium: str) -> None:
        """Send `receiver` a "port unreachable" for the node `about`, whether or not its port is really closed."""
        if medium.startswith(UNICAST):
            self._carry(receiver, Wire(medium, self._endpoint(about)), PortClosed())

    def _refuse(self, receiver: Node, source: Wire) -> None:
        """Answer a packet with "port unreachable", as the kernel does when no process listens."""
        if not source.medium.startswith(UNICAST) or not receiver.powered or receiver.paused:
            return
        for sender in self._receivers(receiver, source):
            is_lost = self.chance.random() < self.quality.loss or self._lost_on_cables(receiver.name, sender.name)
            if not is_lost and not self.is_cut(receiver.name, sender.name, source.medium):
                self.report_port_closed(sender, receiver, source.medium)

    def _lost_on_cables(self, sender: str, receiver: str) -> bool:
        lossy = self.lossy_nodes
        return bool(lossy) and any(self.chance.random() < lossy[name] for name in (sender, receiver) if name in lossy)

    def _echo(self, sender: Node, wire: Wire, data: bytes) -> None:
        """Return the packet from the ping node, unless that node is silent or unreachable."""
        self.sent += 1
        if wire.peer in self.silent_pings or self.is_cut(sender.name, wire.peer, wire.medium):
            self.lost += 1
            return
        packet = Packet(data=data)
        self._env.agenda.after(2 * self.quality.delay_us, lambda: self._arrive([sender], wire, packet))

    def _endpoint(self, node: Node) -> str:
        return f"{self._addresses[node.name]}:{PORT}"

    def _receivers(self, sender: Node, wire: Wire) -> list[Node]:
        nodes = self._nodes.values()
        if not wire.peer:
            return [node for node in nodes if node is not sender]
        if wire.peer not in self._owners:
            address = wire.peer.rsplit(":", 1)[0]
            self._owners[wire.peer] = [node for node in nodes if self._addresses[node.name] == address]
        return self._owners[wire.peer]

    def _carry(self, receiver: Node, source: Wire, packet: Message) -> None:
        delay_us = self.quality.delay_us
        if self.quality.jitter_us:
            delay_us += self.chance.randrange(self.quality.jitter_us)
        if self.quality.reordering and self.chance.random() < self.quality.reordering:
            delay_us += self.chance.randrange(self.quality.reordering_us)
        self._env.agenda.after(delay_us, lambda: self._arrive([receiver], source, packet))

    def _arrive(self, receivers: list[Node], source: Wire, packet: Message) -> None:
        for receiver in receivers:
            heartbeat = receiver.processes.get("heartbeat")
            if heartbeat is not None:
                heartbeat.post(Received(source, packet))
            elif isinstance(packet, Packet):
                self._refuse(receiver, source)

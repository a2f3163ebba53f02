# SPDX-License-Identifier: GPL-2.0-or-later
"""heartbeat's record of one other node: its state, links, addresses and current generation."""

from __future__ import annotations

from msgspec import Struct, field

from ha.heartbeat.core.arrivals import Arrivals
from ha.heartbeat.core.association import Association
from ha.heartbeat.core.detector import Silence
from ha.heartbeat.core.sequence import PeerSequence
from ha.heartbeat.model.wire import Fields
from ha.heartbeat.msg import NodeState, NodeStatus
from ha.lib.machine import Instant

TRANSITIONS: dict[NodeState, tuple[NodeState, ...]] = {
    # init: not yet proved to be alive, nor declared dead.
    "init": ("up", "active", "dead", "left"),
    # up: alive, but it is still waiting for some nodes.
    "up": ("active", "dead", "left"),
    "active": ("dead", "left"),
    # dead: silent for deadtime, or it does not receive our packets, or it has rebooted.
    "dead": ("up", "active", "left"),
    # left: shut down cleanly.
    "left": ("up", "active", "dead"),
}

ALIVE: tuple[NodeState, ...] = ("up", "active")


class Link(Struct):
    """The state of one network path from a peer to this node."""

    name: str
    last_heard: Instant
    last_seq: int
    """The highest status number received on this link. One up to this may be a replay, and does not refresh it."""
    up: bool = True
    arrivals: Arrivals = field(default_factory=Arrivals)


class Node(Struct):
    """A node other than this one."""

    name: str
    silence: Silence
    sequence: PeerSequence
    association: Association
    state: NodeState = "init"
    announced: NodeState = "init"
    """The state that it reports for itself."""
    alive_since: Instant = 0
    ours: bool = True
    """It runs this product and supports associations. False for Heartbeat 3.0.6."""
    packs: bool = False
    """It understands the compact packet format; see `ha.heartbeat.model.stream`."""
    generation: int = 0
    boot_id: str = ""
    uuid: bytes = b""
    links: dict[str, Link] = {}
    targets: dict[str, str] = {}
    """By medium, the address at which our packets reach it."""
    via: dict[str, str] = {}
    """By medium, the address to which it sent the hello that reached us."""
    sources: dict[str, str] = {}
    """By medium, the source address of its latest status. That may be a relay, so it is only a first guess."""
    greeted_at: Instant | None = None
    """When the first hello of the current handshake was sent to it."""
    greeted: dict[str, int] = {}
    """By medium, how many hellos were sent to the candidate addresses in turn."""
    modules: dict[str, None] = {}
    """Its connected modules."""
    held: dict[int, Fields] = {}
    """By sequence number, client messages from a Heartbeat 3.0.6 that wait for earlier packets."""
    misses: frozenset[str] = frozenset()
    """The nodes that its latest status reports as dead or suspected."""
    unheard: frozenset[str] = frozenset()
    """The nodes from which it has received nothing since it started."""
    complaints: tuple[str, str, str] | None = None
    """The raw fields lost, suspects and unheard of its latest status. None forces the next status to be parsed."""
    lost_session: int = 0
    """The session that it would begin next, if its latest status reports this node as dead. Otherwise 0."""
    hears_everywhere: bool = False
    """Its latest status reports that its ucast links to all live nodes are up."""
    answer_from: Instant = 0
    """Its probes are not answered before this time."""
    suspected: bool = False
    """It has been silent for longer than usual; see `suspicion`."""
    detects_power_off: bool = False
    """Its latest status announces that it takes part in power-off detection."""
    is_reported_off: bool = False
    """It is still alive, but its fence devices have answered that it is off; see `power_off`."""
    early_ms: int = 0
    """While it is dead: how much of its deadtime was skipped because of that answer."""
    closed_ports: dict[str, Instant] = {}
    """By medium, when ICMP first reported its port as closed since its last status."""
    ends: bool = False
    """It runs Heartbeat 3.0.6 and has left. It keeps sending for seconds, which is ignored until it restarts."""
    greeting: bool = False
    """Its status has arrived, but the association that proves it alive is not established yet."""

    @property
    def alive(self) -> bool:
        return self.state in ALIVE

    @property
    def is_in_doubt(self) -> bool:
        """True if this node's status lists it under `suspects`."""
        return self.suspected or self.is_reported_off

    def status(self, evidence: str = "", more_within_ms: int = 0) -> NodeStatus:
        return NodeStatus(
            node=self.name,
            state=self.state,
            generation=self.generation,
            boot_id=self.boot_id,
            evidence=evidence,
            more_within_ms=more_within_ms,
            early_ms=self.early_ms,
        )

    def forget_addresses(self) -> None:
        self.targets.clear()
        self.via.clear()
        self.greeted_at = None
        self.greeted.clear()

    def become(self, state: NodeState) -> NodeState:
        """Change the state and return the old one. A change that TRANSITIONS does not list is a broken invariant."""
        assert state in TRANSITIONS[self.state], f"{self.name}: {self.state} => {state}"
        old, self.state = self.state, state
        if state != "dead":
            self.early_ms = 0
        return old

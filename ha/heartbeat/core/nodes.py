# SPDX-License-Identifier: GPL-2.0-or-later
"""What we hold of each node: its state, its links, who it is in this generation."""

from __future__ import annotations

from msgspec import Struct, field

from ha.heartbeat.core.arrivals import Arrivals
from ha.heartbeat.core.association import Association
from ha.heartbeat.core.detector import Silence
from ha.heartbeat.core.sequence import PeerSequence
from ha.heartbeat.model.wire import Fields
from ha.heartbeat.msg import NodeState, NodeStatus
from ha.machine import Instant

TRANSITIONS: dict[NodeState, tuple[NodeState, ...]] = {
    # init: never heard in a way that proves it is alive now.
    "init": ("up", "active", "dead", "left"),
    # up: alive, but it has not yet heard of all nodes.
    "up": ("active", "dead", "left"),
    "active": ("dead", "left"),
    # dead: silent for deadtime, or it does not hear us, or its machine was booted anew.
    "dead": ("up", "active", "left"),
    # left: said goodbye.
    "left": ("up", "active", "dead"),
}

ALIVE: tuple[NodeState, ...] = ("up", "active")


class Link(Struct):
    """One way to a node."""

    name: str
    last_heard: Instant
    last_seq: int
    """Numbers up to this one prove nothing on this link: a replay could bring them."""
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
    """What it says of itself."""
    ours: bool = True
    """It speaks our association; else it is a Heartbeat 3.0.6."""
    packs: bool = False
    """It understands packed packets, see `stream`."""
    generation: int = 0
    boot_id: str = ""
    uuid: bytes = b""
    links: dict[str, Link] = {}
    targets: dict[str, str] = {}
    """Per medium, which of our addresses is this node's."""
    via: dict[str, str] = {}
    """Per medium, by which of its own addresses this node has reached us."""
    sources: dict[str, str] = {}
    """Per medium, from where its latest status came. That may be a relay, so it is no more than a first guess."""
    greeted_at: Instant | None = None
    """When it was first told where we think it is."""
    greeted: dict[str, int] = {}
    """By medium: how many hellos went to our addresses in turn."""
    modules: dict[str, None] = {}
    """Its modules that are signed on."""
    held: dict[int, Fields] = {}
    """By number, messages of a Heartbeat 3.0.6's clients that wait for earlier packets."""
    misses: frozenset[str] = frozenset()
    """Whom it does not hear, as its latest status says: those that it has lost, and those that it suspects."""
    unheard: frozenset[str] = frozenset()
    """Whom it has not heard since it started."""
    complaints: tuple[str, str, str] | None = None
    """The same, as the status had it: lost, suspected, unheard. None: the next one is read anew."""
    lost_session: int = 0
    """Its latest status says that it has lost us, and would begin this session next; 0: it does not say so."""
    hears_everywhere: bool = False
    """Its latest status says that all its ucast links to all living nodes are up."""
    answer_from: Instant = 0
    """No probe of it is answered before then."""
    suspected: bool = False
    """Silent for longer than usual, see `suspicion`."""
    closed_ports: dict[str, Instant] = {}
    """By medium: when, since it was last heard, its machine first said that nobody listens at heartbeat's port."""
    ends: bool = False
    """A Heartbeat 3.0.6 that has said goodbye: its packets go on for seconds, and say nothing until it starts anew."""
    greeting: bool = False
    """Heard, but not yet proved alive by an association."""

    @property
    def alive(self) -> bool:
        return self.state in ALIVE

    def status(self, evidence: str = "", more_within_ms: int = 0) -> NodeStatus:
        return NodeStatus(
            node=self.name,
            state=self.state,
            generation=self.generation,
            boot_id=self.boot_id,
            evidence=evidence,
            more_within_ms=more_within_ms,
        )

    def forget_addresses(self) -> None:
        self.targets.clear()
        self.via.clear()
        self.greeted_at = None
        self.greeted.clear()

    def become(self, state: NodeState) -> NodeState:
        """Change state; returns the old one. What TRANSITIONS does not list is a broken invariant."""
        assert state in TRANSITIONS[self.state], f"{self.name}: {self.state} => {state}"
        old, self.state = self.state, state
        return old

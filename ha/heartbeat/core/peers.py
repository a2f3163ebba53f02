# SPDX-License-Identifier: GPL-2.0-or-later
"""The other nodes: who lives, by what evidence, and the associations with them.

Life and death of a peer that speaks our association

    heard        an authentic status with a new number: it refreshes node and link, and begins an association
    proved       the association is established: the peer has answered a number of this very run, so it is no replay.
                 Now it is `up` or `active`, as it says of itself
    dead         silent for deadtime; or its machine was booted anew; or it says that it has lost us, for a link that
                 works in one direction only is no link. While most of its packets are lost it stays dead, unless it is
                 needed for a majority: it would come and go every few seconds
    left         it said goodbye

A peer whose heartbeat alone restarts (greater generation, same boot) within deadtime keeps its state; its association
begins anew. A Heartbeat 3.0.6 is believed without an association.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Mapping
from typing import Protocol

from ha.heartbeat.core.accusations import Accusations
from ha.heartbeat.core.association import Association, Began, QueueFull, Violation
from ha.heartbeat.core.context import Context
from ha.heartbeat.core.detector import Punctuality, Silence
from ha.heartbeat.core.nodes import ALIVE, Link, Node
from ha.heartbeat.core.probes import Probes
from ha.heartbeat.core.sequence import ACK_EVERY, PeerSequence
from ha.heartbeat.core.suspicion import Suspicion
from ha.heartbeat.core.transmitter import fragment_bytes
from ha.heartbeat.model.api import PREFIX
from ha.heartbeat.model.ha_cf import MAX_NODES
from ha.heartbeat.model.stream import PACKING_PROTOCOL, Frame, Hello, StreamPacket, to_fields
from ha.heartbeat.model.wire import Fields, Value
from ha.heartbeat.msg import Announced, Deliver, LinkStatus, ModuleStatus, NodeState, NodeStatus
from ha.log_events import NodeDead
from ha.machine import Instant, Level, Local, Send, Wire

HEARTBEAT = "heartbeat"
CCM = "ccm"
HARESOURCES = "haresources"
MEMBERS_TOLD = (CCM, HARESOURCES)
"""The modules that are told of nodes."""


class Audience(Protocol):
    """Who else wants to know: the programs of the client protocol."""

    def node_changed(self, node: str) -> None: ...
    def link_changed(self, node: Node, link: str, up: bool) -> None: ...
    def module_changed(self, status: ModuleStatus) -> None: ...
    def program_changed(self, node: str, module: str, up: bool) -> None: ...
    def arrived(self, frame: Frame) -> None: ...
    def legacy_message(self, client: str, fields: Fields) -> None: ...
    def legacy_response(self, client: str, fields: Fields) -> None: ...


SESSIONS_PER_GENERATION_BITS = 24

MAX_UNHEARD = 50

FAREWELL = "NS_deleted"  # unnumbered: its reader has no association with us
FAREWELL_INTERVAL_MS = 1_000


class Peers:
    def __init__(self, context: Context) -> None:
        self.context = context
        self.nodes: dict[str, Node] = {}
        self.fragment_bytes = fragment_bytes(context.ha_cf)
        self.accusations = Accusations()
        self.punctuality = Punctuality(context.times)
        self.suspicion = Suspicion(context, self.punctuality, self.nodes)
        self.probes = Probes(context, self.nodes)
        self.audience: Audience
        self.inquired: Callable[[Node, Frame], None]
        """What another heartbeat says to ours. Both are set by the machine, which knows all."""
        self.deleted: frozenset[str] = frozenset()
        """They are not heard, whatever ha.cf and autojoin say, until they are added again."""
        self.votes: Mapping[str, int] = context.ha_cf.weights
        """By node; who is not named has one."""
        self.farewell = b""
        """What they are told when they speak: a message for their ccm."""
        self.farewells: dict[str, Instant] = {}
        self.unheard: deque[Announced] = deque(maxlen=MAX_UNHEARD)
        """Said while the haresources worker was away. A Heartbeat 3.0.6 says nothing twice."""
        self.forgotten_session = 0
        """Our greatest session with any node that was deleted: what was said in it must not fit a later one."""
        self.changed = False
        """A node's state or generation changed in this step: others should hear from us at once."""

    def begin(self, init_deadline: Instant, agreed: Iterable[str], deleted: Iterable[str]) -> None:
        """Our generation is known: from now on nodes can be heard. Those of ha.cf are awaited until the deadline, and
        those that the cluster `agreed` on beside them."""
        self.deleted = frozenset(deleted)
        for name in dict.fromkeys((*self.context.ha_cf.nodes, *agreed)):
            if name != self.context.node and name not in self.deleted:
                self.add(name, init_deadline)

    def set_nodes(self, nodes: Iterable[str], deleted: Iterable[str]) -> None:
        """The cluster has agreed on its nodes: take in who is new, forget who is deleted."""
        self.deleted = frozenset(deleted)
        for name in sorted(self.nodes.keys() & self.deleted):
            self._forget(self.nodes[name])
        for name in nodes:
            if name != self.context.node:
                node = self.nodes.get(name) or self.add(name, self.context.now + self.context.times.initdead_ms)
                self.tell(self.status(node, "it was added to the cluster"))
                self.audience.node_changed(name)

    def bid_farewell(self, name: str) -> None:
        """A deleted node speaks: it does not know, or did not believe it."""
        context = self.context
        if name not in self.deleted or not self.farewell:
            return
        if context.now >= self.farewells.get(name, context.now):
            self.farewells[name] = context.now + FAREWELL_INTERVAL_MS
            items: list[tuple[str, Value]] = [("t", FAREWELL), ("dest", name), ("body", self.farewell)]
            context.effects.extend(context.transmitter.to_all(items, context.now))

    def told_farewell(self, node: str, body: bytes) -> None:
        """We are the deleted one, as far as that node knows. Our ccm judges it by the number of the list."""
        message = Deliver(from_node=node, from_module=CCM, body=body)
        self.context.effects.extend(self.context.modules.deliver(CCM, message))

    def _forget(self, node: Node) -> None:
        if node.alive:
            self._end(node, "dead", "it was deleted from the cluster")
        del self.nodes[node.name]
        self.forgotten_session = max(self.forgotten_session, node.association.session)
        self.context.transmitter.forget(node.name)
        for timer in ("dead", "association"):
            self.context.wake_at(f"{timer}:{node.name}", None)
        self.context.note("notice", f"node {node.name} was deleted from the cluster; ignoring its packets")

    def add(self, name: str, init_deadline: Instant) -> Node:
        context = self.context
        assert name != context.node
        assert context.generation > 0
        node = Node(
            name,
            Silence(context.now, init_deadline),
            PeerSequence(context.random.randrange(ACK_EVERY)),
            Association(
                max(context.generation << SESSIONS_PER_GENERATION_BITS, self.forgotten_session) + 1,
                self.fragment_bytes,
                context.ha_cf.max_rexmit_delay_ms,
            ),
        )
        self.nodes[name] = node
        for other in self.nodes.values():
            other.complaints = None  # what they say of this one was passed over
        context.wake_by(f"dead:{name}", init_deadline)
        return node

    def known(self, name: str) -> Node | None:
        """The node of that name, taken in if autojoin allows it."""
        node = self.nodes.get(name)
        if node is not None or self.context.ha_cf.autojoin == "none" or len(self.nodes) >= MAX_NODES:
            return node
        if name in self.deleted:
            return None
        return self.add(name, self.context.now + self.context.times.initdead_ms)

    def alive(self) -> list[Node]:
        return [node for node in self.nodes.values() if node.alive]

    def legacy_alive(self) -> bool:
        """Whether a Heartbeat 3.0.6 is there, which needs to hear of clients and their messages its own way."""
        return any(node.alive and not node.ours for node in self.nodes.values())

    # Signs of life ---------------------------------------------------------------------------------------------------

    def heard(self, node: Node, wire: Wire) -> None:
        """A fresh status of the node came on this medium."""
        context = self.context
        link_name = context.transmitter.links.get(wire.medium, wire.medium)
        init_deadline = node.silence.deadline
        silent_ms = node.silence.heard(context.now, context.times, link_name)
        node.silence.record(silent_ms, context.now, context.times, is_alive=node.alive)
        if node.state == "init":
            node.silence.deadline = init_deadline  # it must prove itself by then, however often it is heard
        elif node.alive and silent_ms > context.times.warntime_ms:
            context.note("warning", f"Late heartbeat: node {node.name} was silent for {silent_ms} ms")
        if not node.ours:
            context.transmitter.learn(node, wire)
        elif node.name not in context.ha_cf.nodes:
            context.transmitter.meet(node, wire)
        elif context.transmitter.is_elsewhere(node, context.now) and context.transmitter.meet(node, wire):
            text = (
                f"it is not reachable at any ucast address in ha.cf; sending to {wire.peer}, the source of its packets"
            )
            context.note("notice", f"node {node.name}: {text}")
        node.closed_ports.clear()
        if node.suspected:
            node.suspected = False
            self.changed = True  # the others should not count on us any more
        context.wake_by(f"dead:{node.name}", self.suspicion.look_at(node))

    def heard_on_link(self, node: Node, wire: Wire, seq: int) -> None:
        """A status of the node came on this link, whether or not it came on another one before."""
        self.context.transmitter.heard_from(node, wire)
        name = self.context.transmitter.links.get(wire.medium, wire.medium)
        link = node.links.get(name)
        if link is None:
            node.links[name] = Link(name, self.context.now, seq)
            self._link_status(node, name, up=True)
            return
        if seq <= link.last_seq:
            return
        if link.last_seq:  # else it was started anew: that silence says nothing of the network, nor of a busy host
            link.arrivals.heard(max(self.context.now - link.last_heard, 0), self.context.times.deadtime_ms)
        link.last_seq, link.last_heard = seq, self.context.now
        if not link.up:
            link.up = True
            self.context.note("notice", f"link {name} to node {node.name}: dead => up")
            self._link_status(node, name, up=True)

    def _link_status(self, node: Node, link: str, up: bool) -> None:
        self.audience.link_changed(node, link, up)
        if CCM in self.context.modules.up:
            self.context.effects.append(Send(Local(CCM), LinkStatus(node=node.name, link=link, up=up)))

    def announce(self, node: Node, announced: NodeState) -> None:
        """The node says of itself that it is in this state."""
        node.announced = announced
        if node.state == "dead" and node.ours and node.sequence.is_lossy and self._has_majority():
            text = f"node {node.name} stays dead: most of its packets are lost; check the network"
            self.context.complain(f"lossy {node.name}", "warning", text)
            if node.greeting:
                self._give_up(node)
            return
        if node.state != "init" and node.state not in ALIVE and not node.greeting:
            self.context.note("info", f"receiving packets from node {node.name} again; its state is still {node.state}")
        if node.ours and not node.association.established:
            self._greet(node)
        else:
            self._promote(node)

    def _has_majority(self) -> bool:
        """Whether we can do without the dead: more than half of all votes are here."""
        votes = {name: self.votes.get(name, 1) for name in (self.context.node, *self.nodes)}
        return 2 * (votes[self.context.node] + sum(votes[node.name] for node in self.alive())) > sum(votes.values())

    def _greet(self, node: Node) -> None:
        if not node.greeting and not node.alive:
            node.greeting = True
            node.association.begin(self.context.now, self.context.modules.names())
            self.changed = True
        self.flush(node)

    def _promote(self, node: Node) -> None:
        """A node that is proved alive takes the state that it announces; alive, it never goes back."""
        context = self.context
        state: NodeState = "active" if node.announced == "active" else "up"
        if node.state == state or node.state == "active":
            return
        evidence = f"status {node.announced} on {node.silence.last_link}"
        if node.state == "dead":
            evidence += ", after it was declared dead"
        node.greeting = False
        if not node.alive:  # from here on deadtime counts, not initdead
            node.silence.deadline = context.now + context.times.deadtime_ms
            context.wake_by(f"dead:{node.name}", node.silence.deadline)
        self._become(node, state, evidence)
        if state == "active" and context.state != "active":
            self._shorten_initdead(node)

    def _shorten_initdead(self, active: Node) -> None:
        """An active node has waited for the absent ones already: deadtime is enough from here. But where it has no
        majority without us, the cluster begins only now. Whom it has not heard either may be starting as we do, and
        would be fenced."""
        begins = 2 * len(active.misses | {self.context.node}) > len(self.nodes)
        awaited = active.unheard if begins else frozenset()
        deadline = self.context.now + self.context.times.deadtime_ms
        for node in self.nodes.values():
            if node.state == "init" and node.silence.deadline > deadline and node.name not in awaited:
                node.silence.deadline = deadline
                self.context.wake_by(f"dead:{node.name}", deadline)

    def _become(self, node: Node, state: NodeState, evidence: str) -> None:
        old = node.become(state)
        level: Level = "warning" if state == "dead" else "notice"
        is_gone = state in ("dead", "left")
        event = NodeDead(node.name, was_up=old != "init", shut_down=state == "left") if is_gone else None
        self.context.note(level, f"node {node.name}: {old} => {state}: {evidence}", event)
        self.changed = True
        self.tell(self.status(node, evidence, self._more_within_ms() if state == "dead" else 0))
        self.audience.node_changed(node.name)

    def _more_within_ms(self) -> int:
        """Nodes that crash together fall silent within a keepalive, and so are given up within one."""
        now, keepalive_ms = self.context.now, self.context.times.keepalive_ms
        left_ms = (max(self.suspicion.look_at(node) - now, 0) for node in self.nodes.values() if node.alive)
        return max((ms + 1 for ms in left_ms if ms <= keepalive_ms), default=0)

    def status(self, node: Node, evidence: str = "", more_within_ms: int = 0) -> NodeStatus:
        return NodeStatus(
            node=node.name,
            state=node.state,
            generation=node.generation,
            boot_id=node.boot_id,
            evidence=evidence,
            more_within_ms=more_within_ms,
        )

    def tell(self, status: NodeStatus) -> None:
        for module in MEMBERS_TOLD:
            if module in self.context.modules.up:
                self.context.effects.append(Send(Local(module), status))

    def announced(self, node: str, fields: dict[str, str]) -> None:
        """A Heartbeat 3.0.6, or a program of this node, says something about resources to the worker."""
        # Bytes that were no UTF-8 are surrogates here, which no message can carry.
        fields = {name: value.encode(errors="replace").decode() for name, value in fields.items()}
        message = Announced(node=node, fields=fields)
        if HARESOURCES in self.context.modules.up:
            self.context.effects.append(Send(Local(HARESOURCES), message))
        else:
            self.unheard.append(message)

    # Generations -----------------------------------------------------------------------------------------------------

    def new_generation(self, node: Node, generation: int, boot_id: str, protocol: int) -> None:
        """A status with a greater generation than known: the node's heartbeat was started anew, maybe in another
        version. `protocol` is that of our associations, 0 for a Heartbeat 3.0.6."""
        assert generation > node.generation
        ours, node.packs = protocol > 0, protocol >= PACKING_PROTOCOL
        known = (other for other in self.nodes.values() if other.generation or other is node)
        self.context.transmitter.is_compact = all(other.packs for other in known)
        old_generation, old_boot_id = node.generation, node.boot_id
        node.sequence.restart()
        node.held.clear()
        node.forget_addresses()
        node.silence.restarted = True
        for link in node.links.values():
            link.last_seq = 0
        same_boot = ours and boot_id == old_boot_id
        if node.alive and not same_boot:
            what = "its machine rebooted" if ours else "its Heartbeat 3.0.6 restarted"
            self.die(node, f"{what}, generation {old_generation} => {generation}")
        node.generation, node.boot_id, node.ours, node.ends = generation, boot_id, ours, False
        if node.alive:
            text = f"its heartbeat restarted, generation {old_generation} => {generation}, same boot"
            self.context.note("notice", f"node {node.name}: stays {node.state}: {text}")
            self.changed = True
            self._modules_down(node)
            node.association.break_off(self.context.now, self.context.modules.names())
            self.tell(self.status(node, text))
            self.flush(node)
        elif node.greeting:
            node.association.break_off(self.context.now, self.context.modules.names())

    # Death -----------------------------------------------------------------------------------------------------------

    def overdue(self, node: Node) -> None:
        """The node's timer has run out: dead, unless it was heard meanwhile."""
        context = self.context
        context.fired(f"dead:{node.name}")
        if context.now < node.silence.deadline:
            self._look_at(node)
        elif node.state == "init":
            self.die(node, self._never_proved(node))
        elif node.alive:
            self._miss(node)
        elif node.greeting:
            self._give_up(node)

    def _look_at(self, node: Node) -> None:
        """Before its deadline: suspected, or given up already, where the detector is adaptive."""
        suspect_at = self.suspicion.suspect_at(node)
        if not node.alive or self.context.now < suspect_at:
            self.context.wake_by(f"dead:{node.name}", suspect_at if node.alive else node.silence.deadline)
            return
        if not node.suspected:
            self.suspicion.suspect(node)
            self.changed = True
        grounds = self.suspicion.confirmed(node)
        if grounds:
            self._miss(node, f"; {grounds}")
        else:
            self.context.wake_by(f"dead:{node.name}", node.silence.deadline)

    def observed(self, observer: Node, misses: frozenset[str], unheard: frozenset[str]) -> None:
        """The observer's status says whom it does not hear, and of them whom it has not heard since it started."""
        observer.unheard = unheard
        if misses == observer.misses:
            return
        observer.misses = misses
        for node in self.nodes.values():
            if node.suspected and node.alive:
                self.overdue(node)

    def port_closed(self, wire: Wire) -> None:
        """A dead process on a live kernel, or somebody who says so: a hint. It is kept as evidence, the node is asked
        at once, and suspected as soon as it may be; with a fixed deadtime that is no sooner."""
        context = self.context
        for node in self.nodes.values():
            if node.alive and wire.medium not in node.closed_ports and node.targets.get(wire.medium) == wire.peer:
                node.closed_ports[wire.medium] = context.now
                text = f"node {node.name}: port unreachable at {wire.peer}; its heartbeat may have exited"
                context.complain(f"closed {node.name}", "info", text)
                if context.transmitter.is_refused(node):
                    self.probes.hurry()
                    context.wake_by(f"dead:{node.name}", self.suspicion.suspect_at(node))

    def _miss(self, node: Node, grounds: str = "") -> None:
        context, worst_ms = self.context, node.silence.longest_ms
        closed = " and ".join(f"{context.now - at} ms ago on {medium}" for medium, at in node.closed_ports.items())
        self.die(
            node,
            f"{node.silence.evidence(context.now, context.times)}, packet {node.sequence.last} of generation "
            f"{node.generation}, longest earlier silence {worst_ms} "
            f"ms{', port unreachable since ' + closed if closed else ''}{grounds}",
        )

    def _never_proved(self, node: Node) -> str:
        if not node.links:
            return f"no packet received since this node started ({self.context.now - node.silence.last_heard} ms)"
        return (
            f"its packets arrive on {', '.join(sorted(node.links))}, but it does not answer; the link may work in one "
            "direction only"
        )

    def die(self, node: Node, evidence: str) -> None:
        context = self.context
        late_ms = self.punctuality.worst_ms(context.now)
        self.accusations.ours(context.node, node, evidence, late_ms, context.now)
        self._end(node, "dead", evidence)

    def leave(self, node: Node) -> None:
        """The node says goodbye. That counts only from a node that has proved in this run of ours that it lives: an old
        goodbye, recorded and said again, would make a live node one that needs no fencing."""
        if node.alive or (not node.ours and node.state != "left"):
            node.ends = not node.ours
            self._end(node, "left", "it shut down cleanly")
        elif node.state != "left":
            self.context.complain(
                f"goodbye {node.name}",
                "info",
                f"ignoring a leave message from node {node.name}: its state is {node.state}",
            )

    def _end(self, node: Node, state: NodeState, evidence: str) -> None:
        lost = node.association.outgoing.waiting()
        self._give_up(node)
        self._become(node, state, evidence)
        if lost:
            self.context.note("info", f"node {node.name}: dropping {lost} pending messages to it")
        self._modules_down(node)

    def _give_up(self, node: Node) -> None:
        node.greeting = node.suspected = False
        node.misses, node.complaints = frozenset(), None
        node.held.clear()
        node.forget_addresses()
        node.association.break_off(self.context.now)

    def fenced(self, name: str) -> None:
        """Its power was cut: from here on it needs no deadtime to count as dead."""
        node = self.nodes.get(name)
        if node is None or not node.alive:
            return
        node.silence.confirm_fenced(self.context.now, self.context.times)
        self.context.wake_by(f"dead:{name}", node.silence.deadline)

    def lost_us(self, node: Node, session: int) -> None:
        """The node's status says that it lost us and would begin `session` next."""
        if node.alive and node.ours and session > node.association.newest_seen:
            self.die(
                node, "it has declared this node dead; the link works in one direction only, or this node was stalled"
            )

    def absence(self, absence_ms: int) -> None:
        """We were away: what was not heard meanwhile is no evidence."""
        context = self.context
        text = f"heartbeat was stalled for {absence_ms} ms; extending the deadlines of the other nodes"
        context.complain("absence", "warning", text)
        for node in self.nodes.values():
            node.silence.excuse(absence_ms, context.now, context.times)
            for link in node.links.values():
                link.last_heard += absence_ms

    def check_links(self) -> None:
        """With every keepalive: links that are silent for deadtime are dead."""
        for node in self.nodes.values():
            for link in node.links.values():
                silent_ms = self.context.now - link.last_heard
                if link.up and silent_ms >= self.context.times.deadtime_ms:
                    link.up = False
                    self._link_status(node, link.name, up=False)
                    self.context.note(
                        "warning", f"link {link.name} to node {node.name}: up => dead after {silent_ms} ms"
                    )

    # Associations ----------------------------------------------------------------------------------------------------

    def stream(self, node: Node, packet: StreamPacket) -> None:
        """A packet of the association. Before a status was heard, and after a death, there is none."""
        if not node.alive and not node.greeting:
            return
        try:
            arrivals = node.association.receive(packet, self.context.now, self.context.modules.names())
        except Violation as violation:
            self._broken(node, f"protocol violation: {violation}")
            return
        if node.association.established:
            self._promote(node)
        for arrival in arrivals:
            if isinstance(arrival, Began):
                self._modules_down(node)
            else:
                self._arrived(node, arrival)
        self.flush(node)

    def greeted(self, node: Node, medium: str, via: str, reached: str, met: str, asks: bool) -> None:
        """A hello says by which address it was sent, which of our addresses reach the node, and whom it has met; and
        whether it asks for the same, because our answer was lost."""
        self.context.transmitter.reached(node, reached)
        # While we ask too, our next question is the answer: else each would call forth the other for ever.
        if asks and node.association.established and not self.context.transmitter.seeks(node):
            node.association.answer_hello(self.context.now)
        if met:
            self.context.transmitter.told_met(medium, met)
        # The first address is kept: of two that lead here, hellos by turns would be answered for ever.
        if medium not in node.via and (node.alive or node.greeting):
            node.via[medium] = via
            node.association.hello_at = self.context.now  # so that the node learns it too

    def _arrived(self, node: Node, frame: Frame) -> None:
        context = self.context
        assert node.alive, node.state
        if frame.kind == "message" and frame.to_module.startswith(PREFIX):
            self.audience.arrived(frame)  # never held: unlike a worker, a program may never come
        elif frame.kind == "message" and frame.to_module == HEARTBEAT:
            if frame.from_module == HEARTBEAT:  # its workers have nothing to say to us
                self.inquired(node, frame)
        elif frame.kind == "message":
            message = Deliver(from_node=node.name, from_module=frame.from_module, body=frame.body)
            context.effects.extend(context.modules.deliver(frame.to_module, message))
        elif frame.kind == "up":
            if frame.from_module in node.modules:
                self._module_status(node, frame.from_module, up=False)
            node.modules[frame.from_module] = None
            self._module_status(node, frame.from_module, up=True)
        elif frame.from_module in node.modules:
            del node.modules[frame.from_module]
            self._module_status(node, frame.from_module, up=False)

    def _modules_down(self, node: Node) -> None:
        modules, node.modules = node.modules, {}
        for module in modules:
            self._module_status(node, module, up=False)

    def _module_status(self, node: Node, module: str, up: bool) -> None:
        status = ModuleStatus(node=node.name, module=module, up=up)
        self.audience.module_changed(status)
        if module in self.context.modules.up:
            self.context.effects.append(Send(Local(module), status))

    def submit(self, node: Node, frame: Frame) -> None:
        """Queue a frame for a node of our kind that is there."""
        assert node.ours
        assert node.alive or node.greeting
        try:
            node.association.submit(frame)
        except QueueFull:
            self._broken(node, "the send queue is full")
            return
        self.flush(node)

    def submit_to_all(self, frame: Frame) -> None:
        """To every node with an association, begun or established."""
        for node in self.nodes.values():
            if node.ours and (node.alive or node.greeting):
                self.submit(node, frame)

    def _broken(self, node: Node, why: str) -> None:
        self.context.note("error", f"node {node.name}: resetting the connection: {why}")
        node.association.break_off(self.context.now, self.context.modules.names())
        self.flush(node)

    def flush(self, node: Node) -> None:
        """Send what is due to the node and see to being woken for the rest."""
        context = self.context
        for outbound in node.association.due(context.now):
            items = [*to_fields(outbound.packet, node.packs), ("dest", node.name)]
            if isinstance(outbound.packet, Hello):
                context.effects.extend(context.transmitter.greet(items, node, context.now))
            else:
                context.effects.extend(context.transmitter.to_node(items, node, context.now, outbound.bulk))
        if node.association.established and context.transmitter.seeks(node):
            node.association.ask_again(context.now)
        context.wake_at(f"association:{node.name}", node.association.deadline())

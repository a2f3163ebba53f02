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

from ha.heartbeat.core.accusations import FailureReports
from ha.heartbeat.core.context import Context
from ha.heartbeat.core.detector import Punctuality
from ha.heartbeat.core.nodes import ALIVE, Link, Node
from ha.heartbeat.core.notifier import Notifier
from ha.heartbeat.core.peers import Peers
from ha.heartbeat.core.probes import Probes
from ha.heartbeat.core.sender import Sender
from ha.heartbeat.core.suspicion import Suspicion
from ha.heartbeat.model.stream import PACKING_PROTOCOL
from ha.heartbeat.msg import (
    NodeState,
)
from ha.log_events import NodeDead
from ha.machine import Level, Wire


class Liveness:
    def __init__(
        self,
        context: Context,
        peers: Peers,
        sender: Sender,
        notifier: Notifier,
        punctuality: Punctuality,
        probes: Probes,
        failure_reports: FailureReports,
    ) -> None:
        self.context = context
        self.peers = peers
        self.sender = sender
        self.notifier = notifier
        self.punctuality = punctuality
        self.probes = probes
        self.failure_reports = failure_reports
        self.suspicion = Suspicion(context, punctuality, peers.nodes)

    # Signs of life ----------------------------------------------------------------------------------------------------

    def on_status(self, node: Node, wire: Wire) -> None:
        """A fresh status of the node came on this medium."""
        context = self.context
        link_name = context.transmitter.links.get(wire.medium, wire.medium)
        init_deadline = node.silence.deadline
        silent_ms = node.silence.heard(context.now, context.times, link_name)
        node.silence.record(silent_ms, context.now, context.times, is_alive=node.alive)
        if node.state == "init":
            node.silence.deadline = init_deadline  # it must prove itself by then, however often it is heard
        elif node.alive and silent_ms > context.times.warntime_ms:
            context.log("warning", f"Late heartbeat: node {node.name} was silent for {silent_ms} ms")
        if not node.ours:
            context.transmitter.learn(node, wire)
        elif node.name not in context.ha_cf.nodes:
            context.transmitter.meet(node, wire)
        elif context.transmitter.is_elsewhere(node, context.now) and context.transmitter.meet(node, wire):
            text = (
                f"it is not reachable at any ucast address in ha.cf; sending to {wire.peer}, the source of its packets"
            )
            context.log("notice", f"node {node.name}: {text}")
        node.closed_ports.clear()
        if node.suspected:
            node.suspected = False
            self.peers.mark_changed()  # the others should not count on us any more
        context.wake_by(f"dead:{node.name}", self.suspicion.look_at(node))

    def on_link_status(self, node: Node, wire: Wire, seq: int) -> None:
        """A status of the node came on this link, whether or not it came on another one before."""
        self.context.transmitter.heard_from(node, wire)
        name = self.context.transmitter.links.get(wire.medium, wire.medium)
        link = node.links.get(name)
        if link is None:
            node.links[name] = Link(name, self.context.now, seq)
            self.notifier.link_changed(node, name, up=True)
            return
        if seq <= link.last_seq:
            return
        if link.last_seq:  # else it was started anew: that silence says nothing of the network, nor of a busy host
            link.arrivals.heard(max(self.context.now - link.last_heard, 0), self.context.times.deadtime_ms)
        link.last_seq, link.last_heard = seq, self.context.now
        if not link.up:
            link.up = True
            self.context.log("notice", f"link {name} to node {node.name}: dead => up")
            self.notifier.link_changed(node, name, up=True)

    def on_announced_state(self, node: Node, announced: NodeState) -> None:
        """The node says of itself that it is in this state."""
        node.announced = announced
        if node.state == "dead" and node.ours and node.sequence.is_lossy and self._has_majority():
            text = f"node {node.name} stays dead: most of its packets are lost; check the network"
            self.context.complain(f"lossy {node.name}", "warning", text)
            if node.greeting:
                self._drop_association(node)
            return
        if node.state != "init" and node.state not in ALIVE and not node.greeting:
            self.context.log("info", f"receiving packets from node {node.name} again; its state is still {node.state}")
        if node.ours and not node.association.established:
            self._greet(node)
        else:
            self.promote(node)

    def _has_majority(self) -> bool:
        """Whether we can do without the dead: more than half of all votes are here."""
        votes = {name: self.peers.votes.get(name, 1) for name in (self.context.node, *self.peers.nodes)}
        return 2 * (votes[self.context.node] + sum(votes[node.name] for node in self.peers.alive())) > sum(
            votes.values()
        )

    def _greet(self, node: Node) -> None:
        if not node.greeting and not node.alive:
            node.greeting = True
            node.association.begin(self.context.now, self.context.modules.names())
            self.peers.mark_changed()
        self.sender.flush(node)

    def promote(self, node: Node) -> None:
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
        begins = 2 * len(active.misses | {self.context.node}) > len(self.peers.nodes)
        awaited = active.unheard if begins else frozenset()
        deadline = self.context.now + self.context.times.deadtime_ms
        for node in self.peers.nodes.values():
            if node.state == "init" and node.silence.deadline > deadline and node.name not in awaited:
                node.silence.deadline = deadline
                self.context.wake_by(f"dead:{node.name}", deadline)

    def _become(self, node: Node, state: NodeState, evidence: str) -> None:
        old = node.become(state)
        level: Level = "warning" if state == "dead" else "notice"
        is_gone = state in ("dead", "left")
        event = NodeDead(node.name, was_up=old != "init", shut_down=state == "left") if is_gone else None
        self.context.log(level, f"node {node.name}: {old} => {state}: {evidence}", event)
        self.peers.mark_changed()
        self.notifier.node_changed(node.status(evidence, self._more_within_ms() if state == "dead" else 0))

    def _more_within_ms(self) -> int:
        """Nodes that crash together fall silent within a keepalive, and so are given up within one."""
        now, keepalive_ms = self.context.now, self.context.times.keepalive_ms
        left_ms = (max(self.suspicion.look_at(node) - now, 0) for node in self.peers.nodes.values() if node.alive)
        return max((ms + 1 for ms in left_ms if ms <= keepalive_ms), default=0)

    def on_new_generation(self, node: Node, generation: int, boot_id: str, protocol: int) -> None:
        """A status with a greater generation than known: the node's heartbeat was started anew, maybe in another
        version. `protocol` is that of our associations, 0 for a Heartbeat 3.0.6."""
        assert generation > node.generation
        ours, node.packs = protocol > 0, protocol >= PACKING_PROTOCOL
        known = (other for other in self.peers.nodes.values() if other.generation or other is node)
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
            self._declare_dead(node, f"{what}, generation {old_generation} => {generation}")
        node.generation, node.boot_id, node.ours, node.ends = generation, boot_id, ours, False
        if node.alive:
            text = f"its heartbeat restarted, generation {old_generation} => {generation}, same boot"
            self.context.log("notice", f"node {node.name}: stays {node.state}: {text}")
            self.peers.mark_changed()
            self.notifier.mark_modules_down(node)
            node.association.break_off(self.context.now, self.context.modules.names())
            self.notifier.send_node_status(node.status(text))
            self.sender.flush(node)
        elif node.greeting:
            node.association.break_off(self.context.now, self.context.modules.names())

    # Failure and shutdown ---------------------------------------------------------------------------------------------

    def on_deadline(self, node: Node) -> None:
        """The node's timer has run out: dead, unless it was heard meanwhile."""
        context = self.context
        context.fired(f"dead:{node.name}")
        if context.now < node.silence.deadline:
            self._check_suspicion(node)
        elif node.state == "init":
            self._declare_dead(node, self._describe_no_contact(node))
        elif node.alive:
            self._declare_timed_out(node)
        elif node.greeting:
            self._drop_association(node)

    def _check_suspicion(self, node: Node) -> None:
        """Before its deadline: suspected, or given up already, where the detector is adaptive."""
        suspect_at = self.suspicion.suspect_at(node)
        if not node.alive or self.context.now < suspect_at:
            self.context.wake_by(f"dead:{node.name}", suspect_at if node.alive else node.silence.deadline)
            return
        if not node.suspected:
            self.suspicion.suspect(node)
            self.peers.mark_changed()
        grounds = self.suspicion.confirmed(node)
        if grounds:
            self._declare_timed_out(node, f"; {grounds}")
        else:
            self.context.wake_by(f"dead:{node.name}", node.silence.deadline)

    def on_observation(self, observer: Node, misses: frozenset[str], unheard: frozenset[str]) -> None:
        """The observer's status says whom it does not hear, and of them whom it has not heard since it started."""
        observer.unheard = unheard
        if misses == observer.misses:
            return
        observer.misses = misses
        for node in self.peers.nodes.values():
            if node.suspected and node.alive:
                self.on_deadline(node)

    def on_port_closed(self, wire: Wire) -> None:
        """A dead process on a live kernel, or somebody who says so: a hint. It is kept as evidence, the node is asked
        at once, and suspected as soon as it may be; with a fixed deadtime that is no sooner."""
        context = self.context
        for node in self.peers.nodes.values():
            if node.alive and wire.medium not in node.closed_ports and node.targets.get(wire.medium) == wire.peer:
                node.closed_ports[wire.medium] = context.now
                text = f"node {node.name}: port unreachable at {wire.peer}; its heartbeat may have exited"
                context.complain(f"closed {node.name}", "info", text)
                if context.transmitter.is_refused(node):
                    self.probes.hurry()
                    context.wake_by(f"dead:{node.name}", self.suspicion.suspect_at(node))

    def _declare_timed_out(self, node: Node, grounds: str = "") -> None:
        context, worst_ms = self.context, node.silence.longest_ms
        closed = " and ".join(f"{context.now - at} ms ago on {medium}" for medium, at in node.closed_ports.items())
        self._declare_dead(
            node,
            f"{node.silence.evidence(context.now, context.times)}, packet {node.sequence.last} of generation "
            f"{node.generation}, longest earlier silence {worst_ms} "
            f"ms{', port unreachable since ' + closed if closed else ''}{grounds}",
        )

    def _describe_no_contact(self, node: Node) -> str:
        if not node.links:
            return f"no packet received since this node started ({self.context.now - node.silence.last_heard} ms)"
        return (
            f"its packets arrive on {', '.join(sorted(node.links))}, but it does not answer; the link may work in one "
            "direction only"
        )

    def _declare_dead(self, node: Node, evidence: str) -> None:
        context = self.context
        late_ms = self.punctuality.worst_ms(context.now)
        self.failure_reports.ours(context.node, node, evidence, late_ms, context.now)
        self.mark_gone(node, "dead", evidence)

    def on_leave(self, node: Node) -> None:
        """The node says goodbye. That counts only from a node that has proved in this run of ours that it lives: an old
        goodbye, recorded and said again, would make a live node one that needs no fencing."""
        if node.alive or (not node.ours and node.state != "left"):
            node.ends = not node.ours
            self.mark_gone(node, "left", "it shut down cleanly")
        elif node.state != "left":
            self.context.complain(
                f"goodbye {node.name}",
                "info",
                f"ignoring a leave message from node {node.name}: its state is {node.state}",
            )

    def mark_gone(self, node: Node, state: NodeState, evidence: str) -> None:
        lost = node.association.outgoing.waiting()
        self._drop_association(node)
        self._become(node, state, evidence)
        if lost:
            self.context.log("info", f"node {node.name}: dropping {lost} pending messages to it")
        self.notifier.mark_modules_down(node)

    def _drop_association(self, node: Node) -> None:
        node.greeting = node.suspected = False
        node.misses, node.complaints = frozenset(), None
        node.held.clear()
        node.forget_addresses()
        node.association.break_off(self.context.now)

    def on_fenced(self, name: str) -> None:
        """Its power was cut: from here on it needs no deadtime to count as dead."""
        node = self.peers.nodes.get(name)
        if node is None or not node.alive:
            return
        node.silence.confirm_fenced(self.context.now, self.context.times)
        self.context.wake_by(f"dead:{name}", node.silence.deadline)

    def on_declared_dead(self, node: Node, session: int) -> None:
        """The node's status says that it lost us and would begin `session` next."""
        if node.alive and node.ours and session > node.association.newest_seen:
            self._declare_dead(
                node, "it has declared this node dead; the link works in one direction only, or this node was stalled"
            )

    def on_stall(self, absence_ms: int) -> None:
        """We were away: what was not heard meanwhile is no evidence."""
        context = self.context
        text = f"heartbeat was stalled for {absence_ms} ms; extending the deadlines of the other nodes"
        context.complain("absence", "warning", text)
        for node in self.peers.nodes.values():
            node.silence.excuse(absence_ms, context.now, context.times)
            for link in node.links.values():
                link.last_heard += absence_ms

    def check_links(self) -> None:
        """With every keepalive: links that are silent for deadtime are dead."""
        for node in self.peers.nodes.values():
            for link in node.links.values():
                silent_ms = self.context.now - link.last_heard
                if link.up and silent_ms >= self.context.times.deadtime_ms:
                    link.up = False
                    self.notifier.link_changed(node, link.name, up=False)
                    self.context.log(
                        "warning", f"link {link.name} to node {node.name}: up => dead after {silent_ms} ms"
                    )

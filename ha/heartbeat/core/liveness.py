# SPDX-License-Identifier: GPL-2.0-or-later
"""The state changes of the other nodes: when each counts as alive, dead or cleanly shut down.

Problem. An authentic packet may be a replay, and a link may work in one direction only. So receiving from a node does
not prove that it is alive and reachable.

Rule. A status packet with a new sequence number refreshes the node's deadline and begins an association. The node is
alive only once the association is established, which needs its answer to a number from this run. It then takes the
state that it announces, `up` or `active`.

* It is `dead` after deadtime of silence, after a reboot, or when it reports this node as dead. `suspicion` and
  `power_off` may shorten the silence.
* It stays dead while most of its packets are lost, unless it is needed for a majority. Otherwise it would flap.
* It has `left` when it sends a leave message.

A node whose heartbeat worker alone restarts within deadtime keeps its state, and gets a new association. A Heartbeat
3.0.6 has no associations, so its status is trusted as it is.
"""

from __future__ import annotations

from ha.heartbeat.core.context import Context
from ha.heartbeat.core.detector import Punctuality
from ha.heartbeat.core.failure_reports import FailureReports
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
from ha.ipc.cluster_size import is_large
from ha.lib.log_events import NodeDead
from ha.lib.machine import Level, Wire


class Liveness:
    """Changes the state of the other nodes in response to their packets and their silence."""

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

    @property
    def _is_large(self) -> bool:
        return is_large(len(self.peers.nodes) + 1)

    # Signs of life ----------------------------------------------------------------------------------------------------

    def on_status(self, node: Node, wire: Wire) -> None:
        """Handle a new status packet from the node: extend its deadline, learn its address and end any suspicion."""
        context = self.context
        link_name = context.transmitter.links.get(wire.medium, wire.medium)
        init_deadline = node.silence.deadline
        silent_ms = node.silence.heard(context.now, context.times, link_name)
        node.silence.record(silent_ms, context.now, context.times, is_alive=node.alive)
        if node.state == "init":
            node.silence.deadline = init_deadline  # status packets do not extend initdead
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
            self.peers.mark_changed()  # withdraw the suspicion that our status reported
        deadline, keepalive_at = self.suspicion.earliest_deadline(node), self.punctuality.expected_by
        if node.alive and keepalive_at is not None and deadline > keepalive_at:
            context.wake_at(f"dead:{node.name}", None)  # `watch_deadlines` arms it if the node falls silent
        else:
            context.wake_by(f"dead:{node.name}", deadline)

    def on_link_status(self, node: Node, wire: Wire, seq: int) -> None:
        """Mark a link as up when a status arrives on it, even if the same packet has arrived on another link."""
        self.context.transmitter.heard_from(node, wire)
        name = self.context.transmitter.links.get(wire.medium, wire.medium)
        link = node.links.get(name)
        if link is None:
            node.links[name] = Link(name, self.context.now, seq)
            self.notifier.link_changed(node, name, up=True)
            return
        if seq <= link.last_seq:
            return
        if link.last_seq:  # 0 after the peer's restart, when the silence is not a sample of the link
            link.arrivals.heard(max(self.context.now - link.last_heard, 0), self.context.times.deadtime_ms)
        link.last_seq, link.last_heard = seq, self.context.now
        if not link.up:
            link.up = True
            self.context.log("notice", f"link {name} to node {node.name}: dead => up")
            self.notifier.link_changed(node, name, up=True)

    def on_announced_state(self, node: Node, announced: NodeState) -> None:
        """Apply the state that a node announces in its status, after establishing an association if there is none."""
        node.announced = announced
        if node.state == "dead" and node.ours and node.sequence.is_lossy and self._has_majority():
            text = f"node {node.name} stays dead: most of its packets are lost; check the network"
            self.context.log_throttled(f"lossy {node.name}", "warning", text)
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
        """Return True if this node and its live peers have more than half of all votes."""
        votes = {name: self.peers.votes.get(name, 1) for name in (self.context.node, *self.peers.nodes)}
        return 2 * (votes[self.context.node] + sum(votes[node.name] for node in self.peers.alive())) > sum(
            votes.values()
        )

    def _greet(self, node: Node) -> None:
        if not node.greeting and not node.alive:
            node.greeting = True
            node.association.begin(self.context.now, self.context.modules.names())
            self._introduce_to(node)
        self.sender.flush(node)

    def _introduce_to(self, node: Node) -> None:
        """Send our status to a node that may not have it, because it ignores our hellos until then.

        If each of n booting nodes caused a broadcast from every other, they would send n³ packets.
        """
        transmitter = self.context.transmitter
        transmitter.begin_greeting(node)
        if self._is_large and node.state == "init" and transmitter.reaches_alone(node):
            transmitter.to_node(self.probes.status, node)
        else:
            self.peers.mark_changed()

    def promote(self, node: Node) -> None:
        """Set a node that has proved to be alive to the state that it announces.

        It never goes from active back to up.
        """
        context = self.context
        state: NodeState = "active" if node.announced == "active" else "up"
        if node.state == state or node.state == "active":
            return
        evidence = f"status {node.announced} on {node.silence.last_link}"
        if node.state == "dead":
            evidence += ", after it was declared dead"
        node.greeting = False
        if not node.alive:  # from here on deadtime counts, not initdead
            node.alive_since = context.now
            node.silence.deadline = context.now + context.times.deadtime_ms
            context.wake_by(f"dead:{node.name}", node.silence.deadline)
        self._become(node, state, evidence)
        if state == "active" and context.state != "active":
            self._shorten_initdead(node)

    def _shorten_initdead(self, active: Node) -> None:
        """Wait only deadtime for absent nodes, because the peer `active` has already waited initdead for them.

        If that peer has no majority without this node, the cluster is only forming now. Nodes that it has never heard
        then keep the full initdead, because they may be booting too and would be fenced.
        """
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
        event = None
        if state in ("dead", "left"):
            silent_ms = None if old == "init" else self.context.now - node.silence.last_heard
            event = NodeDead(node.name, was_up=old != "init", shut_down=state == "left", silent_ms=silent_ms)
        self.context.log(level, f"node {node.name}: {old} => {state}: {evidence}", event)
        is_arrival = node.ours and node.alive and old in ("init", "up")  # which our status does not show
        if not (is_arrival and self._is_large):
            self.peers.mark_changed()
        self.notifier.node_changed(node.status(evidence, self._more_within_ms() if state == "dead" else 0))

    def _more_within_ms(self) -> int:
        """Return the time within which further silent nodes will reach their deadline, or 0 if none is that close.

        Nodes that crash together fall silent within one keepalive, so only that span is considered.
        """
        now, keepalive_ms = self.context.now, self.context.times.keepalive_ms
        left_ms = (
            max(self.suspicion.earliest_deadline(node) - now, 0) for node in self.peers.nodes.values() if node.alive
        )
        return max((ms + 1 for ms in left_ms if ms <= keepalive_ms), default=0)

    def on_new_generation(self, node: Node, generation: int, boot_id: str, protocol: int) -> None:
        """Handle the restart of a node's heartbeat. The node is dead if it has rebooted or runs Heartbeat 3.0.6.

        `protocol` is its association protocol version, or 0 for Heartbeat 3.0.6.
        """
        assert generation > node.generation
        ours, node.packs = protocol > 0, protocol >= PACKING_PROTOCOL
        known = (other for other in self.peers.nodes.values() if other.generation or other is node)
        self.context.transmitter.choose_format(known)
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

    def watch_deadlines(self) -> None:
        """Arm the timer of each node whose deadline is at most two keepalives away. This runs with every keepalive.

        A node that sends regularly therefore has no timer, and only its packets wake this process.
        """
        context = self.context
        horizon = context.now + 2 * context.times.keepalive_ms
        heard_by = horizon - context.times.shortest_ms
        for node in self.peers.nodes.values():
            is_near = node.silence.last_heard <= heard_by or node.silence.deadline <= horizon
            if is_near and (node.alive or node.greeting) and (timer := f"dead:{node.name}") not in context.armed:
                context.wake_by(timer, self.suspicion.earliest_deadline(node))

    def on_deadline(self, node: Node) -> None:
        """Handle the node's timer: declare it dead, unless it has sent a status since the timer was armed."""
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
        """Before the node's deadline, suspect it if it is unusually silent, and declare it dead once confirmed."""
        suspect_at = self.suspicion.suspect_at(node)
        if not node.alive or self.context.now < suspect_at:
            self.context.wake_by(f"dead:{node.name}", suspect_at if node.alive else node.silence.deadline)
            return
        if not node.suspected:
            self.suspicion.suspect(node)
            self.peers.mark_changed()
        confirmation = self.suspicion.confirmed(node)
        if confirmation:
            self._declare_timed_out(node, f"; {confirmation}")
        else:
            self.context.wake_by(f"dead:{node.name}", node.silence.deadline)

    def on_observation(self, observer: Node, misses: frozenset[str], unheard: frozenset[str]) -> None:
        """Record which nodes a peer has lost or suspects (`misses`) or never heard, and check the suspected nodes
        again.
        """
        observer.unheard = unheard
        if misses == observer.misses:
            return
        observer.misses = misses
        for node in self.peers.nodes.values():
            if node.suspected and node.alive:
                self.on_deadline(node)

    def on_port_closed(self, wire: Wire) -> None:
        """Handle an ICMP port unreachable for a peer, which hints that its heartbeat has exited but may be forged.

        The node is probed at once, and the adaptive detector suspects it as early as allowed. A fixed deadtime is
        unaffected.
        """
        context = self.context
        for node in self.peers.nodes.values():
            if node.alive and wire.medium not in node.closed_ports and node.targets.get(wire.medium) == wire.peer:
                node.closed_ports[wire.medium] = context.now
                text = f"node {node.name}: port unreachable at {wire.peer}; its heartbeat may have exited"
                context.log_throttled(f"closed {node.name}", "info", text)
                if context.transmitter.is_refused(node):
                    self.probes.hurry()
                    context.wake_by(f"dead:{node.name}", self.suspicion.suspect_at(node))

    def _declare_timed_out(self, node: Node, confirmation: str = "") -> None:
        context, worst_ms = self.context, node.silence.longest_ms
        closed = " and ".join(f"{context.now - at} ms ago on {medium}" for medium, at in node.closed_ports.items())
        self._declare_dead(
            node,
            f"{node.silence.evidence(context.now, context.times)}, packet {node.sequence.last} of generation "
            f"{node.generation}, longest earlier silence {worst_ms} "
            f"ms{', port unreachable since ' + closed if closed else ''}{confirmation}",
        )

    def declare_powered_off(self, node: Node, devices: tuple[str, ...]) -> None:
        """Declare a silent node dead before its deadline, because these fence devices report it as off."""
        context = self.context
        node.early_ms = max(node.silence.deadline - context.now, 0)
        silence = node.silence.evidence(context.now, context.times)
        self._declare_dead(node, f"off according to fence device {', '.join(devices)}; {silence}")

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
        self.failure_reports.record_own(context.node, node, evidence, late_ms, context.now)
        self.mark_gone(node, "dead", evidence)

    def on_leave(self, node: Node) -> None:
        """Mark a node as cleanly shut down on its leave message, but only if it is currently alive or runs Heartbeat
        3.0.6.

        Otherwise the replay of an old leave message could exempt a running node from fencing.
        """
        if node.alive or (not node.ours and node.state != "left"):
            node.ends = not node.ours
            self.mark_gone(node, "left", "it shut down cleanly")
        elif node.state != "left":
            self.context.log_throttled(
                f"goodbye {node.name}",
                "info",
                f"ignoring a leave message from node {node.name}: its state is {node.state}",
            )

    def mark_gone(self, node: Node, state: NodeState, evidence: str) -> None:
        """Set a node to `dead` or `left`, drop its association and report its modules as down."""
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
        """Shorten the deadline of a node whose fencing is confirmed to a few keepalives."""
        node = self.peers.nodes.get(name)
        if node is None or not node.alive:
            return
        node.silence.confirm_fenced(self.context.now, self.context.times)
        self.context.wake_by(f"dead:{name}", node.silence.deadline)

    def on_declared_dead(self, node: Node, session: int) -> None:
        """Declare a peer dead because it has declared this node dead. `session` is the next one that it would begin."""
        if node.alive and node.ours and session > node.association.newest_seen:
            self._declare_dead(
                node, "it has declared this node dead; the link works in one direction only, or this node was stalled"
            )

    def on_stall(self, stall_ms: int) -> None:
        """Extend all deadlines after this process was stalled, because silence during that time proves nothing."""
        context = self.context
        text = f"heartbeat was stalled for {stall_ms} ms; extending the deadlines of the other nodes"
        context.log_throttled("absence", "warning", text)
        for node in self.peers.nodes.values():
            node.silence.excuse(stall_ms, context.now, context.times)
            for link in node.links.values():
                link.last_heard += stall_ms

    def check_links(self) -> None:
        """Mark links that have been silent for deadtime as dead. This runs with every keepalive."""
        now, deadtime_ms = self.context.now, self.context.times.deadtime_ms
        for node in self.peers.nodes.values():
            for link in node.links.values():
                silent_ms = now - link.last_heard
                if link.up and silent_ms >= deadtime_ms:
                    link.up = False
                    self.notifier.link_changed(node, link.name, up=False)
                    self.context.log(
                        "warning", f"link {link.name} to node {node.name}: up => dead after {silent_ms} ms"
                    )

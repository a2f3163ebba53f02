# SPDX-License-Identifier: GPL-2.0-or-later
"""ccm's Machine: passes each event to the part that handles it, then triggers a review."""

from __future__ import annotations

from collections.abc import Callable

from msgspec.structs import replace

from ha.ccm.core import heartbeat_restarts, multicast, view_proof
from ha.ccm.core.agreement import Agreement
from ha.ccm.core.context import LOSSES, Context
from ha.ccm.core.flapping import HOLD_TIMER, FlapDamping
from ha.ccm.core.forced_quorum import ForcedQuorum
from ha.ccm.core.last_man import WITHDRAWAL, LastManClaim
from ha.ccm.core.lifecycle import INITDEAD, Lifecycle
from ha.ccm.core.node_changes import STORED, NodeChanges
from ha.ccm.core.reporter import Reporter
from ha.ccm.core.responsiveness import RESPONSE_TIMER, Responsiveness
from ha.ccm.core.review import PUBLISH, REVIEW, Reviewer
from ha.ccm.core.tie_breaker import DEADLINE, RETRY, TieBreaker
from ha.ccm.core.view_status import ViewStatus
from ha.ccm.msg import (
    NO_SUBSCRIBERS,
    Accept,
    ArbiterChoice,
    AskToVouch,
    Casts,
    CastsTaken,
    ChangeNodes,
    ConfirmedDown,
    Ended,
    Enrol,
    Enrolled,
    FencesAbsentPeer,
    FencingDisabled,
    Flush,
    GetMembership,
    GetViewProof,
    GetVoting,
    GoOnWithout,
    MembershipEvent,
    Multicast,
    NodesChanged,
    NodesInForce,
    Propose,
    Reach,
    Synchronized,
    TieBreakerTested,
    ViewUsed,
    Voting,
    Vouch,
)
from ha.heartbeat.msg import LinkStatus, ModuleStatus, NodeFenced, NodeStatus, PingStatus
from ha.lib.machine import (
    Client,
    Connected,
    Effect,
    Event,
    Finished,
    Fired,
    Instant,
    Local,
    Lost,
    Message,
    Received,
    Remote,
    Started,
    Stopping,
    Wall,
)

HEARTBEAT, CRMD, OWN_SHELL = Local("heartbeat"), Local("crmd"), Local("ccm")


BATCHABLE = frozenset({Reach, NodeStatus, ModuleStatus, Accept})
"""Messages after which the review may be delayed a little, to cover several of them."""
TRAFFIC = frozenset(
    {Multicast, Casts, CastsTaken, LinkStatus, GetViewProof, AskToVouch, Vouch, GetVoting, TieBreakerTested}
)
"""Messages that cannot change the membership, and so trigger no review."""


class Ccm:
    """The membership state machine of one node; the package's docstring describes the protocol.

    `silence_ms` is how long another node's ccm may fail to respond before that node is excluded. `build` explains
    the other times.
    """

    def __init__(
        self,
        context: Context,
        tie_breaker: TieBreaker | None,
        *,
        autojoin: bool,
        silence_ms: int,
        proof_silence_ms: int,
        restart_deadline_ms: int,
        initdead_ms: int,
        repeat_ms: int,
    ) -> None:
        initdead_ms = max(initdead_ms, silence_ms)
        view_status = ViewStatus(context, tie_breaker)
        self.context = context
        self.tie_breaker = tie_breaker
        self.reporter = Reporter(context)
        self.multicaster = multicast.Multicaster(context)
        self.agreement = Agreement(context, self.reporter, self.multicaster, view_status, tie_breaker)
        self.node_changes = NodeChanges(context, self.agreement, view_status, tie_breaker, autojoin=autojoin)
        self.forced_quorum = ForcedQuorum(context, self.node_changes, view_status)
        self.lifecycle = Lifecycle(context, self.agreement, tie_breaker, initdead_ms=initdead_ms)
        self.flap_damping = FlapDamping(context)
        self.responsiveness = Responsiveness(context, silence_ms=silence_ms, initdead_ms=initdead_ms)
        self.heartbeat_restarts = heartbeat_restarts.HeartbeatRestarts(context, deadline_ms=restart_deadline_ms)
        self.voucher = view_proof.Voucher(context)
        self.prover = view_proof.ViewProver(context, view_status, self.responsiveness, silence_ms=proof_silence_ms)
        self.claim = LastManClaim(context)
        self.reviewer = Reviewer(
            context,
            self.lifecycle,
            self.reporter,
            self.agreement,
            self.node_changes,
            view_status,
            self.flap_damping,
            self.responsiveness,
            self.claim,
            repeat_ms=repeat_ms,
        )

    def step(self, event: Event, now: Instant) -> list[Effect]:
        self.context.begin(now)
        self._dispatch(event)
        self.multicaster.advance()
        self.voucher.follow_promises()
        self.prover.advance()
        self.agreement.check_invariants()
        return self.context.take()

    def _dispatch(self, event: Event) -> None:
        context = self.context
        kind = type(event.message) if isinstance(event, Received) else None
        if REVIEW in context.armed and kind not in BATCHABLE and kind is not LinkStatus:
            self.reviewer.review()  # other events must see the result of the delayed review
            if isinstance(event, Fired) and context.armed.get(event.timer, context.now + 1) > context.now:
                return  # the review has cancelled this timer
        EVENTS[type(event)](self, event)
        if kind in BATCHABLE:
            self.reviewer.review_soon()
        elif kind not in TRAFFIC and event != Fired(multicast.TIMER):
            self.reviewer.review()

    # Events -----------------------------------------------------------------------------------------------------------

    def on_started(self, event: Started) -> None:
        self.lifecycle.on_started(event)

    def on_stopping(self, event: Stopping) -> None:
        self.lifecycle.on_stopping()

    def on_connected(self, event: Connected) -> None:
        if event.peer == HEARTBEAT:
            # Messages in flight to the other nodes may be lost.
            self.reporter.forget_broadcast()
            self.node_changes.update_heartbeat()
            return
        if event.peer.module in NO_SUBSCRIBERS:
            return
        if event.peer not in self.context.subscribers:
            self.context.subscribers.append(event.peer)
        if self.context.last_event is not None:
            self.context.send(event.peer, self.context.last_event)

    def on_lost(self, event: Lost) -> None:
        if event.peer == HEARTBEAT:
            self.heartbeat_restarts.on_heartbeat_lost()
        elif isinstance(event.peer, Local) and event.peer in self.context.subscribers:
            self.context.subscribers.remove(event.peer)
            self.prover.on_worker_lost(event.peer)

    def on_fired(self, event: Fired) -> None:
        self.context.armed.pop(event.timer, None)
        kind, _, node = event.timer.partition("/")
        if node and node not in self.context.links.peers:
            return  # the node was deleted after the timer was armed
        if kind == RESPONSE_TIMER:
            self.responsiveness.on_timeout(node)
        elif kind == HOLD_TIMER:
            self.flap_damping.on_hold_expired(node)
        elif kind == heartbeat_restarts.TIMER:
            self.on_node_status(HEARTBEAT, self.heartbeat_restarts.status_after_deadline(node))
        elif event.timer in (view_proof.RETRY_TIMER, view_proof.SILENCE_TIMER):
            self.prover.on_timer(event.timer)
        elif event.timer in (PUBLISH, LOSSES):
            self.reviewer.on_publish_due()
        elif event.timer == WITHDRAWAL:
            self.claim.on_timer()
        elif event.timer == INITDEAD:
            self.agreement.on_initdead()
        elif event.timer in (DEADLINE, RETRY):
            assert self.tie_breaker is not None
            self.tie_breaker.on_timer(event.timer)
        elif event.timer == multicast.TIMER:
            self.multicaster.on_timer()
        elif event.timer != REVIEW and self.lifecycle.is_participating():
            self.reviewer.repeat_requests()

    def on_ignored(self, event: Event) -> None:
        """Ignore a change of the wall clock, on which no decision of ccm depends."""

    def on_finished(self, event: Finished) -> None:
        if event.operation == WITHDRAWAL:
            self.claim.on_confirmed()
        elif event.operation == STORED:
            self.node_changes.on_stored()
        else:
            assert self.tie_breaker is not None, "ccm executes nothing else"
            self.tie_breaker.on_finished(event.operation, event.outcome)

    def on_received(self, event: Received) -> None:
        handler = MESSAGES.get(type(event.message))
        if handler is None:
            self.context.log("warning", f"ignoring unexpected {type(event.message).__name__} from {event.sender}")
            return
        handler(self, event.sender, event.message)

    # Messages of this node --------------------------------------------------------------------------------------------

    def on_node_status(self, sender: object, message: NodeStatus) -> None:
        if message.node not in self.context.links.peers:
            self.node_changes.on_unknown_node(message)
            return
        before = self.context.links.peers[message.node]
        old_state, old_boot, old_generation = before.state, before.boot, before.generation
        life = self.context.incarnation_of(message.node)
        self.context.links.on_node_status(message)
        self.heartbeat_restarts.on_node_status(message)
        if message.node == self.context.node:
            self.lifecycle.on_own_status(message)
            return
        if old_boot and before.boot != old_boot:
            self.context.log("warning", f"node {message.node} has rebooted; its previous incarnation is lost")
        if message.state != old_state:
            evidence = f": {message.evidence}" if message.evidence else ""
            self.context.log("info", f"node {message.node}: {old_state or 'unknown'} => {message.state}{evidence}")
        if message.state == "left" and old_state != "left":  # a repeat may refer to an earlier incarnation
            self.context.end_incarnation(Ended(message.node, life, "left"))
        elif message.state == "dead" and message.more_within_ms:
            self.context.arm(LOSSES, message.more_within_ms)
        elif message.state == "dead":
            self.context.disarm(LOSSES)
        self.flap_damping.on_node_state(message.node, old_state, is_same_boot=before.boot == old_boot)
        if (
            message.state == "active"
            and message.generation > old_generation
            and self.reporter.last_broadcast is not None
        ):
            self._send_node_list(message.node)
            self.reporter.send_report(message.node, ask=True)
        self.lifecycle.start_if_ready()

    def on_module_status(self, sender: object, message: ModuleStatus) -> None:
        if message.module != "ccm" or message.node == self.context.node or message.node not in self.context.links.peers:
            return
        if message.up and self.reporter.last_broadcast is not None:
            self.reporter.send_report(message.node, ask=True)
        if not message.up:
            self.responsiveness.expect_response(message.node)

    def on_ping_status(self, sender: object, message: PingStatus) -> None:
        if self.tie_breaker is not None:
            self.tie_breaker.on_ping_status(message.name, message.up)

    def on_link_status(self, sender: object, message: LinkStatus) -> None:
        """Ignore the state of a single link, because heartbeat combines all links of a node in NodeStatus."""

    def on_confirmed_down(self, sender: object, message: ConfirmedDown) -> None:
        for node in message.nodes:
            if node in self.context.node_list.deleted:
                continue  # quorum was forced without it before the confirmation
            if node not in self.context.links.peers or node == self.context.node:
                self.context.log("warning", f"ignoring the confirmed fencing of {node}: not a configured peer")
            elif self.context.links.peers[node].active:
                self.context.log("info", f"fencing of {node} is confirmed, but heartbeat still reports it as alive")
                self.context.send(HEARTBEAT, NodeFenced(node=node))
            else:
                self.context.end_incarnation(Ended(node, self.context.incarnation_of(node), "fenced"))

    def on_go_on_without(self, sender: object, message: GoOnWithout) -> None:
        """Handle a request to force quorum, from an operator's command or forwarded by another member."""
        if isinstance(sender, Client):
            self.context.reply(sender, self.forced_quorum.go_on_without(message))
        elif self._peer(sender) is not None and self.lifecycle.is_participating():
            self.forced_quorum.go_on_without(message)

    def on_fences_absent_peer(self, sender: object, message: FencesAbsentPeer) -> None:
        if sender == CRMD and self.tie_breaker is not None:
            self.tie_breaker.fences_peer_in = message.view
            if self.context.needs_proof((self.context.node,)):  # the tie-breaker's last choice was this node
                self.context.send(CRMD, ArbiterChoice(view=message.view, is_chosen=True))
        else:
            self.context.log("warning", f"ignoring a request for quorum from {sender}: not permitted")

    def on_fencing_disabled(self, sender: object, message: FencingDisabled) -> None:
        if sender == CRMD:
            self.context.save(needs_proof=False)
        else:
            self.context.log("warning", f"ignoring a request for quorum from {sender}: not permitted")

    def on_synchronized(self, sender: object, message: Synchronized) -> None:
        if isinstance(sender, Local):
            self.context.synchronized = message.view
            base = self.context.state.base
            if self.tie_breaker is not None and base is not None and base.id == message.view:
                self.context.save(synchronized=message.view)
        else:
            self.context.log("warning", f"ignoring a report on the CIB from {sender}, which is not the cib")

    def on_view_used(self, sender: object, message: ViewUsed) -> None:
        if isinstance(sender, Local):
            self.lifecycle.on_view_used(message)
        else:
            self.context.log("warning", f"ignoring a view number from {sender}: not a worker of this node")

    def on_get_membership(self, sender: object, message: GetMembership) -> None:
        answer = self.context.last_event or MembershipEvent(event="EVICTED", view=None)
        if isinstance(sender, Client):
            self.context.reply(sender, answer)
        elif isinstance(sender, Local):
            self.context.send(sender, answer)

    def on_tie_breaker_tested(self, sender: object, message: TieBreakerTested) -> None:
        if sender == OWN_SHELL and self.tie_breaker is not None:
            self.tie_breaker.test = message

    def on_get_voting(self, sender: object, message: GetVoting) -> None:
        if sender != CRMD:
            self.context.log("warning", f"ignoring a request for the votes from {sender}: not permitted")
            return
        nodes, view, arbiter = self.context.node_list, self.context.state.view, self.tie_breaker
        answer = Voting(votes=nodes.votes, node_list=nodes.version, members=view.names() if view else ())
        if arbiter is not None:
            answer = replace(answer, tie_breaker=arbiter.name, ping=arbiter.ping, test=arbiter.test)
        self.context.send(CRMD, answer)

    # Messages of other nodes ------------------------------------------------------------------------------------------

    def on_reach(self, sender: object, message: Reach) -> None:
        peer = self._peer(sender)
        if peer is None:
            return
        if message.reports[0].node != peer:
            self.context.log("warning", f"ignoring a report that {peer} sent as {message.reports[0].node}")
            return
        self.responsiveness.on_response(peer)
        if message.reports[0].node_list < self.context.node_list.version:
            self._send_node_list(peer)
        for report in message.reports:
            if report.node == self.context.node:
                self.lifecycle.on_own_report(report)
            elif report.node in self.context.links.peers:
                self.context.links.store_report(report, direct=report.node == peer)
        if self.context.links.ended != self.context.state.ended:
            self.context.save(ended=dict(self.context.links.ended))
        for ended in message.ended:
            self.lifecycle.on_ended(ended)
        if message.ask and self.reporter.last_broadcast is not None:
            self.reporter.send_report(peer)

    def on_propose(self, sender: object, message: Propose) -> None:
        peer = self._peer(sender)
        if peer is None:
            return
        self.responsiveness.on_response(peer)
        names = [member.node for member in message.members]
        are_nodes = message.node_list != self.context.node_list.version or set(names) <= set(self.context.links.peers)
        if peer not in names or len(set(names)) != len(names) or not are_nodes:
            self.context.log("warning", f"ignoring an invalid view that {peer} proposes: {', '.join(names)}")
            return
        if self.agreement.is_promised(message.id) and self.lifecycle.is_participating():
            self.agreement.send_acceptance(peer, message.id)
            return
        self.agreement.on_proposal(peer, message)
        if self.reporter.last_broadcast is not None and not (
            self.lifecycle.is_participating() and self.agreement.is_acceptable(peer, message)
        ):
            self.reporter.send_report(peer)

    def on_accept(self, sender: object, message: Accept) -> None:
        peer = self._peer(sender)
        if peer is None:
            return
        self.responsiveness.on_response(peer)
        self.agreement.on_accept(peer, message)

    # Proof of the view ------------------------------------------------------------------------------------------------

    def on_get_view_proof(self, sender: object, message: GetViewProof) -> None:
        if isinstance(sender, Local):
            self.prover.on_request(sender, message.since)
        else:
            self.context.log("warning", f"ignoring a request for proof from {sender}: not a worker of this node")

    def on_ask_to_vouch(self, sender: object, message: AskToVouch) -> None:
        if (peer := self._peer(sender)) is not None and self.lifecycle.is_participating():
            self.voucher.on_question(peer, message)

    def on_vouch(self, sender: object, message: Vouch) -> None:
        if (peer := self._peer(sender)) is not None:
            self.prover.on_vouch(peer, message)

    # Multicast --------------------------------------------------------------------------------------------------------

    def on_multicast(self, sender: object, message: Multicast) -> None:
        if isinstance(sender, Local):
            self.multicaster.submit(sender.module, message)
        else:
            self.context.log("warning", f"ignoring a multicast from {sender}: not a worker of this node")

    def on_casts(self, sender: object, message: Casts) -> None:
        if (peer := self._peer(sender)) is not None:
            self.multicaster.on_casts(peer, message)

    def on_casts_taken(self, sender: object, message: CastsTaken) -> None:
        if (peer := self._peer(sender)) is not None:
            self.multicaster.on_acknowledged(peer, message)
            self.prover.on_casts_taken(peer, message)

    def on_flush(self, sender: object, message: Flush) -> None:
        peer = self._peer(sender)
        if peer is not None and self.agreement.is_promised(message.id) and self.lifecycle.is_participating():
            self.multicaster.flush(message.casts)
            self.agreement.send_acceptance(peer, message.id)

    # The node list ----------------------------------------------------------------------------------------------------

    def _send_node_list(self, node: str) -> None:
        if self.context.node_list.version:
            self.context.send(Remote(node, "ccm"), NodesInForce(nodes=self.context.node_list))

    def on_change_nodes(self, sender: object, message: ChangeNodes) -> None:
        if sender == CRMD or (isinstance(sender, Remote) and self._peer(sender) is not None):
            assert isinstance(sender, (Local, Remote))
            self.node_changes.on_request(sender, message)
        else:
            self.context.log("warning", f"ignoring a change of the node list from {sender}: not permitted")

    def on_nodes_changed(self, sender: object, message: NodesChanged) -> None:
        """Pass the coordinator's reply to a forwarded node list change on to the crmd."""
        if self._peer(sender) is not None and CRMD in self.context.subscribers:
            self.context.send(CRMD, message)

    def on_enrol(self, sender: object, message: Enrol) -> None:
        peer = self._peer(sender)
        if peer is None:
            return
        self.responsiveness.on_response(peer)
        taken = self.lifecycle.is_participating() and self.node_changes.on_proposal(peer, message.change)
        if not taken and self.reporter.last_broadcast is not None:
            self.reporter.send_report(peer)

    def on_enrolled(self, sender: object, message: Enrolled) -> None:
        peer = self._peer(sender)
        if peer is not None:
            self.responsiveness.on_response(peer)
            self.node_changes.on_enrolled(peer, message)

    def on_nodes_in_force(self, sender: object, message: NodesInForce) -> None:
        """Adopt a newer node list from another ccm, even if the sender is not in the current list."""
        if isinstance(sender, Remote) and sender.module == "ccm" and sender.node != self.context.node:
            self.node_changes.on_decided_list(sender.node, message.nodes)

    # Senders ----------------------------------------------------------------------------------------------------------

    def _peer(self, sender: object) -> str | None:
        """Return the sender's node name if it is the ccm of another known node.

        None means that the message is ignored.
        """
        if isinstance(sender, Remote) and sender.module == "ccm" and sender.node in self.context.links.peers:
            return sender.node if sender.node != self.context.node else None
        if isinstance(sender, Remote) and sender.node in (
            *self.node_changes.unknown_nodes,
            *self.context.node_list.deleted,
        ):
            return None  # it waits to be added, or has not yet learned that it is deleted
        if not isinstance(sender, Remote) or sender.node != self.context.node:
            self.context.log("warning", f"ignoring a message from {sender}: not a ccm of this cluster")
        return None


EVENTS: dict[type, Callable[..., None]] = {
    Started: Ccm.on_started,
    Connected: Ccm.on_connected,
    Lost: Ccm.on_lost,
    Received: Ccm.on_received,
    Fired: Ccm.on_fired,
    Stopping: Ccm.on_stopping,
    Finished: Ccm.on_finished,
    Wall: Ccm.on_ignored,
}
"""The handler of each event type. Any other event is a broken invariant."""

MESSAGES: dict[type[Message], Callable[..., None]] = {
    NodeStatus: Ccm.on_node_status,
    ModuleStatus: Ccm.on_module_status,
    LinkStatus: Ccm.on_link_status,
    PingStatus: Ccm.on_ping_status,
    ConfirmedDown: Ccm.on_confirmed_down,
    Synchronized: Ccm.on_synchronized,
    ViewUsed: Ccm.on_view_used,
    GetMembership: Ccm.on_get_membership,
    GetVoting: Ccm.on_get_voting,
    TieBreakerTested: Ccm.on_tie_breaker_tested,
    FencesAbsentPeer: Ccm.on_fences_absent_peer,
    FencingDisabled: Ccm.on_fencing_disabled,
    GoOnWithout: Ccm.on_go_on_without,
    Reach: Ccm.on_reach,
    Propose: Ccm.on_propose,
    Accept: Ccm.on_accept,
    GetViewProof: Ccm.on_get_view_proof,
    AskToVouch: Ccm.on_ask_to_vouch,
    Vouch: Ccm.on_vouch,
    Multicast: Ccm.on_multicast,
    Casts: Ccm.on_casts,
    CastsTaken: Ccm.on_casts_taken,
    Flush: Ccm.on_flush,
    ChangeNodes: Ccm.on_change_nodes,
    NodesChanged: Ccm.on_nodes_changed,
    Enrol: Ccm.on_enrol,
    Enrolled: Ccm.on_enrolled,
    NodesInForce: Ccm.on_nodes_in_force,
}

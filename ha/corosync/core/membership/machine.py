# SPDX-License-Identifier: GPL-2.0-or-later
"""The Machine of ccm on corosync: passes each event to the part that handles it, then lets the parts review."""

from __future__ import annotations

from ha.ccm.core.last_man import WITHDRAWAL
from ha.ccm.msg import (
    NO_SUBSCRIBERS,
    ChangeNodes,
    ConfirmedDown,
    FencesAbsentPeer,
    FencingDisabled,
    GetMembership,
    GetRing,
    GetViewProof,
    GetVoting,
    GoingOn,
    GoOnWithout,
    MembershipEvent,
    Multicast,
    RingStatus,
    Synchronized,
    ViewUsed,
    Voting,
)
from ha.corosync.core.membership import operators, wire
from ha.corosync.core.membership.absent_peer import AbsentPeer
from ha.corosync.core.membership.agreement import Agreement
from ha.corosync.core.membership.context import Context
from ha.corosync.core.membership.continuity import Continuity
from ha.corosync.core.membership.doubt import Echoes
from ha.corosync.core.membership.endings import Endings
from ha.corosync.core.membership.last_man import LastManClaim, is_withholding
from ha.corosync.core.membership.multicast import Multicaster
from ha.corosync.core.membership.ring import Ring
from ha.corosync.core.membership.view_proof import ViewProver
from ha.corosync.core.membership.views import Views
from ha.corosync.core.membership.wait_for_all import CANCEL, WaitForAll
from ha.corosync.core.session import Missed, Session, SessionEvent
from ha.corosync.model import api
from ha.corosync.model.settings import layer_settings
from ha.heartbeat.core.throttle import Throttle
from ha.heartbeat.msg import LinkStatus, ModuleStatus, NodeStatus, NothingRuns
from ha.lib.machine import (
    Client,
    Connected,
    Effect,
    Event,
    Execute,
    Finished,
    Instant,
    Local,
    Lost,
    Message,
    Received,
    Started,
)

HEARTBEAT, CRMD = Local("heartbeat"), Local("crmd")
SETTINGS_READERS = (CRMD, Local("stonithd"))
ALONE, VOTES, SHUTDOWN = "alone", "votes", "shutdown"
STOPPED, HUNG = "corosync does not run on this node", "corosync has stopped delivering messages on this node"
ALONE_AFTER_MS = 1_000
"""The wait of a node without corosync for its return, if corosync's own deadtime is not known."""


class Connection:
    """The parts whose state is valid for one connection to corosync."""

    def __init__(self, ring: Ring, echoes: Echoes, agreement: Agreement) -> None:
        self.ring, self.echoes, self.agreement = ring, echoes, agreement
        self.votes: api.Votes | None = None
        self.wants_votes = False
        self.is_hung = False
        """corosync delivers nothing, and this node has a view of its own."""


class Membership:
    def __init__(self, context: Context, initdead_ms: int) -> None:
        self.context = context
        self.views = Views(context)
        self._initdead_ms = initdead_ms
        self._session = Session(context, wire.GROUP, follows_quorum=True)
        self._endings = Endings(context, self.views)
        self._absent_peer = AbsentPeer(context, self.views)
        self._continuity = Continuity(context, self.views)
        self._claim = LastManClaim(context)
        self._wait_for_all = WaitForAll(context, self.views)
        self._multicaster = Multicaster(context)
        self._prover = ViewProver(context, self.views)
        self._throttle = Throttle(context)
        self._connection: Connection | None = None
        self._unavailable = "not connected to corosync yet"
        self._alone_at: Instant | None = None
        """When this node, which has lost corosync, installs a view of its own."""
        self._votes: dict[str, int] = {}
        """The latest known node list."""
        self._is_reading_votes = False
        self._owes_voting = False
        """The crmd waits for the next reading. corosync announces no change of a vote that leaves quorum as it is."""
        self._shutdown_requests = 0

    def step(self, event: Event, now: Instant) -> list[Effect]:
        context, connection = self.context, self._connection
        paused_ms = now - context.now
        context.begin(now)
        if connection is not None and connection.echoes.is_overdue():
            if paused_ms >= connection.ring.settings.deadtime_ms:
                self.views.on_gap()
                connection.echoes.on_pause()
            if not connection.is_hung:
                connection.agreement.review_doubt()
        self._dispatch(event)
        self._review()
        self._session.flush()
        return context.take()

    def _dispatch(self, event: Event) -> None:
        context = self.context
        if self._session.owns(event):
            for news in self._session.on_event(event):
                self._on_session_event(news)
            return
        match event:
            case Started():
                context.restore(event)
                self._votes = {} if context.state.view is None else context.state.view.votes
                if context.state.evicted:
                    self.views.evict("")
                self._session.connect()
            case Connected(peer) if peer.module not in NO_SUBSCRIBERS:
                if peer not in context.subscribers:
                    context.subscribers.append(peer)
                if peer in SETTINGS_READERS:
                    self._send_settings((peer,))
                if self.views.last_event is not None:
                    context.send(peer, self.views.last_event)
            case Lost(Local() as peer) if peer in context.subscribers:
                context.subscribers.remove(peer)
                self._prover.on_worker_lost(peer)
            case Received(Local() as sender, message):
                self._on_worker_message(sender, message)
            case Received(Client() as client, message):
                self._on_client_request(client, message)
            case Received(sender, message):
                self._ignore(sender, message)
            case Finished(operation) if operation == WITHDRAWAL:
                self._claim.on_confirmed()
            case Finished(operation, outcome) if operation == CANCEL:
                self._wait_for_all.on_finished(outcome)
            case Finished(operation, outcome) if operation == VOTES:
                self._on_votes_read(outcome)
            case _:
                pass  # a timer only causes a review

    def _review(self) -> None:
        connection = self._connection
        if connection is None:
            self._review_without_corosync()
            self._continuity.review_without_corosync()
            self._prover.advance(None)
            return
        if not connection.is_hung and connection.echoes.is_hung():
            connection.is_hung = True
            self.views.evict(HUNG)
            if self.context.state.evicted:
                self.views.install_alone(self._votes, HUNG)
        if connection.is_hung:
            self._deliver_locally()
        else:
            self._claim.review(connection.ring, is_synchronized=self.views.is_synchronized)
            connection.agreement.review()
            if connection.agreement.is_settled and (view := self.views.announced) is not None:
                self._multicaster.advance(view.id, connection.echoes.send)
            elif is_withholding(self.context, connection.ring):
                self._deliver_locally()
        self._continuity.review(connection.ring, is_settled=connection.agreement.is_settled)
        self._absent_peer.review(connection.ring, connection.agreement)
        self._wait_for_all.review(connection.ring)
        self._prover.advance(None if connection.is_hung else connection.echoes)
        connection.echoes.review()
        if connection.wants_votes and not self._is_reading_votes:
            connection.wants_votes, self._is_reading_votes = False, True
            self.context.emit(Execute(VOTES, api.ReadVotes()))

    # corosync --------------------------------------------------------------------------------------------------------

    def _on_votes_read(self, outcome: object) -> None:
        self._is_reading_votes, connection = False, self._connection
        answer = Voting(votes={})
        if connection is not None and isinstance(outcome, api.Votes):
            connection.votes, answer = outcome, operators.voting(connection.ring.settings, outcome)
        if self._owes_voting:
            self._owes_voting = False
            self.context.send(CRMD, answer)

    def _on_session_event(self, news: SessionEvent) -> None:
        match news:
            case api.Attached(process, settings, memo):
                self._continuity.on_attached(memo, settings)
                ring = Ring(process, settings)
                echoes = Echoes(self.context, self._session, ring)
                agreement = Agreement(self.context, ring, echoes, self.views, self._endings, self._initdead_ms)
                self._connection, self._votes = Connection(ring, echoes, agreement), settings.votes()
                self._alone_at = None
                self._send_settings()
            case api.Unavailable(reason) | api.Disconnected(reason):
                self._on_corosync_lost(reason, was_connected=isinstance(news, api.Disconnected))
            case _:
                assert self._connection is not None
                self._on_callback(self._connection, news)

    def _on_callback(self, connection: Connection, news: SessionEvent) -> None:
        match news:
            case api.Delivered(sender, data):
                self._on_delivered(connection, sender, data)
            case api.GroupChanged():
                connection.agreement.on_group(news)
            case api.RingChanged():
                connection.agreement.on_ring(news)
                self._continuity.on_ring(connection.ring)
            case api.QuorumChanged():
                connection.ring.quorum, connection.wants_votes = news, True
            case api.SettingsChanged(settings):
                connection.ring.settings, self._votes, connection.wants_votes = settings, settings.votes(), True
                self._send_settings()
            case api.ShutdownRequested():
                self._answer_shutdown()
            case Missed(sender):
                assert sender != connection.ring.process, "corosync has lost a message of this worker"
                self.views.evict(f"messages from {connection.ring.name_of(sender.node_id)} were lost")

    def _on_delivered(self, connection: Connection, sender: api.Process, data: bytes) -> None:
        is_own = sender == connection.ring.process
        if is_own:
            connection.echoes.on_returned()
            if connection.is_hung:
                connection.is_hung = False
                connection.echoes.on_pause()
        try:
            message = wire.decode(data)
        except wire.WireError as error:
            node = connection.ring.name_of(sender.node_id)
            self._throttle.log(node, "warning", f"ignoring an invalid message from the ccm of {node}: {error}")
            return
        match message:
            case wire.Report():
                connection.agreement.on_report(sender, message)
            case wire.Accept():
                connection.agreement.on_accept(sender, message)
            case wire.Leaving():
                self._endings.on_leaving(message)
            case wire.Cast():
                self._multicaster.on_cast(message, is_own=is_own)

    def _send_settings(self, workers: tuple[Local, ...] = SETTINGS_READERS) -> None:
        for worker in workers:
            if (settings := self._session.settings) is not None and worker in self.context.subscribers:
                self.context.send(worker, layer_settings(settings))

    def _answer_shutdown(self) -> None:
        allow = self.context.state.is_leaving
        if not allow:
            text = (
                "refusing to let corosync stop, because resources may run on this node; stop the cluster manager first"
            )
            self.context.log("warning", text)
        self._shutdown_requests += 1
        self.context.emit(Execute(f"{SHUTDOWN} {self._shutdown_requests}", api.AnswerShutdown(allow)))

    def _on_corosync_lost(self, reason: str, *, was_connected: bool) -> None:
        self._connection, self._unavailable = None, reason
        self._multicaster.on_disconnected()
        if was_connected or self.views.announced is None:
            self.views.evict(STOPPED)
        if self.context.state.evicted and self._alone_at is None:
            settings = self._session.settings
            self._alone_at = self.context.now + (ALONE_AFTER_MS if settings is None else settings.deadtime_ms)

    def _review_without_corosync(self) -> None:
        """Give a node that has lost corosync a view without quorum, so that it stops what the others will take over."""
        if self._alone_at is not None and self.context.now >= self._alone_at:
            self._alone_at = None
            self.views.install_alone(self._votes, STOPPED)
        elif self._alone_at is not None:
            self.context.wake_at(ALONE, self._alone_at)
        self._deliver_locally()

    def _deliver_locally(self) -> None:
        if (view := self.views.announced) is not None:
            self._multicaster.deliver_locally(view.id)

    # This node's workers and clients ---------------------------------------------------------------------------------

    def _on_worker_message(self, sender: Local, message: Message) -> None:
        context = self.context
        match message:
            case Multicast():
                self._multicaster.queue.submit(sender.module, message)
            case Synchronized():
                self.views.on_synchronized(message.view)
            case ViewUsed():
                self.views.on_view_used(message)
            case ConfirmedDown():
                for node in message.nodes:
                    self._on_confirmed_down(node)
            case FencesAbsentPeer():
                self._absent_peer.on_request(message.view)
            case FencingDisabled() if sender == CRMD:
                context.save(needs_proof=False)
            case GoOnWithout() if sender == CRMD and self._connection is not None:
                self._absent_peer.on_peer_fenced(message, self._connection.ring, self._connection.agreement)
            case ChangeNodes():
                context.send(sender, operators.change_nodes(message, self._votes))
            case GetMembership():
                context.send(sender, self._membership())
            case GetVoting() if sender == CRMD and self._connection is not None:
                self._owes_voting = self._connection.wants_votes = True
            case GetVoting():
                context.send(sender, Voting(votes={}))
            case GetViewProof():
                self._prover.on_request(sender, message.since)
            case NothingRuns() if sender == HEARTBEAT:
                context.save(is_leaving=True)
                if self._connection is not None:
                    self._connection.agreement.announce_leaving()
            case ModuleStatus(node=context.node, module="crmd", up=True) if context.state.is_leaving:
                self.views.start_incarnation("its crmd has started again after leaving")
            case NodeStatus() | ModuleStatus() | LinkStatus():
                pass  # this worker follows corosync itself
            case _:
                self._ignore(sender, message)

    def _on_confirmed_down(self, node: str) -> None:
        if node == self.context.node or node not in self._votes:
            self.context.log("warning", f"ignoring the confirmed fencing of {node}: not a configured peer")
        elif self._connection is not None and self._connection.agreement.is_heard(node):
            self.context.log("info", f"fencing of {node} is confirmed, but corosync still reports it as alive")
        else:
            self._endings.on_fenced(node)

    def _on_client_request(self, client: Client, message: Message) -> None:
        context, connection = self.context, self._connection
        match message:
            case GetMembership():
                context.reply(client, self._membership())
            case GetRing() if connection is None:
                context.reply(client, RingStatus(unavailable=self._unavailable))
            case GetRing() if connection is not None:
                connection.wants_votes = True
                is_agreed = self.views.announced is not None
                withheld = connection.agreement.withheld if is_agreed else "the nodes have not agreed on a view yet"
                context.reply(client, operators.ring_status(connection.ring, connection.votes, withheld))
            case GoOnWithout() if connection is None:
                context.reply(client, GoingOn(refused=self._unavailable))
            case GoOnWithout() if connection is not None:
                answer = operators.go_on_without(message, context, connection.ring, self.views, connection.agreement)
                context.reply(client, answer)
            case _:
                self._ignore(client, message)

    def _membership(self) -> MembershipEvent:
        return self.views.last_event or MembershipEvent(event="EVICTED", view=None)

    def _ignore(self, sender: object, message: Message) -> None:
        self._throttle.log("unexpected", "warning", f"ignoring unexpected {type(message).__name__} from {sender}")

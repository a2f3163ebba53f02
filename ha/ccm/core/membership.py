# SPDX-License-Identifier: GPL-2.0-or-later
"""The machine: takes in events, then lets the agreement advance, and keeps the timers."""

from __future__ import annotations

from collections.abc import Callable

from ha.ccm import model
from ha.ccm.core import multicast, tie_breaker
from ha.ccm.core.agreement import Agreement
from ha.ccm.core.connectivity import SETTLED
from ha.ccm.core.context import LOSSES, Context
from ha.ccm.core.enrolment import Enrolment
from ha.ccm.core.flapping import Returns, SharedViews
from ha.ccm.core.forced_quorum import ForcedQuorum
from ha.ccm.core.reporter import Reporter
from ha.ccm.msg import (
    Accept,
    Casts,
    CastsTaken,
    ChangeNodes,
    ConfirmedDown,
    Ended,
    Enrol,
    Enrolled,
    Flush,
    GetMembership,
    GoOnWithout,
    MembershipEvent,
    Multicast,
    NodeList,
    NodesChanged,
    NodesInForce,
    Propose,
    Reach,
    Report,
    Synchronized,
)
from ha.heartbeat.msg import LinkStatus, ModuleStatus, NodeFenced, NodeState, NodeStatus, PingStatus
from ha.machine import (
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
    Reply,
    Send,
    Started,
    Stopping,
    Wall,
)

REPEAT_LIMIT_MS = 1_000
"""However long there is no progress, what was not answered is said again this often; less so in large clusters."""

STUCK_REPEATS = 4
"""When the pause has grown by this factor, news is flooded: one-way links may keep from us who lacks what."""

HEARTBEAT, CRMD = Local("heartbeat"), Local("crmd")

INITDEAD = "initdead"
"""Timer: who has not come by now is not waited for any more by a node that just started."""

PUBLISH = "publish"
"""Timer: news that could wait is told."""

MIN_GATHERING_MS = 10
"""So long, or 2 ms per configured node, news that costs nobody anything is gathered before it is told: when partitions
meet, every node hears every other within a keepalive, and each would tell all of each."""

REVIEW = "review"
"""Timer: what follows from the news that came since the last review is worked out."""

NODES_PER_REVIEW_MS = 8
"""A review is work by the square of the nodes, and each of them has news at the same moment: for so many nodes there is
a millisecond between two reviews. Fewer do not wait."""

NEWS = frozenset({Reach, NodeStatus, ModuleStatus, Accept})
TRAFFIC = frozenset({Multicast, Casts, CastsTaken, LinkStatus})
"""Nothing follows from these for the membership."""

NO_SUBSCRIBERS = frozenset({"heartbeat", "rmd", "apphbd", "logd"})
"""Workers that may link to us and are told no membership."""


class Ccm:
    """See the package's text. `silence_ms`: how long a ccm may say nothing when asked before its node is cut out."""

    def __init__(
        self,
        *,
        node: str,
        node_list: NodeList,
        has_tie_breaker: bool,
        autojoin: bool,
        silence_ms: int,
        initdead_ms: int,
        repeat_ms: int,
    ) -> None:
        self.context = Context(node=node, node_list=node_list, has_tie_breaker=has_tie_breaker)
        self.reporter = Reporter(self.context)
        self.multicaster = multicast.Multicaster(self.context)
        self.agreement = Agreement(self.context, self.reporter, self.multicaster)
        self.enrolment = Enrolment(self.context, self.agreement, autojoin=autojoin)
        self.forced_quorum = ForcedQuorum(self.context, self.enrolment)
        self._silence_ms = silence_ms
        self._initdead_ms = max(initdead_ms, silence_ms)
        self._repeat_ms = repeat_ms
        self._pace_ms = repeat_ms
        self._unsaid = False
        self._is_due = False
        self._awake = False
        self._stopping = False
        self._lives = 0
        self._review_from: Instant = 0
        self._returns = Returns()
        self._shared_views = SharedViews()

    def step(self, event: Event, now: Instant) -> list[Effect]:
        self.context.now = now
        self.context.effects = []
        self._take(event)
        self.multicaster.advance()
        self.agreement.check()
        return self.context.effects

    def _take(self, event: Event) -> None:
        context = self.context
        kind = type(event.message) if isinstance(event, Received) else None
        if REVIEW in context.armed and kind not in NEWS and kind is not LinkStatus:
            self._review()  # all else is judged by what follows from the news so far
            if isinstance(event, Fired) and context.armed.get(event.timer, context.now + 1) > context.now:
                return  # which has taken this timer back
        EVENTS[type(event)](self, event)
        if kind in NEWS and context.now < self._review_from:
            context.arm(REVIEW, self._review_from - context.now)
        elif kind not in TRAFFIC and event != Fired(multicast.TIMER):
            self._review()

    def _review(self) -> None:
        """Everything that may follow from what is known."""
        self.context.disarm(REVIEW)
        if not self._taking_part():
            return
        self._review_from = self.context.now + len(self.context.nodes) // NODES_PER_REVIEW_MS
        before = self.agreement.proposal
        self._let_in_whom_we_need()
        self.agreement.advance()
        while self.enrolment.advance():  # each time something is decided that takes others to go on
            self.agreement.advance()
        self.agreement.doubt()
        if self.context.state.view is not None:
            self._shared_views.record(self.context.state.view)
        if self._hearing_grows():
            # Every node hears every other within moments of boot: that is told in few words, not node by node.
            self._unsaid = True
        elif self._may_gather() and self.context.is_losing_more():
            pass  # that timer or the last loss ends it
        elif self._may_gather() and self.reporter.can_wait():
            self._publish_later()
        else:
            passes_on = self._unsaid or self._is_due or not self.context.in_force
            self._unsaid = False
            if self.reporter.publish(passes_on=passes_on) or self.agreement.progress:
                self._pace_ms = self._repeat_ms
            if self.reporter.can_wait():
                self._publish_later()
        self._is_due = False
        self.agreement.progress = False
        if self.agreement.proposal is not before:
            self._await_acceptance()
        self._tend_timer()

    def _publish_later(self) -> None:
        gathering_ms = max(MIN_GATHERING_MS, 2 * len(self.context.nodes))
        # What others say may have been put off for longer than our own news has to wait.
        self.context.arm(PUBLISH, max(gathering_ms, self.reporter.pause_ms()), at_latest=True)

    # Events -----------------------------------------------------------------------------------------------------------

    def on_started(self, event: Started) -> None:
        self.context.incarnation = event.incarnation
        try:
            self.context.state = model.load(event.persisted)
        except model.StateError as error:
            self.context.note("error", f"cannot use the saved membership state; starting as a new node: {error}")
        if self.context.state.nodes is not None:
            self.context.count_by(self.context.state.nodes)
        self.context.links.ended = dict(self.context.state.ended)
        self.context.save(starts=self.context.state.starts + 1, **self._void())

    def _void(self) -> dict[str, object]:
        """What of the record can hold no longer, as the nodes are others than before: ha.cf was changed, or a list was
        learnt just before the worker died."""
        state = self.context.state
        bound = {member.node for agreed in (state.view, state.promise) if agreed for member in agreed.members}
        void: dict[str, object] = {} if len(self.context.nodes) == 2 else {"last_man": False}
        if not bound <= self.context.links.peers.keys():
            void |= {"view": None, "promise": None, "evicted": True}
        return void

    def on_connected(self, event: Connected) -> None:
        if event.peer == HEARTBEAT:
            # What was under way to the other nodes may be lost.
            self.reporter.said = None
            self.enrolment.tell_heartbeat()
            return
        if event.peer.module in NO_SUBSCRIBERS:
            return
        if event.peer not in self.context.subscribers:
            self.context.subscribers.append(event.peer)
        if self.context.told is not None:
            self.context.effects.append(Send(event.peer, self.context.told))

    def on_lost(self, event: Lost) -> None:
        if isinstance(event.peer, Local) and event.peer in self.context.subscribers:
            self.context.subscribers.remove(event.peer)

    def on_fired(self, event: Fired) -> None:
        self.context.armed.pop(event.timer, None)
        kind, _, node = event.timer.partition("/")
        if node and node not in self.context.links.peers:
            return  # deleted since
        if kind == "silent":
            if self.context.links.hears(node) and self._hears_us(node):
                self.context.note(
                    "warning", f"excluding node {node}: it sends heartbeats, but its ccm does not respond"
                )
                self.context.links.silence(node, "its ccm did not respond")
        elif kind == "held":
            self.context.note("notice", f"node {node} is no longer excluded")
            self.context.links.hold_out(node, "")
        elif event.timer in (PUBLISH, LOSSES):
            self._is_due = True
        elif event.timer == INITDEAD:
            self.agreement.starting = False
        elif event.timer in (tie_breaker.DEADLINE, tie_breaker.RETRY):
            assert self.context.tie_breaker is not None
            self.context.tie_breaker.fired(event.timer)
        elif event.timer == multicast.TIMER:
            self.multicaster.fired()
        elif event.timer != REVIEW and self._taking_part():
            self._repeat()

    def on_stopping(self, event: Stopping) -> None:
        # We cannot know whether the node leaves or this worker alone is replaced. A claim of the two-node rule that is
        # kept wrongly splits the cluster: it stands again if the same heartbeat is still there.
        self._stopping = True
        if self.context.state.complete:
            self.context.save(complete=False, complete_in=self.context.links.peers[self.context.node].generation)

    def on_ignored(self, event: Event) -> None:
        """Wall: nothing here depends on it."""

    def on_finished(self, event: Finished) -> None:
        assert self.context.tie_breaker is not None, "ccm executes nothing else"
        self.context.tie_breaker.finished(event.operation, event.outcome)

    def on_received(self, event: Received) -> None:
        handler = MESSAGES.get(type(event.message))
        if handler is None:
            self.context.note("warning", f"ignoring unexpected {type(event.message).__name__} from {event.sender}")
            return
        handler(self, event.sender, event.message)

    # Messages of this node --------------------------------------------------------------------------------------------

    def on_node_status(self, sender: object, message: NodeStatus) -> None:
        if message.node not in self.context.links.peers:
            self.enrolment.heard(message)
            return
        before = self.context.links.peers[message.node]
        old_state, old_boot, old_generation = before.state, before.boot, before.generation
        life = self.context.life(message.node)
        self.context.links.status(message)
        if message.node == self.context.node:
            self._own_status(message)
            return
        if old_boot and before.boot != old_boot:
            self.context.note("warning", f"node {message.node} has rebooted; its previous incarnation is lost")
        if message.state != old_state:
            grounds = f": {message.evidence}" if message.evidence else ""
            self.context.note("info", f"node {message.node}: {old_state or 'unknown'} => {message.state}{grounds}")
        if message.state == "left" and old_state != "left":  # said again, it may be older than the life we know of
            self.context.end_life(Ended(message.node, life, "left"))
        elif message.state == "dead" and message.more_within_ms:
            self.context.arm(LOSSES, message.more_within_ms)
        elif message.state == "dead":
            self.context.disarm(LOSSES)
        self._watch_flapping(message.node, old_state, is_same_boot=before.boot == old_boot)
        if message.state == "active" and message.generation > old_generation and self.reporter.said is not None:
            self._tell_nodes(message.node)
            self.reporter.tell(message.node, ask=True)
        self._wake()

    def _watch_flapping(self, node: str, old_state: NodeState | None, *, is_same_boot: bool) -> None:
        """Hold a node out that has just come back, if it did so too often of late."""
        state = self.context.links.peers[node].state
        if state == "left" or not is_same_boot:
            self._returns.forget(node)
            self._let_in(node)
        elif (old_state, state) == ("dead", "active"):
            hold_ms = self._returns.returned(node, self.context.now)
            if hold_ms and self._may_hold_out(node):
                self._let_in(node)
                self.context.note("warning", f"node {node} is flapping; excluding it for {hold_ms / 1000:.0f} s")
                self.context.links.hold_out(node, f"excluded for {hold_ms / 1000:.0f} s: it is flapping")
                self.context.arm(f"held/{node}", hold_ms)

    def _may_hold_out(self, node: str) -> bool:
        """Return True if we have quorum without the node, and the node has none without us."""
        view = self.context.state.view
        is_dispensable = view is not None and self.context.in_force and view.quorate and node not in view.names()
        return is_dispensable and not self._has_separate_quorum(node)

    def _has_separate_quorum(self, node: str) -> bool:
        report = self.context.links.peers[node].report
        return report is not None and self._shared_views.has_separate_quorum(report)

    def _let_in(self, node: str) -> None:
        self.context.disarm(f"held/{node}")
        self.context.links.hold_out(node, "")

    def _let_in_whom_we_need(self) -> None:
        """End each hold-out whose condition no longer holds."""
        for node, peer in self.context.links.peers.items():
            if not peer.held or self._may_hold_out(node):
                continue
            if self._has_separate_quorum(node):
                self.context.note("warning", f"admitting node {node} to end a split brain: its partition has quorum")
            else:
                self.context.note("notice", f"admitting node {node}: it is a member, or is needed for quorum")
            self._let_in(node)

    def on_module_status(self, sender: object, message: ModuleStatus) -> None:
        if message.module != "ccm" or message.node == self.context.node or message.node not in self.context.links.peers:
            return
        if message.up and self.reporter.said is not None:
            self.reporter.tell(message.node, ask=True)
        if not message.up:
            self._arm_silence(message.node)

    def on_ping_status(self, sender: object, message: PingStatus) -> None:
        if self.context.tie_breaker is not None:
            self.context.tie_breaker.pinged(message.name, message.up)

    def on_link_status(self, sender: object, message: LinkStatus) -> None:
        """A node is heard by any of its links: heartbeat sums them up in NodeStatus."""

    def on_confirmed_down(self, sender: object, message: ConfirmedDown) -> None:
        for node in message.nodes:
            if node in self.context.node_list.deleted:
                continue  # it was given up, and then confirmed
            if node not in self.context.links.peers or node == self.context.node:
                self.context.note("warning", f"ignoring the confirmed fencing of {node}: not a configured peer")
            elif self.context.links.peers[node].active:
                self.context.note("info", f"fencing of {node} is confirmed, but heartbeat still reports it as alive")
                self.context.effects.append(Send(HEARTBEAT, NodeFenced(node=node)))
            else:
                self.context.end_life(Ended(node, self.context.life(node), "fenced"))

    def on_go_on_without(self, sender: object, message: GoOnWithout) -> None:
        """From an operator, or from a member that was told by one."""
        if isinstance(sender, Client):
            self.context.effects.append(Reply(sender, self.forced_quorum.go_on_without(message)))
        elif self._peer(sender) is not None and self._taking_part():
            self.forced_quorum.go_on_without(message)

    def on_synchronized(self, sender: object, message: Synchronized) -> None:
        if isinstance(sender, Local):
            self.context.synchronized = message.view
            base = self.context.state.base
            if self.context.tie_breaker is not None and base is not None and base.id == message.view:
                self.context.save(synchronized=message.view)
        else:
            self.context.note("warning", f"ignoring a report on the CIB from {sender}, which is not the cib")

    def on_get_membership(self, sender: object, message: GetMembership) -> None:
        answer = self.context.told or MembershipEvent(event="EVICTED", view=None)
        if isinstance(sender, Client):
            self.context.effects.append(Reply(sender, answer))
        elif isinstance(sender, Local):
            self.context.effects.append(Send(sender, answer))

    # Messages of other nodes ------------------------------------------------------------------------------------------

    def on_reach(self, sender: object, message: Reach) -> None:
        peer = self._peer(sender)
        if peer is None:
            return
        if message.reports[0].node != peer:
            self.context.note("warning", f"ignoring a report that {peer} sent as {message.reports[0].node}")
            return
        self._alive(peer)
        if message.reports[0].node_list < self.context.node_list.version:
            self._tell_nodes(peer)
        for report in message.reports:
            if report.node == self.context.node:
                self._catch_up(report)
            elif report.node in self.context.links.peers:
                self.context.links.take(report, direct=report.node == peer)
        if self.context.links.ended != self.context.state.ended:
            self.context.save(ended=dict(self.context.links.ended))
        for ended in message.ended:
            self._heard_of_end(ended)
        if message.ask and self.reporter.said is not None:
            self.reporter.tell(peer)

    def on_propose(self, sender: object, message: Propose) -> None:
        peer = self._peer(sender)
        if peer is None:
            return
        self._alive(peer)
        names = [member.node for member in message.members]
        are_nodes = message.node_list != self.context.node_list.version or set(names) <= set(self.context.links.peers)
        if peer not in names or len(set(names)) != len(names) or not are_nodes:
            self.context.note("warning", f"ignoring an invalid view that {peer} proposes: {', '.join(names)}")
            return
        if self.agreement.is_promised(message.id) and self._taking_part():
            self.agreement.send_acceptance(peer, message.id)
            return
        self.agreement.pending[peer] = message
        if self.reporter.said is not None and not (self._taking_part() and self.agreement.acceptable(peer, message)):
            self.reporter.tell(peer)

    def on_accept(self, sender: object, message: Accept) -> None:
        peer = self._peer(sender)
        if peer is None:
            return
        self._alive(peer)
        if self.agreement.proposal is not None and self.agreement.proposal.agreed.id == message.id:
            self.agreement.proposal.accepted[peer] = message.delivered
            self.context.links.promised(peer, message.id)

    # Multicast --------------------------------------------------------------------------------------------------------

    def on_multicast(self, sender: object, message: Multicast) -> None:
        if isinstance(sender, Local):
            self.multicaster.submit(sender.module, message)
        else:
            self.context.note("warning", f"ignoring a multicast from {sender}: not a worker of this node")

    def on_casts(self, sender: object, message: Casts) -> None:
        if (peer := self._peer(sender)) is not None:
            self.multicaster.received(peer, message)

    def on_casts_taken(self, sender: object, message: CastsTaken) -> None:
        if (peer := self._peer(sender)) is not None:
            self.multicaster.taken(peer, message)

    def on_flush(self, sender: object, message: Flush) -> None:
        peer = self._peer(sender)
        if peer is not None and self.agreement.is_promised(message.id) and self._taking_part():
            self.multicaster.flush(message.casts)
            self.agreement.send_acceptance(peer, message.id)

    # The nodes themselves ---------------------------------------------------------------------------------------------

    def _tell_nodes(self, node: str) -> None:
        if self.context.node_list.version:
            self.context.effects.append(Send(Remote(node, "ccm"), NodesInForce(nodes=self.context.node_list)))

    def on_change_nodes(self, sender: object, message: ChangeNodes) -> None:
        if sender == CRMD or (isinstance(sender, Remote) and self._peer(sender) is not None):
            assert isinstance(sender, (Local, Remote))
            self.enrolment.ask(sender, message)
        else:
            self.context.note("warning", f"ignoring a change of the node list from {sender}: not permitted")

    def on_nodes_changed(self, sender: object, message: NodesChanged) -> None:
        """The coordinator answers what we passed on."""
        if self._peer(sender) is not None and CRMD in self.context.subscribers:
            self.context.effects.append(Send(CRMD, message))

    def on_enrol(self, sender: object, message: Enrol) -> None:
        peer = self._peer(sender)
        if peer is None:
            return
        self._alive(peer)
        taken = self._taking_part() and self.enrolment.offered(peer, message.change)
        if not taken and self.reporter.said is not None:
            self.reporter.tell(peer)

    def on_enrolled(self, sender: object, message: Enrolled) -> None:
        peer = self._peer(sender)
        if peer is not None:
            self._alive(peer)
            self.enrolment.enrolled(peer, message)

    def on_nodes_in_force(self, sender: object, message: NodesInForce) -> None:
        """Also from nodes that we do not know yet."""
        if isinstance(sender, Remote) and sender.module == "ccm" and sender.node != self.context.node:
            self.enrolment.learn(sender.node, message.nodes)

    # Lives ------------------------------------------------------------------------------------------------------------

    def _own_status(self, message: NodeStatus) -> None:
        if message.returned_in not in (0, self.context.state.returned_in):
            self.context.save(returned_in=message.returned_in, life="", view=None, evicted=False)
            self._become_reborn(message.boot_id, "it had left the cluster")
        booted = not self._lives and message.boot_id != self.context.state.boot
        if booted or not self.context.state.life:
            self._become_reborn(message.boot_id, "the node has booted" if self.context.state.life else "first start")
        elif self.context.state.complete_in:
            self.context.save(complete=message.generation == self.context.state.complete_in, complete_in=0)
        self._lives = max(self._lives, 1)
        self._wake()

    def _wake(self) -> None:
        """Decide nothing before heartbeat has said of every node where it stands, or that it does not know yet.

        Of members of a view that we held before a restart we wait to know.
        """
        if self._awake or not self._lives:
            return
        held = () if self.context.state.view is None else self.context.state.view.names()
        for node, peer in self.context.links.peers.items():
            if peer.state is None or (node in held and node != self.context.node and peer.state not in SETTLED):
                return
        self._awake = True
        if self.context.state.evicted:
            self.context.tell_evicted()
        self.context.arm(INITDEAD, self._initdead_ms)

    def _catch_up(self, report: Report) -> None:
        """Others have later reports of us than we can have given: our durable record was lost."""
        if report.incarnation != self.context.incarnation and report.starts >= self.context.state.starts:
            self.context.save(starts=report.starts + 1)

    def _heard_of_end(self, ended: Ended) -> None:
        if ended.node == self.context.node:
            if ended.life == self.context.state.life:
                self._become_reborn(self.context.state.boot, f"other nodes report it as {ended.how}")
        elif ended.node in self.context.links.peers and ended.life and ended.life == self.context.life(ended.node):
            self.context.end_life(ended)

    def _become_reborn(self, boot: str, reason: str) -> None:
        """A new life: nothing of the former one may be taken up, but no instance may be used again either."""
        self._lives += 1
        self.context.note("info", f"this node starts a new incarnation: {reason}")
        state = self.context.state
        held = self.context.told is not None or (state.view is not None and boot == state.boot)
        self.agreement.forget()
        if self.context.tie_breaker is not None:
            self.context.tie_breaker.forget()
        self.context.links.ended.clear()
        life = f"{self.context.incarnation}.{self._lives}"
        evicted = held or (self.context.state.evicted and boot == self.context.state.boot)
        self.context.save(life=life, boot=boot, view=None, promise=None, base=None, ended={},
                          complete=False, complete_in=0, evicted=evicted)  # fmt: skip
        if held:
            self.context.tell_evicted()

    # Timers -----------------------------------------------------------------------------------------------------------

    def _repeat(self) -> None:
        """There is no rest yet: ask everybody, and repeat the proposal to who has not accepted."""
        self.reporter.refresh()
        self.enrolment.put_again()
        if self._unsaid:
            self._unsaid = False
            if self.reporter.publish(passes_on=True):
                return
        is_stuck = self._pace_ms >= STUCK_REPEATS * self._repeat_ms
        self._pace_ms = min(2 * self._pace_ms, max(REPEAT_LIMIT_MS, STUCK_REPEATS * self._repeat_ms))
        if self.context.settled():
            for node in self._silent():
                self.reporter.tell(node, ask=True)
            return
        self.reporter.ask_everyone(floods=is_stuck)
        for node in self.context.links.heard():
            if node != self.context.node:
                self._arm_silence(node)
        self.agreement.send_proposal()
        self._await_acceptance()

    def _tend_timer(self) -> None:
        settled = self.context.settled()
        if self.context.is_losing_more() or (settled and not self._silent() and not self.enrolment.awaited()):
            self.context.disarm("repeat")
        else:
            self.context.arm("repeat", self._pace_ms)
        state = self.context.state
        whole = state.view is not None and len(state.view.members) == len(self.context.nodes)
        synchronized = state.view is not None and state.view.id == self.context.synchronized
        if settled and whole and synchronized and not state.complete:
            self.context.save(complete=True)
        if synchronized and self._is_alone_of_two() and not state.last_man:
            self.context.save(last_man=True)

    def _is_alone_of_two(self) -> bool:
        view = self.context.state.view
        return view is not None and view.quorate and len(view.members) == 1 and len(self.context.nodes) == 2

    def _hearing_grows(self) -> bool:
        """Whether we just started, have said that we are here, and will soon hear more."""
        if self.reporter.said is None or not self.agreement.booting():
            return False
        return any(peer.state not in SETTLED for peer in self.context.links.peers.values())

    def _may_gather(self) -> bool:
        """Whether news may wait a little: in a view, and when nothing was put off before."""
        return self.context.in_force and not (self._is_due or self._unsaid or self.agreement.progress)

    def _await_acceptance(self) -> None:
        for node in self.agreement.awaited():
            self._arm_silence(node)

    def _arm_silence(self, node: str) -> None:
        if self._hears_us(node):
            known = self.context.links.peers[node].report is not None
            self.context.arm(f"silent/{node}", self._silence_ms if known else self._initdead_ms)

    def _alive(self, node: str) -> None:
        """The node's ccm has spoken."""
        self.context.disarm(f"silent/{node}")
        if self.context.links.peers[node].silent:
            self.context.note("notice", f"node {node}: its ccm responds again")
            self.context.links.silence(node, "")

    # Small questions --------------------------------------------------------------------------------------------------

    def _peer(self, sender: object) -> str | None:
        """The other configured node that a message is from; None when it is for nobody here."""
        if isinstance(sender, Remote) and sender.module == "ccm" and sender.node in self.context.links.peers:
            return sender.node if sender.node != self.context.node else None
        if isinstance(sender, Remote) and sender.node in (*self.enrolment.strangers, *self.context.node_list.deleted):
            return None  # it waits to be taken in, or does not know yet that it is deleted
        if not isinstance(sender, Remote) or sender.node != self.context.node:
            self.context.note("warning", f"ignoring a message from {sender}: not a ccm of this cluster")
        return None

    def _taking_part(self) -> bool:
        """Whether we know enough to decide, and are not about to end."""
        return self._awake and not self._stopping

    def _hears_us(self, node: str) -> bool:
        """Whether the node could answer us, as far as we know."""
        report = self.context.links.peers[node].report
        return report is None or self.context.node in report.hears

    def _silent(self) -> list[str]:
        """Nodes that are there, but whose ccm has not answered."""
        return [node for node, peer in self.context.links.peers.items() if peer.active and peer.silent]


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
"""An event that is not here is a broken invariant."""

MESSAGES: dict[type[Message], Callable[..., None]] = {
    NodeStatus: Ccm.on_node_status,
    ModuleStatus: Ccm.on_module_status,
    LinkStatus: Ccm.on_link_status,
    PingStatus: Ccm.on_ping_status,
    ConfirmedDown: Ccm.on_confirmed_down,
    Synchronized: Ccm.on_synchronized,
    GetMembership: Ccm.on_get_membership,
    GoOnWithout: Ccm.on_go_on_without,
    Reach: Ccm.on_reach,
    Propose: Ccm.on_propose,
    Accept: Ccm.on_accept,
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

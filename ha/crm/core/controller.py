# SPDX-License-Identifier: GPL-2.0-or-later
"""The crmd's Machine. It passes each event to the member's parts, to the DC's, or to both in a fixed order."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from msgspec.structs import replace

from ha.attrd.msg import Updated
from ha.ccm.msg import ArbiterChoice, LayerSettings, MembershipEvent, NodesChanged, View, ViewProof, Voting
from ha.cib.msg import Answer, Changed, ChangeRefused, Leading, Waiting, Written
from ha.crm import msg
from ha.crm.core.dc.dc import TIMERS as DC_TIMERS
from ha.crm.core.dc.dc import Dc
from ha.crm.core.dc.triggers import Demand
from ha.crm.core.member.confirmations import FencingOutcome
from ha.crm.core.member.context import Settings
from ha.crm.core.member.engines import ENGINES
from ha.crm.core.member.member import Member
from ha.crm.core.member.request_router import Call, Request
from ha.crm.core.member.role_changes import DcLost, Deposed, Elected, Following, RoleChange
from ha.crm.core.member.shutdown import QUERY_ID
from ha.heartbeat.msg import LinkStatus, ModuleStatus, Nodes, NodeStatus
from ha.lib.log_events import DcElected, NodeFenced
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
from ha.lrm.msg import (
    Account,
    AgentChanged,
    Cancelled,
    CheckTrialsEnded,
    DrillEnded,
    Forgotten,
    History,
    Metadata,
    OperationResult,
)
from ha.pe.msg import Scheduled
from ha.remote.msg import RemoteHistories, SessionBegun
from ha.rmd.msg import LeaseKept, LeaveCluster, ResetNode, WatchdogArmed, Workers
from ha.stonith.msg import (
    Fenced,
    OwnFencingMethod,
    ResetYourself,
    SbdStatus,
    SelfFencingOption,
    WithdrawalStored,
    shown_device,
)
from ha.te.msg import GuestFenced, MaintenanceChanged, RequestAction, TransitionDone

BUSY_ACTIONS = 16
"""With this many pending actions, a crmd holds its messages back to fill batches."""
MAX_HOLD_MS = 250
"""How long a member holds them. The DC holds them for 1 ms per pending action, up to this limit."""


class Controller:
    def __init__(self, settings: Settings) -> None:
        self.member = Member(settings, self._on_role_change)
        self.dc: Dc | None = None
        """Created when this node wins the election, and dropped when it loses the role."""
        self._context = self.member.context
        self._is_exiting = False
        self._panics = False
        """fence-reaction is panic. stonithd reports that, because only the DC reads the configuration."""

    def step(self, event: Event, now: Instant) -> list[Effect]:
        assert now >= self._context.now, "time went back"
        self._context.begin(now)
        if self._is_exiting:
            return []
        if not self.member.fsm.has_terminated or isinstance(event, Received | Connected | Lost):
            self._on_event(event)
        self._terminate_if_left()
        self._handle_own_messages()
        self._finish_step()
        self._handle_own_messages()  # finishing may have sent an action to this node
        self._context.batches.finish_step(self._hold_ms())
        return self._context.take()

    def _hold_ms(self) -> int:
        """Return how long messages may wait for a batch. They never wait while a recovery may be beginning.

        A member waits only while it or the DC has a backlog. The DC may keep a node idle, so it waits less.
        """
        member, view = self.member, self.member.membership.view
        if self.dc is None:
            pending = member.executor.pending_count + member.reports.unacknowledged_count
        else:
            pending = len(self.dc.actions.by_key)
        if pending < BUSY_ACTIONS or self._is_exiting or member.fsm.has_terminated:
            return 0
        if view is None or not view.quorate or member.membership.is_in_doubt:
            return 0
        return MAX_HOLD_MS if self.dc is None else min(pending, MAX_HOLD_MS)

    def _handle_own_messages(self) -> None:
        while (message := self._context.take_own_message()) is not None:
            self._on_peer_message(self._context.node, message)
            self._terminate_if_left()
            self._finish_step()

    def _finish_step(self) -> None:
        if not (self._is_exiting or self.member.fsm.has_terminated):
            self.member.finish_step()
        if self.dc is not None and self.member.role.is_dc:
            self.dc.finish_step()

    # Dispatch --------------------------------------------------------------------------------------------------------

    def _on_event(self, event: Event) -> None:
        if isinstance(event, Received):
            self._on_message(event)
        elif isinstance(event, Fired):
            self._on_timer(event.timer)
        elif isinstance(event, Connected):
            self._on_linked(event.peer.module)
        elif isinstance(event, Lost):
            self._on_unlinked(event.peer)
        elif isinstance(event, Started):
            self._context.on_started(event.incarnation)
            self.member.cold_start.on_started(event.persisted)
            self.member.start_state.on_started(event.persisted)
        elif isinstance(event, Finished):
            self.member.node_reports.on_disks_read(event.outcome)
        elif isinstance(event, Wall):
            self._context.on_wall_clock(event.offset_ms)
        else:
            assert isinstance(event, Stopping), f"unexpected {event!r}"
            self._drop_dc("crmd is exiting")  # resources keep running
            self.member.election.resign()
            self._is_exiting = True

    def _on_message(self, event: Received) -> None:
        sender, message = event.sender, event.message
        if isinstance(sender, Remote):
            assert sender.module == "crmd", f"{sender.module} of another node sent a message to crmd"
            self._on_peer_message(sender.node, message)
        elif isinstance(sender, Client):
            self._on_program_message(sender, message)
        else:
            assert isinstance(sender, Local), f"the crmd has no network medium: {sender}"
            self._on_worker_message(sender.module, message)

    def _on_worker_message(self, worker: str, message: Message) -> None:
        if worker in ("connectd", "lrmd") and isinstance(message, msg.GetState | msg.Cleanup | msg.FailResource):
            self._serve(self.member.router.on_request(Local(worker), message))
            return
        key = (worker, type(message))
        is_known = key in _WORKER_TO_MEMBER or key in _WORKER_TO_DC or key in _WORKER_TO_BOTH
        assert is_known, f"protocol error: {type(message).__name__} from {worker}"
        if self.member.fsm.has_terminated and worker != "rmd":
            return
        if key in _WORKER_TO_MEMBER:
            _WORKER_TO_MEMBER[key](self.member, message)
        elif key in _WORKER_TO_BOTH:
            _WORKER_TO_BOTH[key](self, message)
        elif self.dc is not None:
            _WORKER_TO_DC[key](self.dc, message)

    def _on_peer_message(self, node: str, message: Message) -> None:
        member, kind = self.member, type(message)
        if node != self._context.node and node not in member.membership.nodes:
            self._context.log("warning", f"dropped {kind.__name__} from unknown node {node}")
            return
        if member.fsm.has_terminated:
            return
        if node != self._context.node:
            member.membership.on_peer_up(node)
        if isinstance(message, msg.JoinOffer | msg.JoinRequest):
            self._context.batches.set_reader(node, message.reads_batches)
            member.set_knows_remote_nodes(node, message.knows_remote_nodes)
        if isinstance(message, msg.Batch):
            for each in message.messages:
                self._on_peer_message(node, each)
                self._terminate_if_left()
        elif isinstance(message, msg.Ping):
            if self.dc is None or node not in self.dc.results.held_nodes():
                self._context.send_to_peer(node, msg.Pong(serial=message.serial))
        elif isinstance(message, msg.Pong):
            member.reports.on_pong(message)
            if self.dc is not None:
                self.dc.courier.on_pong(node, message)
        elif isinstance(message, msg.Relay):
            self._serve(member.router.on_relay(node, message))
        elif kind in _PEER_TO_MEMBER:
            _PEER_TO_MEMBER[kind](member, node, message)
        elif kind not in _PEER_TO_DC:
            self._context.log("warning", f"dropped unexpected message {kind.__name__} from {node}")
        elif self.dc is not None:
            _PEER_TO_DC[kind](self.dc, node, message)

    def _on_program_message(self, client: Client, message: Message) -> None:
        """Serve a program of root, hacluster or group haclient. The shell has applied `ha.ipc.restricted_requests`."""
        if isinstance(message, Request):
            self._serve(self.member.router.on_request(client, message))
        else:
            self._context.log("warning", f"dropped unexpected message {type(message).__name__} from {client.program}")

    def _on_timer(self, timer: str) -> None:
        owner = timer.partition("/")[0]
        assert owner in _MEMBER_TIMERS or owner in DC_TIMERS, f"a timer that nobody armed: {timer}"
        if owner in _MEMBER_TIMERS:
            _MEMBER_TIMERS[owner](self.member, timer)
        elif self.dc is not None:
            self.dc.on_timer(timer)

    def _on_linked(self, worker: str) -> None:
        self._context.on_linked(worker)
        if self.member.fsm.has_terminated:
            self.member.shutdown.announce_to(worker)
            return
        if self.dc is not None:
            self.dc.on_linked(worker)
        self.member.on_linked(worker)

    def _on_unlinked(self, peer: Local | Client) -> None:
        self.member.router.on_client_closed(peer)
        if isinstance(peer, Client):
            return
        self._context.on_unlinked(peer.module)
        self.member.lease.on_unlinked(peer.module)
        self.member.node_reports.on_unlinked(peer.module)
        self.member.drills.on_unlinked(peer.module)
        self.member.check_trials.on_unlinked(peer.module)
        if self.dc is not None:
            self.dc.on_unlinked(peer.module)
        if peer.module in ENGINES:
            self.member.engines.start()

    # The DC role -----------------------------------------------------------------------------------------------------

    def _on_role_change(self, change: RoleChange) -> None:
        if isinstance(change, Elected | Following):
            self.member.shutdown.drop_permission()
            self.member.membership.last_dc = self.member.role.dc_node
        if isinstance(change, Elected):
            self._on_elected()
        elif isinstance(change, Deposed):
            self._drop_dc(change.reason)
        elif isinstance(change, Following):
            assert self.dc is None, "a follower has the state of a DC"
            self.member.follow(change.dc)
            self.member.alerts.on_dc_chosen(change.dc)
        elif isinstance(change, DcLost):
            self._context.log("notice", f"no DC: {change.reason}")
            self.member.fsm.become("S_PENDING", change.reason)
        else:
            assert self.dc is not None, "only the DC lets members join"
            self.dc.on_join_request(change.node, change.request)

    def _on_elected(self) -> None:
        view = self.member.membership.required_view().id.instance
        self.member.fsm.become("S_INTEGRATION", f"DC of view {view}", DcElected(view))
        if self.dc is None:
            self.dc = Dc(self.member)
        self.dc.on_elected()
        self.member.engines.start()
        self.member.reports.on_new_dc()
        self.member.alerts.on_dc_chosen(self._context.node)

    def _drop_dc(self, reason: str) -> None:
        if self.dc is not None:
            self._context.log("notice", f"no longer the DC: {reason}")
            self._context.batches.discard_actions()
            self.dc.close(reason)
            self.dc = None
            self.member.engines.stop()

    def _terminate_if_left(self) -> None:
        member = self.member
        if member.shutdown.has_left and not member.fsm.has_terminated:
            self._drop_dc(member.shutdown.reason)
            member.election.resign()
            member.fsm.become("S_STOPPING", member.shutdown.reason)
            member.fsm.become("S_TERMINATE", member.shutdown.reason)

    # Events that concern both the member and the DC ------------------------------------------------------------------

    def _on_membership_event(self, event: MembershipEvent) -> None:
        member, membership = self.member, self.member.membership
        if event.event == "NOT_PRIMARY" or event.view is None or event.view.id != membership.view_id:
            self._context.batches.discard_actions()
        if event.event == "NOT_PRIMARY":
            membership.on_doubt()
            member.timeline.on_doubt()
            return
        membership.on_agreement()
        if event.view is None:
            self._on_eviction(event.event)
        elif event.view.id != membership.view_id:
            self._on_new_view(event.view)
        elif event.view.quorate != membership.required_view().quorate:
            membership.on_quorum_change(event.view)
            member.lease.on_quorum_change()
            if self.dc is not None:
                self.dc.on_quorum_change()
        member.timeline.on_agreement()

    def _on_new_view(self, view: View) -> None:
        """Enter a view.

        The timeline comes first, because it notes what the lost nodes ran before any part drops that. The election
        comes last, because a node that is alone wins at once, and must by then have forgotten the old view.
        """
        member, dc = self.member, self.dc
        if lost := [node for node in view.lost if node not in view.left]:
            member.timeline.on_nodes_lost(lost, view)
        stayed = member.membership.on_new_view(view, voters=dc.joins.joiners if dc is not None else None)
        if dc is not None:
            dc.on_new_view(view, stayed)
        member.losses.on_view(view, self._context.now)
        member.cold_start.on_view(view)
        member.executor.on_new_view()
        member.lease.on_new_view()
        member.shutdown.on_new_view()
        member.standby_writes.on_new_view()
        restarted = member.confirmations.on_view(view, has_new_members=stayed != set(view.names()))
        if dc is not None:
            dc.fencing.on_new_view(view, restarted)
        member.confirmations.resend_after_view()
        member.timeline.on_view(view)
        if self._context.node not in view.names():
            self._on_eviction("not a member")
            return
        if dc is not None and (reason := dc.hurry_recovery(has_lost_nodes=bool(lost))):
            self._drop_dc(reason)
        member.election.on_new_view()

    def _on_eviction(self, reason: str) -> None:
        self._drop_dc(reason)
        self.member.membership.on_eviction()
        self.member.election.on_new_view()
        if self.member.fsm.state != "S_STARTING":
            self.member.fsm.become("S_PENDING", f"no view: {reason}")

    def _on_fencing_result(self, result: Fenced) -> None:
        """Handle a result of stonithd, whoever requested it.

        A fenced node is first marked as down in the status. Then ccm may leave it out of the quorum count, and only
        then does tengine continue with the actions that were waiting.
        """
        member, node = self.member, result.target
        is_cluster_node = node in member.membership.nodes
        if not is_cluster_node and self.dc is not None and not self.dc.cib.is_ready:
            self.dc.held_fencing_results.append(result)
            return
        member.alerts.on_fencing_result(result, member.role.dc_node)
        outcome, device = member.confirmations.outcome_of(result), shown_device(result.device)
        if self.dc is not None and (remote_node := self.dc.remote_nodes.name_of(node)):
            node = remote_node
            if outcome is FencingOutcome.DOWN and not self.dc.remote_nodes.is_fencing_current(node, result):
                outcome = FencingOutcome.REJOINED
        if outcome is FencingOutcome.SELF_SURVIVED:
            self._on_own_fencing(device)
            return
        if outcome is FencingOutcome.REJOINED:
            self._context.log("notice", f"{node} was fenced, and rejoined before the result arrived")
        elif outcome is FencingOutcome.DOWN:
            how = result.action + (f" by {device}" if result.device else "")
            member.timeline.on_status(self.dc.status.copy.nodes if self.dc is not None else {}, fenced=node)
            member.timeline.on_fenced(node, f"fenced {node} ({how}) in {result.exec_ms} ms")
            self._context.log("notice", f"{node} is fenced ({how})", NodeFenced(node))
            if self.dc is not None:
                self.dc.on_fenced(node)
            if is_cluster_node:
                member.confirmations.confirm(node)
        if self.dc is not None:
            self.dc.fencing.on_result(result, outcome)

    def _on_own_fencing(self, device: str) -> None:
        """Follow fence-reaction. The device has cut only the storage, or has hit another machine."""
        text = f"this node was fenced by {device or 'another node'} but is still running"
        self._context.log("critical", f"{text}; {'resetting it' if self._panics else 'leaving the cluster'}")
        if self._panics:
            self._context.send_to_worker("rmd", ResetNode(reason=f"{text}, and fence-reaction is panic", panics=True))
        self.member.shutdown.leave("the other nodes treat this node as fenced", is_clean=False)

    def _on_cib_answer(self, answer: Answer) -> None:
        if answer.request_id == QUERY_ID:
            self.member.shutdown.on_configuration(answer)
        elif self.dc is not None:
            self.dc.on_cib_answer(answer)
            held, self.dc.held_fencing_results = self.dc.held_fencing_results, []
            for result in held:
                self._on_fencing_result(result)

    def _on_cib_change(self, message: Changed) -> None:
        self.member.subscription.on_changed(message)
        if self.dc is not None:
            self.dc.follower.on_changed(message)

    def _on_written(self, message: Written) -> None:
        self.member.standby_writes.on_written(message)
        if self.dc is not None:
            self.dc.follower.on_written(message)

    def _on_attribute_updated(self, message: Updated) -> None:
        self.member.start_state.on_updated(message)
        self.member.shutdown.on_updated(message)
        if self.dc is not None:
            self.dc.fail_counts.on_updated(message)

    def _on_history(self, history: History) -> None:
        self.member.on_history(history, is_transition_running=self.dc is not None and self.dc.dispatcher.is_busy)

    def _on_node_list_change(self, message: NodesChanged) -> None:
        if self.member.node_list.on_ccm_answer(message) and self.dc is not None:
            self.dc.node_requests.complete_deletions()

    def _on_sbd_status(self, message: SbdStatus) -> None:
        if self.member.sbd.on_status(message) and self.dc is not None:
            self.dc.triggers.request_run("a node has reported whether sbd runs there")

    def _on_self_fencing_option(self, message: SelfFencingOption) -> None:
        self._panics = message.panics
        self.member.lease.on_option(message)
        if self.member.lease.set_used_in_cluster(message) and self.dc is not None:
            self.dc.on_configuration_change()

    # Requests of programs --------------------------------------------------------------------------------------------

    def _serve(self, call: Call | None) -> None:
        """Answer a call that the router has left to this crmd."""
        if call is None:
            return
        router, request = self.member.router, call.request
        if isinstance(request, msg.GetState) and request.with_report:
            self.member.node_reports.collect(
                lambda report: router.answer(call, replace(self.state(request.request_id), report=report)),
                with_links=request.with_links,
                with_disks=request.with_disks,
                with_votes=request.with_votes,
            )
        elif isinstance(request, msg.GetState):
            router.answer(call, self.state(request.request_id))
        elif isinstance(request, msg.FollowTrial):
            router.answer(call, self.member.trials.follow(request))
        elif isinstance(request, msg.TryChecks):
            self.member.check_trials.begin(call, request)
        elif isinstance(request, msg.FollowDrill):
            router.answer(call, self.member.drills.follow(request))
        elif isinstance(request, msg.WatchTimeline):
            router.answer(call, msg.Timeline(request_id=request.request_id, phases=list(self.member.timeline.phases)))
        else:
            assert self.dc is not None, "the router sends other requests to the DC"
            if (done := self.dc.serve(call)) is not None:
                router.answer(call, done)

    def state(self, request_id: str = "") -> msg.State:
        """Return the state that crmadmin and `ha status` show."""
        member, dc, now = self.member, self.dc, self._context.now
        return msg.State(
            request_id=request_id,
            node=self._context.node,
            fsm=member.fsm.state,
            dc=member.role.dc_node,
            # A fail count that attrd is still clearing causes another run, which may start the resource.
            idle=dc is not None and dc.is_idle and not dc.fail_counts.delays_scheduling,
            transition_id=member.transitions.latest,
            version=member.subscription.version,
            waits=dc.waits.describe(now) if dc is not None and dc.cib.is_ready else (),
            restart_loops=dc.restarts.loops(now) if dc is not None else (),
            is_backing_off=dc is not None and dc.triggers.demand is Demand.BACKING_OFF,
            view=member.membership.view_id,
            running=dc.waits.running(now) if dc is not None else (),
            stalls=dc.stalls.describe() if dc is not None and member.role.is_dc else member.stalls(),
            is_survivor=member.membership.view is not None and member.membership.view.is_survivor,
            is_fencing_peer=dc is not None and dc.fencing.is_fencing_peer,
            peer_failure=dc.fencing.peer_failure if dc is not None else "",
            startup=dc.startup.describe() if dc is not None else member.startup(),
            first_version=dc.startup.first_version if dc is not None else None,
        )


_WORKER_TO_MEMBER: dict[tuple[str, type], Callable[[Member, Any], None]] = {
    ("heartbeat", ModuleStatus): Member.on_peer_status,
    ("heartbeat", NodeStatus): lambda member, m: None,  # heartbeat sends these two to every worker
    ("heartbeat", LinkStatus): lambda member, m: None,
    ("ccm", LayerSettings): lambda member, m: member.context.on_layer_settings(m),
    ("ccm", Voting): lambda member, m: member.node_reports.on_listing("ccm", m),
    ("ccm", ViewProof): Member.on_view_proof,
    ("cib", ChangeRefused): lambda member, m: member.monitor_excuse.on_change_refused(),
    ("lrmd", OperationResult): lambda member, m: member.on_result(m),
    ("lrmd", Cancelled): lambda member, m: member.executor.on_request_done(m.user_data),
    ("lrmd", Forgotten): lambda member, m: member.executor.on_forgotten(m),
    ("lrmd", DrillEnded): lambda member, m: member.drills.on_ended(m),
    ("lrmd", Metadata): lambda member, m: member.metadata.on_metadata(m),
    ("lrmd", CheckTrialsEnded): lambda member, m: member.check_trials.on_ended(m),
    ("lrmd", AgentChanged): lambda member, m: member.metadata.on_agent_changed(m),
    **dict.fromkeys(
        [("connectd", kind) for kind in (SessionBegun, OperationResult, Cancelled, Forgotten)],
        lambda member, m: member.remote_sessions.on_message(m),
    ),
    ("lrmd", Account): lambda member, m: member.node_reports.on_account("lrmd", m),
    ("connectd", Account): lambda member, m: member.node_reports.on_account("connectd", m),
    ("rmd", Workers): lambda member, m: member.node_reports.on_listing("rmd", m),
    ("heartbeat", Nodes): Member.on_nodes,
    ("connectd", RemoteHistories): lambda member, m: member.join.on_remote_histories(m),
    ("stonithd", ResetYourself): lambda member, m: member.lease.reset_node(m.reason),
    ("stonithd", OwnFencingMethod): lambda member, m: member.own_fencing.on_method(m),
    ("stonithd", WithdrawalStored): lambda member, m: member.lease.on_withdrawal_stored(m),
    ("rmd", WatchdogArmed): Member.on_watchdog,
    ("rmd", LeaseKept): lambda member, m: member.lease.on_stored(),
    ("rmd", LeaveCluster): Member.on_leave_request,
}

_WORKER_TO_DC: dict[tuple[str, type], Callable[[Dc, Any], None]] = {
    ("ccm", ArbiterChoice): lambda dc, m: dc.absent_peer.on_choice(m),
    ("cib", Leading): lambda dc, m: dc.follower.on_leading(m),
    ("cib", Waiting): Dc.on_cib_waiting,
    ("pengine", Scheduled): Dc.on_scheduled,
    ("tengine", RequestAction): Dc.on_action_request,
    ("tengine", GuestFenced): Dc.on_pseudo_action,
    ("tengine", MaintenanceChanged): Dc.on_pseudo_action,
    ("tengine", TransitionDone): Dc.on_transition_done,
}

_WORKER_TO_BOTH: dict[tuple[str, type], Callable[[Controller, Any], None]] = {
    ("ccm", MembershipEvent): Controller._on_membership_event,
    ("ccm", NodesChanged): Controller._on_node_list_change,
    ("cib", Answer): Controller._on_cib_answer,
    ("cib", Changed): Controller._on_cib_change,
    ("cib", Written): Controller._on_written,
    ("attrd", Updated): Controller._on_attribute_updated,
    ("lrmd", History): Controller._on_history,
    ("stonithd", Fenced): Controller._on_fencing_result,
    ("stonithd", SbdStatus): Controller._on_sbd_status,
    ("stonithd", SelfFencingOption): Controller._on_self_fencing_option,
}

_PEER_TO_MEMBER: dict[type, Callable[[Member, str, Any], None]] = {
    msg.AskLeader: lambda member, node, m: member.election.on_question(node, m),
    msg.LeaderIs: lambda member, node, m: member.election.on_answer(node, m),
    msg.FeatureSetIs: lambda member, node, m: member.election.on_feature_set(node, m),
    msg.JoinOffer: lambda member, node, m: member.election.on_offer(node, m),
    msg.JoinRequest: lambda member, node, m: member.election.on_vote(node, m),
    msg.JoinRelease: lambda member, node, m: member.election.on_release(node, m),
    msg.JoinRefuse: lambda member, node, m: member.election.on_refusal(node, m),
    msg.JoinAck: Member.on_join_ack,
    msg.Order: Member.on_action,
    msg.ReportSeen: lambda member, node, m: member.reports.on_acknowledged(m),
    msg.WithdrawWatchdog: lambda member, node, m: member.withdrawals.on_request(node, m),
    msg.WatchdogWithdrawn: lambda member, node, m: member.withdrawals.on_answer(node, m),
    msg.SetAlerts: Member.on_alerts_section,
    msg.SetUnitPlan: Member.on_unit_plan,
    msg.Relayed: lambda member, node, m: member.router.on_relayed_answer(m),
}

_PEER_TO_DC: dict[type, Callable[[Dc, str, Any], None]] = {
    msg.JoinConfirm: Dc.on_join_confirmation,
    msg.OrderSeen: lambda dc, node, m: dc.on_action_acknowledged(node, m.transition_key),
    msg.OrderDone: Dc.on_action_done,
    msg.Report: lambda dc, node, m: dc.results.on_report(node, m),
    msg.UnitPlanHeld: lambda dc, node, m: dc.unit_plans.on_held(node, m.request_id),
    msg.AlertsHeld: lambda dc, node, m: dc.alerts.on_member_digest(node, m.digest),
}

_MEMBER_TIMERS: dict[str, Callable[[Member, str], None]] = {
    "batches": lambda member, timer: member.context.batches.send_all(),
    "cold-start": lambda member, timer: member.cold_start.on_timer(),
    "connectd-wait": lambda member, timer: member.join.on_timer(),
    "election": lambda member, timer: member.election.on_timer(timer),
    "engines": lambda member, timer: member.engines.start(),
    "lease": lambda member, timer: member.lease.renew(),
    "monitor-excuse": lambda member, timer: member.monitor_excuse.renew(),
    "node-list": lambda member, timer: member.node_list.on_timer(timer),
    "node-reports": lambda member, timer: member.node_reports.on_timer(timer),
    "reports": lambda member, timer: member.reports.on_timer(),
    "requests": lambda member, timer: member.router.on_timer(timer),
    "shutdown": lambda member, timer: member.shutdown.on_timer(timer),
    "standby-write": lambda member, timer: member.standby_writes.on_timer(),
    "withdrawals": lambda member, timer: member.shutdown.on_withdrawal_timer(),
}

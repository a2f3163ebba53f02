# SPDX-License-Identifier: GPL-2.0-or-later
"""The state of the DC. This is the one place that knows in which order its parts must see an event."""

from __future__ import annotations

from lxml import etree

from ha.ccm.msg import View
from ha.cib.msg import Answer, Waiting
from ha.crm.core.dc.aborts import Aborts
from ha.crm.core.dc.absent_peer import AbsentPeer
from ha.crm.core.dc.alert_distribution import AlertDistribution
from ha.crm.core.dc.alert_reviews import AlertReviews
from ha.crm.core.dc.cib_follower import CibFollower
from ha.crm.core.dc.cib_session import CibSession
from ha.crm.core.dc.cleanups import Cleanups
from ha.crm.core.dc.cluster_properties import ClusterProperties
from ha.crm.core.dc.commitments import Commitments
from ha.crm.core.dc.courier import Courier
from ha.crm.core.dc.departures import Departures
from ha.crm.core.dc.dispatcher import Dispatcher
from ha.crm.core.dc.fail_counts import FailCounts
from ha.crm.core.dc.failed_stops import FailedStops
from ha.crm.core.dc.fenced_peer import FencedPeer
from ha.crm.core.dc.fencing import Fencing
from ha.crm.core.dc.graph_actions import GraphActions
from ha.crm.core.dc.history import HistoryRecorder
from ha.crm.core.dc.implied_stops import ImpliedStops
from ha.crm.core.dc.joins import Joins
from ha.crm.core.dc.last_quorum import LastQuorum
from ha.crm.core.dc.last_runs import LastRuns
from ha.crm.core.dc.migrations import Migrations
from ha.crm.core.dc.monitor_audit import MonitorAudit
from ha.crm.core.dc.new_remote_nodes import NewRemoteNodes
from ha.crm.core.dc.node_states import NodeStates
from ha.crm.core.dc.operator_requests import NodeRequests, ResourceRequests
from ha.crm.core.dc.peer_reports import PeerReports
from ha.crm.core.dc.pending_actions import PendingActions
from ha.crm.core.dc.progress import Progress
from ha.crm.core.dc.proof import Proof
from ha.crm.core.dc.recovery import Recovery
from ha.crm.core.dc.remote_history import RemoteRecorder
from ha.crm.core.dc.remote_nodes import RemoteNodes
from ha.crm.core.dc.restart_requests import RestartRequests
from ha.crm.core.dc.restarts import Restarts
from ha.crm.core.dc.results import Results
from ha.crm.core.dc.returning_primaries import ReturningPrimaries
from ha.crm.core.dc.routes import Routes
from ha.crm.core.dc.scheduler import Scheduler
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.dc.stalls import Stalls
from ha.crm.core.dc.start_guard import StartGuard
from ha.crm.core.dc.startup import DcStartup
from ha.crm.core.dc.status_writer import StatusWriter
from ha.crm.core.dc.survivor import Survival
from ha.crm.core.dc.total_outage import TotalOutage
from ha.crm.core.dc.transition import Transition, TransitionPhase
from ha.crm.core.dc.triggers import Demand, Triggers
from ha.crm.core.dc.unit_plans import UnitPlans
from ha.crm.core.dc.waits import Waits
from ha.crm.core.dc.wanted_links import WantedLinks
from ha.crm.core.member.member import Member
from ha.crm.core.member.request_router import RC_NO_DC, Call
from ha.crm.model.recovery.quorum_loss import is_frozen_unfenced, must_stop_in_time
from ha.crm.msg import AddNode, Cleanup, Done, FailResource, JoinConfirm, JoinRequest, OrderDone, RemoveNode
from ha.pe.msg import Scheduled
from ha.stonith.msg import Fenced
from ha.te.msg import GuestFenced, MaintenanceChanged, RequestAction, TransitionDone

TIMERS = (
    "actions", "alerts", "audit", "cib", "courier", "fail-counts", "fencing", "grace", "join", "last-quorum", "peer",
    "peer-report", "progress", "reviews", "schedule", "status", "transition", "unit-plans",
)  # fmt: skip
"""The first words of the names of the DC's timers."""


class Dc:
    """Exists from winning an election until another node is the DC, or this one gives up the role.

    It survives a change of view in which this node is elected again. During that election `role.is_dc` is false, and
    the parts neither write the CIB nor send actions.
    """

    def __init__(self, member: Member) -> None:
        self._member = member
        self.held_fencing_results: list[Fenced] = []
        """Results for nodes outside the cluster, which can be judged only when the CIB is loaded."""
        shared = self._create_shared_parts(member)
        self._create_action_parts(member, shared)
        self._create_deciding_parts(member, shared)

    # Each part is created after the parts that it uses, so no part can call one that uses it.

    def _create_shared_parts(self, m: Member) -> SharedParts:
        self.actions = PendingActions()
        self.transition = Transition(m.context, m.membership, m.transitions)
        self.triggers = Triggers(m.context, m.role, self.transition)
        self.cib = CibSession(m.context, m.membership, m.role, m.subscription)
        self.status = StatusWriter(m.context, m.membership, m.configuration, self.cib, self.actions)
        self.nodes = NodeStates(m.context, m.membership, m.configuration, self.status, m.alerts)
        self.failed_stops = FailedStops(m.configuration, self.status)
        self.last_runs = LastRuns(self.status)
        self.history = HistoryRecorder(m.context, self.status, self.failed_stops, self.last_runs)
        self.fail_counts = FailCounts(m.context, m.configuration)
        self.joins = Joins(m.context, m.membership, m.role)
        self.migrations = Migrations(m.membership, self.status, self.joins, self.triggers)
        return SharedParts(
            cib=self.cib, status=self.status, nodes=self.nodes, history=self.history, fail_counts=self.fail_counts,
            joins=self.joins, triggers=self.triggers, transition=self.transition, actions=self.actions,
            migrations=self.migrations,
        )  # fmt: skip

    def _create_action_parts(self, m: Member, shared: SharedParts) -> None:
        self.courier = courier = Courier(m.context, m.membership, m.role, self.joins)
        self.alerts = AlertDistribution(m.local, shared, m.alerts)
        self.alert_reviews = AlertReviews(m.context, m.timeline, m.alerts)
        self.wanted_links = WantedLinks(m.context, m.configuration)
        self.cleanups = Cleanups(m.context, m.transitions, courier, self.history, self.migrations)
        self.unit_plans = UnitPlans(m.local, shared, self.last_runs, self.cleanups)
        self.restarts = Restarts()
        self.restart_requests = RestartRequests(m.local, shared, self.restarts)
        self.routes = Routes(m.local, shared)
        self.dispatcher = Dispatcher(m.local, shared, courier, self.routes)
        recorder = RemoteRecorder(m.context, self.status, self.history, self.actions)
        self.implied_stops = ImpliedStops(m.local, shared)
        self.remote_nodes = RemoteNodes(
            m.local, shared, recorder, self.dispatcher, self.cleanups, m.standby_writes, self.implied_stops
        )
        self.new_remote_nodes = NewRemoteNodes(m.local, shared)
        self.results = Results(
            m.local, shared, self.dispatcher, self.restarts, self.remote_nodes, self.cleanups, self.implied_stops
        )
        self.fencing = Fencing(m.local, shared, m.losses, m.confirmations)
        self.aborts = Aborts(m.local, shared, self.dispatcher, self.fencing)
        self.departures = Departures(m.local, shared, self.dispatcher, self.cleanups)

    def _create_deciding_parts(self, m: Member, shared: SharedParts) -> None:
        self.commitments = Commitments(m.local, shared)
        self.survival = Survival(m.local, shared, m.own_fencing)
        self.properties = ClusterProperties(m.local, shared, m.lease, self.survival)
        self.follower = CibFollower(m.local, shared, self.departures, m.alerts, self.remote_nodes)
        self.recovery = Recovery(m.local, shared, m.losses, m.lease, self.departures)
        self.absent_peer = AbsentPeer(m.local, shared, m.losses, m.confirmations, self.fencing)
        self.fenced_peer = FencedPeer(m.local)
        self.returning = ReturningPrimaries(m.local, shared)
        self.proof = Proof(m.local, shared, m.confirmations)
        self.peer_reports = PeerReports(m.local, m.confirmations, self.fencing)
        self.guard = guard = StartGuard(m.local, shared, m.sbd, m.standby_writes, self.recovery)
        self.last_quorum = LastQuorum(m.local, shared, m.lease, self.properties)
        self.graph = GraphActions(m.local, shared, self.dispatcher, guard, self.fencing, self.last_quorum)
        self.scheduler = Scheduler(m.local, shared, m.fsm, m.scheduler_runs, self.graph, self.fencing, self.recovery)
        self.resource_requests = ResourceRequests(
            m.local, shared, self.cleanups, self.restarts, self.results, self.remote_nodes, self.failed_stops
        )
        self.node_requests = NodeRequests(m.local, shared, m.node_list, self.remote_nodes)
        self.waits = Waits(m.local, shared, self.recovery, self.fencing, guard)
        self.startup = DcStartup(m.local, shared, m.fsm)
        self.total_outage = TotalOutage(m.local, shared, m.fsm)
        self.audit = MonitorAudit(m.local, shared, m.router, m.node_reports, self.dispatcher, self.cleanups)
        self.stalls = Stalls(m.local, shared, self.courier, guard, self.fencing, self.fenced_peer, self.cleanups)
        self.progress = Progress(m.local, shared, self.stalls, self.dispatcher, self.cleanups)

    # The role --------------------------------------------------------------------------------------------------------

    def on_elected(self) -> None:
        self.scheduler.on_elected()
        self.joins.on_elected()
        self.courier.on_elected()
        self.cib.on_elected()
        self.progress.on_elected()
        self.audit.postpone()

    def close(self, reason: str) -> None:
        """Abort the transition and cancel the timers, before this object is dropped."""
        self.transition.abort(reason)
        for part in (
            self.scheduler, self.dispatcher, self.aborts, self.joins, self.fail_counts, self.fencing, self.recovery,
            self.courier, self.alerts, self.alert_reviews, self.status, self.cib, self.fenced_peer, self.audit,
            self.progress, self.proof, self.peer_reports, self.returning, self.last_quorum, self.unit_plans,
        ):  # fmt: skip
            part.close()

    def finish_step(self) -> None:
        """Write what the step has changed, and only then send the actions and start the run that depend on it."""
        if self.cib.is_ready:
            if self.joins.take_expired_wait():  # the scheduler would fence a new member that has no state
                self._show_slow_members_as_joining()
            self.total_outage.review()
            self.proof.review()
            self.fenced_peer.review()
            if self.returning.review(awaits_quorum=self.fenced_peer.delays_scheduling):
                self._take_in_postponed()
            self.new_remote_nodes.review()
            self.remote_nodes.review()
            self.implied_stops.review()
            self.absent_peer.review()
            self.peer_reports.review()
            self.restart_requests.review(is_idle=self.is_idle and not self.fencing.requests)
            if self._member.membership.required_view().is_survivor:
                self.properties.write()
        self.status.finish_step(may_wait=self.transition.phase is TransitionPhase.RUNNING)
        self.dispatcher.send_recorded()
        self.courier.send_due()
        self.commitments.follow_status()
        if self.scheduler.is_run_due and self._is_ready_to_schedule():
            if self._member.election.yield_to_older(self.joins.confirmed_members()):
                return
            self.startup.on_ready_to_schedule(self._member.subscription.version)
            self.scheduler.run(self._member.subscription.generation)
        self.alert_reviews.finish_step()
        self.progress.finish_step(is_idle=self.is_idle)

    def _is_ready_to_schedule(self) -> bool:
        """Return True if the CIB shows everything that the DC knows, and nothing is about to change it."""
        member = self._member
        may_change_a_verdict = bool(member.losses.by_node and self.cib.pending_queries)
        return (
            not member.membership.is_in_doubt
            and member.context.is_linked("pengine", "tengine")
            and self.cib.all_writes_published()
            and not member.standby_writes.delays_scheduling(member.subscription.version)
            and self.joins.is_complete()
            and not (self.dispatcher.is_busy or self.fail_counts.delays_scheduling or self.cleanups.delays_scheduling)
            and not (self._waits_for_fencing() or self.fenced_peer.delays_scheduling or may_change_a_verdict)
        )

    def _waits_for_fencing(self) -> bool:
        """Return True during the first attempt to fence the peer, unless this node keeps its resources anyway.

        A shutdown always waits for that attempt, as in Pacemaker, so that the peer is not left in an unknown state.
        """
        policy, is_leaving = self._member.configuration.current.no_quorum_policy, self._member.shutdown.is_requested
        goes_on = self.survival.keeps_resources and policy != "ignore" and not is_leaving
        return self.survival.is_undecided or (self.fencing.is_deciding_quorum and not goes_on)

    @property
    def is_idle(self) -> bool:
        has_work = self.triggers.demand is not Demand.NONE or self.actions.detached or self.recovery.deadlines
        return self._member.fsm.state == "S_IDLE" and not has_work and self.cib.all_writes_published()

    # Views -----------------------------------------------------------------------------------------------------------

    def on_new_view(self, view: View, stayed: set[str]) -> None:
        """Drop what depended on nodes that have left. They are recovered after the election, when the CIB is loaded.

        The source of a migration also joins again. That cancels a migrate_to that has not begun, whose target may have
        rebooted. So does a member that is in standby only by a transient attribute, which a merged CIB may lack.
        """
        self._member.timeline.on_status(self.status.copy.nodes)
        self.transition.abort("a new view")
        self.dispatcher.on_new_view(stayed)
        sources = {self.status.copy.router_of(each.source) for each in self.migrations.in_flight()}
        self.joins.drop(
            node
            for node, joiner in self.joins.joiners.items()
            if node not in stayed or node in sources or joiner.awaits_standby
        )
        self.recovery.on_new_view(view)

    def hurry_recovery(self, *, has_lost_nodes: bool) -> str:
        """Keep pending actions from delaying the reaction to a new view.

        If they cannot be detached, return the reason to give up the DC role, and otherwise "". The next DC, which may
        be this node, then learns about them from the members' histories.
        """
        view, configuration = self._member.membership.view, self._member.configuration.current
        if must_stop_in_time(view, configuration):
            return "no quorum and no fencing: stopping resources without waiting for pending actions"
        if is_frozen_unfenced(view, configuration) and self.dispatcher.is_busy:
            # A start may be waiting for its record, which would now be committed without the other side knowing it.
            return "no quorum and no fencing: discarding the actions that were scheduled earlier"
        if has_lost_nodes and self.transition.id is not None:
            if self.aborts.can_detach():
                self.aborts.end_transition()
            elif self.actions.has_operations():
                return "restarting the election so that pending actions do not delay the recovery"
        return ""

    def on_quorum_change(self) -> None:
        """React to quorum changing within a view, because the peer was fenced or a tie-breaker has decided."""
        if self.cib.is_ready:
            self.commitments.review()
            self.properties.write()
            self._review_fencing()

    # The CIB ---------------------------------------------------------------------------------------------------------

    def on_cib_answer(self, answer: Answer) -> None:
        if (root := self.cib.on_answer(answer)) is None:
            return
        configuration = root if root.tag == "configuration" else root.find("configuration")
        if configuration is not None:
            self.follower.load_configuration(configuration)
            self.alerts.load(configuration)
            self.wanted_links.load(root)
            self.failed_stops.on_configuration(configuration)
            self.new_remote_nodes.on_configuration(configuration)
            self.restarts.on_configuration(configuration)
            self.restarts.keep_only(self._member.configuration.current.has)
            self.on_configuration_change()
        if root.tag == "cib":
            assert answer.version is not None, "cib sends the version with every answer"
            self.cib.mark_loaded(answer.version)
            self._on_cib_loaded(root)

    def on_cib_waiting(self, message: Waiting) -> None:
        if self.cib.on_waiting(message) and self.cib.is_ready:
            self.commitments.review()

    def on_configuration_change(self) -> None:
        """Review what depends on the options. Commitments come first, because without quorum they override options."""
        if self.cib.is_ready:
            self.commitments.review()
            self.properties.write()
            self.recovery.review()
            self.failed_stops.drop_deleted()
            self.last_runs.keep_only(self._member.configuration.current.has)

    def _on_cib_loaded(self, cib: etree._Element) -> None:
        """Bring a freshly loaded CIB up to what this node knows.

        Commitments are reviewed before any decision that reads the options. Confirmed fencing comes before recovery, so
        that a fenced node gets no takeover grace. A member's history comes before its later reports.
        """
        joined, remote_nodes = self.joins.confirmed_members(), self.status.copy.remote_nodes
        self.total_outage.on_cib_loaded(cib)
        self.status.load(cib, joined)
        self.remote_nodes.on_cib_loaded(remote_nodes, joined)
        self.properties.load(cib)
        self.follower.load_attribute_names(cib)
        self._member.timeline.on_status(self.status.copy.nodes)
        for node in joined:
            self.nodes.set_member(node)
        self.commitments.review()
        self.properties.write()
        self.fencing.on_cib_loaded(cib)
        self._review_fencing()
        self.absent_peer.on_cib_loaded()
        self.proof.on_cib_loaded()
        self.recovery.review()
        for node in sorted(name for name, record in self.status.copy.nodes.items() if record.is_lost):
            self.departures.cancel_shutdown_of_lost(node)  # the previous DC may have died before it did that
        self._take_in_deferred()
        self.node_requests.complete_deletions()
        self.alerts.send()
        if not self.follower.has_requested_run:  # changes during a restart of cib come without a notification
            self.triggers.request_run("the CIB was reloaded")

    # Members ---------------------------------------------------------------------------------------------------------

    def on_join_request(self, node: str, request: JoinRequest) -> None:
        self.alerts.on_member_digest(node, request.alerts)
        if self.joins.on_request(node, request):  # it had joined in the previous view
            self.cleanups.resend_to(node)
            self.dispatcher.resend_to(node)
            self.alerts.send()
            if self.cib.is_loaded and self.nodes.set_member(node):
                self.triggers.request_run(f"{node} is back")

    def on_join_confirmation(self, node: str, message: JoinConfirm) -> None:
        """Take in a member's history. Cleanups and actions come after it, because they correct the new history."""
        if not self.joins.on_confirmation(node, message, is_cib_loaded=self.cib.is_loaded):
            return
        text = f"{node} has joined: {len(message.results)} results, {len(message.running)} pending"
        self._member.context.log("info", text)
        new_failures = self.history.replace_history(node, message.results, message.running)
        self.nodes.set_member(node)
        self.remote_nodes.on_joined(node, message.remotes)
        self.commitments.review()
        if not message.leaving:
            self.departures.cancel_shutdown(node)  # the last node to shut down had no DC to delete the attribute
        for result in new_failures:
            if not self.remote_nodes.excuse_takeover(node, result):
                self.fail_counts.count(node, result)
        self.courier.on_rejoined(node)
        self.unit_plans.on_joined(node)
        self.cleanups.on_rejoined(node, {each.begun.node for each in message.remotes})
        self.dispatcher.on_rejoined(node, message)
        self.results.process_early_reports(node)
        self.alerts.send()
        self.triggers.request_run(f"{node} has joined")

    def _take_in_deferred(self) -> None:
        for node, confirmation in self.joins.take_deferred():
            self.on_join_confirmation(node, confirmation)
        for node in self.results.held_nodes():
            self.results.process_early_reports(node)

    def _take_in_postponed(self) -> None:
        self._take_in_deferred()
        if self._member.context.now >= self.joins.deadline:
            self._show_slow_members_as_joining()

    def _show_slow_members_as_joining(self) -> None:
        """Mark the members that have not joined in time. One that was a member before keeps its state and resources."""
        for node in self._member.membership.members:
            record = self.status.copy.nodes.get(node)
            is_late = not self.joins.is_confirmed(node) and node not in self.joins.postponed
            if is_late and (record is None or not record.joined):
                self.nodes.set_joining(node)

    def on_fenced(self, node: str) -> None:
        if remote_node := self.remote_nodes.name_of(node):
            self.remote_nodes.on_fenced(remote_node)
            return
        self.joins.drop([node])  # it stays in the view until ccm misses it
        if self.cib.is_ready:
            self.fenced_peer.on_fenced()
            self._mark_fenced(node)

    def _mark_fenced(self, node: str) -> None:
        self.recovery.end_grace(node)
        self.returning.on_fenced(node)
        self.implied_stops.on_fenced(node)
        self.departures.on_fenced(node)
        self.remote_nodes.request_review()

    def _review_fencing(self) -> None:
        """Record the fencing that was confirmed under another DC, and request the one that no graph can contain."""
        for node in sorted(self._member.confirmations.fenced):
            record = self.status.copy.cluster_nodes.get(node)
            if record is not None and (record.in_cluster or record.attributes.get("expected") != "down"):
                self._mark_fenced(node)
        self.fencing.fence_lost_peer()

    # Transitions -----------------------------------------------------------------------------------------------------

    def on_scheduled(self, message: Scheduled) -> None:
        member = self._member
        self.stalls.on_scheduled()
        may_act = member.role.is_dc and not member.membership.is_in_doubt and member.context.is_linked("tengine")
        if may_act and not message.error and self.cib.is_ready and self.scheduler.is_current(message):
            may_act = not self.unit_plans.on_rules(message.units)
        if self.scheduler.on_scheduled(message, may_act=may_act):
            member.election.step_aside(message.error)
        elif not message.error:
            self.last_quorum.on_graph(message.graph)
        if member.fsm.state == "S_IDLE":
            self.guard.on_idle()
        self._finish_cleanups()

    def _finish_cleanups(self) -> None:
        if self._member.fsm.state == "S_IDLE":
            idle = [node for node in self.joins.confirmed_members() if not self.dispatcher.has_actions_on(node)]
            self.cleanups.finish_deleted(idle, self._member.configuration.current.has)

    def on_action_request(self, request: RequestAction) -> None:
        self.stalls.on_action_request()
        self.graph.on_request(request)

    def on_pseudo_action(self, message: GuestFenced | MaintenanceChanged) -> None:
        """Record the effect of a pseudo action. If that is not possible now, a later transition repeats it."""
        if message.transition_id != self.transition.id or not self.cib.is_ready:
            return
        if isinstance(message, GuestFenced):
            self._member.timeline.on_status(self.status.copy.nodes, fenced=message.node)
            self.remote_nodes.on_guest_fenced(message.node)
        else:
            self.remote_nodes.on_maintenance(message.nodes)

    def on_action_acknowledged(self, node: str, key: str) -> None:
        self.stalls.on_acknowledged(node)
        self.cleanups.on_acknowledged(key)
        if self.dispatcher.on_acknowledged(node, key) and not self.dispatcher.is_busy:
            self._member.shutdown.leave_if_allowed()

    def on_action_done(self, node: str, message: OrderDone) -> None:
        self.cleanups.on_done(message.transition_key)
        self.dispatcher.on_done(node, message)

    def on_transition_done(self, message: TransitionDone) -> None:
        """End the transition. If this node is shutting down, it has waited for that, and now leaves."""
        if message.transition_id != self.transition.id:
            return
        self.aborts.on_transition_ended()
        self.audit.postpone()
        self._member.shutdown.leave_if_allowed()
        if self._member.shutdown.has_left or not self._member.role.is_dc:
            return  # the next DC schedules
        if self.history.has_missing_monitor():
            self.triggers.request_run("a recurring operation has ended with a change of role")
        self.scheduler.on_transition_done(message)
        self._finish_cleanups()

    # Programs, local workers and timers ------------------------------------------------------------------------------

    def serve(self, call: Call) -> Done | None:
        """Return the answer to an operator's request, or None if it is answered later."""
        request = call.request
        if not self.cib.is_loaded:
            return Done.refusal(request.request_id, RC_NO_DC, "the DC is newly elected", "try again")
        if isinstance(request, AddNode | RemoveNode):
            return self.node_requests.change(call, request)
        if isinstance(request, Cleanup):
            return self.resource_requests.clean_up(request)
        assert isinstance(request, FailResource), request
        return self.resource_requests.fail(request)

    def on_linked(self, worker: str) -> None:
        self.proof.on_linked(worker)
        self.peer_reports.on_linked(worker)
        if worker == "cib":
            self.cib.on_linked()
        elif worker == "stonithd" and self._member.role.is_dc:
            self.fencing.resend()
        elif worker == "attrd":
            self.fail_counts.resend()
            self.wanted_links.send()
        elif worker == "ccm":
            self.absent_peer.on_ccm_linked()

    def on_unlinked(self, worker: str) -> None:
        self.stalls.on_unlinked(worker)
        if worker == "pengine":
            self.scheduler.on_pengine_lost()
        elif worker == "tengine":
            self.aborts.on_tengine_lost()
            self.audit.postpone()
        elif worker == "cib":
            self.follower.on_unlinked()

    def on_timer(self, timer: str) -> None:
        owner = timer.partition("/")[0]
        if owner == "cib":
            self.follower.on_timer(timer)
        elif owner == "actions":
            self.dispatcher.on_timer(timer)
        elif owner == "transition":
            self.aborts.on_timer()
        elif owner == "fail-counts":
            self.fail_counts.on_timer(timer)
        elif owner == "courier":
            self.courier.on_timer(timer)
        elif owner == "status":
            self.status.on_timer()
        elif owner == "reviews":
            self.alert_reviews.on_timer()
        elif owner == "peer-report":
            self.peer_reports.on_timer()
        elif owner == "alerts":
            self.alerts.send()
        elif owner == "progress":
            election = self._member.election
            if reason := self.progress.on_timer(is_dc=self._member.role.is_dc, handovers=election.handovers):
                election.give_way(reason)
        elif not self._member.role.is_dc:
            return  # winning the election restarts the work of the remaining timers
        elif owner == "schedule":
            self.scheduler.on_timer(timer)
        elif owner == "unit-plans":
            self.unit_plans.on_timer()
        elif owner == "last-quorum":
            self.graph.end_wait_for_stops()
        elif owner == "audit":
            self.audit.on_timer()
        elif owner == "fencing":
            self.fencing.on_timer(timer, is_cib_loaded=self.cib.is_loaded)
        elif timer == "join/ack":
            self.joins.resend_acks()
        elif timer == "join/next" and self.cib.is_loaded:
            self._take_in_deferred()
        elif owner == "grace" and self.cib.is_loaded:
            self.recovery.review()

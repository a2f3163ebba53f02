# SPDX-License-Identifier: GPL-2.0-or-later
"""Creates the parts that every crmd has, each after the parts that it uses."""

from __future__ import annotations

from collections.abc import Callable

from ha.ccm.msg import ViewId, ViewProof
from ha.cib.model.patience import patience_ms
from ha.cib.msg import Follow
from ha.crm.core.member.agent_metadata import MetadataCache
from ha.crm.core.member.alerts import Alerts
from ha.crm.core.member.check_trials import CheckTrials
from ha.crm.core.member.cold_start import ColdStart
from ha.crm.core.member.configuration import KnownConfiguration
from ha.crm.core.member.confirmations import Confirmations
from ha.crm.core.member.context import Context, Settings
from ha.crm.core.member.dc_memory import CibSubscription, Counter
from ha.crm.core.member.drills import Drills
from ha.crm.core.member.election import Election
from ha.crm.core.member.engines import ENGINES, Engines
from ha.crm.core.member.executor import Executor
from ha.crm.core.member.feature_sets import FeatureSets
from ha.crm.core.member.fsm import Fsm
from ha.crm.core.member.join import Join
from ha.crm.core.member.local_state import LocalState
from ha.crm.core.member.losses import Losses
from ha.crm.core.member.membership import Membership
from ha.crm.core.member.monitor_excuse import MonitorExcuse
from ha.crm.core.member.node_list import NodeListChanges
from ha.crm.core.member.node_reports import NodeReports
from ha.crm.core.member.own_fencing import OwnFencing
from ha.crm.core.member.ranking import Ranking
from ha.crm.core.member.remote_sessions import RemoteSessions
from ha.crm.core.member.reports import Reports
from ha.crm.core.member.request_router import RequestRouter
from ha.crm.core.member.role import Role
from ha.crm.core.member.role_changes import RoleChange
from ha.crm.core.member.sbd_guard import SbdGuard
from ha.crm.core.member.shutdown import Shutdown
from ha.crm.core.member.standby_writes import StandbyWrites
from ha.crm.core.member.start_state import StartState
from ha.crm.core.member.timeline import Timeline
from ha.crm.core.member.trials import Trials, without_validations
from ha.crm.core.member.view_proofs import ViewProofs
from ha.crm.core.member.voter import Voter
from ha.crm.core.member.watchdog_lease import WatchdogLease
from ha.crm.core.member.withdrawals import Withdrawals
from ha.crm.model import stalls
from ha.crm.msg import JoinAck, Leave, Order, SetAlerts, SetUnitPlan, Stall, Startup, UnitPlanHeld
from ha.heartbeat.msg import ModuleStatus, Nodes
from ha.lrm.msg import GetHistory, History, OperationResult, UnitPlan
from ha.rmd.msg import LeaveCluster, WatchdogArmed


class Member:
    """The parts of a member, and the handlers of events that concern several of them but not the DC."""

    def __init__(self, settings: Settings, on_role_change: Callable[[RoleChange], None]) -> None:
        self.context = context = Context(settings)
        self.proofs = ViewProofs(context)
        self.membership = membership = Membership(context, self.proofs)
        self.role = role = Role(membership)
        self.fsm = Fsm(context)
        self.timeline = Timeline(context, membership)
        self.losses = Losses()
        self.confirmations = Confirmations(context, membership)
        self.cold_start = ColdStart(context, membership, self.losses)
        self.configuration = KnownConfiguration()
        self._feature_sets = feature_sets = FeatureSets(context)
        self.local = LocalState(
            context=context, membership=membership, role=role, configuration=self.configuration,
            cold_start=self.cold_start, timeline=self.timeline, feature_sets=feature_sets,
        )  # fmt: skip

        self.engines = Engines(context, role)
        self.alerts = Alerts(context)
        self.sbd = SbdGuard(context)
        self.reports = Reports(context, role)
        self.metadata = MetadataCache(context)
        self.trials = Trials(context)
        self.drills = Drills(context)
        self.executor = Executor(context, role, self.reports, self.metadata, self.alerts, self.trials)
        self.monitor_excuse = MonitorExcuse(self.local)
        self.remote_sessions = RemoteSessions(context, self.reports, self.executor)
        self.standby_writes = StandbyWrites(context, membership, role)
        self.start_state = StartState(context, self.standby_writes)
        self.join = Join(context, membership, role, self.reports, self.remote_sessions, self.start_state)
        self.lease = WatchdogLease(context, membership, self.proofs, self.executor)
        self.own_fencing = OwnFencing(membership, self.lease)
        self.withdrawals = Withdrawals(context, membership, self.lease)
        self.shutdown = Shutdown(context, role, self.executor, self.lease, self.withdrawals)
        self.router = RequestRouter(context, membership, role)
        self.node_reports = NodeReports(context, membership, self.executor)
        self.check_trials = CheckTrials(context, self.router)
        self.node_list = NodeListChanges(context, self.router)
        ranking = Ranking(context.node, membership, feature_sets, self.shutdown)
        voter = Voter(self.local, self.reports, self.shutdown, self.alerts, feature_sets, self.start_state)
        self.election = Election(self.local, self.fsm, feature_sets, ranking, voter, on_role_change)

        self.subscription = CibSubscription(context)
        self.scheduler_runs, self.transitions = Counter(), Counter()
        self._rejected: dict[str, tuple[ViewId, int]] = {}
        """The view and the term of the last action that was rejected from each node."""
        self._unit_plan: UnitPlan | None = None

    def on_linked(self, worker: str) -> None:
        """Resend what a local worker that has started or restarted cannot know."""
        if worker == "cib":
            self.subscription.on_cib_linked()
            self._make_cib_follow()
            self.shutdown.query_configuration()
            self.standby_writes.on_cib_linked()
        elif worker == "lrmd":
            if self._unit_plan is not None:
                self.context.send_to_worker("lrmd", self._unit_plan)
            self.monitor_excuse.resend()
            self.executor.resend(worker)
            self.metadata.resend()
            if self.join.owes_history:
                self.join.request_history()
            elif self.role.dc_node:
                self.context.send_to_worker("lrmd", GetHistory())  # it has the results that were missed meanwhile
        elif worker == "connectd":
            self.remote_sessions.request_histories()
            self.executor.resend(worker)
        elif worker == "stonithd":
            self.lease.on_stonithd_linked()
        elif worker == "attrd":
            self.shutdown.resend_attribute()
            self.start_state.resend()
            self._publish_attributes()
        elif worker == "heartbeat":
            self.membership.on_heartbeat_linked()
        elif worker == "ccm":
            self.confirmations.on_ccm_linked()
            self.proofs.on_ccm_linked()
        elif worker == "rmd":
            self.engines.start()
            self.lease.renew()
        elif worker in ENGINES:
            self.engines.stop_leftovers(worker)
        self.alerts.flush()

    def finish_step(self) -> None:
        """Advance the parts that depend on the view, the DC and several workers."""
        self.monitor_excuse.review()
        self.standby_writes.advance()
        self.start_state.review()
        self.join.resume(is_leaving=self.shutdown.is_requested)

    def stalls(self) -> tuple[Stall, ...]:
        """Return what this node, which is not the DC, has waited for too long: an election, or the DC's answer."""
        view, since = self.membership.view, self.fsm.without_dc_since
        if view is None or not view.quorate:
            return ()
        if since is None:
            stall = Stall(cause=stalls.DC, node=self.role.dc_node, for_ms=self.reports.unanswered_ms)
        else:
            stall = Stall(cause=stalls.ELECTION, node=self.context.node, for_ms=self.context.now - since)
        return (stall,) if stall.for_ms >= patience_ms(self.context.settings.deadtime_ms) else ()

    def startup(self) -> Startup | None:
        """Return the progress of this crmd, which is not the DC, until it first follows one."""
        return self.cold_start.describe({}) if self.fsm.is_starting else None

    def follow(self, dc: str) -> None:
        """Become a member under another node, which has won the election."""
        if self.fsm.state == "S_STARTING":
            self.fsm.become("S_PENDING", "joined the view")
        self.fsm.become("S_NOT_DC", f"{dc} is DC")
        self.engines.stop_leftovers(*ENGINES)
        self.timeline.close()
        self._make_cib_follow()
        self.reports.on_new_dc()

    def _make_cib_follow(self) -> None:
        view = self.membership.view
        if view is not None and self.role.dc_node and not self.role.is_dc:
            patience = patience_ms(self.context.settings.deadtime_ms)
            self.context.send_to_worker("cib", Follow(view=view.id, writer=self.role.dc_node, patience_ms=patience))

    def _publish_attributes(self) -> None:
        self.join.publish_feature_set()
        self.sbd.publish()

    def on_leave_request(self, _request: LeaveCluster) -> None:
        if not self.shutdown.is_requested:
            self.sbd.warn_before_stop(self.membership.members)
        self.shutdown.on_request(self.configuration.current)

    def on_peer_status(self, message: ModuleStatus) -> None:
        if message.module != "crmd" or message.node == self.context.node:
            return
        if message.up:
            self.membership.on_peer_up(message.node)
            self.election.on_peer_up(message.node)
        elif not self.membership.is_reported_down(message.node):
            self.context.batches.set_reader(message.node, False)  # it may return with another release
            self.membership.on_peer_down(message.node)
            self.election.on_peer_down()

    def on_nodes(self, message: Nodes) -> None:
        self.node_reports.on_listing("heartbeat", message)
        if self.membership.on_heartbeat_answer():
            self.election.review_absences()
            self.election.on_peer_down()

    def on_view_proof(self, proof: ViewProof) -> None:
        self.proofs.on_proof(proof)
        self.lease.on_proof()
        self.election.review_absences()

    def set_knows_remote_nodes(self, node: str, knows: bool) -> None:
        self.reports.set_knows_remote_nodes(node, knows)
        self._feature_sets.set_knows_remote_nodes(node, knows)
        self._review_precedence()

    def on_result(self, result: OperationResult) -> None:
        self.executor.on_result(result)
        self._review_precedence()

    def _review_precedence(self) -> None:
        if self.executor.has_seen_connection and self.membership.members:
            self.election.claim_precedence()

    def on_join_ack(self, sender: str, message: JoinAck) -> None:
        if self.election.accept_join_ack(sender, message.view, message.term):
            self.join.on_ack(message, is_leaving=self.shutdown.is_requested)

    def on_action(self, sender: str, action: Order) -> None:
        """Carry out an action, unless it comes from another DC, view or term (guarantee: single DC)."""
        key = action.transition_key
        if not self.role.is_from_dc(sender, action.view, action.term):
            if self._rejected.get(sender) != (action.view, action.term):
                self._rejected[sender] = (action.view, action.term)
                text = f"rejected action {key} and any that follow it: {sender} is not the DC of this view and term"
                self.context.log("warning", text)
        elif isinstance(action.what, Leave):
            self.shutdown.on_permission(key, action.what)
        elif self.lease.permits(action.what):  # otherwise the DC retries
            self.executor.execute(key, action.what)

    def on_alerts_section(self, sender: str, message: SetAlerts) -> None:
        if self.role.is_from_dc(sender, message.view, message.term):
            self.alerts.on_section_from_dc(sender, message.xml)

    def on_unit_plan(self, sender: str, message: SetUnitPlan) -> None:
        if self.role.is_from_dc(sender, message.view, message.term):
            self._unit_plan = message.plan
            self.context.send_to_worker("lrmd", message.plan)
            self.context.send_to_peer(sender, UnitPlanHeld(request_id=message.request_id))

    def on_history(self, history: History, *, is_transition_running: bool) -> None:
        """Give lrmd's history to all parts that may have asked for it.

        Missed results are reported first, so that the DC knows them before this node leaves or confirms its join.
        """
        history = without_validations(history)
        self.executor.on_history(history.results, goes_to_dc=self.join.will_send_history)
        self.executor.read_connections(history)
        self._review_precedence()
        self.shutdown.on_history(history, is_transition_running=is_transition_running)
        if self.shutdown.has_left:
            return
        has_connections = bool(self.executor.connections)
        if self.join.confirm(history, is_leaving=self.shutdown.is_requested, has_connections=has_connections):
            self._publish_attributes()
        self.lease.on_history(history)

    def on_watchdog(self, message: WatchdogArmed) -> None:
        self.lease.on_watchdog(message)
        if not self.shutdown.has_left:
            self.lease.review()
        elif self.shutdown.may_disarm:
            self.lease.release()

# SPDX-License-Identifier: GPL-2.0-or-later
"""The crmd's Machine: the switch that gives each event to the part that is named for it (`ha.crm.core` lists them).

What one part must tell several others is a method here.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from typing import Any

from lxml import etree

import ha
from ha.attrd.msg import Updated
from ha.ccm.msg import MembershipEvent, NodesChanged
from ha.cib.msg import Answer, Changed, Leading, Written
from ha.crm import msg
from ha.crm.core.alerts import Alerts
from ha.crm.core.clean_ups import CleanUps
from ha.crm.core.cold_start import ColdStart
from ha.crm.core.context import Context, Settings
from ha.crm.core.departures import Departures
from ha.crm.core.election import Election
from ha.crm.core.engines import ENGINES, Engines
from ha.crm.core.enrolment import Enrolment
from ha.crm.core.failures import Failures
from ha.crm.core.fencing import Fencing
from ha.crm.core.fsm import Fsm
from ha.crm.core.ground import Ground
from ha.crm.core.join import Join
from ha.crm.core.membership import Membership
from ha.crm.core.migrations import Migrations
from ha.crm.core.orders import Orders
from ha.crm.core.pledges import Pledges
from ha.crm.core.requests import Requests
from ha.crm.core.restarts import Restarts
from ha.crm.core.sbd_guard import SbdGuard
from ha.crm.core.scheduling import Scheduling
from ha.crm.core.shutdown import QUESTION, Shutdown
from ha.crm.core.status import StatusKeeper
from ha.crm.core.takeover_grace import TakeoverGrace
from ha.crm.core.timeline import Timeline
from ha.crm.core.transition import Transition
from ha.crm.core.watchdog_lease import WatchdogLease
from ha.crm.model.history import is_failure
from ha.heartbeat.msg import LinkStatus, ModuleStatus, NodeStatus
from ha.log_events import DcElected
from ha.lrm.msg import AgentChanged, Cancelled, Forgotten, History, Metadata, OperationResult
from ha.machine import (
    Client,
    Connected,
    Effect,
    Event,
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
from ha.pe.msg import Scheduled
from ha.rmd.msg import LeaseKept, LeaveCluster, WatchdogArmed
from ha.stonith.msg import Fenced, ResetYourself, SbdStatus, SelfFencingOption
from ha.te.msg import RequestAction, TransitionDone

COMPATIBLE_WITH = "2.1.5"
"""The release of Pacemaker whose tools and formats ours match: crmsh decides by dc-version how it may write the CIB."""

REQUESTS = (msg.GetState, msg.WatchTimeline, msg.Cleanup, msg.FailResource, msg.AddNode, msg.RemoveNode)
"""What programs ask, beside the shutdown of a node."""

MAX_EARLY_REPORTS = 10_000
"""Results that come while the CIB is being read; more are dropped, for their senders repeat them."""


class Crmd:
    """A Machine. `in_charge` lasts from the election until another is promised or we are out."""

    version = f"{COMPATIBLE_WITH}-heartbeat{ha.__version__}"
    compatible_with = COMPATIBLE_WITH

    def __init__(self, settings: Settings) -> None:
        self.context = Context(settings)
        self.fsm = Fsm(self.context)
        self.timeline = Timeline(self.context)
        self.shutdown = Shutdown(self)
        self.membership = Membership(self)
        self.election = Election(self)
        self.engines = Engines(self)
        self.join = Join(self)
        self.ground = Ground(self)
        self.status = StatusKeeper(self)
        self.failures = Failures(self)
        self.restarts = Restarts()
        self.takeover_grace = TakeoverGrace(self)
        self.pledges = Pledges(self)
        self.departures = Departures(self)
        self.cold_start = ColdStart(self)
        self.scheduling = Scheduling(self)
        self.transition = Transition(self)
        self.migrations = Migrations(self)
        self.fencing = Fencing(self)
        self.clean_ups = CleanUps(self)
        self.orders = Orders(self)
        self.requests = Requests(self)
        self.enrolment = Enrolment(self)
        self.alerts = Alerts(self)
        self.lease = WatchdogLease(self)
        self.sbd = SbdGuard(self.context)
        self.in_charge = False
        self.stopping = False
        self.te_uuid = ""
        self.early_reports: list[tuple[str, msg.Report]] = []

    # The switch ------------------------------------------------------------------------------------------------------

    def step(self, event: Event, now: Instant) -> list[Effect]:
        assert now >= self.context.now, "time went back"
        self.context.now, self.context.out = now, []
        if self.stopping:
            return []
        if not self.fsm.ended or isinstance(event, (Received, Connected, Lost)):
            self._take(event)
        self._hear_ourselves()
        self._conclude()
        self._hear_ourselves()  # an order that was held may be for this node
        return self.context.out

    def _hear_ourselves(self) -> None:
        while self.context.inbox:
            self._from_peer(self.context.node, self.context.inbox.popleft())
            self._conclude()

    def _conclude(self) -> None:
        """What a step has changed is written before anything new is asked."""
        if not self.fsm.ended and self.election.is_dc:
            self.status.flush()
            self.transition.give_held()
            self.pledges.follow_history()
            self.scheduling.advance()

    def _take(self, event: Event) -> None:
        if isinstance(event, Received):
            self._received(event)
        elif isinstance(event, Fired):
            self._fired(event.timer)
        elif isinstance(event, Connected):
            self._linked(event.peer.module)
        elif isinstance(event, Lost):
            self._unlinked(event.peer)
        elif isinstance(event, Started):
            self._started(event)
        elif isinstance(event, Wall):
            self.context.wall_ms = event.offset_ms
        else:
            assert isinstance(event, Stopping), f"unexpected {event!r}"
            self._end()

    def _received(self, event: Received) -> None:
        sender, message = event.sender, event.message
        if isinstance(sender, Remote):
            assert sender.module == "crmd", f"{sender.module} speaks to crmd across nodes"
            self._from_peer(sender.node, message)
        elif isinstance(sender, Client):
            self._from_program(sender, message)
        else:
            assert isinstance(sender, Local), f"the crmd has no wire: {sender}"
            handler = _LOCAL.get((sender.module, type(message)))
            assert handler is not None, f"protocol error: {type(message).__name__} from {sender.module}"
            if not self.fsm.ended or sender.module == "rmd":
                handler(self, message)

    def _from_peer(self, node: str, message: Message) -> None:
        if node not in (*self.context.nodes, self.context.node):
            self.context.note("warning", f"dropped {type(message).__name__} from unknown node {node}")
            return
        if self.fsm.ended:
            return
        if node != self.context.node:
            self.context.peer_up[node] = True
            self.context.peer_down_since.pop(node, None)
        handler = _PEER.get(type(message))
        if handler is None:
            self.context.note("warning", f"dropped unexpected message {type(message).__name__} from {node}")
            return
        handler(self, node, message)

    def _from_program(self, client: Client, message: Message) -> None:
        """Whoever the socket lets in (root, hacluster, group haclient) may ask for any of these."""
        if isinstance(message, REQUESTS):
            self.requests.asked(client, message)
        else:
            self.context.note("warning", f"dropped unexpected message {type(message).__name__} from {client.program}")

    def _fired(self, timer: str) -> None:
        handler = _TIMERS.get(timer.partition("/")[0])
        assert handler is not None, f"a timer that nobody armed: {timer}"
        handler(self, timer)

    def _end(self) -> None:
        """The last words: whoever promised us may promise another at once. Resources run on."""
        self.relinquish("crmd is exiting")
        self.election.resign()
        self.stopping = True

    # Start and links -------------------------------------------------------------------------------------------------

    def _started(self, event: Started) -> None:
        self.context.incarnation = event.incarnation
        self.context.started_at = self.context.now
        self.te_uuid = _uuid(event.incarnation)
        self.cold_start.began(event.persisted)

    def _linked(self, module: str) -> None:
        self.context.linked.add(module)
        if self.fsm.ended:
            self.shutdown.tell_left(module)
        elif module == "cib":
            self.ground.linked()
            self.shutdown.ask_configuration()
        elif module == "lrmd":
            self.orders.linked()
        elif module == "stonithd":
            self.fencing.linked()
            self.lease.stonithd_linked()
        elif module == "attrd":
            self.failures.linked()
            self.shutdown.told = False
            self.shutdown.tell()
            self.join.tell_feature_set()
            self.sbd.publish()
        elif module == "ccm":
            self.fencing.ccm_linked()
        elif module == "rmd":
            self.engines.start()
            self.lease.renew()
        elif module in ENGINES:
            self.engines.stop_needless(module)
        self.alerts.flush()

    def _unlinked(self, peer: Local | Client) -> None:
        if isinstance(peer, Client):
            self.requests.client_gone(peer)
            return
        self.context.linked.discard(peer.module)
        self.lease.unlinked(peer.module)
        if peer.module == "pengine":
            self.scheduling.engine_lost()
            self.engines.start()
        elif peer.module == "tengine":
            self.transition.engine_lost()
            self.engines.start()
        elif peer.module == "cib":
            self.ground.unlinked()

    # Office ----------------------------------------------------------------------------------------------------------

    def became_dc(self) -> None:
        """We have the promises of this view: take the lead of the CIB, take in members."""
        view = self.context.view_id.instance if self.context.view_id else 0
        self.fsm.become("S_INTEGRATION", f"DC of view {view}", DcElected(view))
        if not self.in_charge:
            self.in_charge = True
            self.transition.forget()
            self.status.forget()
            self.join.forget()
        self.scheduling.begin()
        self.join.begin()
        self.ground.lead()
        self.engines.start()
        self.orders.leader_known()

    def relinquish(self, why: str) -> None:
        """Another leads, or nobody: everything a DC holds is let go."""
        if not self.in_charge:
            return
        self.in_charge = False
        self.context.note("notice", f"no longer the DC: {why}")
        if self.transition.running is not None:
            self.transition.abort(why)
        for part in (
            self.scheduling,
            self.transition,
            self.join,
            self.status,
            self.failures,
            self.restarts,
            self.fencing,
            self.takeover_grace,
            self.clean_ups,
            self.alerts,
        ):
            part.forget()
        self.ground.stop()
        self.engines.stop()

    def followed(self, leader: str) -> None:
        if self.fsm.state == "S_STARTING":
            self.fsm.become("S_PENDING", "joined the view")
        self.fsm.become("S_NOT_DC", f"{leader} is DC")
        self.engines.stop_needless(*ENGINES)
        self.timeline.close()
        self.ground.follow(leader)
        self.orders.leader_known()

    def leader_lost(self, why: str) -> None:
        self.context.note("notice", f"no DC: {why}")
        self.fsm.become("S_PENDING", why)

    def terminate(self, why: str) -> None:
        self.relinquish(why)
        self.election.resign()
        self.fsm.become("S_STOPPING", why)
        self.fsm.become("S_TERMINATE", why)

    # The DC's news ---------------------------------------------------------------------------------------------------

    def cib_loaded(self, root: etree._Element) -> None:
        """The CIB of our term is read: bring it up to what we know."""
        self.status.read(root)
        self.alerts.attributes_read(root)
        for node in self.context.members():
            if self.join.is_confirmed(node):
                self.status.set_member(node)
        self.pledges.review()
        self.status.write_cluster()
        self.fencing.review()
        self.takeover_grace.review()
        for node in sorted(name for name, record in self.status.copy.nodes.items() if record.is_lost):
            self.departures.lost_while_leaving(node)  # the DC that saw it go may have had no time for it
        self.join.ground_is_ready()
        self.enrolment.review()
        reports, self.early_reports = self.early_reports, []
        for node, report in reports:
            self.report(node, report)
        self.alerts.tell()
        # After a restart of our cib in the same term, what was committed meanwhile came with no news of its own.
        if not self.ground.reads_for_change:
            self.scheduling.news("the CIB was reloaded")

    def configuration_read(self) -> None:
        if self.election.is_dc and self.ground.loaded:
            self.pledges.review()
            self.status.write_cluster()
            self.takeover_grace.review()

    def member_joined(self, node: str, message: msg.JoinConfirm) -> None:
        self.context.note("info", f"{node} has joined: {len(message.results)} results, {len(message.running)} pending")
        new_failures = self.status.rebuild(node, message.results, message.running)
        self.status.set_member(node)
        self.pledges.review()
        if not message.leaving:
            self.departures.call_off_shutdown(
                node
            )  # of its former life: the last to leave had no DC to clear up after it
        for result in new_failures:
            self.failures.count(node, result)
        self.clean_ups.rejoined(node)
        self.transition.rejoined(node, message)
        self.alerts.tell()
        self.scheduling.news(f"{node} has joined")

    def member_kept(self, node: str) -> None:
        """The same incarnation in a new view."""
        self.transition.repeat_orders(node)
        self.alerts.tell()
        if self.ground.loaded and self.status.set_member(node):
            self.scheduling.news(f"{node} is back")

    def report(self, node: str, message: msg.Report) -> None:
        """A member's result. One of a member that has not confirmed waits: its history comes first."""
        candidate = self.join.candidates.get(node)
        if not self.election.is_dc or candidate is None:
            return
        if not self.ground.loaded:
            if len(self.early_reports) < MAX_EARLY_REPORTS:
                self.early_reports.append((node, message))
            return
        if candidate.phase != "confirmed" or candidate.incarnation != message.incarnation:
            return
        if message.serial > candidate.reported + 1:
            return  # one before it was lost on the way; both are repeated
        self.context.tell(node, msg.ReportSeen(incarnation=message.incarnation, serial=message.serial))
        if message.serial == candidate.reported + 1:
            candidate.reported = message.serial
            self.result(node, message.result, message.traits)

    def result(self, node: str, result: OperationResult, traits: msg.AgentTraits | None = None) -> None:
        """Into the status, the fail counts, the running transition; and to the policy engine if it was not foreseen."""
        new = self.status.record(node, result, traits)
        expected = self.transition.result(node, result)
        for order in self.transition.still_starting(node, result.resource.id):
            self.status.record_order(node, order)
        failed = is_failure(result)
        if new:
            self.restarts.on_result(node, result, self.context.now, self.ground.configuration.recheck_interval_ms)
        if new and failed:
            self.timeline.on_failure(node, result)
            self.failures.count(node, result)
        if failed and (new or expected):
            self.scheduling.news(f"{result.resource.id} {result.operation} on {node} returned {result.rc}")
        elif new and (result.deleted or not expected):
            self.scheduling.news(f"unexpected result of {result.resource.id} {result.operation} on {node}")

    def clear_failures(self, resource_id: str, node: str) -> None:
        self.failures.clear(resource_id, node)
        self.status.forget_failure(node, resource_id)

    # Small switches --------------------------------------------------------------------------------------------------

    def answered(self, message: Answer) -> None:
        if message.request_id == QUESTION:
            self.shutdown.configuration_told(message)
        else:
            self.ground.answered(message)

    def history(self, message: History) -> None:
        self.orders.history(message, confirming=self.join.owes_history)
        self.shutdown.history(message)
        self.join.history(message)
        self.lease.history(message)

    def fenced(self, message: Fenced) -> None:
        self.alerts.fencing_ended(message)
        self.fencing.ended(message)

    def on_sbd_status(self, message: SbdStatus) -> None:
        if self.sbd.on_status(message):
            self.scheduling.news("a node has reported whether sbd runs there")

    def attribute_updated(self, message: Updated) -> None:
        if not self.shutdown.updated(message):
            self.failures.updated(message)

    def order_seen(self, node: str, message: msg.OrderSeen) -> None:
        if not self.clean_ups.seen(message.transition_key):
            self.transition.seen(node, message)

    def order_done(self, node: str, message: msg.OrderDone) -> None:
        if not self.clean_ups.done(message.transition_key):
            self.transition.ordered_done(node, message)

    def ignore(self, message: Message) -> None:
        """Named here so that the table is complete: heartbeat tells everybody."""


def _uuid(incarnation: str) -> str:
    """In the form transition keys have."""
    text = hashlib.sha256(incarnation.encode()).hexdigest()
    return f"{text[:8]}-{text[8:12]}-{text[12:16]}-{text[16:20]}-{text[20:32]}"


_LOCAL: dict[tuple[str, type], Callable[[Crmd, Any], None]] = {
    ("ccm", MembershipEvent): lambda crmd, m: crmd.membership.told(m),
    ("ccm", NodesChanged): lambda crmd, m: crmd.enrolment.changed(m),
    ("heartbeat", ModuleStatus): lambda crmd, m: crmd.membership.module_status(m),
    ("heartbeat", NodeStatus): Crmd.ignore,
    ("heartbeat", LinkStatus): Crmd.ignore,
    ("cib", Leading): lambda crmd, m: crmd.ground.now_leading(m),
    ("cib", Answer): Crmd.answered,
    ("cib", Written): lambda crmd, m: crmd.ground.written(m),
    ("cib", Changed): lambda crmd, m: crmd.ground.changed(m),
    ("lrmd", OperationResult): lambda crmd, m: crmd.orders.result(m),
    ("lrmd", History): Crmd.history,
    ("lrmd", Cancelled): lambda crmd, m: crmd.orders.cancelled(m),
    ("lrmd", Forgotten): lambda crmd, m: crmd.orders.forgotten(m),
    ("lrmd", Metadata): lambda crmd, m: crmd.orders.metadata(m),
    ("lrmd", AgentChanged): lambda crmd, m: crmd.orders.agent_changed(m),
    ("stonithd", Fenced): Crmd.fenced,
    ("stonithd", SbdStatus): Crmd.on_sbd_status,
    ("attrd", Updated): Crmd.attribute_updated,
    ("pengine", Scheduled): lambda crmd, m: crmd.scheduling.scheduled(m),
    ("tengine", RequestAction): lambda crmd, m: crmd.transition.requested(m),
    ("tengine", TransitionDone): lambda crmd, m: crmd.transition.done(m),
    ("stonithd", SelfFencingOption): lambda crmd, m: crmd.lease.option_told(m),
    ("rmd", WatchdogArmed): lambda crmd, m: crmd.lease.watchdog_armed(m),
    ("rmd", LeaseKept): lambda crmd, m: crmd.lease.kept(),
    ("stonithd", ResetYourself): lambda crmd, m: crmd.lease.reset_yourself(m.reason),
    ("rmd", LeaveCluster): lambda crmd, m: crmd.shutdown.asked(),
}

_PEER: dict[type, Callable[[Crmd, str, Any], None]] = {
    msg.AskLeader: lambda crmd, node, m: crmd.election.asked(node, m),
    msg.LeaderIs: lambda crmd, node, m: crmd.election.answered(node, m),
    msg.FeatureSetIs: lambda crmd, node, m: crmd.election.introduced(node, m),
    msg.JoinOffer: lambda crmd, node, m: crmd.election.offered(node, m),
    msg.JoinRequest: lambda crmd, node, m: crmd.election.requested(node, m),
    msg.JoinRelease: lambda crmd, node, m: crmd.election.released(node, m),
    msg.JoinRefuse: lambda crmd, node, m: crmd.election.refused(node, m),
    msg.JoinAck: lambda crmd, node, m: crmd.join.acked(node, m),
    msg.JoinConfirm: lambda crmd, node, m: crmd.join.confirmed(node, m),
    msg.Order: lambda crmd, node, m: crmd.orders.ordered(node, m),
    msg.OrderSeen: Crmd.order_seen,
    msg.OrderDone: Crmd.order_done,
    msg.Report: Crmd.report,
    msg.ReportSeen: lambda crmd, node, m: crmd.orders.report_seen(m),
    msg.SetAlerts: lambda crmd, node, m: crmd.alerts.told(node, m),
    msg.AlertsHeld: lambda crmd, node, m: crmd.alerts.member_holds(node, m.digest),
    msg.Relay: lambda crmd, node, m: crmd.requests.relayed(node, m),
    msg.Relayed: lambda crmd, node, m: crmd.requests.relay_answered(m),
}

_TIMERS: dict[str, Callable[[Crmd, str], None]] = {
    "election": lambda crmd, timer: crmd.election.fired(timer),
    "join": lambda crmd, timer: crmd.join.fired(timer),
    "ground": lambda crmd, timer: crmd.ground.fired(timer),
    "failures": lambda crmd, timer: crmd.failures.fired(timer),
    "grace": lambda crmd, timer: crmd.takeover_grace.fired(timer),
    "cold-start": lambda crmd, timer: crmd.cold_start.fired(),
    "schedule": lambda crmd, timer: crmd.scheduling.fired(timer),
    "transition": lambda crmd, timer: crmd.transition.fired(timer),
    "fencing": lambda crmd, timer: crmd.fencing.fired(timer),
    "alerts": lambda crmd, timer: crmd.alerts.fired(timer),
    "clean-ups": lambda crmd, timer: crmd.clean_ups.fired(timer),
    "orders": lambda crmd, timer: crmd.orders.fired(timer),
    "enrolment": lambda crmd, timer: crmd.enrolment.fired(timer),
    "requests": lambda crmd, timer: crmd.requests.fired(timer),
    "shutdown": lambda crmd, timer: crmd.shutdown.fired(timer),
    "lease": lambda crmd, timer: crmd.lease.renew(),
    "engines": lambda crmd, timer: crmd.engines.start(),
}

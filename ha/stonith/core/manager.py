# SPDX-License-Identifier: GPL-2.0-or-later
"""The Machine of stonithd: builds its parts, adopts the previous stonithd's jobs, and dispatches events."""

from __future__ import annotations

from collections import deque

from msgspec.structs import replace

from ha.ccm.msg import LayerSettings, MembershipEvent, ViewProof
from ha.cib.msg import Answer, Changed, Subscribe
from ha.heartbeat.msg import ModuleStatus, PowerIsOff, SilentNodes
from ha.lib.machine import (
    Client,
    Connected,
    Effect,
    Event,
    Execute,
    Finished,
    Fired,
    Instant,
    Local,
    Lost,
    Machine,
    Message,
    Outbox,
    Received,
    Remote,
    Started,
    Stopping,
    Wall,
    Wire,
)
from ha.runner.model import Adopted, AdoptedJob
from ha.stonith.core.absences import Absences
from ha.stonith.core.absent_peer import AbsentPeer
from ha.stonith.core.client_requests import ClientRequests
from ha.stonith.core.cluster import CRMD, Cluster
from ha.stonith.core.coordinator import Coordinator
from ha.stonith.core.device_calls import DeviceCalls
from ha.stonith.core.device_queries import DeviceQueries
from ha.stonith.core.device_resources import DeviceResources
from ha.stonith.core.device_tests import DeviceTests
from ha.stonith.core.executor import Executor, Task
from ha.stonith.core.history import FenceLog
from ha.stonith.core.host_checks import HostChecks
from ha.stonith.core.lease_option import self_fencing_option
from ha.stonith.core.permits import Permits
from ha.stonith.core.power_questions import HEARTBEAT, PowerQuestions
from ha.stonith.core.registry import CIB, Registry
from ha.stonith.core.remote_targets import QUERY_PREFIX
from ha.stonith.core.request import Relayed
from ha.stonith.core.sbd_expiry import SbdExpiry
from ha.stonith.core.sbd_lease import SbdLeases
from ha.stonith.core.sbd_monitor import SbdMonitor
from ha.stonith.core.sbd_reports import SbdReports
from ha.stonith.core.self_fencing import SelfFencing
from ha.stonith.core.started_devices import StartedDevices
from ha.stonith.core.survivors import Survivors
from ha.stonith.core.verdicts import Verdicts
from ha.stonith.core.watchdogs import Watchdogs
from ha.stonith.core.withdrawal import WITHDRAWAL, Receipts, Withdrawal
from ha.stonith.model.device import QUERY_TIMEOUT_MS, Device
from ha.stonith.model.execution import (
    AdoptFenceAgents,
    AwaitFenceAgent,
    DropFenceJob,
    FenceAgentResult,
    FenceDone,
    FenceMetadata,
    KillFenceAgent,
)
from ha.stonith.model.plan import fencing_ends_machine
from ha.stonith.model.records import (
    DRILLS,
    HISTORY,
    OUTCOMES,
    REGISTERED,
    SBD,
    SBD_SEEN,
    VIEW,
    WATCHDOGS,
    RecordError,
    Ticket,
    decode,
)
from ha.stonith.model.sbd import SbdWatchers
from ha.stonith.model.sbd_lease import SbdSetup
from ha.stonith.msg import (
    ROLL_CALL,
    DeviceOperation,
    DeviceRan,
    DrillOrder,
    DrillReport,
    FenceForProgram,
    FenceIfOff,
    FenceNode,
    FenceReport,
    FencesItself,
    ForgetFenceHistory,
    GetFenceHistory,
    GetSelfFencingOption,
    KnownFences,
    OwnFencingMethod,
    ResetYourself,
    RunDevice,
    SelfFencers,
    SelfFencingOption,
    WantSbdLease,
    WithholdSbdLease,
)

MAX_HELD_MESSAGES = 1_000
"""The number of messages that may wait for adoption to finish. Further ones are dropped, and their senders retry."""


class FenceManager:
    """The core of stonithd. `ha.stonith.core` lists its parts and rules."""

    def __init__(self, *, node: str, has_tie_breaker: bool = False) -> None:
        self._node = node
        self._outbox = outbox = Outbox()
        self._cluster = cluster = Cluster(outbox, node, has_tie_breaker=has_tie_breaker)
        self._watchdogs = Watchdogs(outbox, node)
        self._withdrawal = Withdrawal(outbox, cluster, self._watchdogs)
        self._receipts = Receipts(outbox, self._watchdogs)
        self._permits = permits = Permits(outbox)
        self._absences = absences = Absences()
        self._self_fencing = SelfFencing(outbox, cluster, self._watchdogs, absences, permits)
        self._sbd = SbdReports(outbox, node)
        self._registry = registry = Registry(outbox, self._watchdogs, self._sbd, lambda: cluster.unix_ms, node)
        self._sbd_monitor = SbdMonitor(outbox, node, registry)
        self._sbd_leases = SbdLeases(outbox, cluster, registry, permits, self._sbd_monitor)
        self._sbd_expiry = SbdExpiry(outbox, cluster, registry, absences, permits)
        self._executor = executor = Executor(outbox, registry, permits)
        self._device_tests = DeviceTests(outbox, cluster, registry, executor)
        self._log = log = FenceLog(outbox, self._device_tests.on_fencing)
        self._started = started = StartedDevices(outbox, node)
        host_checks = HostChecks(node, registry, executor)
        self._survivors = Survivors(outbox, cluster, registry, log)
        verdicts = Verdicts(self._sbd_expiry, self._survivors)
        self._device_calls = DeviceCalls(
            outbox, cluster, registry, log, executor, host_checks, self._self_fencing, verdicts
        )
        self._coordinator = Coordinator(outbox, cluster, registry, log, self._device_calls, started, verdicts)
        self._devices = DeviceResources(outbox, cluster, executor, registry, started)
        self._power = PowerQuestions(outbox, cluster, registry, executor, self._device_tests, started)
        self._absent_peer = AbsentPeer(outbox, node, executor, self._power, self._coordinator)
        queries = DeviceQueries(outbox, node, registry, executor, host_checks)
        self._client_requests = ClientRequests(
            outbox, cluster, registry, self._coordinator, log, self._device_tests, queries, self._power,
            self._absent_peer,
        )  # fmt: skip
        self._disarmed = False
        self._asks_self_fencing = False
        """The local crmd has asked for stonith-watchdog-timeout, which it does if this node has a watchdog."""
        self._sent_watchdog_option: SelfFencingOption | None = None
        """The watchdog option as it was last sent to the crmd."""
        self._held: deque[Event] | None = deque()
        """The events that wait for adoption to finish. None once it has."""
        self._abandoned: set[str] = set()
        """The adopted jobs that are being killed, because their results are not needed."""

    def step(self, event: Event, now: Instant) -> list[Effect]:
        self._outbox.begin(now)
        self._dispatch(event)
        return self._outbox.take()

    def _dispatch(self, event: Event) -> None:
        match event:
            case Started():
                self._on_started(event)
            case Wall(offset_ms):
                self._cluster.on_wall_clock(offset_ms)
            case Finished("adopt", Adopted() as adopted):
                self._adopt(adopted)
            case Received() | Connected() | Lost(Local("gatewayd")) if self._held is not None:
                self._hold(event)
            case Received(sender, message):
                self._on_message(sender, message)
            case Connected(Local("crmd")):
                self._sent_watchdog_option = None
                self._send_watchdog_option()
                self._sbd.send_to_crmd()
                self._send_own_method()
            case Connected(Local("cib")):
                self._outbox.send(CIB, Subscribe(but_status=True))
            case Connected(Local("ccm")):
                self._permits.request_proof()
            case Connected(Local("heartbeat")):
                self._power.on_heartbeat_connected()
                self._survivors.on_heartbeat_connected()
            case Fired(timer):
                self._on_timer(timer)
            case Finished(operation, outcome):
                self._on_finished(operation, outcome)
            case Lost(Local("gatewayd")):
                self._sbd_leases.on_gatewayd_lost()
            case Connected() | Lost() | Stopping():
                pass  # a peer that reconnects repeats its requests, and runners outlive stonithd

    # Start -----------------------------------------------------------------------------------------------------------

    def _on_started(self, event: Started) -> None:
        self._executor.on_started(event.incarnation, event.seed)
        self._sbd_monitor.on_started(event.incarnation)
        self._log.restore(event.persisted.get(HISTORY))
        self._device_tests.restore(event.persisted.get(DRILLS))
        self._watchdogs.restore(event.persisted.get(WATCHDOGS))
        self._sbd.restore(event.persisted.get(SBD))
        self._cluster.restore(event.persisted.get(VIEW))
        self._outbox.emit(Execute("adopt", AdoptFenceAgents()))

    def _hold(self, event: Received | Connected | Lost) -> None:
        assert self._held is not None
        if len(self._held) >= MAX_HELD_MESSAGES:
            self._outbox.log("error", f"dropped a message: {MAX_HELD_MESSAGES} are queued")
            return
        self._held.append(event)

    def _adopt(self, adopted: Adopted) -> None:
        """Take over the records and jobs of the previous stonithd, then handle the events that waited for that."""
        for complaint in adopted.complaints:
            self._outbox.log("error", complaint)
        self._restore(adopted.records)
        for job in adopted.jobs:
            self._adopt_job(job)
        held, self._held = self._held, None
        assert held is not None
        for event in held:
            self._dispatch(event)

    def _restore(self, records: dict[str, bytes]) -> None:
        try:
            if OUTCOMES in records:
                self._device_calls.restore(records[OUTCOMES])
            if REGISTERED in records:
                self._started.restore(records[REGISTERED])
            if SBD_SEEN in records:
                self._sbd_monitor.restore(records[SBD_SEEN])
        except RecordError as error:
            self._outbox.log("error", f"cannot read the fencing results from before the restart: {error}")
            return

    def _adopt_job(self, job: AdoptedJob) -> None:
        """Wait for an adopted fencing job. Kill any other job: its requester asks again."""
        try:
            ticket = decode(job.ticket, Ticket)
        except RecordError as error:
            self._outbox.log("error", f"discarding invalid job {job.job}: {error}")
            self._abandon(job.job)
            return
        if ticket.kind != "fence":
            self._abandon(job.job)
            return
        self._device_calls.adopt(job.job, ticket)

    def _abandon(self, job: str) -> None:
        self._abandoned.add(job)
        self._outbox.emit(Execute(f"run {job}", AwaitFenceAgent(job=job)))
        self._outbox.emit(Execute(f"kill {job}", KillFenceAgent(job=job)))

    # Messages --------------------------------------------------------------------------------------------------------

    def _on_message(self, sender: Local | Remote | Client | Wire, message: Message) -> None:
        match sender, message:
            case Local("cib"), Changed():
                self._registry.on_cib_changed(message)
                if message.whole:
                    self._on_configuration()
            case Local("cib"), Answer() if message.request_id.startswith(QUERY_PREFIX):
                self._coordinator.on_target_state(message)
            case Local("cib"), Answer():
                self._registry.on_answer(message)
                self._on_configuration()
            case Local("ccm"), MembershipEvent():
                self._on_membership_event(message)
            case Local("ccm"), LayerSettings():
                self._cluster.layer = message
                self._send_watchdog_option()
            case Local("ccm"), ViewProof():
                self._permits.on_proof(message)
            case Local("heartbeat"), ModuleStatus(module="stonithd"):
                self._survivors.on_peer_status(message.node, is_up=message.up)
                if message.up:
                    self._on_peer_started(message.node)
            case Local("heartbeat"), SilentNodes():
                self._power.on_silent_nodes(message)
            case Local("heartbeat"), _:
                pass  # ccm handles the status of nodes and links
            case Local("lrmd"), DeviceOperation():
                self._devices.on_operation(message)
            case ((Local("crmd") | Client()), FenceNode()):
                self._cluster.learn_view(message.view)
                self._coordinator.fence(message, sender)
            case Local("crmd"), FenceIfOff():
                self._absent_peer.on_request(message)
            case Local("crmd"), GetSelfFencingOption():
                self._asks_self_fencing, self._sent_watchdog_option = True, None
                self._send_watchdog_option()
            case Local("crmd"), FencesItself(wait_ms=wait_ms, request_id=request_id):
                self._watchdogs.report_own(wait_ms, is_withdrawal=bool(request_id))
                self._withdrawal.on_request(request_id)
                self._send_watchdog_option()
            case Local("gatewayd"), FenceForProgram():
                request = replace(message.request, request_id=message.request_id)
                self._coordinator.fence(request, Relayed(message.program, message.is_automatic))
            case Local("connectd" | "gatewayd"), GetFenceHistory():
                self._outbox.send(sender, self._client_requests.history(message.request_id, message.target))
            case Local("gatewayd"), WantSbdLease():
                self._sbd_leases.on_wanted()
            case Client(), _:
                self._client_requests.on_request(sender, message)
            case Remote(node, "stonithd"), _:
                self._on_peer_message(node, message)
            case _:
                self._outbox.log("warning", f"ignoring unexpected {type(message).__name__} from {sender}")

    def _on_peer_message(self, node: str, message: Message) -> None:
        match message:
            case RunDevice() if message.device == ROLL_CALL and message.key.startswith(WITHDRAWAL):
                self._receipts.on_question(message, node)
            case RunDevice() if message.device == ROLL_CALL:
                self._survivors.on_question(message, node)
            case RunDevice():
                self._cluster.learn_view(message.view)
                self._device_calls.run(message, node)
            case DeviceRan():
                self._withdrawal.on_answer(message, node)
                self._self_fencing.on_answer(message, node)
                self._survivors.on_answer(message, node)
                self._coordinator.attempts.on_device_result(message, node)
            case SelfFencers():
                self._watchdogs.on_reports(node, message)
                self._sbd.on_reports(node, message.sbd)
                self._started.on_report(node, message.started_devices)
                self._send_watchdog_option()
            case ResetYourself():
                self._outbox.send(CRMD, message)
            case WithholdSbdLease():
                self._sbd_leases.withhold(node)
            case PowerIsOff():
                self._outbox.send(HEARTBEAT, message)
            case FenceReport():
                self._on_fence_report(message, node)
            case KnownFences(events=events):
                self._log.merge(events)
            case DrillOrder(order=order, device=device):
                if node != self._node:
                    self._device_tests.on_test_request(order, device)
            case DrillReport():
                # This node receives its own reports too, which changes nothing.
                if node == message.drill.node:
                    self._device_tests.on_result(message.drill, message.order)
            case ForgetFenceHistory():
                if node != self._node:
                    self._log.forget(message.target)
            case _:
                self._outbox.log("warning", f"ignoring unexpected {type(message).__name__} from stonithd on {node}")

    def _on_fence_report(self, message: FenceReport, node: str) -> None:
        """Add a fencing that another node coordinated to the history, and pass its result on to the crmd."""
        if node == self._node:
            return
        fenced = message.fenced
        for device in fenced.device.split(",") if fenced.ok else ():
            # Coordinated by release 0.1.0.
            if objection := self._registry.objection(device, fenced.target, fenced.action, has_run=True):
                self._outbox.log(
                    "error", f"ignoring the {fenced.action} of {fenced.target} that {node} coordinated: {objection}"
                )
                self._log.add(replace(message.event, state="failed", reason=objection))
                return
        self._outbox.send(CRMD, fenced)
        if fenced.ok:
            self._coordinator.on_fenced(fenced)
        self._log.add(message.event)

    def _on_peer_started(self, node: str) -> None:
        """Bring a stonithd that has just started up to date: resend its pending steps, the reports and the history."""
        self._coordinator.on_peer_started(node)
        if node == self._node:
            return
        peer = Remote(node, "stonithd")
        if self._watchdogs.armed():
            self._outbox.send(peer, self._watchdogs.report())
        self._withdrawal.restart()
        self._sbd.send_to_peer(node)
        self._started.send_to_peer(node)
        for report in self._device_tests.own_results():
            self._outbox.send(peer, report)
        others = sorted(member for member in self._cluster.members if member != node)
        if others[:1] == [self._node] and self._log.of(""):
            self._outbox.send(peer, KnownFences(events=self._log.of("")))

    # Views -----------------------------------------------------------------------------------------------------------

    def _on_membership_event(self, message: MembershipEvent) -> None:
        is_first_view = not self._cluster.incarnations
        self._cluster.on_view(message.view)
        self._absences.on_membership_event(message, self._outbox.now)
        self._absent_peer.on_view(message.view)
        if message.view is None:
            self._self_fencing.review()
            self._sbd_expiry.review()
            return
        self._permits.request_proof()
        self._watchdogs.on_view(message.view)
        self._withdrawal.restart()
        self._sbd.on_view(message.view)
        self._started.on_nodes_lost(message.view.lost)
        self._sbd_monitor.check()
        if is_first_view:
            self._coordinator.on_first_view()
        self._self_fencing.review()
        self._sbd_expiry.review()
        self._sbd_leases.resume()
        self._coordinator.on_members_changed()
        self._survivors.review()
        self._device_tests.test_unseen_members()
        self._send_watchdog_option()
        self._send_own_method()

    # The configuration -----------------------------------------------------------------------------------------------

    def _on_configuration(self) -> None:
        """Act on a new configuration or agent metadata: list dynamic devices, schedule tests and start held
        requests.
        """
        self._send_watchdog_option()
        self._send_own_method()
        self._sbd_monitor.check()
        for device in self._registry.devices_to_list(self._node):
            if self._executor.find(f"list {device.id}") is None:
                self._executor.submit(self._list_task(device))
        self._device_tests.on_configuration()
        self._power.on_configuration()
        self._watch_disarming()
        self._device_calls.run_held()
        self._coordinator.begin_held()
        self._device_tests.begin_held()

    def _send_watchdog_option(self) -> None:
        """Send stonith-watchdog-timeout, fence-reaction and whether any node can fence itself, if one has changed."""
        option = self_fencing_option(self._registry, self._cluster)
        if not self._registry.known or option == self._sent_watchdog_option:
            return
        if not (option.wait_ms or option.panics or self._sent_watchdog_option or self._asks_self_fencing):
            return  # watchdog fencing is neither configured nor available
        self._sent_watchdog_option = option
        self._outbox.send(CRMD, option)

    def _send_own_method(self) -> None:
        """On a survivor, send whether its own fencing ends the machine, once the agents' metadata has been read."""
        view, registry = self._cluster.survivor_in, self._registry
        if view is not None and registry.known and not registry.is_reading:
            ends_machine = fencing_ends_machine(registry, self._node)
            self._outbox.send(CRMD, OwnFencingMethod(view=view, ends_machine=ends_machine))

    def _watch_disarming(self) -> None:
        """Log when fencing is disarmed or armed again, and set a timer for the end of the disarmed time."""
        options = self._registry.configuration.options
        left_ms = options.disarmed_until_s * 1_000 - self._cluster.unix_ms
        was, self._disarmed = self._disarmed, left_ms > 0
        if self._disarmed:
            text = f"fencing is DISARMED for {left_ms // 1000} s: the resources of a lost node are not recovered"
            if not was:
                self._outbox.log("error", text)
            self._outbox.arm_in("armed", left_ms)
            return
        if was:
            self._outbox.disarm("armed")
            self._outbox.log("notice", "fencing is armed again")

    def _list_task(self, device: Device) -> Task:
        """Return a task that asks the device which nodes it can fence, and stores the answer in the registry."""

        def on_end(result: FenceAgentResult) -> None:
            if result.ok:
                self._registry.store_list(device, result.output)
                return
            self._outbox.log("warning", f"fence device {device.id} cannot list its targets: {result.reason}")

        return Task(
            kind="list", key=f"list {device.id}", device=device, action="list", target="",
            timeout_ms=device.timeout_ms("list", QUERY_TIMEOUT_MS), requester=self._node, on_end=on_end,
        )  # fmt: skip

    # Timers and finished operations ----------------------------------------------------------------------------------

    def _on_timer(self, timer: str) -> None:
        kind, _, name = timer.partition(" ")
        match kind:
            case "begin":
                self._coordinator.begin(name)
            case "expire":
                self._coordinator.on_deadline(name)
            case "repeat":
                self._coordinator.attempts.repeat(name)
            case "metadata" | "held":
                self._device_calls.run_held()
                self._device_tests.begin_held()
            case "delay":
                self._executor.on_delay_passed(timer)
            case "operation":
                self._executor.on_operation_overdue(name)
            case "guard":
                self._executor.on_overdue(name)
            case "drill":
                self._device_tests.on_timer(name)
            case "watchdog":
                self._self_fencing.on_timer(name)
            case "withdrawal":
                self._withdrawal.ask()
            case "permit":
                self._permits.on_timer()
            case "survivor":
                self._survivors.on_timer(timer)
            case "sbd":
                self._sbd_monitor.check()
            case "lease":
                self._sbd_leases.review()
            case "expiry":
                self._sbd_expiry.review()
            case "armed":
                self._watch_disarming()
            case "options" | "version":
                self._registry.query()
            case "query":
                self._registry.on_query_timeout()
            case _:
                raise AssertionError(f"no timer of stonithd: {timer}")

    def _on_finished(self, operation: str, outcome: object) -> None:
        kind, _, name = operation.partition(" ")
        match kind, outcome:
            case "run", FenceAgentResult():
                if name in self._abandoned:
                    self._abandoned.discard(name)
                    self._outbox.emit(Execute(f"drop {name}", DropFenceJob(job=name)))
                    return
                self._executor.on_job_ended(name, outcome)
            case "sbd", (SbdWatchers() | OSError()):
                self._sbd_monitor.on_result(outcome)
                self._device_tests.on_sbd_checked()
                self._sbd_leases.resume()
            case "slot", (str() | OSError()):
                self._sbd_monitor.on_slot_name(outcome)
            case "lease", (SbdSetup() | OSError()):
                self._sbd_leases.on_setup(outcome)
            case "msgwait", (int() | OSError()):
                self._device_tests.on_msgwait(name, outcome)
            case "withdrawal", None:
                self._receipts.on_saved(operation)
            case "metadata", FenceMetadata():
                self._registry.on_metadata(name, outcome)
                self._on_configuration()
            case (("keep" | "drop" | "kill"), FenceDone()):
                pass
            case (("keep" | "drop" | "kill"), OSError()):
                self._outbox.log("error", f"cannot write stonithd's records ({operation}): {outcome}")
            case _:
                raise AssertionError(f"{operation} ended in {outcome!r}")


def build(*, node: str, has_tie_breaker: bool = False) -> Machine:
    """Return the stonithd core for `node`."""
    return FenceManager(node=node, has_tie_breaker=has_tie_breaker)

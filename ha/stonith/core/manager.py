# SPDX-License-Identifier: GPL-2.0-or-later
"""stonithd's machine: takes events apart and hands them to registry, leader and executor."""

from __future__ import annotations

from collections import deque

from msgspec.structs import replace

from ha.ccm.msg import MembershipEvent
from ha.cib.msg import Answer, Changed, Subscribe
from ha.heartbeat.msg import ModuleStatus
from ha.machine import (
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
from ha.stonith.core.cluster import CRMD, Cluster
from ha.stonith.core.device_resources import DeviceResources
from ha.stonith.core.drills import DrillMaster
from ha.stonith.core.executor import Executor, Task
from ha.stonith.core.history import FenceLog
from ha.stonith.core.leader import Leader
from ha.stonith.core.orders import Orders
from ha.stonith.core.questions import Questions
from ha.stonith.core.registry import CIB, Registry
from ha.stonith.core.sbd_monitor import SbdMonitor
from ha.stonith.core.sbd_reports import SbdReports
from ha.stonith.core.self_fencing import SelfFencing
from ha.stonith.core.watchdogs import Watchdogs
from ha.stonith.model.device import Device
from ha.stonith.model.execution import (
    AdoptFenceAgents,
    AwaitFenceAgent,
    DropFenceJob,
    FenceAgentResult,
    FenceDone,
    FenceMetadata,
    KillFenceAgent,
)
from ha.stonith.model.records import (
    DRILLS,
    HISTORY,
    OUTCOMES,
    REGISTERED,
    SBD,
    VIEW,
    WATCHDOGS,
    RecordError,
    Ticket,
    decode,
)
from ha.stonith.model.sbd import SbdWatchers
from ha.stonith.msg import (
    DeviceOperation,
    DeviceRan,
    DrillOrder,
    DrillReport,
    FenceNode,
    FenceReport,
    FencesItself,
    ForgetFenceHistory,
    GetSelfFencingOption,
    KnownFences,
    ResetYourself,
    RunDevice,
    SelfFencers,
    SelfFencingOption,
)

MAX_HELD_MESSAGES = 1_000
"""Messages that wait for the adoption of earlier jobs to end. Beyond it they are dropped: askers repeat."""
LIST_TIMEOUT_MS = 60_000


class FenceManager:
    """See `ha.stonith.core`."""

    def __init__(self, *, node: str) -> None:
        self._node = node
        self._outbox = outbox = Outbox()
        self._cluster = cluster = Cluster(outbox, node)
        self._watchdogs = Watchdogs(outbox, node)
        self._self_fencing = SelfFencing(outbox, self._watchdogs)
        self._sbd = SbdReports(outbox, node)
        self._registry = registry = Registry(outbox, self._watchdogs, self._sbd)
        self._sbd_monitor = SbdMonitor(outbox, node, registry)
        self._log = log = FenceLog(outbox)
        self._executor = executor = Executor(outbox, registry)
        self._drills = DrillMaster(outbox, cluster, registry, executor)
        self._orders = Orders(outbox, cluster, registry, log, executor, self._self_fencing)
        self._leader = Leader(outbox, cluster, registry, log, self._orders)
        self._devices = DeviceResources(outbox, node, executor, registry)
        self._questions = Questions(outbox, cluster, registry, self._leader, log, self._drills)
        self._disarmed = False
        self._asks_self_fencing = False
        """A crmd here has, since there is a watchdog."""
        self._told_crmd: SelfFencingOption | None = None
        self._held: deque[Event] | None = deque()  # None once adoption is over
        self._abandoned: set[str] = set()  # adopted jobs that nobody waits for

    def step(self, event: Event, now: Instant) -> list[Effect]:
        self._outbox.begin(now)
        self._dispatch(event)
        return self._outbox.take()

    def _dispatch(self, event: Event) -> None:
        match event:
            case Started():
                self._start(event)
            case Wall(offset_ms):
                self._cluster.on_wall_clock(offset_ms)
            case Finished("adopt", Adopted() as adopted):
                self._adopt(adopted)
            case Received() | Connected() if self._held is not None:
                self._hold(event)
            case Received(sender, message):
                self._receive(sender, message)
            case Connected(Local("crmd")):
                self._told_crmd = None
                self._tell_self_fencing()
                self._sbd.tell_crmd()
            case Connected(Local("cib")):
                self._outbox.send(CIB, Subscribe(but_status=True))
            case Fired(timer):
                self._fired(timer)
            case Finished(operation, outcome):
                self._finish(operation, outcome)
            case Connected() | Lost() | Stopping():
                pass  # a peer that reconnects repeats its requests, and runners outlive stonithd

    # Start -----------------------------------------------------------------------------------------------------------

    def _start(self, event: Started) -> None:
        self._executor.on_started(event.incarnation, event.seed)
        self._log.restore(event.persisted.get(HISTORY))
        self._drills.restore(event.persisted.get(DRILLS))
        self._watchdogs.restore(event.persisted.get(WATCHDOGS))
        self._sbd.restore(event.persisted.get(SBD))
        self._cluster.restore(event.persisted.get(VIEW))
        self._outbox.emit(Execute("adopt", AdoptFenceAgents()))

    def _hold(self, event: Received | Connected) -> None:
        assert self._held is not None
        if len(self._held) >= MAX_HELD_MESSAGES:
            self._outbox.log("error", f"dropped a message: {MAX_HELD_MESSAGES} are queued")
            return
        self._held.append(event)

    def _adopt(self, adopted: Adopted) -> None:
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
                self._orders.restore(records[OUTCOMES])
            if REGISTERED in records:
                self._devices.restore(records[REGISTERED])
        except RecordError as error:
            self._outbox.log("error", f"cannot read the fencing results from before the restart: {error}")
            return

    def _adopt_job(self, job: AdoptedJob) -> None:
        """A fence is awaited; monitors and lists are ended, whoever wants them asks again."""
        try:
            ticket = decode(job.ticket, Ticket)
        except RecordError as error:
            self._outbox.log("error", f"discarding invalid job {job.job}: {error}")
            self._abandon(job.job)
            return
        if ticket.kind != "fence":
            self._abandon(job.job)
            return
        self._orders.adopt(job.job, ticket)

    def _abandon(self, job: str) -> None:
        self._abandoned.add(job)
        self._outbox.emit(Execute(f"run {job}", AwaitFenceAgent(job=job)))
        self._outbox.emit(Execute(f"kill {job}", KillFenceAgent(job=job)))

    # Messages --------------------------------------------------------------------------------------------------------

    def _receive(self, sender: Local | Remote | Client | Wire, message: Message) -> None:
        match sender, message:
            case Local("cib"), Changed():
                self._registry.changed(message)
                if message.whole:
                    self._configured()
            case Local("cib"), Answer():
                self._registry.answered(message)
                self._configured()
            case Local("ccm"), MembershipEvent():
                self._membership(message)
            case Local("heartbeat"), ModuleStatus():
                is_back = message.up and message.module == "stonithd"
                if is_back:
                    self._peer_is_back(message.node)
            case Local("heartbeat"), _:
                pass  # nodes and links are ccm's affair
            case Local("lrmd"), DeviceOperation():
                self._devices.operate(message)
            case ((Local("crmd") | Client()), FenceNode()):
                self._cluster.learn_view(message.view)
                self._leader.fence(message, sender)
            case Local("crmd"), GetSelfFencingOption():
                self._asks_self_fencing, self._told_crmd = True, None
                self._tell_self_fencing()
            case Local("crmd"), FencesItself(wait_ms=wait_ms):
                self._watchdogs.own(wait_ms)
                self._tell_self_fencing()
            case Client(), _:
                self._questions.asked(sender, message)
            case Remote(node, "stonithd"), RunDevice():
                self._cluster.learn_view(message.view)
                self._orders.run(message, node)
            case Remote(node, "stonithd"), DeviceRan():
                self._leader.attempts.ran(message, node)
            case Remote(node, "stonithd"), SelfFencers():
                self._watchdogs.heard(node, message)
                self._sbd.on_reports(node, message.sbd)
                self._tell_self_fencing()
            case Remote(node, "stonithd"), ResetYourself():
                self._outbox.send(CRMD, message)
            case Remote(node, "stonithd"), FenceReport():
                self._reported(message, node)
            case Remote(_, "stonithd"), KnownFences(events=events):
                self._log.merge(events)
            case Remote(node, "stonithd"), DrillOrder(order=order, device=device):
                if node != self._node:
                    self._drills.ordered(order, device)
            case Remote(node, "stonithd"), DrillReport():
                # Our own comes back too, and tells nothing new.
                if node == message.drill.node:
                    self._drills.reported(message.drill, message.order)
            case Remote(node, "stonithd"), ForgetFenceHistory():
                if node != self._node:
                    self._log.forget(message.target)
            case _:
                self._outbox.log("warning", f"ignoring unexpected {type(message).__name__} from {sender}")

    def _reported(self, message: FenceReport, node: str) -> None:
        """Another leader's. Our own comes back too: the crmd here has heard it, and it is in the history."""
        if node == self._node:
            return
        fenced = message.fenced
        for device in fenced.device.split(",") if fenced.ok else ():
            if objection := self._registry.sbd_objection(device, fenced.target, fenced.action):  # led by release 0.1.0
                self._outbox.log(
                    "error", f"ignoring the {fenced.action} of {fenced.target} that {node} coordinated: {objection}"
                )
                self._log.add(replace(message.event, state="failed", reason=objection))
                return
        if message.fenced.ok:
            self._outbox.send(CRMD, message.fenced)
        self._log.add(message.event)

    def _peer_is_back(self, node: str) -> None:
        """A stonithd that has come or was restarted: repeat our orders, and tell it what it may have missed."""
        self._leader.executor_is_back(node)
        if node == self._node:
            return
        peer = Remote(node, "stonithd")
        if self._watchdogs.armed():
            self._outbox.send(peer, self._watchdogs.report())
        self._sbd.tell_peer(node)
        for report in self._drills.own():
            self._outbox.send(peer, report)
        others = sorted(member for member in self._cluster.members if member != node)
        if others[:1] == [self._node] and self._log.of(""):
            self._outbox.send(peer, KnownFences(events=self._log.of("")))

    # Views -----------------------------------------------------------------------------------------------------------

    def _membership(self, message: MembershipEvent) -> None:
        is_first_view = not self._cluster.incarnations
        self._cluster.on_view(message.view)
        if message.view is None:
            self._self_fencing.heard_ccm(message)
            return
        self._watchdogs.new_view(message.view)
        self._sbd.on_view(message.view)
        self._sbd_monitor.check()
        if is_first_view:
            self._leader.on_first_view()
        self._self_fencing.heard_ccm(message)
        self._leader.members_changed()

    # The configuration -----------------------------------------------------------------------------------------------

    def _configured(self) -> None:
        """After any reading: ask devices that say themselves what they reach, then begin what waited for this."""
        self._tell_self_fencing()
        self._sbd_monitor.check()
        for device in self._registry.wants_list(self._node):
            if self._executor.find(f"list {device.id}") is None:
                self._executor.submit(self._list_task(device))
        self._drills.configured()
        self._watch_disarming()
        self._leader.begin_held()

    def _tell_self_fencing(self) -> None:
        wait_ms = self._registry.configuration.options.watchdog_wait_ms
        word = SelfFencingOption(wait_ms=wait_ms, in_force=bool(self._registry.armed()))
        if not self._registry.known or word == self._told_crmd:
            return
        if not (wait_ms or self._told_crmd or self._asks_self_fencing):
            return  # nobody has watchdogs or wants them
        self._told_crmd = word
        self._outbox.send(CRMD, word)

    def _watch_disarming(self) -> None:
        """Say it when fencing is disarmed, and when it is armed again."""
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
        def on_end(result: FenceAgentResult) -> None:
            if result.ok:
                self._registry.listed(device.id, result.output)
                return
            self._outbox.log("warning", f"fence device {device.id} cannot list its targets: {result.reason}")

        return Task(
            kind="list", key=f"list {device.id}", device=device, action="list", target="",
            timeout_ms=device.timeout_ms("list", LIST_TIMEOUT_MS), requester=self._node, on_end=on_end,
        )  # fmt: skip

    # Timers and ends -------------------------------------------------------------------------------------------------

    def _fired(self, timer: str) -> None:
        kind, _, name = timer.partition(" ")
        match kind:
            case "begin":
                self._leader.begin(name)
            case "expire":
                self._leader.expire(name)
            case "repeat":
                self._leader.attempts.repeat(name)
            case "delay":
                self._executor.delay_over(timer)
            case "guard":
                self._executor.overdue(name)
            case "drill":
                self._drills.fired(name)
            case "watchdog":
                self._self_fencing.fired(name)
            case "sbd":
                self._sbd_monitor.check()
            case "armed":
                self._watch_disarming()
            case "query":
                self._registry.query_overdue()
            case _:
                raise AssertionError(f"no timer of stonithd: {timer}")

    def _finish(self, operation: str, outcome: object) -> None:
        kind, _, name = operation.partition(" ")
        match kind, outcome:
            case "run", FenceAgentResult():
                if name in self._abandoned:
                    self._abandoned.discard(name)
                    self._outbox.emit(Execute(f"drop {name}", DropFenceJob(job=name)))
                    return
                self._executor.ended(name, outcome)
            case "sbd", (SbdWatchers() | OSError()):
                self._sbd_monitor.on_result(outcome)
            case "metadata", FenceMetadata():
                self._registry.metadata_read(name, outcome)
                self._configured()
            case (("keep" | "drop" | "kill"), FenceDone()):
                pass
            case (("keep" | "drop" | "kill"), OSError()):
                self._outbox.log("error", f"cannot write stonithd's records ({operation}): {outcome}")
            case _:
                raise AssertionError(f"{operation} ended in {outcome!r}")

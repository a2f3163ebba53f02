# SPDX-License-Identifier: GPL-2.0-or-later
"""stonithd's machine: takes events apart and hands them to registry, leader and executor."""

from __future__ import annotations

import random
from collections import deque

from msgspec.structs import replace

from ha.ccm.msg import MembershipEvent, ViewId, lives
from ha.cib.msg import Answer, Changed, Subscribe
from ha.heartbeat.msg import ModuleStatus
from ha.machine import (
    Arm,
    Client,
    Connected,
    Disarm,
    Effect,
    Event,
    Execute,
    Finished,
    Fired,
    Instant,
    Local,
    Lost,
    Message,
    Note,
    Persist,
    Received,
    Remote,
    Send,
    Started,
    Stopping,
    Wall,
    Wire,
)
from ha.runner.model import Adopted, AdoptedJob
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
    encode,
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

CRMD = Local("crmd")
MAX_HELD_MESSAGES = 1_000
"""Messages that wait for the adoption of earlier jobs to end. Beyond it they are dropped: askers repeat."""
LIST_TIMEOUT_MS = 60_000


class FenceManager:
    """See `ha.stonith.core`."""

    def __init__(self, *, node: str) -> None:
        self._node = node
        self._watchdogs = Watchdogs(node)
        self._self_fencing = SelfFencing(self._watchdogs)
        self._sbd = SbdReports(node)
        self._registry = Registry(self._watchdogs, self._sbd)
        self._sbd_monitor = SbdMonitor(node, self._registry)
        self._log = FenceLog()
        self._leader = Leader(node=node, registry=self._registry, log=self._log, run_here=self._run_here)
        self._drills = DrillMaster(node=node, registry=self._registry, hands=self._hands)
        self._orders = Orders(
            node=node, registry=self._registry, leader=self._leader, log=self._log, hands=self._hands,
            self_fencing=self._self_fencing,
        )  # fmt: skip
        self._devices = DeviceResources(node=node, hands=self._hands, registry=self._registry)
        self._questions = Questions(
            node=node, registry=self._registry, leader=self._leader, log=self._log, drills=self._drills
        )
        self._disarmed = False
        self._asks_self_fencing = False
        """A crmd here has, since there is a watchdog."""
        self._told_crmd: SelfFencingOption | None = None
        self._executor: Executor | None = None
        self._held: deque[Event] | None = deque()  # None once adoption is over
        self._abandoned: set[str] = set()  # adopted jobs that nobody waits for

    def step(self, event: Event, now: Instant) -> list[Effect]:
        match event:
            case Started():
                return self._start(event)
            case Wall(offset_ms):
                self._leader.wall_offset_ms = self._drills.wall_offset_ms = offset_ms
                return []
            case Finished("adopt", Adopted() as adopted):
                return self._adopt(adopted, now)
            case Lost() | Stopping():
                return []  # runners go on; who comes back asks
            case Received() | Connected() if self._held is not None:
                return self._hold(event)
            case Received(sender, message):
                return self._receive(sender, message, now)
            case Connected(peer):
                if peer == CRMD:
                    self._told_crmd = None
                    return self._tell_self_fencing() + self._sbd.tell_crmd()
                return [Send(CIB, Subscribe(but_status=True))] if peer == CIB else []
            case Fired(timer):
                return self._fired(timer, now)
            case Finished(operation, outcome):
                return self._finish(operation, outcome, now)

    # Start -----------------------------------------------------------------------------------------------------------

    def _start(self, event: Started) -> list[Effect]:
        assert self._executor is None
        chance = random.Random(event.seed)
        self._executor = Executor(
            node=self._node, incarnation=event.incarnation, chance=chance, registry=self._registry
        )
        effects = self._log.restore(event.persisted.get(HISTORY))
        effects += self._drills.restore(event.persisted.get(DRILLS))
        effects += self._watchdogs.restore(event.persisted.get(WATCHDOGS))
        effects += self._sbd.restore(event.persisted.get(SBD))
        if VIEW in event.persisted:
            try:
                self._leader.newest_view = decode(event.persisted[VIEW], ViewId)
            except RecordError as error:
                effects.append(Note("error", f"cannot read the saved view; accepting requests of any view: {error}"))
        return [*effects, Execute("adopt", AdoptFenceAgents())]

    def _hold(self, event: Received | Connected) -> list[Effect]:
        assert self._held is not None
        if len(self._held) >= MAX_HELD_MESSAGES:
            return [Note("error", f"dropped a message: {MAX_HELD_MESSAGES} are queued")]
        self._held.append(event)
        return []

    def _adopt(self, adopted: Adopted, now: Instant) -> list[Effect]:
        effects: list[Effect] = [Note("error", complaint) for complaint in adopted.complaints]
        effects += self._restore(adopted.records)
        for job in adopted.jobs:
            effects += self._adopt_job(job, now)
        held, self._held = self._held, None
        assert held is not None
        for event in held:
            effects += self.step(event, now)
        return effects

    def _restore(self, records: dict[str, bytes]) -> list[Effect]:
        try:
            if OUTCOMES in records:
                self._orders.restore(records[OUTCOMES])
            if REGISTERED in records:
                self._devices.restore(records[REGISTERED])
        except RecordError as error:
            return [Note("error", f"cannot read the fencing results from before the restart: {error}")]
        return []

    def _adopt_job(self, job: AdoptedJob, now: Instant) -> list[Effect]:
        """A fence is awaited; monitors and lists are ended, whoever wants them asks again."""
        try:
            ticket = decode(job.ticket, Ticket)
        except RecordError as error:
            return [Note("error", f"discarding invalid job {job.job}: {error}"), *self._abandon(job.job)]
        if ticket.kind != "fence":
            return self._abandon(job.job)
        return self._orders.adopt(job.job, ticket, now)

    def _abandon(self, job: str) -> list[Effect]:
        self._abandoned.add(job)
        return [
            Execute(f"run {job}", AwaitFenceAgent(job=job)),
            Execute(f"kill {job}", KillFenceAgent(job=job)),
        ]

    def _hands(self) -> Executor:
        assert self._executor is not None
        return self._executor

    # Messages --------------------------------------------------------------------------------------------------------

    def _receive(self, sender: Local | Remote | Client | Wire, message: Message, now: Instant) -> list[Effect]:
        match sender, message:
            case Local("cib"), Changed():
                effects = self._registry.changed(message, now)
                return [*effects, *self._configured(now)] if message.whole else effects  # else an answer may follow
            case Local("cib"), Answer():
                return [*self._registry.answered(message, now), *self._configured(now)]
            case Local("ccm"), MembershipEvent():
                return self._membership(message, now)
            case Local("heartbeat"), ModuleStatus():
                is_back = message.up and message.module == "stonithd"
                return self._peer_is_back(message.node, now) if is_back else []
            case Local("heartbeat"), _:
                return []  # nodes and links are ccm's affair
            case Local("lrmd"), DeviceOperation():
                return self._devices.operate(message, now)
            case ((Local("crmd") | Client()), FenceNode()):
                return [*self._learn_view(message.view), *self._leader.fence(message, sender, now)]
            case Local("crmd"), GetSelfFencingOption():
                self._asks_self_fencing, self._told_crmd = True, None
                return self._tell_self_fencing()
            case Local("crmd"), FencesItself(wait_ms=wait_ms):
                return [*self._watchdogs.own(wait_ms), *self._tell_self_fencing()]
            case Client(), _:
                return self._questions.asked(sender, message, now)
            case Remote(node, "stonithd"), RunDevice():
                return [*self._learn_view(message.view), *self._orders.run(message, node, now)]
            case Remote(node, "stonithd"), DeviceRan():
                return self._leader.ran(message, node, now)
            case Remote(node, "stonithd"), SelfFencers():
                learned = self._watchdogs.heard(node, message) + self._sbd.on_reports(node, message.sbd)
                return learned + self._tell_self_fencing()
            case Remote(node, "stonithd"), ResetYourself():
                return [Send(CRMD, message)]
            case Remote(node, "stonithd"), FenceReport():
                return self._reported(message, node)
            case Remote(_, "stonithd"), KnownFences(events=events):
                return self._log.merge(events)
            case Remote(node, "stonithd"), DrillOrder(order=order, device=device):
                return self._drills.ordered(order, device, now) if node != self._node else []
            case Remote(node, "stonithd"), DrillReport():
                # Our own comes back too, and tells nothing new.
                return self._drills.reported(message.drill, message.order, now) if node == message.drill.node else []
            case Remote(node, "stonithd"), ForgetFenceHistory():
                return self._log.forget(message.target) if node != self._node else []
        return [Note("warning", f"ignoring unexpected {type(message).__name__} from {sender}")]

    def _reported(self, message: FenceReport, node: str) -> list[Effect]:
        """Another leader's. Our own comes back too: the crmd here has heard it, and it is in the history."""
        if node == self._node:
            return []
        fenced = message.fenced
        for device in fenced.device.split(",") if fenced.ok else ():
            if objection := self._registry.sbd_objection(device, fenced.target, fenced.action):  # led by release 0.1.0
                note = Note(
                    "error", f"ignoring the {fenced.action} of {fenced.target} that {node} coordinated: {objection}"
                )
                return [note, *self._log.add(replace(message.event, state="failed", reason=objection))]
        told = [Send(CRMD, message.fenced)] if message.fenced.ok else []
        return [*told, *self._log.add(message.event)]

    def _peer_is_back(self, node: str, now: Instant) -> list[Effect]:
        """A stonithd that has come or was restarted: repeat our orders, and tell it what it may have missed."""
        effects = self._leader.executor_is_back(node, now)
        if node == self._node:
            return effects
        peer = Remote(node, "stonithd")
        if self._watchdogs.armed():
            effects.append(Send(peer, self._watchdogs.report()))
        effects += self._sbd.tell_peer(node)
        effects += [Send(peer, report) for report in self._drills.own()]
        others = sorted(member for member in self._leader.members if member != node)
        if others[:1] == [self._node] and self._log.of(""):
            effects.append(Send(peer, KnownFences(events=self._log.of(""))))
        return effects

    # Views -----------------------------------------------------------------------------------------------------------

    def _learn_view(self, view: ViewId | None) -> list[Effect]:
        if view is None or (self._leader.newest_view is not None and view <= self._leader.newest_view):
            return []
        self._leader.newest_view = view
        return [Persist(VIEW, encode(view))]

    def _membership(self, message: MembershipEvent, now: Instant) -> list[Effect]:
        self._leader.quorate = message.view is not None and message.view.quorate
        if message.view is None:
            return self._self_fencing.heard_ccm(message, now)  # whoever fences now has a ccm that knows the members
        effects = [*self._learn_view(message.view.id), *self._watchdogs.new_view(message.view)]
        effects += self._sbd.on_view(message.view) + self._sbd_monitor.check()
        self._leader.members = self._drills.members = message.view.names()
        self._leader.saw_lives(lives(message.view.members))
        effects += self._self_fencing.heard_ccm(message, now)
        return effects + self._leader.members_changed(now)

    # The configuration -----------------------------------------------------------------------------------------------

    def _configured(self, now: Instant) -> list[Effect]:
        """After any reading: ask devices that say themselves what they reach, then begin what waited for this."""
        effects: list[Effect] = []
        effects += self._tell_self_fencing() + self._sbd_monitor.check()
        for device in self._registry.wants_list(self._node):
            if self._hands().find(f"list {device.id}") is None:
                effects += self._hands().submit(self._list_task(device), now)
        effects += self._drills.configured(now) + self._watch_disarming(now)
        return effects + self._leader.begin_held(now)

    def _tell_self_fencing(self) -> list[Effect]:
        wait_ms = self._registry.configuration.options.watchdog_wait_ms
        word = SelfFencingOption(wait_ms=wait_ms, in_force=bool(self._registry.armed()))
        if not self._registry.known or word == self._told_crmd:
            return []
        if not (wait_ms or self._told_crmd or self._asks_self_fencing):
            return []  # nobody has watchdogs or wants them
        self._told_crmd = word
        return [Send(CRMD, word)]

    def _watch_disarming(self, now: Instant) -> list[Effect]:
        """Say it when fencing is disarmed, and when it is armed again."""
        options = self._registry.configuration.options
        left_ms = options.disarmed_until_s * 1_000 - (now + self._leader.wall_offset_ms)
        was, self._disarmed = self._disarmed, left_ms > 0
        if self._disarmed:
            text = f"fencing is DISARMED for {left_ms // 1000} s: the resources of a lost node are not recovered"
            return [*([] if was else [Note("error", text)]), Arm("armed", now + left_ms)]
        return [Disarm("armed"), Note("notice", "fencing is armed again")] if was else []

    def _list_task(self, device: Device) -> Task:
        def on_end(result: FenceAgentResult, now: Instant) -> list[Effect]:
            if result.ok:
                self._registry.listed(device.id, result.output)
                return []
            return [Note("warning", f"fence device {device.id} cannot list its targets: {result.reason}")]

        return Task(
            kind="list", key=f"list {device.id}", device=device, action="list", target="",
            timeout_ms=device.timeout_ms("list", LIST_TIMEOUT_MS), requester=self._node, on_end=on_end,
        )  # fmt: skip

    def _run_here(self, order: RunDevice, now: Instant) -> list[Effect]:
        return self._orders.run(order, self._node, now)

    # Timers and ends -------------------------------------------------------------------------------------------------

    def _fired(self, timer: str, now: Instant) -> list[Effect]:
        kind, _, name = timer.partition(" ")
        match kind:
            case "begin":
                return self._leader.begin(name, now)
            case "expire":
                return self._leader.expire(name, now)
            case "repeat":
                return self._leader.repeat(name, now)
            case "delay":
                return self._hands().delay_over(timer, now)
            case "guard":
                return self._hands().overdue(name)
            case "drill":
                return self._drills.fired(name, now)
            case "watchdog":
                return self._self_fencing.fired(name, now)
            case "sbd":
                return self._sbd_monitor.check()
            case "armed":
                return self._watch_disarming(now)
            case "query":
                return self._registry.query_overdue(now)
            case _:
                raise AssertionError(f"no timer of stonithd: {timer}")

    def _finish(self, operation: str, outcome: object, now: Instant) -> list[Effect]:
        kind, _, name = operation.partition(" ")
        match kind, outcome:
            case "run", FenceAgentResult():
                if name in self._abandoned:
                    self._abandoned.discard(name)
                    return [Execute(f"drop {name}", DropFenceJob(job=name))]
                return self._hands().ended(name, outcome, now)
            case "sbd", (SbdWatchers() | OSError()):
                return self._sbd_monitor.on_result(outcome, now)
            case "metadata", FenceMetadata():
                return [*self._registry.metadata_read(name, outcome), *self._configured(now)]
            case (("keep" | "drop" | "kill"), FenceDone()):
                return []
            case (("keep" | "drop" | "kill"), OSError()):
                return [Note("error", f"cannot write stonithd's records ({operation}): {outcome}")]
        raise AssertionError(f"{operation} ended in {outcome!r}")

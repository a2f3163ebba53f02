# SPDX-License-Identifier: GPL-2.0-or-later
"""The Machine of lrmd: builds its parts, and dispatches events to them."""

from __future__ import annotations

import random
from collections import deque

from msgspec.structs import replace

from ha.cib.model.stop_chain import StopOrder
from ha.crm.msg import Cleanup as CleanupRequest
from ha.crm.msg import Done as CleanupAnswer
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
    Message,
    Outbox,
    Received,
    Remote,
    Started,
    Stopping,
    Wall,
    Wire,
)
from ha.lrm.core.activities import activities
from ha.lrm.core.adoption import Adoption
from ha.lrm.core.alerts import ALERT_TIMER, Alerts
from ha.lrm.core.check_trials import CheckTrials
from ha.lrm.core.cleanup import Cleanup
from ha.lrm.core.completion import Completion
from ha.lrm.core.drills import Drills
from ha.lrm.core.emergency_stop import STOP_ORDER_TIMER, EmergencyStop
from ha.lrm.core.excuses import Excuses
from ha.lrm.core.forwarding import START_TIMER, Forwarding
from ha.lrm.core.jobs import Jobs
from ha.lrm.core.metadata import MetadataCache, Requester
from ha.lrm.core.recurring import RecurringOperations
from ha.lrm.core.requests import Requests
from ha.lrm.core.resources import Resources
from ha.lrm.core.slots import Slots
from ha.lrm.core.watches import Watches
from ha.lrm.model.account import account_of
from ha.lrm.model.execution import (
    AdoptAgents,
    AgentResult,
    AgentsFound,
    CheckResult,
    Done,
    EvidenceKept,
    FindAgents,
    GuardUnits,
    MetadataRead,
    ProcessEnded,
    ProcessesKilled,
    ProcessFound,
    ProcessUnknown,
    UnitsFound,
)
from ha.lrm.model.peers import CONNECTD, CRMD, RMD, STONITHD
from ha.lrm.msg import (
    Account,
    Activities,
    Agents,
    CancelOperation,
    DrillEnded,
    ExcuseTimeouts,
    ForgetResource,
    GetAccount,
    GetActivities,
    GetHistory,
    GetMetadata,
    History,
    ListAgents,
    Metadata,
    RunAlert,
    RunCheckTrials,
    RunDrill,
    RunOperation,
    UnitPlan,
    WithdrawBeginnings,
)
from ha.remote.msg import ConnectionLost, ConnectionOperationDone
from ha.rmd.msg import StopResources
from ha.runner.model import Adopted
from ha.stonith.msg import DeviceOperationDone

MAX_HELD_MESSAGES = 10_000
"""The number of messages that may wait for adoption to finish. Further ones are dropped, and the crmd repeats them."""


class ResourceManager:
    """The core of lrmd. `ha.lrm.core` lists its parts and rules."""

    def __init__(self, *, node: str, max_parallel: int, stall_timeout_ms: int) -> None:
        self._node = node
        self._outbox = outbox = Outbox()
        self._resources = resources = Resources(outbox)
        self._watches = watches = Watches(outbox)
        self._slots = slots = Slots(outbox, resources, max_parallel)
        self._forwarding = forwarding = Forwarding(outbox, resources)
        self._jobs = jobs = Jobs(outbox, slots, forwarding)
        self._recurring = recurring = RecurringOperations(outbox, resources, slots, jobs, watches)
        self._cleanup = Cleanup(outbox, resources, slots, recurring)
        self._requests = Requests(outbox, resources, slots, jobs, recurring)
        self._excuses = excuses = Excuses(outbox)
        self._completion = Completion(
            outbox, resources, slots, jobs, recurring, self._cleanup, watches, forwarding, excuses, stall_timeout_ms
        )
        self._emergency_stop = EmergencyStop(outbox, resources, slots, jobs, self._requests)
        self._alerts = Alerts(outbox)
        self._check_trials = CheckTrials(outbox, jobs)
        self._drills = Drills(outbox, resources, jobs)
        self._adoption: Adoption | None = None
        """Set from the start of lrmd until the previous lrmd's jobs have been adopted."""
        self._held: deque[Received] = deque()
        self._is_connectd_waiting = False
        """connectd has connected during the adoption, when the started connections were not known yet."""
        self._metadata = MetadataCache()
        self._searches: dict[int, tuple[Requester, str]] = {}
        """The requester and request id of each pending ListAgents, by serial number."""
        self._search_serial = 0
        self._wall_offset_ms: int | None = None
        self._found: Adopted | None = None
        """The previous lrmd's jobs and records, if they were read before the wall clock was known."""

    def step(self, event: Event, now: Instant) -> list[Effect]:
        self._outbox.begin(now)
        match event:
            case Started():
                self._on_started(event)
            case Wall(offset_ms):
                self._on_wall_clock(offset_ms)
            case Received() if self._adoption is not None:
                self._hold(event)
            case Received(sender, message):
                self._on_message(sender, message)
            case Fired(timer):
                self._on_timer(timer)
            case Finished(operation, outcome):
                self._on_finished(operation, outcome)
            case Connected(peer) | Lost(peer) if peer == CONNECTD and self._adoption is not None:
                self._is_connectd_waiting = isinstance(event, Connected)
            case Connected(peer) if peer in (STONITHD, CONNECTD):
                self._forwarding.on_connected(peer)
            case Lost(peer) if peer == CONNECTD:
                self._forwarding.on_connectd_lost()
            case Lost(peer) if peer == CRMD:
                self._check_trials.on_crmd_lost()
                self._drills.interrupt()
            case Connected() | Lost() | Stopping():
                pass  # a peer that reconnects repeats its requests, and runners outlive lrmd
        while self._completion.cancel_unwanted_check():
            self._emergency_stop.proceed()
        return self._outbox.take()

    def _on_timer(self, timer: str) -> None:
        if timer == STOP_ORDER_TIMER:
            self._emergency_stop.start_stops()
            return
        if timer == START_TIMER:
            self._forwarding.start_connectd_if_needed()
            return
        if timer.startswith(ALERT_TIMER):
            self._alerts.on_overdue(timer.removeprefix(ALERT_TIMER))
            return
        kind, _, name = timer.partition(" ")
        if kind == "guard":
            self._completion.on_overdue(name)
        elif kind == "check":
            self._completion.on_check_timer(name)
        elif kind == "check-trial":
            self._check_trials.on_deadline(name)
        elif kind == "answer":
            self._completion.answer_without_worker(name)
        elif kind == "delay":
            serial, resource_id = name.split(" ", 1)
            self._requests.on_delay_passed(int(serial), resource_id)
        else:
            assert kind == "recur", timer
            operation, interval, resource_id = name.split(" ", 2)
            self._recurring.on_due(operation, int(interval), resource_id)
        self._emergency_stop.proceed()

    # Start -----------------------------------------------------------------------------------------------------------

    def _on_started(self, event: Started) -> None:
        self._jobs.on_started(event.incarnation)
        self._alerts.on_started(event.incarnation)
        chance = random.Random(event.seed)
        self._adoption = Adoption(
            self._outbox, self._resources, self._slots, self._jobs, self._watches, self._emergency_stop, chance
        )
        self._outbox.emit(Execute("adopt", AdoptAgents()))

    def _hold(self, event: Received) -> None:
        if len(self._held) >= MAX_HELD_MESSAGES:
            self._outbox.log(
                "error", f"dropping {type(event.message).__name__}: {MAX_HELD_MESSAGES} messages are already queued"
            )
            return
        self._held.append(event)

    # Messages --------------------------------------------------------------------------------------------------------

    def _on_message(self, sender: Local | Remote | Client | Wire, message: Message) -> None:
        if isinstance(sender, (Remote, Wire)):
            self._outbox.log(
                "warning",
                f"ignoring {type(message).__name__} from {sender}: lrmd accepts requests only from its own node",
            )
            return
        match message:
            case GetMetadata():
                self._read_metadata(message, sender)
            case GetActivities() if isinstance(sender, Client):
                self._outbox.reply(sender, Activities(resources=activities(*self._resources.history())))
            case ListAgents():
                self._find_agents(message, sender)
            case DeviceOperationDone() if sender == STONITHD:
                self._completion.on_worker_result(message)
            case ConnectionOperationDone() if sender == CONNECTD:
                self._completion.on_worker_result(message)
                self._emergency_stop.proceed()
            case ConnectionLost() if sender == CONNECTD:
                self._recurring.run_now(message.node)
            case StopResources() if sender == RMD:
                self._drills.interrupt()
                self._emergency_stop.begin()
            case ForgetResource() if self._emergency_stop.has_begun:
                pass  # a resource that is being stopped keeps its history; the crmd asks again
            case ForgetResource() if sender == CRMD:
                self._emergency_stop.before_cleanup(message.resource_id, is_final=message.is_final)
                self._cleanup.forget(message)
                self._drills.forget(message.resource_id)
            case RunOperation() if sender == CRMD:
                self._drills.before_operation(message)
                self._requests.on_request(message)
            case RunDrill() if sender == CRMD:
                self._drills.run(message)
            case CancelOperation() if sender == CRMD:
                self._recurring.cancel(message)
            case WithdrawBeginnings() if sender == CRMD:
                self._requests.cancel_activations()
            case ExcuseTimeouts() if sender == CRMD:
                self._excuses.on_message(message)
            case UnitPlan() if sender == CRMD:
                self._outbox.emit(Execute("guards", GuardUnits(message)))
            case CleanupAnswer(request_id=name, rc=rc, reason=reason) if sender == CRMD:
                if rc:
                    self._outbox.log("error", f"{name} may run twice: {reason}; run: crm_resource --refresh")
            case GetHistory() if sender == CRMD:
                self._outbox.send(CRMD, self._history())
            case GetAccount() if sender == CRMD:
                self._outbox.send(CRMD, self.account(message.serial, self._outbox.now))
            case RunAlert() if sender == CRMD:
                self._alerts.run(message)
            case RunCheckTrials() if sender == CRMD:
                self._check_trials.begin(message)
            case _:
                self._outbox.log("warning", f"ignoring unexpected message {type(message).__name__} from {sender}")

    def account(self, serial: int, now: Instant) -> Account:
        """Return the recurring and the pending operations. It changes nothing."""
        return replace(account_of(serial, self._resources.queues.values(), now), alerts=self._alerts.outcomes(now))

    def _history(self) -> History:
        results, running = self._resources.history()
        return History(results=results, running=running, doubtful=self._resources.with_unknown_state())

    # Finished operations ---------------------------------------------------------------------------------------------

    def _on_finished(self, operation: str, outcome: object) -> None:
        kind, _, name = operation.partition(" ")
        match kind, outcome:
            case "adopt", Adopted():
                self._adopt(outcome)
            case "run", AgentResult():
                self._jobs.check_agent_version(name, outcome.agent_stamp)
                self._completion.on_job_ended(name, outcome)
                self._emergency_stop.proceed()
            case "check", CheckResult():
                self._completion.on_check_result(name, outcome)
                self._emergency_stop.proceed()
            case "unit-end", AgentResult():
                self._completion.on_unit_ended(name, outcome)
                self._emergency_stop.proceed()
            case "guards", UnitsFound(primitives):
                self._request_probes(primitives)
            case "check-trial", CheckResult():
                self._check_trials.on_result(name, outcome)
            case "alert", AgentResult():
                self._alerts.on_job_ended(name, outcome)
            case "drill", DrillEnded():
                self._drills.on_job_ended(outcome)
            case "find", ProcessFound() | ProcessUnknown():
                self._watches.on_process_found(int(name), outcome)
            case "watch", ProcessEnded():
                self._watches.on_process_ended(int(name))
            case "evidence", EvidenceKept() | OSError():
                self._completion.on_evidence_saved(name, outcome)
                self._emergency_stop.proceed()
            case "slay", ProcessesKilled() | OSError():
                self._completion.on_processes_killed(name, outcome)
                self._emergency_stop.proceed()
            case "stop-order", StopOrder() | OSError():
                self._emergency_stop.on_stop_order(outcome)
            case "metadata", MetadataRead():
                self._answer_metadata(int(name), outcome)
            case "agents", AgentsFound():
                requester, request_id = self._searches.pop(int(name))
                self._answer(requester, Agents(request_id=request_id, names=list(outcome.names)))
            case "agents", OSError():
                requester, request_id = self._searches.pop(int(name))
                self._answer(requester, Agents(request_id=request_id, names=[]))
                self._outbox.log("warning", f"cannot list agents: {outcome}")
            case (("keep" | "drop" | "kill" | "unwatch" | "guards"), Done()):
                pass
            case (("keep" | "drop" | "kill"), OSError()):
                self._outbox.log("error", f"cannot write lrmd's records ({operation}): {outcome}")
            case _:
                raise AssertionError(f"{operation} ended in {outcome!r}")

    def _request_probes(self, primitives: tuple[str, ...]) -> None:
        """Have the DC probe those again that it knows as stopped on this node."""
        history = self._history()
        known = {result.resource.id for result in history.results}
        stopped = known - history.active() - {each.resource.id for each in history.running}
        for name in sorted(each for each in stopped if each.partition(":")[0] in primitives):
            self._outbox.log(
                "warning", f"{name} or a part of it runs on this node, although the cluster has not started it"
            )
            request = CleanupRequest(request_id=name, resource_id=name, node=self._node, only_failed=False)
            self._outbox.send(CRMD, request)

    def _on_wall_clock(self, offset_ms: int) -> None:
        self._wall_offset_ms = offset_ms
        self._completion.on_wall_clock(offset_ms)
        found, self._found = self._found, None
        if found is not None:
            self._adopt(found)

    def _adopt(self, adopted: Adopted) -> None:
        """Take over the previous lrmd's jobs and records, then handle the messages that waited for that."""
        if self._wall_offset_ms is None:
            self._found = adopted  # their results need the wall clock for timestamps
            return
        assert self._adoption is not None
        self._adoption.adopt(adopted)
        self._adoption = None
        if self._is_connectd_waiting:
            self._forwarding.on_connected(CONNECTD)
        self._forwarding.start_connectd_if_needed()
        while self._held:
            event = self._held.popleft()
            self._on_message(event.sender, event.message)

    # Agents on disk --------------------------------------------------------------------------------------------------

    def _read_metadata(self, request: GetMetadata, requester: Requester) -> None:
        reading = self._metadata.ask(request, requester)
        if reading is None:
            return
        serial, what = reading
        self._outbox.emit(Execute(f"metadata {serial}", what))

    def _answer_metadata(self, serial: int, read: MetadataRead) -> None:
        waiting, rc, xml, reason = self._metadata.on_read(serial, read)
        for requester, request_id in waiting:
            self._answer(requester, Metadata(request_id=request_id, rc=rc, xml=xml, reason=reason))

    def _find_agents(self, request: ListAgents, requester: Requester) -> None:
        self._search_serial += 1
        self._searches[self._search_serial] = (requester, request.request_id)
        what = FindAgents(agent_class=request.agent_class, provider=request.provider)
        self._outbox.emit(Execute(f"agents {self._search_serial}", what))

    def _answer(self, requester: Requester, message: Message) -> None:
        if isinstance(requester, Client):
            self._outbox.reply(requester, message)
        else:
            self._outbox.send(requester, message)

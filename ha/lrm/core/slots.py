# SPDX-License-Identifier: GPL-2.0-or-later
"""All queues together: which waiting task gets a slot, and what follows from its end.

A task is eligible when it heads its queue, nothing of its resource runs and its start-delay has passed. The eligible
begin by age, as far as there are slots of their kind:

    stops      stop and demote: many, because the takeover grace assumes parallel stops (docs/internals/timing.md)
    monitors   recurring operations
    orders     all else

So neither starts that hang hold back a stop or a monitor, nor the other way round. Operations of class stonith take no
slot: stonithd runs them.
"""

from __future__ import annotations

import heapq
import random
from collections import deque
from typing import Literal

from msgspec.structs import replace

from ha.ccm.msg import ViewId
from ha.log_events import OperationFinished
from ha.lrm.core.ladder import CONFIRM, STOP, StopLadder
from ha.lrm.core.queue import KEEPS_RECURRING, RELOADS, Recurring, ResourceQueue, Task
from ha.lrm.core.results import cancelled_result, last_words, refused_result, result_of
from ha.lrm.core.watches import Watches
from ha.lrm.model import codes
from ha.lrm.model.execution import AgentResult, AwaitAgent, DropJob, KeepRecord, KillAgent, RunAgent
from ha.lrm.model.records import CALLS, RESOURCE_PREFIX, VIEW, Ticket, encode
from ha.lrm.msg import (
    AgentChanged,
    Cancelled,
    CancelOperation,
    ForgetResource,
    Forgotten,
    OperationResult,
    RunOperation,
)
from ha.machine import Arm, Disarm, Effect, Execute, Instant, Level, Local, Note, Send
from ha.stonith.msg import DeviceOperation, DeviceOperationDone

CRMD = Local("crmd")
STONITHD = Local("stonithd")

DEFAULT_TIMEOUT_MS = 20_000
"""For an order that names none. Source: Pacemaker's default-action-timeout."""
GUARD_MARGIN_MS = 5_000
"""How long after an operation's timeout its runner may still be silent before it is killed itself."""
MAX_RESOURCES = 20_000
MAX_WAITING_TASKS = 100
"""Per resource. An order beyond either limit is refused with status `invalid`."""
MAX_STOPS = 64
"""At the same time."""
STOPS = frozenset({"stop", "demote"})
IN_THE_WAY = "the resource must be stopped immediately"
HAS_MIGRATED = "the resource has already migrated"
"""A DC that is new, or has just changed its mind, did not know it. The agent would call it a failure."""

IS_ENDING = "the resource is being stopped or removed"
WITHDRAWN = "the DC aborted the transition"
OVERTAKEN = "a stop was requested before the operation began"

Kind = Literal["stops", "monitors", "orders"]


class Slots:
    def __init__(
        self,
        *,
        incarnation: str,
        chance: random.Random,
        max_parallel: int,
    ) -> None:
        assert max_parallel > 0
        self.wall_offset_ms = 0  # told before anything is run
        self.queues: dict[str, ResourceQueue] = {}
        self.doubts: dict[str, RunOperation] = {}  # how to stop what was forgotten while it may have been active
        self.chance = chance
        self.next_call_id = 1
        self._incarnation = incarnation
        self._free: dict[Kind, int] = {"stops": MAX_STOPS, "monitors": max_parallel, "orders": max_parallel}
        self.newest_view: ViewId | None = None
        self._tasks: dict[str, ResourceQueue] = {}  # job -> where it runs
        self._refusal = ""  # why no order is taken any more
        self._ready: dict[Kind | None, list[tuple[int, str]]] = {None: [], "stops": [], "monitors": [], "orders": []}
        """Heaps of (serial of the first waiting task, resource) by the slot it needs; None: it needs none. An entry
        that is no longer so is passed by."""
        self._serial = 0
        self._jobs = 0
        self._stamps: dict[tuple[str, str, str], int] = {}  # of agents' files, as they were when last run
        self._forgot: deque[tuple[str, str]] = deque(maxlen=1_000)
        """(resource, for whom). Asked again, what was ordered since is kept."""
        self.watches = Watches()
        self.ladder = StopLadder(self)

    # Orders ----------------------------------------------------------------------------------------------------------

    def run(self, order: RunOperation, now: Instant) -> list[Effect]:
        effects, stale = self._check_view(order)
        refusal = stale = stale or self._refusal
        queue = self.queues.get(order.resource.id)
        if refusal == "" and queue is not None:
            if (known := queue.find_result(order)) is not None:
                return [*effects, Send(CRMD, known)]
            if queue.find_pending(order) is not None or self._is_first_run_due(queue, order):
                return effects
            if order.operation == "stop":
                effects += self._give_back(queue, queue.beginnings(), OVERTAKEN)
            if queue.take_over(order):
                note = Note(
                    "info", f"{_name(order)} is already in progress; its result will also answer the new request"
                )
                self._reconsider(queue)  # what is urgent now needs no slot
                return [*effects, note, *(self.make_way(queue) if order.urgent else []), *self.pump(now)]
            if order.operation == "migrate_to" and queue.running is None and queue.has_migrated:
                queue.has_migrated = False  # should the scheduler insist, the agent has the last word
                refusal = stale = HAS_MIGRATED
            elif order.operation == "migrate_to" and queue.is_ending:
                refusal = stale = IS_ENDING
        refusal = refusal or self._check_limits(order, queue)
        if refusal:
            note = Note("warning", f"rejecting {_name(order)}: {refusal}")
            return [*effects, note, Send(CRMD, refused_result(order, refusal, stale=bool(stale)))]
        if queue is None:
            queue = self.queues[order.resource.id] = ResourceQueue(order.resource)
        queue.resource = order.resource
        call_id = self._new_call_id(queue)
        if order.interval_ms > 0:
            effects += self._set_recurring(queue, order, call_id, now)
        else:
            if order.operation not in KEEPS_RECURRING:
                effects += self._end_recurring(queue)
            if order.urgent:
                effects += self.make_way(queue)
            task = self.enqueue(queue, order, call_id, now)
            if order.start_delay_ms > 0 and not order.urgent:
                task.delayed = True
                effects.append(Arm(f"delay {task.serial} {queue.resource.id}", now + order.start_delay_ms))
        return effects + self.pump(now)

    def _on_delay_passed(self, serial: int, resource_id: str, now: Instant) -> list[Effect]:
        """Make a delayed task eligible. It may have been given back or cancelled in the meantime."""
        queue = self.queues.get(resource_id)
        task = None if queue is None else next((each for each in queue.waiting if each.serial == serial), None)
        if queue is None or task is None:
            return []
        task.delayed, task.queued_ms = False, now
        self._reconsider(queue)
        return self.pump(now)

    def refuse_all(self, reason: str) -> list[Effect]:
        """Take no order from now on, and give back those that wait. What runs, runs on; nothing is repeated."""
        self._refusal = reason
        effects: list[Effect] = []
        for _, queue in sorted(self.queues.items()):
            effects += self._end_recurring(queue)
            queue.forgetters.clear()  # its end is still to be seen to; the crmd asks again
            waiting = [task for task in queue.waiting if task.job == ""]
            effects += [Send(CRMD, refused_result(task.order, reason, stale=True)) for task in waiting]
            queue.waiting = deque(task for task in queue.waiting if task.job != "")
            self._reconsider(queue)
        return effects

    def withdraw_beginnings(self, now: Instant) -> list[Effect]:
        effects: list[Effect] = []
        for _, queue in sorted(self.queues.items()):
            if waiting := queue.beginnings():
                effects += self._give_back(queue, waiting, WITHDRAWN)
        return effects + self.pump(now)

    def make_way(self, queue: ResourceQueue) -> list[Effect]:
        """For a stop that cannot wait: what runs is killed, as at its timeout; what waits is given back."""
        for each in queue.waiting:
            each.delayed = False
        waiting = [task for task in queue.waiting if task.job == "" and task.order.operation not in STOPS]
        effects = self._give_back(queue, waiting, IN_THE_WAY)
        task = queue.running
        if task is None or task.cut or task.order.operation in STOPS or _is_device(task):
            return effects
        return effects + _cut(task, IN_THE_WAY)

    def _give_back(self, queue: ResourceQueue, tasks: list[Task], reason: str) -> list[Effect]:
        """They will not run, which is no failure: the scheduler decides anew."""
        queue.waiting = deque(task for task in queue.waiting if task not in tasks)
        self._reconsider(queue)
        return [Send(CRMD, refused_result(task.order, reason, stale=True)) for task in tasks if not task.recurring]

    def order(self, queue: ResourceQueue, order: RunOperation, now: Instant) -> None:
        """The LRM's own order, which waits for what runs."""
        self.enqueue(queue, order, self._new_call_id(queue), now)

    def _check_view(self, order: RunOperation) -> tuple[list[Effect], str]:
        """Effects that record a new view, and why the order is refused, "" when it isn't."""
        if order.view is None or order.view == self.newest_view:
            return [], ""
        if self.newest_view is not None and order.view < self.newest_view:
            return (
                [],
                f"its membership view {order.view.instance} is older than the current view {self.newest_view.instance}",
            )
        self.newest_view = order.view
        # No fsync on the way to a start: orders come from this node's crmd alone, which a power cut ends too.
        return [Execute("keep view", KeepRecord(name=VIEW, data=encode(order.view)))], ""

    def _check_limits(self, order: RunOperation, queue: ResourceQueue | None) -> str:
        if order.interval_ms < 0 or order.timeout_ms < 0 or order.start_delay_ms < 0:
            return "its interval, timeout or start delay is negative"
        if queue is None and len(self.queues) >= MAX_RESOURCES:
            return f"the limit of {MAX_RESOURCES} resources is reached"
        if queue is not None and len(queue.waiting) >= MAX_WAITING_TASKS:
            return f"{MAX_WAITING_TASKS} operations are already queued for the resource"
        return ""

    def _is_first_run_due(self, queue: ResourceQueue, order: RunOperation) -> bool:
        """A repeated order of a recurring operation that waits for its start delay."""
        known = queue.recurring.get((order.operation, order.interval_ms))
        return known is not None and order.user_data != "" and known.order.user_data == order.user_data

    def _new_call_id(self, queue: ResourceQueue) -> int:
        queue.last_call_id = self.next_call_id
        self.next_call_id += 1
        return queue.last_call_id

    def enqueue(
        self,
        queue: ResourceQueue,
        order: RunOperation,
        call_id: int,
        now: Instant,
        recurring: Recurring | None = None,
        job: str = "",
    ) -> Task:
        """With a `job` it runs already."""
        self._serial += 1
        task = Task(order, call_id, now, self._serial, recurring, job)
        queue.waiting.append(task)
        self._reconsider(queue)
        return task

    # Recurring operations --------------------------------------------------------------------------------------------

    def _set_recurring(self, queue: ResourceQueue, order: RunOperation, call_id: int, now: Instant) -> list[Effect]:
        effects: list[Effect] = []
        former = queue.recurring.get((order.operation, order.interval_ms))
        if former is not None:
            effects += self._withdraw(queue, former)
        known = Recurring(order, call_id)
        queue.recurring[known.key] = known
        effects.append(self._keep(queue))
        if order.start_delay_ms > 0:
            effects.append(Arm(recurring_timer(queue, known), now + order.start_delay_ms))
        else:
            self.enqueue(queue, order, call_id, now, known)
        return effects

    def _end_recurring(self, queue: ResourceQueue) -> list[Effect]:
        """A run that is nobody's any more, also since a refresh or a cancel, must not hold up what comes next."""
        effects: list[Effect] = []
        for known in list(queue.recurring.values()):
            effects += self._withdraw(queue, known)
        if effects:
            effects.append(self._keep(queue))
        run = queue.running
        if run is not None and run.discard and not run.cut and not _is_device(run):
            effects += _cut(run, "its result is no longer needed, and it may hang", "info")
        return effects

    def _withdraw(self, queue: ResourceQueue, known: Recurring) -> list[Effect]:
        queue.withdraw(known)
        self._reconsider(queue)
        timer = recurring_timer(queue, known)
        self.watches.forget(timer)
        return [Disarm(timer), *self.watches.end(queue, known)]

    def cancel(self, message: CancelOperation) -> list[Effect]:
        effects: list[Effect] = []
        queue = self.queues.get(message.resource_id)
        known = queue.recurring.get((message.operation, message.interval_ms)) if queue else None
        if queue is not None and known is not None:
            effects += self._withdraw(queue, known)
            effects.append(self._keep(queue))
        answer = Cancelled(
            resource_id=message.resource_id,
            operation=message.operation,
            interval_ms=message.interval_ms,
            user_data=message.user_data,
        )
        return [*effects, Send(CRMD, answer)]

    def fired(self, timer: str, now: Instant) -> list[Effect]:
        kind, _, name = timer.partition(" ")
        if kind == "guard":
            return self._overdue(name, now)
        if kind == "delay":
            serial, resource_id = name.split(" ", 1)
            return self._on_delay_passed(int(serial), resource_id, now)
        assert kind == "recur", timer
        operation, interval, resource_id = name.split(" ", 2)
        queue = self.queues.get(resource_id)
        known = queue.recurring.get((operation, int(interval))) if queue else None
        if queue is None or known is None:
            return []  # the timer had run out when it was disarmed
        if queue.is_pending(known):
            known.alarmed = True
            return []
        self.enqueue(queue, known.order, known.call_id, now, known)
        return self.pump(now)

    # Forgetting ------------------------------------------------------------------------------------------------------

    def forget(self, message: ForgetResource, now: Instant) -> list[Effect]:
        queue = self.queues.get(message.resource_id)
        if queue is None or (message.user_data and (message.resource_id, message.user_data) in self._forgot):
            self._forgot.append((message.resource_id, message.user_data))
            return [Send(CRMD, Forgotten(resource_id=message.resource_id, user_data=message.user_data))]
        if message.user_data and message.user_data in queue.forgetters:
            return []  # asked again; what was ordered since the first time is not to be forgotten
        effects: list[Effect] = []
        for known in list(queue.recurring.values()):
            effects += self._withdraw(queue, known)
        for task in queue.waiting:
            effects.append(Send(CRMD, cancelled_result(task.order, task.call_id)))
        queue.waiting.clear()
        queue.clear_history()
        self._reconsider(queue)
        queue.forgetters.append(message.user_data)
        if queue.running is not None:
            return effects  # its end is awaited: it must not run on beside what is ordered next
        return effects + self._forgotten(queue)

    def _forgotten(self, queue: ResourceQueue, drop: str = "") -> list[Effect]:
        """Nothing of it runs any more. What was ordered after the forgetting stays."""
        assert queue.running is None
        resource_id = queue.resource.id
        answers = [Send(CRMD, Forgotten(resource_id=resource_id, user_data=who)) for who in queue.forgetters]
        self._forgot.extend((resource_id, who) for who in queue.forgetters)
        queue.forgetters.clear()
        if queue.waiting or queue.recurring:
            return [self._keep(queue, drop), *answers]
        del self.queues[resource_id]
        return [
            Execute("keep calls", KeepRecord(name=CALLS, data=encode(self.next_call_id - 1))),
            Execute(f"keep {resource_id}", KeepRecord(name=RESOURCE_PREFIX + resource_id, data=None, drop=drop)),
            *answers,
        ]

    # Slots -----------------------------------------------------------------------------------------------------------

    def _reconsider(self, queue: ResourceQueue) -> None:
        if queue.waiting and queue.running is None:
            first = queue.waiting[0]
            heapq.heappush(self._ready[_slot(first)], (first.serial, queue.resource.id))

    def pump(self, now: Instant) -> list[Effect]:
        """Begin all that may begin, what was ordered first before the rest."""
        effects: list[Effect] = []
        while (queue := self._next_ready()) is not None:
            effects += self.begin(queue, now)
        return effects

    def _next_ready(self) -> ResourceQueue | None:
        firsts = [heap for kind, heap in self._ready.items() if self._has_ready(kind, heap)]
        return self.queues[heapq.heappop(min(firsts))[1]] if firsts else None

    def _has_ready(self, kind: Kind | None, heap: list[tuple[int, str]]) -> bool:
        if kind is not None and self._free[kind] <= 0:
            return False
        while heap:
            serial, resource_id = heap[0]
            queue = self.queues.get(resource_id)
            if queue is not None and queue.running is None and queue.waiting:
                first = queue.waiting[0]
                if (first.serial, _slot(first)) == (serial, kind) and not first.delayed:
                    return True
            heapq.heappop(heap)
        return False

    def begin(self, queue: ResourceQueue, now: Instant) -> list[Effect]:
        task = queue.waiting[0]
        adopted = task.job != ""
        if not adopted:
            self._jobs += 1
        job = task.job or f"{self._incarnation}.{self._jobs}"
        queue.begin(job, now)
        self._reconsider(queue)
        self._tasks[job] = queue
        guard = Arm(f"guard {job}", now + timeout_ms(task.order) + GUARD_MARGIN_MS)
        if _is_device(task):
            return [guard, Send(STONITHD, _device_operation(task))]
        self._free[_kind(task)] -= 1
        order = task.order
        if adopted:
            operation = "monitor" if task.attempt == CONFIRM else order.operation
            request: RunAgent | AwaitAgent = AwaitAgent(
                job=job, resource=queue.means_for(order)[0], operation=operation
            )
        else:
            request = _request(queue, task, job, order.operation, timeout_ms(order))
        return [guard, Execute(f"run {job}", request)]

    def try_again(self, job: str, operation: str, attempt: int, timeout_ms: int, now: Instant) -> list[Effect]:
        """For the stop ladder: the task that runs as `job` goes on as another one, in its place and slot."""
        queue = self._tasks.pop(job)
        task = queue.running
        assert task is not None
        self._jobs += 1
        task.job, task.attempt = f"{self._incarnation}.{self._jobs}", attempt
        self._tasks[task.job] = queue
        # Dropped before the next is written: of one order there is one job at any instant. Should we die between the
        # two, nothing has answered the order, and the crmd repeats it.
        return [
            Execute(f"drop {job}", DropJob(job=job)),
            Arm(f"guard {task.job}", now + timeout_ms + GUARD_MARGIN_MS),
            Execute(f"run {task.job}", _request(queue, task, task.job, operation, timeout_ms)),
        ]

    def agent_seen(self, job: str, stamp: int) -> list[Effect]:
        """An agent that was replaced, by an upgrade of its package say, may promise other things."""
        queue = self._tasks[job]
        assert queue.running is not None
        agent, _ = queue.means_for(queue.running.order)
        key = (agent.agent_class, agent.provider, agent.agent_type)
        known = self._stamps.get(key, stamp)
        if stamp:
            self._stamps[key] = stamp
        if not stamp or known == stamp:
            return []
        changed = AgentChanged(agent_class=agent.agent_class, agent_type=agent.agent_type, provider=agent.provider)
        return [Note("info", f"agent {':'.join(filter(None, key))} has changed"), Send(CRMD, changed)]

    # Ends ------------------------------------------------------------------------------------------------------------

    def ended(self, job: str, outcome: AgentResult, now: Instant) -> list[Effect]:
        queue = self._tasks[job]
        task = queue.running
        assert task is not None
        if task.cut and outcome.status != "done":
            return self.settle(job, replace(outcome, status="cancelled", exit_reason=IN_THE_WAY), now)
        if outcome.revoked:
            self._release(job)
            return self._begin_again(queue, task, now)
        if not task.discard and (climbing := self.ladder.climb(job, task, outcome, now)) is not None:
            return [Disarm(f"guard {job}"), *climbing]
        return self.settle(job, self.ladder.verdict(task, outcome), now)

    def settle(self, job: str, outcome: AgentResult, now: Instant) -> list[Effect]:
        """The task's place and slot are free; its outcome is final."""
        queue = self._release(job)
        task = queue.end()
        self._reconsider(queue)
        return [Disarm(f"guard {job}"), *self._conclude(queue, task, outcome, now), *self.pump(now)]

    def _release(self, job: str) -> ResourceQueue:
        queue = self._tasks.pop(job)
        task = queue.running
        assert task is not None
        assert task.job == job
        if not _is_device(task):
            self._free[_kind(task)] += 1
        return queue

    def _begin_again(self, queue: ResourceQueue, task: Task, now: Instant) -> list[Effect]:
        """An adopted job that no runner had begun: the order still stands, unless nobody wants it any more."""
        job = task.job
        task.attempt = STOP
        queue.put_back()
        if task.discard or queue.forgetters:
            queue.waiting.popleft()
        self._reconsider(queue)
        effects: list[Effect] = [Disarm(f"guard {job}"), Execute(f"drop {job}", DropJob(job=job))]
        if queue.forgetters:
            effects += self._forgotten(queue)
        return effects + self.pump(now)

    def _conclude(self, queue: ResourceQueue, task: Task, outcome: AgentResult, now: Instant) -> list[Effect]:
        """Tell, record, drop: in this order."""
        drop = "" if _is_device(task) else task.job
        previous = task.recurring.last if task.recurring else None
        result = result_of(
            task, outcome, previous, wall_offset_ms=self.wall_offset_ms, newest_change_s=queue.newest_change_s(),
            deleted=bool(queue.forgetters),
        )  # fmt: skip
        if result.operation in RELOADS and queue.is_promoted:
            result = replace(result, promoted=True)
        if queue.forgetters:
            told: list[Effect] = [] if task.discard else [Send(CRMD, result)]
            return told + self._forgotten(queue, drop)
        if task.discard:
            return _drop(drop)
        if task.recurring is None:
            told = self._report(queue, result, None, drop)
            if queue.has_migrated and result.operation == "migrate_to":
                told += self._watch_no_more(queue)
            again = [other for other in queue.waiting if other.order.operation == "migrate_to" and other.job == ""]
            return told + self._give_back(queue, again, HAS_MIGRATED) if again and queue.has_migrated else told
        known = task.recurring
        timer = recurring_timer(queue, known)
        next_run = Arm(timer, now + (0 if known.alarmed else task.order.interval_ms))
        known.alarmed = False
        changed = previous is None or (previous.rc, previous.status) != (result.rc, result.status)
        told = self._report(queue, result, known, drop) if changed else _drop(drop)
        return [next_run, *told, *self.watches.looked(queue, known, timer, result, changed)]

    def _watch_no_more(self, queue: ResourceQueue) -> list[Effect]:
        """What was ordered while the resource was leaving would find it gone, and call that a failure."""
        late = list(queue.recurring.values())
        effects = [effect for known in late for effect in self._withdraw(queue, known)]
        refusals = [Send(CRMD, refused_result(known.order, HAS_MIGRATED, stale=True)) for known in late]
        return [*effects, self._keep(queue), *refusals] if late else []

    def _report(
        self, queue: ResourceQueue, result: OperationResult, recurring: Recurring | None, drop: str
    ) -> list[Effect]:
        queue.remember(result, recurring)
        level = "info" if result.status == "done" and result.rc in codes.NO_FAILURES else "warning"
        said = last_words(result) if level == "warning" else result.exit_reason
        reason = f" ({said})" if said else ""
        text = f"{_name(result)}: {result.status}, rc {result.rc}{reason}, {result.exec_ms} ms"
        event = OperationFinished(
            queue.resource.id, result.operation, result.interval_ms, result.status, result.rc, result.exec_ms
        )
        return [Send(CRMD, result), self._keep(queue, drop), Note(level, text, event)]  # type: ignore[arg-type]

    def _keep(self, queue: ResourceQueue, drop: str = "") -> Execute:
        resource_id = queue.resource.id
        record = KeepRecord(name=RESOURCE_PREFIX + resource_id, data=encode(queue.record()), drop=drop)
        return Execute(f"keep {resource_id}", record)

    def _overdue(self, job: str, now: Instant) -> list[Effect]:
        """The guard's time is up: the runner is stuck, or stonithd is silent."""
        queue = self._tasks.get(job)
        if queue is None:
            return []  # the timer had run out when it was disarmed
        if (told := self.ladder.overdue(job, now)) is not None:
            return told
        task = queue.running
        assert task is not None
        if _is_device(task):
            late = AgentResult(
                rc=codes.ERR_GENERIC,
                status="timeout",
                exit_reason=f"stonithd did not answer within {timeout_ms(task.order)} ms",
                exec_ms=now - task.begun_ms,
                started_ms=task.begun_ms,
            )
            return self.ended(job, late, now)
        task.killed = True
        text = (
            f"{_name(task.order)}: killing its runner, which has not responded {GUARD_MARGIN_MS} ms after the timeout"
        )
        return [Note("error", text), Execute(f"kill {job}", KillAgent(job=job))]

    # stonithd --------------------------------------------------------------------------------------------------------

    def stonithd_connected(self) -> list[Effect]:
        """Say again what a stonithd that went away may not have heard."""
        running = [queue.running for queue in self._tasks.values()]
        return [Send(STONITHD, _device_operation(task)) for task in running if task is not None and _is_device(task)]

    def device_done(self, message: DeviceOperationDone, now: Instant) -> list[Effect]:
        queue = self._tasks.get(message.request_id)
        if queue is None:
            return []  # answered twice, or after its timeout
        assert queue.running is not None
        outcome = AgentResult(
            rc=message.rc,
            status="timeout" if message.timed_out else "done",
            exit_reason=message.exit_reason,
            started_ms=queue.running.begun_ms,
            exec_ms=message.exec_ms,
        )
        return self.ended(message.request_id, outcome, now)

    # History ---------------------------------------------------------------------------------------------------------

    def history(self) -> tuple[list[OperationResult], list[RunOperation]]:
        results: list[OperationResult] = []
        running: list[RunOperation] = []
        for _, queue in sorted(self.queues.items()):
            results += queue.results()
            running += queue.unreported()
        return results, running


def _request(queue: ResourceQueue, task: Task, job: str, operation: str, timeout_ms: int) -> RunAgent:
    order = task.order
    resource, parameters = queue.means_for(order)
    ticket = Ticket(
        order=order, call_id=task.call_id, queued_ms=task.queued_ms, attempt=task.attempt, victims=task.victims,
        evidence=task.evidence,
    )  # fmt: skip
    return RunAgent(
        job=job,
        resource=resource,
        operation=operation,
        interval_ms=order.interval_ms,
        timeout_ms=timeout_ms,
        parameters=parameters,
        meta=order.meta,
        ticket=encode(ticket),
    )


def timeout_ms(order: RunOperation) -> int:
    return order.timeout_ms or DEFAULT_TIMEOUT_MS


def recurring_timer(queue: ResourceQueue, known: Recurring) -> str:
    return f"recur {known.order.operation} {known.order.interval_ms} {queue.resource.id}"


def _kind(task: Task) -> Kind:
    """Of a task for its whole life: what is withdrawn while it runs keeps its slot."""
    if task.order.interval_ms > 0:
        return "monitors"
    return "stops" if task.order.operation in STOPS else "orders"


def _cut(task: Task, why: str, level: Level = "warning") -> list[Effect]:
    task.cut = True
    note = Note(level, f"killing {_name(task.order)}: {why}")
    return [note, Execute(f"kill {task.job}", KillAgent(job=task.job))]


def _slot(task: Task) -> Kind | None:
    """None: stonithd's affair; or it runs already, and we only take it up; or others wait for it to have ended."""
    return None if _is_device(task) or task.job or task.order.urgent else _kind(task)


def _is_device(task: Task) -> bool:
    return task.order.resource.agent_class == "stonith"


def _device_operation(task: Task) -> DeviceOperation:
    order = task.order
    return DeviceOperation(
        request_id=task.job,
        device=order.resource.id,
        agent=order.resource.agent_type,
        operation=order.operation,
        timeout_ms=timeout_ms(order),
        parameters=order.parameters,
    )


def _drop(job: str) -> list[Effect]:
    return [Execute(f"drop {job}", DropJob(job=job))] if job else []


def _name(of: RunOperation | OperationResult) -> str:
    every = f" every {of.interval_ms} ms" if of.interval_ms else ""
    return f"{of.operation} of {of.resource.id}{every}"

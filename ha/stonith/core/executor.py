# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs fence agents on this node: one call at a time for each device (pcmk_action_limit), with fencing first.

    waiting ──► running ──► finished, or waiting again (preempted, or retried after a pause)

If a fencing arrives while a monitor or list runs on the same device, that call is killed and repeated afterwards.
Fencing therefore never waits for a monitor to time out.

A start or monitor of the device's resource comes next, because lrmd's timeout runs while it waits, and a failed start
bans the device from the node. It passes the other calls, and kills one that holds it up for a quarter of its timeout.
"""

from __future__ import annotations

import random
from collections.abc import Callable
from enum import IntEnum
from functools import partial

from msgspec import Struct

from ha.ccm.msg import ViewId
from ha.lib.machine import Execute, Fence, Instant, Outbox
from ha.stonith.core.permits import Permits
from ha.stonith.core.registry import Registry
from ha.stonith.model.device import Device
from ha.stonith.model.execution import (
    AwaitFenceAgent,
    DropFenceJob,
    FenceAgentResult,
    KillFenceAgent,
    RunFenceAgent,
)
from ha.stonith.model.records import Kind, Ticket, encode

GUARD_MARGIN_MS = 5_000
"""If a runner has not finished this long after its agent's timeout, it is killed."""
RETRY_SHARE = 0.3
"""A failed call is retried only if more than this share of its timeout is left. Source: Pacemaker's fenced."""
RETRY_PAUSE_MS = 1_000
OPERATION_WAIT_SHARE = 0.25
"""The share of its timeout for which a resource operation waits for a call of lower priority."""
MAX_INTERRUPTIONS = 2
"""A call fails when this many resource operations have killed it. A recurring monitor would repeat it for ever."""
INTERRUPTED = FenceAgentResult(ok=False, fate="timeout", reason="the agent repeatedly held up the device's monitor")
RECENT_MS = 60_000
MAX_WAITING_TASKS = 100
"""The number of tasks that may wait for one device. A further task fails at once."""

OnEnd = Callable[[FenceAgentResult], None]
"""Receives the final result of a task. For a fencing, this function must record the result and drop the job."""


class Priority(IntEnum):
    QUERY = 0
    OPERATION = 1
    """A start or monitor for lrmd."""
    FENCING = 2
    """A fencing, or a call that a fencing waits for."""


class Task(Struct, eq=False):
    """One action of a fence agent, including its retries."""

    kind: Kind
    key: str
    """Identifies the task. The key of a fencing is unique in the cluster."""
    device: Device
    action: str
    target: str
    timeout_ms: int
    """The time for all tries together."""
    requester: str
    """The node that receives the result."""
    on_end: OnEnd
    skip_reason: Callable[[], str] = str
    """Called just before the agent, possibly after a long wait. Returns a reason to fail without calling it, or ""."""
    view: ViewId | None = None
    """The view in which the DC has requested this fencing. If it is set, each try needs a permit."""
    skips_delays: bool = False
    skips_random_delay: bool = False
    priority: Priority = Priority.QUERY
    begun_ms: Instant = 0
    is_retry: bool = False
    tries_left: int = 1
    """The number of tries that may still be made, including the one that is running."""
    job: str = ""
    preempted: bool = False
    """The agent is being killed to let a task of higher priority go first."""
    interruptions: int = 0
    """How often it has been killed for a resource operation."""

    @property
    def deadline_ms(self) -> Instant:
        return self.begun_ms + self.timeout_ms


class DeviceQueue(Struct):
    """The tasks of one device. Those in `delayed` wait for pcmk_delay_base, pcmk_delay_max or a retry.

    A task counts as running while it waits for its permit.
    """

    running: list[Task] = []
    waiting: list[Task] = []
    delayed: list[Task] = []

    def add_waiting(self, task: Task) -> None:
        self.waiting.insert(sum(each.priority >= task.priority for each in self.waiting), task)


class Executor:
    def __init__(self, outbox: Outbox, registry: Registry, permits: Permits) -> None:
        self._outbox = outbox
        self._incarnation = ""
        self._chance = random.Random(0)
        self._registry = registry
        self._permits = permits
        self._queues: dict[str, DeviceQueue] = {}
        self._running: dict[str, Task] = {}
        """The running tasks, by job id."""
        self._delays: dict[str, Task] = {}
        """The delayed tasks, by timer name."""
        self._fenced_at: dict[str, Instant] = {}
        """When an agent was last called to fence each target, for RECENT_MS."""
        self._jobs = 0
        self._delay_serial = 0

    def on_started(self, incarnation: str, seed: int) -> None:
        self._incarnation = incarnation
        self._chance.seed(seed)

    def has_just_fenced(self, target: str) -> bool:
        """Return True if this node has called an agent to fence the target, which may not be declared dead yet."""
        return target in self._fenced_at and self._outbox.now - self._fenced_at[target] < RECENT_MS

    def find(self, key: str) -> Task | None:
        """Return the running, waiting or delayed task with this key, or None."""
        for queue in self._queues.values():
            for task in [*queue.running, *queue.waiting, *queue.delayed]:
                if task.key == key:
                    return task
        return None

    def submit(self, task: Task) -> None:
        """Queue a task, and start it if its device is free. A fencing first waits for the device's configured delay."""
        queue = self._queues.setdefault(task.device.id, DeviceQueue())
        if len(queue.waiting) >= MAX_WAITING_TASKS:
            full = FenceAgentResult(ok=False, fate="error", reason=f"the device has {MAX_WAITING_TASKS} queued actions")
            task.on_end(full)
            return
        task.tries_left = 1 if task.kind == "drill" else task.device.tries(task.action)
        delay_ms = self._delay_ms(task)
        if delay_ms > 0:
            self._delay(queue, task, delay_ms)
            text = f"{task.action} of {task.target} by {task.device.id} is delayed by {delay_ms} ms as configured"
            self._outbox.log("info", text)
            return
        self._enqueue(queue, task)

    def _delay(self, queue: DeviceQueue, task: Task, delay_ms: int) -> None:
        self._delay_serial += 1
        timer = f"delay {self._delay_serial}"
        self._delays[timer] = task
        queue.delayed.append(task)
        self._outbox.arm_in(timer, delay_ms)

    def on_delay_passed(self, timer: str) -> None:
        task = self._delays.pop(timer)  # this timer is never disarmed
        queue = self._queues[task.device.id]
        queue.delayed.remove(task)
        self._enqueue(queue, task)

    def _delay_ms(self, task: Task) -> int:
        """Return pcmk_delay_base plus a random time, together at most pcmk_delay_max.

        The delay keeps the two sides of a partition from fencing each other at the same moment.
        """
        if task.kind != "fence" or task.action == "on" or task.skips_delays:
            return 0
        base = task.device.delay_base_ms(task.target)
        if task.skips_random_delay:
            return base
        return base + self._chance.randint(0, task.device.longest_delay_ms(task.target) - base)

    def _enqueue(self, queue: DeviceQueue, task: Task) -> None:
        """Queue a task ahead of those of lower priority. For a fencing, kill those of them that are running."""
        queue.add_waiting(task)
        if task.priority is Priority.FENCING:
            self._preempt(queue, task.priority)
        self._start_waiting(queue)
        is_held_up = task in queue.waiting and any(each.priority is Priority.QUERY for each in queue.running)
        if task.priority is Priority.OPERATION and is_held_up:
            self._outbox.arm_in(f"operation {task.key}", int(OPERATION_WAIT_SHARE * task.timeout_ms))

    def on_operation_overdue(self, key: str) -> None:
        """Kill the queries that a resource operation is still waiting for."""
        task = self.find(key)
        if task is not None and task in (queue := self._queues[task.device.id]).waiting:
            for query in self._preempt(queue, task.priority):
                query.interruptions += 1
                text = f"interrupting {query.action} by {task.device.id}, which holds up the device's start or monitor"
                self._outbox.log("warning", text)

    def _preempt(self, queue: DeviceQueue, priority: Priority) -> list[Task]:
        """Kill the running tasks below this priority, and return them."""
        tasks = [task for task in queue.running if task.priority < priority and not task.preempted]
        for task in tasks:
            task.preempted = True
            self._outbox.emit(Execute(f"kill {task.job}", KillFenceAgent(job=task.job)))
        return tasks

    # Starting and finishing ------------------------------------------------------------------------------------------

    def _start_waiting(self, queue: DeviceQueue) -> None:
        """Start waiting tasks for as long as the device's action limit allows."""
        while queue.waiting and self._may_begin(queue):
            task = queue.waiting.pop(0)
            needless = task.skip_reason()
            if needless:
                task.on_end(FenceAgentResult(ok=False, fate="error", reason=needless))
                continue
            if task.preempted or not task.is_retry:
                task.begun_ms = self._outbox.now
            queue.running.append(task)
            if task.view is None:
                self._call(task)
            else:
                self._permits.ask(task.view, partial(self._on_permit, task), task.deadline_ms - self._outbox.now)

    def _on_permit(self, task: Task, refusal: str) -> None:
        needless = task.skip_reason()
        if not (needless or refusal):
            self._call(task)
            return
        queue = self._queues[task.device.id]
        queue.running.remove(task)
        task.on_end(FenceAgentResult(ok=False, fate="error" if needless else "refused", reason=needless or refusal))
        self._start_waiting(queue)

    def _may_begin(self, queue: DeviceQueue) -> bool:
        limit = queue.waiting[0].device.action_limit
        return limit is None or len(queue.running) < limit

    def _call(self, task: Task) -> None:
        """Start one try of the task, with the time that is left of its timeout."""
        self._jobs += 1
        task.job = f"{self._incarnation}.{self._jobs}"
        task.preempted = False
        self._running[task.job] = task
        if task.kind == "fence" and task.action != "on":
            recent = {target: at for target, at in self._fenced_at.items() if self.has_just_fenced(target)}
            self._fenced_at = recent | {task.target: self._outbox.now}
        device = task.device
        left_ms = max(1, task.deadline_ms - self._outbox.now)
        ticket = Ticket(
            kind=task.kind, key=task.key, device=device.id, action=task.action, target=task.target,
            requester=task.requester,
        )  # fmt: skip
        request = RunFenceAgent(
            job=task.job,
            device=device.id,
            agent=device.agent,
            action=device.action_name(task.action),
            target=task.target,
            options=device.options(task.action, task.target, self._registry.metadata(device.agent)),
            timeout_ms=left_ms,
            ticket=encode(ticket),
        )
        effect = Fence if task.kind == "fence" else Execute
        self._outbox.arm_in(f"guard {task.job}", left_ms + GUARD_MARGIN_MS)
        self._outbox.emit(effect(f"run {task.job}", request))

    def adopt(self, job: str, task: Task) -> None:
        """Wait for the result of a fence agent that the previous stonithd started."""
        task.job = job
        task.begun_ms = self._outbox.now
        self._queues.setdefault(task.device.id, DeviceQueue()).running.append(task)
        self._running[job] = task
        self._outbox.arm_in(f"guard {job}", task.timeout_ms + GUARD_MARGIN_MS)
        self._outbox.emit(Fence(f"run {job}", AwaitFenceAgent(job=job)))

    def on_overdue(self, job: str) -> None:
        """Kill a runner that has not finished although its agent's timeout is long past."""
        task = self._running.get(job)
        if task is None:
            return  # the timer fired just before it was disarmed
        text = f"{task.action} by {task.device.id}: killing its runner, which does not respond"
        self._outbox.log("error", text)
        self._outbox.emit(Execute(f"kill {job}", KillFenceAgent(job=job)))

    def on_job_ended(self, job: str, result: FenceAgentResult) -> None:
        """Retry, requeue or complete the task whose agent has exited, then start the device's next task."""
        task = self._running.pop(job)
        queue = self._queues[task.device.id]
        self._outbox.disarm(f"guard {job}")
        queue.running.remove(task)
        if task.interruptions >= MAX_INTERRUPTIONS:
            self._outbox.emit(Execute(f"drop {job}", DropFenceJob(job=job)))
            task.on_end(INTERRUPTED)
        elif task.preempted:
            assert task.kind != "fence", "a fencing is never killed in favour of another call"
            queue.add_waiting(task)
            self._outbox.emit(Execute(f"drop {job}", DropFenceJob(job=job)))
        elif self._should_retry(task, result):
            subject = f"{task.action} of {task.target}" if task.target else task.action
            self._outbox.log("warning", f"{subject} by {task.device.id} failed ({result.reason}); retrying")
            self._outbox.emit(Execute(f"drop {job}", DropFenceJob(job=job)))
            task.job, task.is_retry, task.tries_left = "", True, task.tries_left - 1
            self._delay(queue, task, RETRY_PAUSE_MS)
        elif task.kind == "fence":
            task.on_end(result)  # saves the result and drops the job
        else:
            self._outbox.emit(Execute(f"drop {job}", DropFenceJob(job=job)))
            task.on_end(result)
        self._start_waiting(queue)

    def _should_retry(self, task: Task, result: FenceAgentResult) -> bool:
        has_answered = result.ok or (task.action == "status" and result.shows_power_off)
        if has_answered or task.tries_left <= 1 or result.fate not in ("done", "error"):
            return False
        return task.deadline_ms - self._outbox.now - RETRY_PAUSE_MS > RETRY_SHARE * task.timeout_ms

# SPDX-License-Identifier: GPL-2.0-or-later
"""Starts the tasks that have a slot, and tracks them while they run. A job is one call of an agent."""

from __future__ import annotations

from ha.lrm.core.peers import CRMD, STONITHD
from ha.lrm.core.queue import CONFIRM, ResourceQueue, Task
from ha.lrm.core.results import describe
from ha.lrm.core.slots import Slots
from ha.lrm.model.execution import (
    AwaitAgent,
    DropJob,
    KillAgent,
    RunAgent,
)
from ha.lrm.model.records import Ticket, encode
from ha.lrm.msg import (
    AgentChanged,
    RunOperation,
)
from ha.machine import Execute, Level, Outbox
from ha.stonith.msg import DeviceOperation

DEFAULT_TIMEOUT_MS = 20_000
GUARD_MARGIN_MS = 5_000


class Jobs:
    def __init__(self, outbox: Outbox, slots: Slots) -> None:
        self._outbox = outbox
        self._slots = slots
        self._incarnation = ""
        self._serial = 0
        self._tasks: dict[str, ResourceQueue] = {}
        self._stamps: dict[tuple[str, str, str], int] = {}

    def on_started(self, incarnation: str) -> None:
        self._incarnation = incarnation

    def find(self, job: str) -> Task | None:
        """Return the task that runs as `job`, or None if that job has ended."""
        queue = self._tasks.get(job)
        return None if queue is None else queue.running

    def start_ready(self) -> None:
        """Begin all that may begin, what was ordered first before the rest."""
        while (queue := self._slots.next_ready()) is not None:
            self._start(queue)

    def _start(self, queue: ResourceQueue) -> None:
        task = queue.waiting[0]
        adopted = task.job != ""
        job = task.job or self._new_job_id()
        queue.begin(job, self._outbox.now)
        self._slots.reconsider(queue)
        self._tasks[job] = queue
        self._outbox.arm_in(f"guard {job}", timeout_ms(task.order) + GUARD_MARGIN_MS)
        if task.is_fence_device:
            self._outbox.send(STONITHD, _device_operation(task))
            return
        self._slots.acquire(task)
        order = task.order
        if adopted:
            operation = "monitor" if task.attempt == CONFIRM else order.operation
            request: RunAgent | AwaitAgent = AwaitAgent(
                job=job, resource=queue.means_for(order)[0], operation=operation
            )
        else:
            request = _request(queue, task, job, order.operation, timeout_ms(order))
        self._outbox.emit(Execute(f"run {job}", request))

    def try_again(self, job: str, operation: str, attempt: int, timeout_ms: int) -> None:
        """For the stop ladder: the task that runs as `job` goes on as another one, in its place and slot."""
        queue = self._tasks.pop(job)
        task = queue.running
        assert task is not None
        task.job, task.attempt = self._new_job_id(), attempt
        self._tasks[task.job] = queue
        # Dropped before the next is written: of one order there is one job at any instant. Should we die between the
        # two, nothing has answered the order, and the crmd repeats it.
        self.drop(job)
        self._outbox.arm_in(f"guard {task.job}", timeout_ms + GUARD_MARGIN_MS)
        self._outbox.emit(Execute(f"run {task.job}", _request(queue, task, task.job, operation, timeout_ms)))

    def agent_seen(self, job: str, stamp: int) -> None:
        """An agent that was replaced, by an upgrade of its package say, may promise other things."""
        queue = self._tasks[job]
        assert queue.running is not None
        agent, _ = queue.means_for(queue.running.order)
        key = (agent.agent_class, agent.provider, agent.agent_type)
        known = self._stamps.get(key, stamp)
        if stamp:
            self._stamps[key] = stamp
        if not stamp or known == stamp:
            return
        changed = AgentChanged(agent_class=agent.agent_class, agent_type=agent.agent_type, provider=agent.provider)
        self._outbox.log("info", f"agent {':'.join(filter(None, key))} has changed")
        self._outbox.send(CRMD, changed)

    def stonithd_connected(self) -> None:
        """Say again what a stonithd that went away may not have heard."""
        running = [queue.running for queue in self._tasks.values()]
        for task in running:
            if task is not None and task.is_fence_device:
                self._outbox.send(STONITHD, _device_operation(task))

    def interrupt(self, task: Task, why: str, level: Level = "warning") -> None:
        """Kill the agent of a running task. Its result will count as cancelled, not as failed."""
        task.cut = True
        self._outbox.log(level, f"killing {describe(task.order)}: {why}")
        self.kill(task.job)

    def kill(self, job: str) -> None:
        self._outbox.emit(Execute(f"kill {job}", KillAgent(job=job)))

    def drop(self, job: str) -> None:
        """Delete a finished job from the spool. Do nothing for "", which stands for a fence device operation."""
        if job:
            self._outbox.emit(Execute(f"drop {job}", DropJob(job=job)))

    def release(self, job: str) -> ResourceQueue:
        """Stop tracking a job, free its slot, and return the queue in which its task runs."""
        queue = self._tasks.pop(job)
        assert queue.running is not None
        assert queue.running.job == job
        self._slots.release(queue.running)
        return queue

    def _new_job_id(self) -> str:
        self._serial += 1
        return f"{self._incarnation}.{self._serial}"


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

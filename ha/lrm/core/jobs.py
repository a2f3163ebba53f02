# SPDX-License-Identifier: GPL-2.0-or-later
"""Starts the tasks that have a slot, and tracks them while they run. A job is one call of an agent."""

from __future__ import annotations

from ha.lib.machine import Execute, Level, Outbox
from ha.lrm.core.forwarding import Forwarding
from ha.lrm.core.slots import Slots
from ha.lrm.model.execution import (
    AwaitAgent,
    DropJob,
    KillAgent,
    RunAgent,
)
from ha.lrm.model.peers import CRMD
from ha.lrm.model.queue import CONFIRM, ResourceQueue, Task, timeout_ms
from ha.lrm.model.records import Ticket, encode
from ha.lrm.model.results import describe
from ha.lrm.msg import (
    AgentChanged,
)

GUARD_MARGIN_MS = 5_000
"""If a runner has not finished this long after its agent's timeout, it is killed."""


class Jobs:
    def __init__(self, outbox: Outbox, slots: Slots, forwarding: Forwarding) -> None:
        self._outbox = outbox
        self._slots = slots
        self._forwarding = forwarding
        self._incarnation = ""
        self._serial = 0
        self._queues: dict[str, ResourceQueue] = {}
        """The queue whose running task each job belongs to, by job id."""
        self._stamps: dict[tuple[str, str, str], int] = {}
        """The modification time of each agent's file at its last run, by class, provider and type."""

    def on_started(self, incarnation: str) -> None:
        self._incarnation = incarnation

    def find(self, job: str) -> Task | None:
        """Return the task that runs as `job`, or None if that job has ended."""
        queue = self._queues.get(job)
        return None if queue is None else queue.running

    def start_ready(self) -> None:
        """Start every task that is ready and has a free slot, oldest first."""
        while (queue := self._slots.next_ready()) is not None:
            self._start(queue)

    def _start(self, queue: ResourceQueue) -> None:
        """Start the queue's first task: run its agent, wait for its adopted job, or forward it."""
        task = queue.waiting[0]
        adopted = task.job != ""
        job = task.job or self.new_job_id()
        queue.begin(job, self._outbox.now)
        self._slots.reconsider(queue)
        self._queues[job] = queue
        self._outbox.arm_in(f"guard {job}", timeout_ms(task.request) + GUARD_MARGIN_MS)
        if task.worker is not None:
            self._forwarding.forward(task)
            return
        self._slots.acquire(task)
        request = task.request
        if adopted:
            operation = "monitor" if task.attempt == CONFIRM else request.operation
            call: RunAgent | AwaitAgent = AwaitAgent(
                job=job, resource=queue.agent_and_parameters(request)[0], operation=operation
            )
        else:
            call = _agent_call(queue, task, job, request.operation, timeout_ms(request))
        self._outbox.emit(Execute(f"run {job}", call))

    def run_next_step(self, job: str, operation: str, attempt: int, timeout_ms: int) -> None:
        """Continue the task of `job` with another agent call, for a stop escalation. The task keeps its slot."""
        queue = self._queues.pop(job)
        task = queue.running
        assert task is not None
        task.job, task.attempt = self.new_job_id(), attempt
        self._queues[task.job] = queue
        # The old job is dropped first, so that a request never has two. If lrmd dies in between, the request is
        # unanswered and the crmd repeats it.
        self.drop(job)
        self._outbox.arm_in(f"guard {task.job}", timeout_ms + GUARD_MARGIN_MS)
        self._outbox.emit(Execute(f"run {task.job}", _agent_call(queue, task, task.job, operation, timeout_ms)))

    def check_agent_version(self, job: str, stamp: int) -> None:
        """Inform the crmd if the job's agent file has changed since its last run, since its metadata may differ now."""
        queue = self._queues[job]
        assert queue.running is not None
        agent, _ = queue.agent_and_parameters(queue.running.request)
        key = (agent.agent_class, agent.provider, agent.agent_type)
        known = self._stamps.get(key, stamp)
        if stamp:
            self._stamps[key] = stamp
        if not stamp or known == stamp:
            return
        changed = AgentChanged(agent_class=agent.agent_class, agent_type=agent.agent_type, provider=agent.provider)
        self._outbox.log("info", f"agent {':'.join(filter(None, key))} has changed")
        self._outbox.send(CRMD, changed)

    def interrupt(self, task: Task, why: str, level: Level = "warning") -> None:
        """Kill the agent of a running task. Its result will count as cancelled, not as failed.

        lrmd only stops waiting for a forwarded task. The next operation supersedes it in connectd.
        """
        task.interrupted = True
        if task.worker is not None:
            self._outbox.arm_in(f"answer {task.job}", 0)
            return
        self._outbox.log(level, f"killing {describe(task.request)}: {why}")
        self.kill(task.job)

    def kill(self, job: str) -> None:
        self._outbox.emit(Execute(f"kill {job}", KillAgent(job=job)))

    def drop(self, job: str) -> None:
        """Delete a finished job from the spool. Do nothing for "", which stands for a forwarded operation."""
        if job:
            self._outbox.emit(Execute(f"drop {job}", DropJob(job=job)))

    def release(self, job: str) -> ResourceQueue:
        """Stop tracking a job, free its slot, and return the queue in which its task runs."""
        queue = self._queues.pop(job)
        assert queue.running is not None
        assert queue.running.job == job
        self._slots.release(queue.running)
        return queue

    def new_job_id(self) -> str:
        self._serial += 1
        return f"{self._incarnation}.{self._serial}"


def _agent_call(queue: ResourceQueue, task: Task, job: str, operation: str, timeout_ms: int) -> RunAgent:
    request = task.request
    resource, parameters = queue.agent_and_parameters(request)
    ticket = Ticket(
        order=request, call_id=task.call_id, queued_ms=task.queued_ms, attempt=task.attempt, victims=task.victims,
        evidence=task.evidence,
    )  # fmt: skip
    return RunAgent(
        job=job,
        resource=resource,
        operation=operation,
        interval_ms=request.interval_ms,
        timeout_ms=timeout_ms,
        parameters=parameters,
        meta=request.meta,
        ticket=encode(ticket),
    )

# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the job of a resource drill (`ha.drill`), one at a time and outside the slots.

A drill must never delay an operation, and its open files could keep a file system busy. So it is killed before any
operation that changes a resource's state begins, and none is started while such an operation is pending. It is also
killed when the crmd exits, so that it does not outlast the node's shutdown.
"""

from __future__ import annotations

from collections import deque

from ha.lib.machine import Execute, Instant, Outbox
from ha.lrm.core.jobs import Jobs
from ha.lrm.core.resources import Resources
from ha.lrm.model.execution import DRILL_JOB_PREFIX, KillAgent, RunDrillJob
from ha.lrm.model.peers import CRMD
from ha.lrm.model.queue import KEEPS_RECURRING, STARTS
from ha.lrm.msg import DrillEnded, RunDrill, RunOperation

MAX_WAITING = 4


class Drills:
    def __init__(self, outbox: Outbox, resources: Resources, jobs: Jobs) -> None:
        self._outbox, self._resources, self._jobs = outbox, resources, jobs
        self._waiting: deque[RunDrill] = deque()
        self._job = ""
        """The running job. After it was killed, it stays here until it has ended."""
        self._drill = ""
        """The drill that awaits the running job's result."""
        self._starts: dict[str, tuple[dict[str, str], Instant]] = {}
        """For each resource: the parameters of its latest start, and the time of the first start with them."""

    def run(self, request: RunDrill) -> None:
        queues = self._resources.queues.values()
        if len(self._waiting) >= MAX_WAITING:
            self._interrupted(request.drill, "too many other drills are waiting")
        elif any(_changes_state(task.request) for queue in queues for task in queue.tasks()):
            self._interrupted(request.drill, "a resource is starting or stopping there")
        else:
            self._waiting.append(request)
            self._start_next()

    def before_operation(self, request: RunOperation) -> None:
        name = request.resource.id
        if request.operation in STARTS and (name not in self._starts or self._starts[name][0] != request.parameters):
            self._starts[name] = request.parameters, self._outbox.now
        if _changes_state(request):
            self.interrupt()

    def forget(self, resource_id: str) -> None:
        self._starts.pop(resource_id, None)

    def interrupt(self) -> None:
        """Kill the running job, and end the waiting drills."""
        if self._drill:
            self._outbox.emit(Execute(f"kill {self._job}", KillAgent(job=self._job)))
        for drill in filter(None, (self._drill, *(each.drill for each in self._waiting))):
            self._interrupted(drill, "a resource has begun to start or stop there")
        self._drill = ""
        self._waiting.clear()

    def on_job_ended(self, outcome: DrillEnded) -> None:
        if self._drill:
            self._outbox.send(CRMD, outcome)
        self._job = self._drill = ""
        self._start_next()

    def _start_next(self) -> None:
        if self._job or not self._waiting:
            return
        request = self._waiting.popleft()
        self._job, self._drill = DRILL_JOB_PREFIX + self._jobs.new_job_id(), request.drill
        results, _ = self._resources.history()
        starts = {each.resource.id: each for each in results if each.operation in STARTS}
        ages_ms = {name: self._outbox.now - at for name, (_, at) in self._starts.items()}
        job = RunDrillJob(
            job=self._job,
            request=request,
            start_ages_ms=ages_ms,
            start_times_s={name: each.last_run_s for name, each in starts.items()},
            start_durations_ms={name: each.exec_ms for name, each in starts.items()},
        )
        self._outbox.emit(Execute(f"drill {self._job}", job))

    def _interrupted(self, drill: str, reason: str) -> None:
        self._outbox.send(CRMD, DrillEnded(drill=drill, failure=reason, is_interrupted=True))


def _changes_state(request: RunOperation) -> bool:
    return request.operation not in KEEPS_RECURRING and request.resource.agent_class != "stonith"

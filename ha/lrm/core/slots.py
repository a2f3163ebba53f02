# SPDX-License-Identifier: GPL-2.0-or-later
"""Limits how many operations run at once, and chooses the waiting task that starts next.

A task is ready when it is first in its resource's queue, no other task of the resource runs, and its start-delay has
passed. Ready tasks start oldest first, as long as a slot of their kind is free:

    stops     stop and demote; there are many, because the takeover grace assumes parallel stops
    monitors  recurring operations
    others    all other operations

Hanging starts therefore never delay a stop or a monitor, and the reverse holds too.
"""

from __future__ import annotations

import heapq
from collections import deque
from typing import Literal

from ha.lib.machine import Outbox
from ha.lrm.core.resources import Resources
from ha.lrm.model.peers import CRMD
from ha.lrm.model.queue import STOPS, Recurring, ResourceQueue, Task
from ha.lrm.model.results import refused_result
from ha.lrm.msg import (
    RunOperation,
)

MAX_STOPS = 64
"""The number of stops and demotes that may run at once."""

Kind = Literal["stops", "monitors", "others"]


class Slots:
    def __init__(self, outbox: Outbox, resources: Resources, max_parallel: int) -> None:
        assert max_parallel > 0
        self._outbox = outbox
        self._resources = resources
        self._free: dict[Kind, int] = {"stops": MAX_STOPS, "monitors": max_parallel, "others": max_parallel}
        """The number of free slots of each kind."""
        self._ready: dict[Kind | None, list[tuple[int, str]]] = {None: [], "stops": [], "monitors": [], "others": []}
        """For each kind of slot, a heap of (task serial, resource id). None holds the tasks that need no slot.

        Entries are not removed when a queue changes. Outdated ones are skipped when they reach the top.
        """
        self._serial = 0

    def acquire(self, task: Task) -> None:
        if task.worker is None:
            self._free[_kind(task)] -= 1

    def release(self, task: Task) -> None:
        if task.worker is None:
            self._free[_kind(task)] += 1

    def enqueue(
        self,
        queue: ResourceQueue,
        request: RunOperation,
        call_id: int,
        recurring: Recurring | None = None,
        job: str = "",
    ) -> Task:
        """Append a task to the resource's queue, and return it.

        `job` is given for an adopted task, which already runs.
        """
        self._serial += 1
        task = Task(request, call_id, self._outbox.now, self._serial, recurring, job)
        queue.waiting.append(task)
        self.reconsider(queue)
        return task

    def reconsider(self, queue: ResourceQueue) -> None:
        """Register the queue's first task as a candidate for a slot. Call this after every change to the queue."""
        if queue.waiting and queue.running is None:
            first = queue.waiting[0]
            heapq.heappush(self._ready[_slot(first)], (first.serial, queue.resource.id))

    def reject_waiting(self, queue: ResourceQueue, tasks: list[Task], reason: str) -> None:
        """Remove waiting tasks and report them as cancelled. That is not a failure: the scheduler decides again."""
        queue.waiting = deque(task for task in queue.waiting if task not in tasks)
        self.reconsider(queue)
        for task in tasks:
            if not task.recurring:
                self._outbox.send(CRMD, refused_result(task.request, reason, stale=True))

    def next_ready(self) -> ResourceQueue | None:
        """Return the queue with the oldest task that can start now, or None. The caller must start that task."""
        firsts = [heap for kind, heap in self._ready.items() if self._has_ready(kind, heap)]
        return self._resources.queues[heapq.heappop(min(firsts))[1]] if firsts else None

    def _has_ready(self, kind: Kind | None, heap: list[tuple[int, str]]) -> bool:
        """Return True if a slot of this kind is free and a task is ready for it. Outdated heap entries are dropped."""
        if kind is not None and self._free[kind] <= 0:
            return False
        while heap:
            serial, resource_id = heap[0]
            queue = self._resources.queues.get(resource_id)
            if queue is not None and queue.running is None and queue.waiting:
                first = queue.waiting[0]
                if (first.serial, _slot(first)) == (serial, kind) and not first.delayed:
                    return True
            heapq.heappop(heap)
        return False


def _kind(task: Task) -> Kind:
    """Return the kind of slot for a task. It never changes, so the same slot is released that was acquired."""
    if task.request.interval_ms > 0:
        return "monitors"
    return "stops" if task.request.operation in STOPS else "others"


def _slot(task: Task) -> Kind | None:
    """Return the kind of slot that the task must wait for, or None if it is forwarded, adopted, urgent or paced.

    The DC paces only the first run of a recurring operation, so that always needs a slot.
    """
    is_paced = task.request.is_paced and not task.request.interval_ms
    return None if task.worker or task.job or task.request.urgent or is_paced else _kind(task)

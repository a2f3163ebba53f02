# SPDX-License-Identifier: GPL-2.0-or-later
"""Slots."""

from __future__ import annotations

import heapq
from collections import deque
from typing import Literal

from ha.lrm.core.peers import CRMD
from ha.lrm.core.queue import STOPS, Recurring, ResourceQueue, Task
from ha.lrm.core.resources import Resources
from ha.lrm.core.results import refused_result
from ha.lrm.msg import (
    RunOperation,
)
from ha.machine import Outbox

MAX_STOPS = 64

Kind = Literal["stops", "monitors", "orders"]


class Slots:
    def __init__(self, outbox: Outbox, resources: Resources, max_parallel: int) -> None:
        assert max_parallel > 0
        self._outbox = outbox
        self._resources = resources
        self._free: dict[Kind, int] = {"stops": MAX_STOPS, "monitors": max_parallel, "orders": max_parallel}
        self._ready: dict[Kind | None, list[tuple[int, str]]] = {None: [], "stops": [], "monitors": [], "orders": []}
        self._serial = 0

    def acquire(self, task: Task) -> None:
        if not task.is_fence_device:
            self._free[_kind(task)] -= 1

    def release(self, task: Task) -> None:
        if not task.is_fence_device:
            self._free[_kind(task)] += 1

    def enqueue(
        self,
        queue: ResourceQueue,
        order: RunOperation,
        call_id: int,
        recurring: Recurring | None = None,
        job: str = "",
    ) -> Task:
        """With a `job` it runs already."""
        self._serial += 1
        task = Task(order, call_id, self._outbox.now, self._serial, recurring, job)
        queue.waiting.append(task)
        self.reconsider(queue)
        return task

    def reconsider(self, queue: ResourceQueue) -> None:
        if queue.waiting and queue.running is None:
            first = queue.waiting[0]
            heapq.heappush(self._ready[_slot(first)], (first.serial, queue.resource.id))

    def reject_waiting(self, queue: ResourceQueue, tasks: list[Task], reason: str) -> None:
        """They will not run, which is no failure: the scheduler decides anew."""
        queue.waiting = deque(task for task in queue.waiting if task not in tasks)
        self.reconsider(queue)
        for task in tasks:
            if not task.recurring:
                self._outbox.send(CRMD, refused_result(task.order, reason, stale=True))

    def next_ready(self) -> ResourceQueue | None:
        firsts = [heap for kind, heap in self._ready.items() if self._has_ready(kind, heap)]
        return self._resources.queues[heapq.heappop(min(firsts))[1]] if firsts else None

    def _has_ready(self, kind: Kind | None, heap: list[tuple[int, str]]) -> bool:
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
    """Of a task for its whole life: what is withdrawn while it runs keeps its slot."""
    if task.order.interval_ms > 0:
        return "monitors"
    return "stops" if task.order.operation in STOPS else "orders"


def _slot(task: Task) -> Kind | None:
    """None: stonithd's affair; or it runs already, and we only take it up; or others wait for it to have ended."""
    return None if task.is_fence_device or task.job or task.order.urgent else _kind(task)

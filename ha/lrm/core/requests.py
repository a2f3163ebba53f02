# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides whether an operation request from the crmd is queued, answered from history, merged or rejected."""

from __future__ import annotations

from collections import deque

from ha.lrm.core.jobs import Jobs
from ha.lrm.core.peers import CRMD
from ha.lrm.core.queue import KEEPS_RECURRING, STOPS, ResourceQueue
from ha.lrm.core.recurring import RecurringOperations
from ha.lrm.core.resources import Resources
from ha.lrm.core.results import describe, refused_result
from ha.lrm.core.slots import Slots
from ha.lrm.msg import (
    RunOperation,
)
from ha.machine import Outbox

MAX_RESOURCES = 20_000
MAX_WAITING_TASKS = 100
"""Per resource. An order beyond either limit is refused with status `invalid`."""
IN_THE_WAY = "the resource must be stopped immediately"
HAS_MIGRATED = "the resource has already migrated"
"""A DC that is new, or has just changed its mind, did not know it. The agent would call it a failure."""

IS_ENDING = "the resource is being stopped or removed"
WITHDRAWN = "the DC aborted the transition"
OVERTAKEN = "a stop was requested before the operation began"


class Requests:
    def __init__(
        self, outbox: Outbox, resources: Resources, slots: Slots, jobs: Jobs, recurring: RecurringOperations
    ) -> None:
        self._outbox = outbox
        self._resources = resources
        self._slots = slots
        self._jobs = jobs
        self._recurring = recurring
        self._refusal = ""

    def on_request(self, order: RunOperation) -> None:
        """Queue an operation, unless the request is a duplicate, out of date or beyond a limit."""
        stale = self._check_view(order) or self._refusal
        queue = self._resources.queues.get(order.resource.id)
        if not stale and queue is not None:
            if self._answer_duplicate(queue, order):
                return
            if order.operation == "stop":
                self._slots.reject_waiting(queue, queue.beginnings(), OVERTAKEN)
            if self._merge(queue, order):
                return
            stale = _check_migration(queue, order)
        if refusal := stale or self._check_limits(order, queue):
            self._outbox.log("warning", f"rejecting {describe(order)}: {refusal}")
            self._outbox.send(CRMD, refused_result(order, refusal, stale=bool(stale)))
        else:
            self._accept(order)

    def _answer_duplicate(self, queue: ResourceQueue, order: RunOperation) -> bool:
        """Return True if this very request was received before. Its result is sent again if it is known."""
        if (known := queue.find_result(order)) is not None:
            self._outbox.send(CRMD, known)
            return True
        return queue.find_pending(order) is not None or self._is_first_run_due(queue, order)

    def _merge(self, queue: ResourceQueue, order: RunOperation) -> bool:
        """Return True if an equal operation is pending. Its result then answers this request."""
        if not queue.take_over(order):
            return False
        text = f"{describe(order)} is already in progress; its result will also answer the new request"
        self._outbox.log("info", text)
        self._slots.reconsider(queue)  # a task that has become urgent needs no slot
        if order.urgent:
            self.make_way(queue)
        self._jobs.start_ready()
        return True

    def _accept(self, order: RunOperation) -> None:
        queue = self._resources.queue_for(order.resource)
        queue.resource = order.resource
        call_id = self._resources.new_call_id(queue)
        if order.interval_ms > 0:
            self._recurring.schedule(queue, order, call_id)
        else:
            if order.operation not in KEEPS_RECURRING:
                self._recurring.cancel_all(queue)
            if order.urgent:
                self.make_way(queue)
            task = self._slots.enqueue(queue, order, call_id)
            if order.start_delay_ms > 0 and not order.urgent:
                task.delayed = True
                self._outbox.arm_in(f"delay {task.serial} {queue.resource.id}", order.start_delay_ms)
        self._jobs.start_ready()

    def _check_view(self, order: RunOperation) -> str:
        """Return the reason to reject a request from an older membership view, or "". A newer view is saved."""
        newest = self._resources.newest_view
        if order.view is None or order.view == newest:
            return ""
        if newest is not None and order.view < newest:
            return f"its membership view {order.view.instance} is older than the current view {newest.instance}"
        self._resources.save_view(order.view)
        return ""

    def on_delay_passed(self, serial: int, resource_id: str) -> None:
        """Make a delayed task eligible. It may have been given back or cancelled in the meantime."""
        queue = self._resources.queues.get(resource_id)
        task = None if queue is None else next((each for each in queue.waiting if each.serial == serial), None)
        if queue is None or task is None:
            return
        task.delayed, task.queued_ms = False, self._outbox.now
        self._slots.reconsider(queue)
        self._jobs.start_ready()

    def refuse_all(self, reason: str) -> None:
        """Take no order from now on, and give back those that wait. What runs, runs on; nothing is repeated."""
        self._refusal = reason
        for _, queue in sorted(self._resources.queues.items()):
            self._recurring.cancel_all(queue)
            queue.forgetters.clear()  # its end is still to be seen to; the crmd asks again
            waiting = [task for task in queue.waiting if task.job == ""]
            for task in waiting:
                self._outbox.send(CRMD, refused_result(task.order, reason, stale=True))
            queue.waiting = deque(task for task in queue.waiting if task.job != "")
            self._slots.reconsider(queue)

    def withdraw_beginnings(self) -> None:
        for _, queue in sorted(self._resources.queues.items()):
            if waiting := queue.beginnings():
                self._slots.reject_waiting(queue, waiting, WITHDRAWN)
        self._jobs.start_ready()

    def make_way(self, queue: ResourceQueue) -> None:
        """For a stop that cannot wait: what runs is killed, as at its timeout; what waits is given back."""
        for each in queue.waiting:
            each.delayed = False
        waiting = [task for task in queue.waiting if task.job == "" and task.order.operation not in STOPS]
        self._slots.reject_waiting(queue, waiting, IN_THE_WAY)
        task = queue.running
        if task is None or task.cut or task.order.operation in STOPS or task.is_fence_device:
            return
        self._jobs.interrupt(task, IN_THE_WAY)

    def _check_limits(self, order: RunOperation, queue: ResourceQueue | None) -> str:
        if order.interval_ms < 0 or order.timeout_ms < 0 or order.start_delay_ms < 0:
            return "its interval, timeout or start delay is negative"
        if queue is None and len(self._resources.queues) >= MAX_RESOURCES:
            return f"the limit of {MAX_RESOURCES} resources is reached"
        if queue is not None and len(queue.waiting) >= MAX_WAITING_TASKS:
            return f"{MAX_WAITING_TASKS} operations are already queued for the resource"
        return ""

    def _is_first_run_due(self, queue: ResourceQueue, order: RunOperation) -> bool:
        """A repeated order of a recurring operation that waits for its start delay."""
        known = queue.recurring.get((order.operation, order.interval_ms))
        return known is not None and order.user_data != "" and known.order.user_data == order.user_data


def _check_migration(queue: ResourceQueue, order: RunOperation) -> str:
    """Return the reason to reject a migrate_to of a resource that has left this node or is stopping, or ""."""
    if order.operation != "migrate_to":
        return ""
    if queue.running is None and queue.has_migrated:
        queue.has_migrated = False  # reject only once: if the scheduler insists, the agent decides
        return HAS_MIGRATED
    return IS_ENDING if queue.is_ending else ""

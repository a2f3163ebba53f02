# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides whether an operation request from the crmd is queued, answered from history, merged or rejected."""

from __future__ import annotations

from collections import deque

from ha.lib.machine import Outbox
from ha.lrm.core.jobs import Jobs
from ha.lrm.core.recurring import RecurringOperations
from ha.lrm.core.resources import Resources
from ha.lrm.core.slots import Slots
from ha.lrm.model.admission import check_limits, check_view
from ha.lrm.model.peers import CRMD
from ha.lrm.model.queue import KEEPS_RECURRING, OVERTAKEN, STATELESS_OPERATIONS, STOPS, WITHDRAWN, ResourceQueue
from ha.lrm.model.results import describe, refused_result
from ha.lrm.msg import (
    RunOperation,
)

URGENT_STOP = "the resource must be stopped immediately"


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
        """The reason why all requests are rejected, or "" while they are accepted."""

    def on_request(self, request: RunOperation) -> None:
        """Queue an operation, unless the request is a duplicate, out of date or beyond a limit."""
        stale = self._check_view(request) or self._refusal
        queue = self._resources.queues.get(request.resource.id)
        if not stale and queue is not None:
            if (known := queue.find_result(request)) is not None:
                self._outbox.send(CRMD, known)
                return
            if queue.has_accepted(request):
                return
            if request.operation == "stop":
                self._slots.reject_waiting(queue, queue.waiting_activations(), OVERTAKEN)
            if self._merge(queue, request):
                return
            stale = queue.check_migration(request)
        if refusal := stale or check_limits(request, self._resources.queues):
            self._outbox.log("warning", f"rejecting {describe(request)}: {refusal}")
            self._outbox.send(CRMD, refused_result(request, refusal, stale=bool(stale)))
        else:
            self._accept(request)

    def _merge(self, queue: ResourceQueue, request: RunOperation) -> bool:
        """Return True if an equal operation is pending. Its result then answers this request."""
        if not queue.merge(request):
            return False
        text = f"{describe(request)} is already in progress; its result will also answer the new request"
        self._outbox.log("info", text)
        self._slots.reconsider(queue)  # a task that has become urgent needs no slot
        if request.urgent:
            self.make_way(queue)
        self._jobs.start_ready()
        return True

    def _accept(self, request: RunOperation) -> None:
        queue = self._resources.queue_for(request.resource)
        if request.operation not in STATELESS_OPERATIONS:  # a validation may name an agent that is never configured
            queue.resource = request.resource
        call_id = self._resources.new_call_id(queue)
        if request.interval_ms > 0:
            self._recurring.schedule(queue, request, call_id)
        else:
            if request.operation not in KEEPS_RECURRING:
                self._recurring.cancel_all(queue)
            if request.urgent:
                self.make_way(queue)
            task = self._slots.enqueue(queue, request, call_id)
            if request.start_delay_ms > 0 and not request.urgent:
                task.delayed = True
                self._outbox.arm_in(f"delay {task.serial} {queue.resource.id}", request.start_delay_ms)
        self._jobs.start_ready()

    def _check_view(self, request: RunOperation) -> str:
        """Return the reason to reject a request from an older membership view, or "". A newer view is saved."""
        newest = self._resources.newest_view
        refusal = check_view(request.view, newest)
        if not refusal and request.view is not None and request.view != newest:
            self._resources.save_view(request.view)
        return refusal

    def on_delay_passed(self, serial: int, resource_id: str) -> None:
        """Let a task start after its start-delay, unless it has been cancelled in the meantime."""
        queue = self._resources.queues.get(resource_id)
        task = None if queue is None else next((each for each in queue.waiting if each.serial == serial), None)
        if queue is None or task is None:
            return
        task.delayed, task.queued_ms = False, self._outbox.now
        self._slots.reconsider(queue)
        self._jobs.start_ready()

    def refuse_all(self, reason: str) -> None:
        """Reject all waiting and future requests, and cancel the recurring operations. Running operations continue."""
        self._refusal = reason
        for _, queue in sorted(self._resources.queues.items()):
            self._recurring.cancel_all(queue)
            queue.pending_cleanups.clear()  # the resource must still be stopped; the crmd repeats the cleanup
            waiting = [task for task in queue.waiting if task.job == ""]
            for task in waiting:
                self._outbox.send(CRMD, refused_result(task.request, reason, stale=True))
            queue.waiting = deque(task for task in queue.waiting if task.job != "")
            self._slots.reconsider(queue)

    def cancel_activations(self) -> None:
        """Cancel the starts, promotions and migrations of all resources that are still waiting."""
        for _, queue in sorted(self._resources.queues.items()):
            if waiting := queue.waiting_activations():
                self._slots.reject_waiting(queue, waiting, WITHDRAWN)
        self._jobs.start_ready()

    def make_way(self, queue: ResourceQueue) -> None:
        """Clear a resource's queue for an urgent stop: kill the running agent and cancel waiting tasks,
        except stops.
        """
        for each in queue.waiting:
            each.delayed = False
        waiting = [task for task in queue.waiting if task.job == "" and task.request.operation not in STOPS]
        self._slots.reject_waiting(queue, waiting, URGENT_STOP)
        task = queue.running
        if task is None or not task.can_be_interrupted or task.request.operation in STOPS:
            return
        self._jobs.interrupt(task, URGENT_STOP)

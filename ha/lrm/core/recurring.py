# SPDX-License-Identifier: GPL-2.0-or-later
"""Recurring operations, such as monitors: each run is queued one interval after the previous run has ended."""

from __future__ import annotations

from ha.lib.machine import Outbox
from ha.lrm.core.jobs import Jobs
from ha.lrm.core.resources import Resources
from ha.lrm.core.slots import Slots
from ha.lrm.core.watches import Watches
from ha.lrm.model.peers import CRMD
from ha.lrm.model.queue import Recurring, ResourceQueue
from ha.lrm.msg import (
    Cancelled,
    CancelOperation,
    RunOperation,
)


class RecurringOperations:
    def __init__(self, outbox: Outbox, resources: Resources, slots: Slots, jobs: Jobs, watches: Watches) -> None:
        self._outbox = outbox
        self._resources = resources
        self._slots = slots
        self._jobs = jobs
        self._watches = watches

    def schedule(self, queue: ResourceQueue, request: RunOperation, call_id: int) -> None:
        """Register a recurring operation, replacing one of the same name and interval, and queue its first run."""
        former = queue.recurring.get((request.operation, request.interval_ms))
        if former is not None:
            self.withdraw(queue, former)
        known = Recurring(request, call_id, due_at=self._outbox.now + request.start_delay_ms)
        queue.recurring[known.key] = known
        queue.check_failures = 0  # a new monitor follows every start, and every change of the check
        self._resources.save(queue)
        if request.start_delay_ms > 0:
            self._outbox.arm_in(recurring_timer(queue, known), request.start_delay_ms)
        else:
            self._slots.enqueue(queue, request, call_id, known)

    def cancel_all(self, queue: ResourceQueue) -> None:
        """Cancel the resource's recurring operations, and kill a discarded run so that it cannot delay the
        next task.
        """
        if self.withdraw_all(queue):
            self._resources.save(queue)
        run = queue.running
        if run is not None and run.discard and run.can_be_interrupted:
            self._jobs.interrupt(run, "its result is no longer needed, and it may hang", "info")

    def withdraw(self, queue: ResourceQueue, known: Recurring) -> None:
        """Remove a recurring operation with its timer and process watch. The caller saves the record."""
        queue.withdraw(known)
        self._slots.reconsider(queue)
        timer = recurring_timer(queue, known)
        self._watches.forget(timer)
        self._outbox.disarm(timer)
        self._watches.end(queue, known)

    def cancel(self, message: CancelOperation) -> None:
        """Handle CancelOperation. It is answered even if there is no such operation."""
        queue = self._resources.queues.get(message.resource_id)
        known = queue.recurring.get((message.operation, message.interval_ms)) if queue else None
        if queue is not None and known is not None:
            self.withdraw(queue, known)
            self._resources.save(queue)
        answer = Cancelled(
            resource_id=message.resource_id,
            operation=message.operation,
            interval_ms=message.interval_ms,
            user_data=message.user_data,
        )
        self._outbox.send(CRMD, answer)

    def withdraw_all(self, queue: ResourceQueue) -> list[Recurring]:
        """Withdraw all recurring operations of a resource and return them. The caller saves the record."""
        withdrawn = list(queue.recurring.values())
        for known in withdrawn:
            self.withdraw(queue, known)
        return withdrawn

    def on_due(self, operation: str, interval_ms: int, resource_id: str) -> None:
        """Queue the next run. If a run is still pending, the next one follows it without an interval."""
        queue = self._resources.queues.get(resource_id)
        known = queue.recurring.get((operation, interval_ms)) if queue else None
        if queue is None or known is None:
            return  # the timer fired just before it was disarmed
        if queue.is_pending(known):
            known.is_due_again = True
            return
        self._slots.enqueue(queue, known.request, known.call_id, known)
        self._jobs.start_ready()

    def run_now(self, resource_id: str) -> None:
        """Run a resource's recurring operations without waiting for their interval."""
        if (queue := self._resources.queues.get(resource_id)) is not None:
            for known in queue.recurring.values():
                if not queue.is_pending(known):
                    known.alive_at = self._outbox.now
                self._outbox.arm_in(recurring_timer(queue, known), 0)

    def schedule_next_run(self, queue: ResourceQueue, known: Recurring) -> None:
        """Note that a run has ended, and arm the timer of the next."""
        known.ended_at = self._outbox.now
        if not (queue.check_failures or known.timeouts):
            known.alive_at = known.ended_at
        known.due_at = self._outbox.now + known.request.interval_ms
        self._outbox.arm_in(recurring_timer(queue, known), 0 if known.is_due_again else known.request.interval_ms)
        known.is_due_again = False


def recurring_timer(queue: ResourceQueue, known: Recurring) -> str:
    return f"recur {known.request.operation} {known.request.interval_ms} {queue.resource.id}"

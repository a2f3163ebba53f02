# SPDX-License-Identifier: GPL-2.0-or-later
"""Lets a restarted lrmd take over the records and jobs of the previous one, so that no resource is disturbed.

Each job that is found in the spool is handled by what the resource's record says:

    its result is already saved     drop the job
    a one-shot operation            wait for it and report the result, which the crmd may receive twice
    a run of a recurring operation  wait for it; discard the result if the operation was cancelled

Recurring operations resume at a random time within one interval, so that a node's monitors do not all start at once.
Requests that were only queued are lost, and the crmd repeats them.

After a start of the whole node, the results are out of date. They are deleted, so that the DC probes the resources.
"""

from __future__ import annotations

import random

from ha.lib.machine import Outbox
from ha.lrm.core.emergency_stop import EmergencyStop
from ha.lrm.core.jobs import Jobs
from ha.lrm.core.recurring import recurring_timer
from ha.lrm.core.resources import Resources
from ha.lrm.core.slots import Slots
from ha.lrm.core.watches import Watches
from ha.lrm.model.queue import Recurring, ResourceQueue
from ha.lrm.model.records import RecordError, Ticket, decode
from ha.runner.model import NODE_STARTED_RECORD, Adopted, AdoptedJob


class Adoption:
    def __init__(
        self, outbox: Outbox, resources: Resources, slots: Slots, jobs: Jobs, watches: Watches,
        emergency_stop: EmergencyStop, chance: random.Random,
    ) -> None:  # fmt: skip
        self._outbox = outbox
        self._resources = resources
        self._slots = slots
        self._jobs = jobs
        self._watches = watches
        self._emergency_stop = emergency_stop
        self._chance = chance

    def adopt(self, adopted: Adopted) -> None:
        """Restore the records, wait for the jobs, and resume the recurring operations."""
        for complaint in adopted.complaints:
            self._outbox.log("error", complaint)
        self._restore_records(adopted.records)
        self._enqueue_jobs(adopted.jobs)
        if NODE_STARTED_RECORD in adopted.records:
            self._forget_results()
        self._resume_recurring()
        self._jobs.start_ready()
        if self._resources.queues or adopted.jobs:
            text = (
                f"took over {len(self._resources.queues)} resources and {len(adopted.jobs)} jobs from the previous lrmd"
            )
            self._outbox.log("info", text)

    def _restore_records(self, records: dict[str, bytes]) -> None:
        for name, data in sorted(records.items()):
            try:
                self._resources.restore(name, data)
            except RecordError as error:
                self._outbox.log("error", f"discarding the unreadable record {name}: {error}")

    def _enqueue_jobs(self, jobs: tuple[AdoptedJob, ...]) -> None:
        """Queue the adopted jobs in the order of their call ids, and drop those with an unreadable ticket."""
        tickets: list[tuple[int, int, str, Ticket]] = []
        for job in jobs:
            try:
                ticket = decode(job.ticket, Ticket)
            except RecordError as error:
                self._outbox.log("error", f"discarding the unrecognised job {job.job}: {error}")
                self._jobs.drop(job.job)
                continue
            tickets.append((ticket.call_id, ticket.queued_ms, job.job, ticket))
        for call_id, _, job_id, ticket in sorted(tickets, key=lambda entry: entry[:3]):
            self._resources.reserve_call_id(call_id)
            self._enqueue(job_id, ticket)

    def _enqueue(self, job: str, ticket: Ticket) -> None:
        request = ticket.order
        queue = self._resources.queue_for(request.resource)
        queue.last_call_id = max(queue.last_call_id, ticket.call_id)
        recurring = _recurring_of(queue, ticket)
        if recurring is None and any(result.call_id == ticket.call_id for result in queue.recent):
            self._jobs.drop(job)
            return
        task = self._slots.enqueue(queue, request, ticket.call_id, recurring, job)
        task.queued_ms = min(ticket.queued_ms, self._outbox.now)
        task.attempt, task.victims, task.evidence = ticket.attempt, ticket.victims, ticket.evidence
        task.discard = request.interval_ms > 0 and recurring is None

    def _forget_results(self) -> None:
        """Delete the history of each resource that has no job. One that may be active keeps a request to stop it."""
        for name in [name for name, queue in sorted(self._resources.queues.items()) if not queue.tasks()]:
            self._emergency_stop.before_cleanup(name)
            self._resources.remove(name)
        self._resources.discard_node_start()

    def _resume_recurring(self) -> None:
        for _, queue in sorted(self._resources.queues.items()):
            for key, known in sorted(queue.recurring.items()):
                known.due_at = self._outbox.now
                if not queue.is_pending(known):
                    within_ms = known.request.start_delay_ms if known.last is None else key[1]
                    known.due_at += self._chance.randint(0, max(1, within_ms))
                    self._outbox.arm_at(recurring_timer(queue, known), known.due_at)
                self._watches.resume(queue, known, recurring_timer(queue, known))


def _recurring_of(queue: ResourceQueue, ticket: Ticket) -> Recurring | None:
    """Return the recurring operation that the job is a run of, or None if it is one-shot or was cancelled."""
    known = queue.recurring.get((ticket.order.operation, ticket.order.interval_ms))
    return known if known is not None and known.call_id == ticket.call_id else None

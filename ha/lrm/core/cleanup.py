# SPDX-License-Identifier: GPL-2.0-or-later
"""Resource cleanup (ForgetResource): cancels a resource's operations and deletes its history."""

from __future__ import annotations

from collections import deque

from ha.lib.machine import Outbox
from ha.lrm.core.recurring import RecurringOperations
from ha.lrm.core.resources import Resources
from ha.lrm.core.slots import Slots
from ha.lrm.model.peers import CRMD
from ha.lrm.model.queue import ResourceQueue
from ha.lrm.model.results import cancelled_result
from ha.lrm.msg import (
    ForgetResource,
    Forgotten,
)

MAX_REMEMBERED_CLEANUPS = 1_000


class Cleanup:
    def __init__(self, outbox: Outbox, resources: Resources, slots: Slots, recurring: RecurringOperations) -> None:
        self._outbox = outbox
        self._resources = resources
        self._slots = slots
        self._recurring = recurring
        self._completed: deque[tuple[str, str]] = deque(maxlen=MAX_REMEMBERED_CLEANUPS)
        """The (resource id, user_data) of recent cleanups. A repeated request must not delete newer operations."""

    def forget(self, message: ForgetResource) -> None:
        """Cancel the resource's operations and delete its history.

        If an agent is running, `finish` follows its exit.
        """
        queue = self._resources.queues.get(message.resource_id)
        if queue is None or (message.user_data and (message.resource_id, message.user_data) in self._completed):
            self._completed.append((message.resource_id, message.user_data))
            self._outbox.send(CRMD, Forgotten(resource_id=message.resource_id, user_data=message.user_data))
            return
        if message.user_data and message.user_data in queue.pending_cleanups:
            return  # a repeated request must not cancel operations that came after the first
        self._recurring.withdraw_all(queue)
        for task in queue.waiting:
            self._outbox.send(CRMD, cancelled_result(task.request, task.call_id))
        queue.waiting.clear()
        queue.clear_history()
        self._slots.reconsider(queue)
        queue.pending_cleanups.append(message.user_data)
        if queue.running is not None:
            return  # the running agent must exit before the resource's next operation starts
        self.finish(queue)

    def finish(self, queue: ResourceQueue, drop: str = "") -> None:
        """Complete a cleanup once no agent runs for the resource. Requests that came after the cleanup are kept."""
        assert queue.running is None
        resource_id = queue.resource.id
        if queue.waiting or queue.recurring:
            self._resources.save(queue, drop)
        else:
            self._resources.remove(resource_id, drop)
        for user_data in queue.pending_cleanups:
            self._completed.append((resource_id, user_data))
            self._outbox.send(CRMD, Forgotten(resource_id=resource_id, user_data=user_data))
        queue.pending_cleanups.clear()

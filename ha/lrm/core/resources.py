# SPDX-License-Identifier: GPL-2.0-or-later
"""The resources that this lrmd knows, and the records from which a restarted lrmd restores them."""

from __future__ import annotations

from ha.ccm.msg import ViewId
from ha.lib.machine import Execute, Outbox
from ha.lrm.model.execution import (
    KeepRecord,
)
from ha.lrm.model.queue import ResourceQueue
from ha.lrm.model.records import CALLS, DOUBT_PREFIX, RESOURCE_PREFIX, ResourceRecord, decode, encode
from ha.lrm.msg import (
    OperationResult,
    Resource,
    RunOperation,
)
from ha.runner.model import NODE_STARTED_RECORD, VIEW_RECORD


class Resources:
    """Holds the queue of each resource, and writes every record that must survive a restart of lrmd."""

    def __init__(self, outbox: Outbox) -> None:
        self._outbox = outbox
        self.queues: dict[str, ResourceQueue] = {}
        """By resource id."""
        self.fallback_stops: dict[str, RunOperation] = {}
        """For each resource that was cleaned up while it may have been active: the request that would stop it."""
        self.newest_view: ViewId | None = None
        """The newest membership view in which a request was accepted."""
        self._next_call_id = 1

    def restore(self, name: str, data: bytes) -> None:
        """Load one record that the previous lrmd wrote. Raises RecordError."""
        if name == CALLS:
            self.reserve_call_id(decode(data, int))
        elif name == VIEW_RECORD:
            self.newest_view = decode(data, ViewId)
        elif name.startswith(DOUBT_PREFIX):
            stop = decode(data, RunOperation)
            self.fallback_stops[stop.resource.id] = stop
        elif name.startswith(RESOURCE_PREFIX):
            queue = ResourceQueue.restore(decode(data, ResourceRecord))
            self.queues[queue.resource.id] = queue
            self.reserve_call_id(queue.last_call_id)

    def queue_for(self, resource: Resource) -> ResourceQueue:
        """Return the resource's queue, and create it if the resource is new."""
        if resource.id not in self.queues:
            self.queues[resource.id] = ResourceQueue(resource)
        return self.queues[resource.id]

    def new_call_id(self, queue: ResourceQueue) -> int:
        """Return the next call id of this node, and store it as the queue's latest."""
        queue.last_call_id = self._next_call_id
        self._next_call_id += 1
        return queue.last_call_id

    def reserve_call_id(self, used: int) -> None:
        """Make sure that all future call ids are higher than `used`."""
        self._next_call_id = max(self._next_call_id, used + 1)

    def save(self, queue: ResourceQueue, drop: str = "") -> None:
        """Write the resource's record, then delete the finished job `drop`, if one is given."""
        self._write(queue.resource.id, RESOURCE_PREFIX + queue.resource.id, encode(queue.record()), drop)

    def remove(self, resource_id: str, drop: str = "") -> None:
        """Delete the resource and its record. The highest call id is saved first, so that it is never reused."""
        del self.queues[resource_id]
        self._write(CALLS, CALLS, encode(self._next_call_id - 1))
        self._write(resource_id, RESOURCE_PREFIX + resource_id, None, drop)

    def save_view(self, view: ViewId) -> None:
        """Store the newest membership view.

        The record needs no fsync: requests come only from this node's crmd, which a power cut ends too.
        """
        self.newest_view = view
        self._write(VIEW_RECORD, VIEW_RECORD, encode(view))

    def discard_node_start(self) -> None:
        self._write(NODE_STARTED_RECORD, NODE_STARTED_RECORD, None)

    def save_fallback_stop(self, stop: RunOperation) -> None:
        name = DOUBT_PREFIX + stop.resource.id
        self.fallback_stops[stop.resource.id] = stop
        self._write(name, name, encode(stop))

    def discard_fallback_stop(self, resource_id: str) -> None:
        if self.fallback_stops.pop(resource_id, None) is not None:
            self._write(DOUBT_PREFIX + resource_id, DOUBT_PREFIX + resource_id, None)

    def with_unknown_state(self) -> list[str]:
        """Return the resources that may have been active at their cleanup and have had no result since."""
        return sorted(name for name in self.fallback_stops if name not in self.queues or self.queues[name].last is None)

    def history(self) -> tuple[list[OperationResult], list[RunOperation]]:
        """Return the known results of all resources, and the requests that have no result yet."""
        queues = [queue for _, queue in sorted(self.queues.items())]
        return (
            [result for queue in queues for result in queue.results()],
            [request for queue in queues for request in queue.unreported()],
        )

    def _write(self, label: str, name: str, data: bytes | None, drop: str = "") -> None:
        self._outbox.emit(Execute(f"keep {label}", KeepRecord(name=name, data=data, drop=drop)))

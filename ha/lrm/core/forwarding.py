# SPDX-License-Identifier: GPL-2.0-or-later
"""Forwards operations to the worker that implements their resource: stonithd or connectd.

Such a resource has a queue, a history and recurring operations like any other, but no agent, spool entry or slot.

connectd runs only on demand, and stores nothing. lrmd has rmd start it while an operation or a started connection needs
it, and lists the started connections on every new link.
"""

from __future__ import annotations

from ha.lib.machine import Local, Outbox
from ha.lrm.core.resources import Resources
from ha.lrm.model import codes
from ha.lrm.model.peers import CONNECTD, RMD, STONITHD
from ha.lrm.model.queue import DEFAULT_TIMEOUT_MS, RELOADS, STARTS, ResourceQueue, Task, timeout_ms
from ha.lrm.msg import RunOperation
from ha.remote.msg import ConnectionOperation, HoldConnections
from ha.rmd.msg import StartWorker
from ha.stonith.msg import DeviceOperation

WAS_HELD = "connection_was_held"
"""Marks the fallback stop of an established connection. Release 0.1.0 also saved one after its agent had failed."""
START_TIMER, START_RETRY_MS = "start connectd", 500
SHOW_CONNECTED = STARTS | RELOADS | {"monitor"}
"""The operations whose success shows that this node holds the connection."""


class Forwarding:
    def __init__(self, outbox: Outbox, resources: Resources) -> None:
        self._outbox, self._resources = outbox, resources
        self._is_connectd_linked = False
        self._is_starting_connectd = False

    def forward(self, task: Task) -> None:
        """Send a running task to its worker. The timer `answer JOB` fires if lrmd can answer it without connectd."""
        if task.worker == STONITHD:
            self._outbox.send(STONITHD, _device_operation(task))
        elif self._is_connectd_linked:
            self._outbox.send(CONNECTD, ConnectionOperation(request_id=task.job, request=task.request))
        elif self.rc_without_connectd(task) is not None:
            self._outbox.arm_in(f"answer {task.job}", 0)
        elif not self._is_starting_connectd:
            self.start_connectd_if_needed()

    def rc_without_connectd(self, task: Task) -> int | None:
        """Return the result of a connection's operation while connectd is down, or None if it needs connectd.

        A stop succeeds, because the next connectd keeps only the listed connections. So a connectd that cannot start
        never gets this node fenced.
        """
        request = task.request
        if self._is_connectd_linked:
            return None
        if request.operation == "stop":
            return codes.SUCCESS
        is_probe = request.operation == "monitor" and not request.interval_ms
        return codes.NOT_RUNNING if is_probe and self._held(request.resource.id) is None else None

    def on_connected(self, worker: Local) -> None:
        """Send a worker what it may have lost by a restart."""
        if worker == CONNECTD:
            self._is_connectd_linked = True
            self._outbox.send(CONNECTD, HoldConnections(connections=self._held_connections()))
        for task in self._running(worker):
            self.forward(task)

    def on_connectd_lost(self) -> None:
        self._is_connectd_linked = False
        for task in self._running(CONNECTD):
            self.forward(task)
        self.start_connectd_if_needed()

    def start_connectd_if_needed(self) -> None:
        """Ask rmd for connectd, and repeat that until it is linked. The last one may still be exiting."""
        self._is_starting_connectd = not self._is_connectd_linked and (
            any(self.rc_without_connectd(task) is None for task in self._running(CONNECTD))
            or bool(self._held_connections())
        )
        if self._is_starting_connectd:
            self._outbox.send(RMD, StartWorker(worker=CONNECTD.module))
            self._outbox.arm_in(START_TIMER, START_RETRY_MS)

    def _running(self, worker: Local) -> list[Task]:
        tasks = (queue.running for queue in self._resources.queues.values())
        return [task for task in tasks if task is not None and task.worker == worker and not task.interrupted]

    def _held_connections(self) -> list[RunOperation]:
        names = sorted({*self._resources.queues, *self._resources.fallback_stops})
        return [request for name in names if (request := self._held(name)) is not None]

    def _held(self, name: str) -> RunOperation | None:
        """Return a request with the parameters of the connection that this node holds under this name, or None.

        A cleanup deletes the history but leaves the connection, so its fallback stop counts until the next result.
        """
        queue, kept = self._resources.queues.get(name), self._resources.fallback_stops.get(name)
        if queue is not None and any(task.request.operation == "stop" for task in queue.tasks()):
            return None
        if queue is not None and queue.last is not None:
            return held_connection(queue)
        return kept if kept is not None and WAS_HELD in kept.meta else None


def held_connection(queue: ResourceQueue) -> RunOperation | None:
    """Return a request with the connection's parameters if its history shows it started and not failed, or None.

    One that has migrated is not held: connecting again would take the remote node from its new connection host.
    """
    last = queue.last
    if last is None or not last.resource.is_connection or last.operation not in SHOW_CONNECTED:
        return None
    results = [last, *(known.last for known in queue.recurring.values() if known.last is not None)]
    if any((result.status, result.rc) != ("done", codes.SUCCESS) for result in results):
        return None
    return RunOperation(
        resource=last.resource, operation="start", timeout_ms=DEFAULT_TIMEOUT_MS, parameters=last.parameters,
        meta=last.meta,
    )  # fmt: skip


def _device_operation(task: Task) -> DeviceOperation:
    request = task.request
    return DeviceOperation(
        request_id=task.job,
        device=request.resource.id,
        agent=request.resource.agent_type,
        operation=request.operation,
        timeout_ms=timeout_ms(request),
        parameters=request.parameters,
    )

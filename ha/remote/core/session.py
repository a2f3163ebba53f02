# SPDX-License-Identifier: GPL-2.0-or-later
"""The resources on one remote node, while one connection lasts: their queues and their history.

The rules are lrmd's, and so is the state (ResourceQueue). A resource has at most one operation in the daemon, apart
from its recurring ones. The others wait here, where they can still be cancelled or merged.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable
from functools import partial

from msgspec.structs import replace

from ha.lrm.model import codes, tolerance
from ha.lrm.model.admission import check_limits
from ha.lrm.model.execution import AgentResult
from ha.lrm.model.queue import (
    HAS_MIGRATED,
    KEEPS_RECURRING,
    OVERTAKEN,
    RELOADS,
    WITHDRAWN,
    Recurring,
    ResourceQueue,
    Task,
)
from ha.lrm.model.results import cancelled_result, describe, failure_details, refused_result, repeats, result_of
from ha.lrm.msg import CancelOperation, ForgetResource, OperationResult, RunOperation
from ha.remote.core.calls import Call, Calls, exec_request
from ha.remote.core.context import CRMD, Context
from ha.remote.core.requests import Request, answer_to, not_connected_result
from ha.remote.model.protocol import Cancel
from ha.remote.msg import RemoteHistory, SessionBegun

MAX_RECURRING = 100
"""The number of recurring operations of one resource. They wait in the daemon, so the queue's limit misses them."""
MAX_REMEMBERED_CLEANUPS = 1_000

HAS_MOVED = "the connection has moved to another node"


class Session:
    def __init__(self, context: Context, calls: Calls, begun: SessionBegun) -> None:
        self._context = context
        self.calls = calls
        self.begun = begun
        self.has_moved = False
        """The connection has migrated. The session only serves the operations that the DC still routes through it."""
        self._queues: dict[str, ResourceQueue] = {}
        """By resource id."""
        self._cleanups: deque[ForgetResource] = deque(maxlen=MAX_REMEMBERED_CLEANUPS)
        """The recent cleanups. A repeated request must not delete newer operations."""
        self._delays: dict[Task, str] = {}
        """The timer of each task that waits for its start-delay."""

    @property
    def is_busy(self) -> bool:
        return any(queue.running is not None or queue.waiting for queue in self._queues.values())

    @property
    def queues(self) -> Iterable[ResourceQueue]:
        return self._queues.values()

    def history(self) -> RemoteHistory:
        queues = [queue for _, queue in sorted(self._queues.items())]
        results = [result for queue in queues for result in queue.results()]
        running = [request for queue in queues for request in queue.unreported()]
        return RemoteHistory(begun=self.begun, results=results, running=running)

    # Requests --------------------------------------------------------------------------------------------------------

    def on_request(self, request: Request) -> None:
        match request:
            case RunOperation():
                self._run(request)
            case CancelOperation():
                queue = self._queues.get(request.resource_id)
                if queue is not None and (known := queue.recurring.get((request.operation, request.interval_ms))):
                    self._withdraw(queue, known)
                self._context.outbox.send(CRMD, answer_to(request))
            case ForgetResource():
                self._forget(request)

    def _run(self, request: RunOperation) -> None:
        queue = self._queues.get(request.resource.id)
        if queue is not None:
            if (result := queue.find_result(request)) is not None:
                self._send(result)
                return
            if queue.has_accepted(request):
                return
            if request.operation == "stop":
                self._reject(queue, queue.waiting_activations(), OVERTAKEN)
            if queue.merge(request):
                self._proceed(queue)
                return
        if request.interval_ms and self.has_moved:
            self._send(refused_result(request, HAS_MOVED, stale=True))
        elif queue is not None and (refusal := queue.check_migration(request)):
            self._send(refused_result(request, refusal, stale=True))
        elif refusal := check_limits(request, self._queues) or _check_recurring(request, queue):
            self._context.outbox.log("warning", f"rejecting {describe(request)} on {request.node}: {refusal}")
            self._send(refused_result(request, refusal, stale=False))
        else:
            self._accept(self._queues.setdefault(request.resource.id, ResourceQueue(request.resource)), request)

    def _accept(self, queue: ResourceQueue, request: RunOperation) -> None:
        if request.operation not in KEEPS_RECURRING and not request.interval_ms:
            self._withdraw_all(queue)
        for known in list(queue.recurring.values()):
            if known.request.resource != request.resource or known.key == (request.operation, request.interval_ms):
                self._withdraw(queue, known)
        queue.resource = request.resource
        task = Task(request, 0, self._context.now, self._context.new_serial())
        if request.interval_ms:
            task.recurring = Recurring(request, 0)
            queue.recurring[task.recurring.key] = task.recurring
        queue.waiting.append(task)
        if request.start_delay_ms and not request.urgent:
            on_passed = partial(self._on_delay_passed, queue, task)
            self._delays[task] = self._context.start_timer("delay", request.start_delay_ms, on_passed)
        self._proceed(queue)

    def _on_delay_passed(self, queue: ResourceQueue, task: Task) -> None:
        del self._delays[task]
        task.queued_ms = self._context.now
        self._proceed(queue)

    def _forget(self, request: ForgetResource) -> None:
        """Cancel a resource's operations and delete its history. The answer waits for its running operation."""
        queue = self._queues.get(request.resource_id)
        if queue is not None and request.user_data and request.user_data in queue.pending_cleanups:
            return
        if queue is None or (request.user_data and request in self._cleanups):
            self._confirm_cleanup(request)
            return
        self._withdraw_all(queue)
        for task in self._remove(queue, list(queue.waiting)):
            self._send(cancelled_result(task.request, 0))
        queue.clear_history()
        queue.pending_cleanups.append(request.user_data)
        self._proceed(queue)

    def _confirm_cleanup(self, request: ForgetResource) -> None:
        self._cleanups.append(request)
        self._context.outbox.send(CRMD, answer_to(request))

    def _finish_cleanups(self, queue: ResourceQueue) -> None:
        for user_data in queue.pending_cleanups:
            self._confirm_cleanup(ForgetResource(resource_id=queue.resource.id, user_data=user_data, node=self._node))
        queue.pending_cleanups.clear()

    # Cancelling ------------------------------------------------------------------------------------------------------

    def cancel_activations(self) -> None:
        """Cancel the starts, promotions and migrations that have not been sent."""
        for _, queue in sorted(self._queues.items()):
            self._reject(queue, queue.waiting_activations(), WITHDRAWN)
            self._proceed(queue)

    def on_moved(self) -> None:
        """Leave the recurring operations to the new connection host, which cancels them and gets new ones."""
        self.has_moved = True
        self.calls.abandon_recurring()
        for _, queue in sorted(self._queues.items()):
            self._reject_recurring(queue, HAS_MOVED)

    def end(self, reason: str) -> None:
        """Fail all operations that have no result, because the connection has ended. They may still run."""
        self.calls.close()
        for timer in self._delays.values():
            self._context.cancel_timer(timer)
        for _, queue in sorted(self._queues.items()):
            for request in queue.unreported():
                call_id = queue.running.call_id if queue.running and queue.running.request is request else 0
                self._send(not_connected_result(self._context, request, reason, call_id))
            self._finish_cleanups(queue)
        self._queues.clear()

    def _withdraw(self, queue: ResourceQueue, known: Recurring) -> None:
        self._remove(queue, [task for task in queue.waiting if task.recurring is known])
        queue.withdraw(known)
        self.calls.cancel(Cancel(queue.resource.id, *known.key))

    def _withdraw_all(self, queue: ResourceQueue) -> None:
        for known in list(queue.recurring.values()):
            self._withdraw(queue, known)

    def _reject_recurring(self, queue: ResourceQueue, reason: str) -> None:
        """Withdraw all recurring operations, and answer those whose first result the DC still waits for."""
        for known in queue.recurring.values():
            if known.last is None:
                self._send(refused_result(known.request, reason, stale=True))
        self._withdraw_all(queue)

    def _reject(self, queue: ResourceQueue, tasks: list[Task], reason: str) -> None:
        for task in self._remove(queue, tasks):
            self._send(refused_result(task.request, reason, stale=True))

    def _remove(self, queue: ResourceQueue, tasks: list[Task]) -> list[Task]:
        """Remove waiting tasks with their timers, and return them."""
        for task in tasks:
            queue.waiting.remove(task)
            self._context.cancel_timer(self._delays.pop(task, ""))
        return tasks

    # Running ---------------------------------------------------------------------------------------------------------

    def _proceed(self, queue: ResourceQueue) -> None:
        """Finish a pending cleanup, and send the waiting tasks in order, until one has to be waited for."""
        if queue.pending_cleanups and queue.running is None:
            self.calls.unregister(queue.resource.id)
            self._finish_cleanups(queue)
            if not queue.waiting:
                del self._queues[queue.resource.id]
        for task in list(queue.waiting):
            if queue.running is not None or (task in self._delays and task.recurring is None):
                return
            if task not in self._delays:
                self._start(queue, task)

    def _start(self, queue: ResourceQueue, task: Task) -> None:
        queue.waiting.remove(task)
        task.begun_ms = self._context.now
        agent, parameters = queue.agent_and_parameters(task.request)
        blocked_ms = sum(known.request.timeout_ms for known in queue.recurring.values() if known is not task.recurring)
        try:
            call = Call(agent, exec_request(task.request, parameters), partial(self._on_outcome, queue, task))
            self.calls.start(call, blocked_ms)
        except ValueError as error:
            unchanged = queue.runs_with, queue.runs_by  # a stop must not inherit parameters that cannot be sent
            self._report(queue, task, AgentResult(rc=codes.ERR_ARGS, status="invalid", exit_reason=str(error)))
            queue.runs_with, queue.runs_by = unchanged
            return
        task.call_id = call.call_id
        if task.recurring is None:
            queue.running = task

    def _on_outcome(self, queue: ResourceQueue, task: Task, call_id: int, outcome: AgentResult) -> None:
        task.call_id = call_id
        if task.recurring is not None:
            task.begun_ms = task.queued_ms = outcome.started_ms or self._context.now
            self._report(queue, task, outcome)
        else:
            assert queue.running is task
            queue.end()
            self._report(queue, task, outcome)
            if task.request.operation == "migrate_to" and queue.has_migrated:
                # A monitor or a second migrate_to would report the resource's absence as a failure.
                self._reject_recurring(queue, HAS_MIGRATED)
                self._reject(
                    queue, [each for each in queue.waiting if each.request.operation == "migrate_to"], HAS_MIGRATED
                )
            self._proceed(queue)

    def _report(self, queue: ResourceQueue, task: Task, outcome: AgentResult) -> None:
        """Send and remember a result, unless it repeats the last one of a recurring operation."""
        previous = task.recurring.last if task.recurring else None
        result = result_of(
            task, outcome, previous, wall_offset_ms=self._context.wall_offset_ms,
            newest_change_s=queue.newest_change_s(), deleted=bool(queue.pending_cleanups) and task.recurring is None,
            ran_as=queue.agent_and_parameters(task.request),
        )  # fmt: skip
        if task.recurring is not None and tolerance.count_run(queue, task.recurring, result):
            self._context.outbox.log("warning", *tolerance.warning_of(task.recurring))
            result = previous or tolerance.assumed_result(result)
        if previous is not None and repeats(previous, result.rc, result.status, result.exit_reason):
            return
        result = replace(result, node=self._node, promoted=result.operation in RELOADS and queue.is_promoted)
        if not result.deleted:
            queue.remember(result, task.recurring)
        self._send(result)
        is_normal = result.status == "done" and result.rc in codes.NO_FAILURES
        details = result.exit_reason if is_normal else failure_details(result)
        reason = f" ({details})" if details else ""
        text = f"{describe(result)} on {self._node}: {result.status}, rc {result.rc}{reason}, {result.exec_ms} ms"
        self._context.outbox.log("info" if is_normal else "warning", text)

    def _send(self, result: OperationResult) -> None:
        self._context.outbox.send(CRMD, replace(result, node=self._node))

    @property
    def _node(self) -> str:
        return self.begun.node


def _check_recurring(request: RunOperation, queue: ResourceQueue | None) -> str:
    """Return the reason to reject a recurring operation beyond the limit, or ""."""
    if request.interval_ms and queue is not None and len(queue.recurring) >= MAX_RECURRING:
        return f"the resource already has {MAX_RECURRING} recurring operations"
    return ""

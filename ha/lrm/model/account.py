# SPDX-License-Identifier: GPL-2.0-or-later
"""Builds the account of what the queues are doing, from which health is judged and lost monitors are found."""

from __future__ import annotations

from collections.abc import Iterable

from ha.lib.machine import Instant
from ha.lrm.model.queue import Recurring, ResourceQueue, Task, timeout_ms
from ha.lrm.model.tolerance import limit_of
from ha.lrm.msg import Account, FailingCheck, OperationLine, RecurringLine


def account_of(serial: int, queues: Iterable[ResourceQueue], now: Instant) -> Account:
    """Return the recurring operations of these queues, and their one-shot operations that have no result yet."""
    recurring: list[RecurringLine] = []
    operations: list[OperationLine] = []
    failing: list[FailingCheck] = []
    for queue in queues:
        if queue.failing_check is not None and queue.check_failures and queue.recurring:
            failing.append(queue.failing_check)
        recurring += (_recurring_line(queue, known, now) for known in queue.recurring.values())
        operations += (_operation_line(queue, task, now) for task in queue.tasks() if not task.request.interval_ms)
    return Account(serial=serial, recurring=recurring, operations=operations, failing_checks=failing)


def _recurring_line(queue: ResourceQueue, known: Recurring, now: Instant) -> RecurringLine:
    request, task = known.request, queue.running
    return RecurringLine(
        resource_id=request.resource.id,
        operation=request.operation,
        interval_ms=request.interval_ms,
        timeout_ms=timeout_ms(request),
        node=request.node,
        last_run_ms=None if known.ended_at is None else now - known.ended_at,
        running_ms=now - task.begun_ms if task is not None and task.recurring is known else None,
        late_ms=None if known.due_at is None else now - known.due_at,
        took_ms=known.took_ms,
        timeouts=known.timeouts,
        tolerated_timeouts=limit_of(request),
        obstacle=next((each.obstacle for each in queue.tasks() if each.recurring is known), ""),
    )


def _operation_line(queue: ResourceQueue, task: Task, now: Instant) -> OperationLine:
    request, is_running = task.request, task is queue.running
    return OperationLine(
        resource_id=request.resource.id,
        operation=request.operation,
        timeout_ms=timeout_ms(request),
        age_ms=now - (task.begun_ms if is_running else task.queued_ms),
        is_running=is_running,
        node=request.node,
        obstacle=task.obstacle,
    )

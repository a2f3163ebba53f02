# SPDX-License-Identifier: GPL-2.0-or-later
"""Watches the main process of each resource, and runs the resource's monitor at once when that process exits.

    monitor succeeds ──► FindProcess ──► WatchProcess ──► ProcessEnded ──► monitor runs now

The exit of a process is only a hint. The crmd always gets the monitor's result. A resource whose process cannot be
found is checked only at its monitor's interval. Each watch belongs to one recurring operation and ends with it.
"""

from __future__ import annotations

from msgspec import Struct

from ha.lib.machine import Execute, Instant, Outbox
from ha.lrm.model import codes
from ha.lrm.model.execution import FindProcess, ProcessFound, ProcessUnknown, UnwatchProcess, WatchProcess
from ha.lrm.model.processes import pid_file
from ha.lrm.model.queue import Recurring, RecurringKey, ResourceQueue
from ha.lrm.msg import OperationResult

MIN_TRIGGER_GAP_MS = 1_000
"""The shortest time between two monitors that process exits trigger, for a healthy daemon whose pid keeps changing."""

RUNNING = frozenset({codes.SUCCESS, codes.RUNNING_PROMOTED, codes.DEGRADED, codes.DEGRADED_PROMOTED})


class Watch(Struct, eq=False):
    """The watch on one resource's process, for one of its recurring operations."""

    resource_id: str
    operation: Recurring
    timer: str
    """The timer that starts the next run of the recurring operation."""
    named: bool
    """The resource is a systemd unit or has a pid file parameter, so its process is expected to be found."""
    adopted: bool
    """A restarted lrmd created this watch. The process may have exited while no lrmd was running."""
    pid: int = 0
    """0 until the process has been found."""


class Watches:
    def __init__(self, outbox: Outbox) -> None:
        self._outbox = outbox
        self._serial = 0
        self._watches: dict[int, Watch] = {}
        self._by_operation: dict[tuple[str, RecurringKey], int] = {}
        self._triggered_at: dict[str, Instant] = {}
        """For each timer, the last time at which a process exit triggered it."""
        self._polled: dict[tuple[str, RecurringKey], str] = {}
        """For each operation without a watch, the reason that was last logged."""

    def resume(self, queue: ResourceQueue, known: Recurring, timer: str) -> None:
        """Look for the process of a healthy resource again after a restart of lrmd."""
        if known.last is None or not is_healthy(known.last):
            return
        self._find(queue, known, timer, adopted=True)

    def on_monitor_result(
        self, queue: ResourceQueue, known: Recurring, timer: str, result: OperationResult, changed: bool
    ) -> None:
        """Start or end the watch after a monitor run. `changed` means that its result differs from the previous one."""
        serial = self._by_operation.get((queue.resource.id, known.key))
        if not is_healthy(result):
            self.end(queue, known)
            return
        if serial is not None:
            return
        if not changed and not _names_process(known) and timer not in self._triggered_at:
            return  # the last lookup found nothing, and nothing has changed
        self._find(queue, known, timer, adopted=False)

    def end(self, queue: ResourceQueue, known: Recurring) -> None:
        """Stop watching the process for this recurring operation."""
        self._polled.pop((queue.resource.id, known.key), None)
        serial = self._by_operation.pop((queue.resource.id, known.key), None)
        if serial is None:
            return
        watch = self._watches.pop(serial)
        if watch.pid:
            self._outbox.emit(Execute(f"unwatch {serial}", UnwatchProcess(watch=f"watch {serial}")))

    def forget(self, timer: str) -> None:
        self._triggered_at.pop(timer, None)

    def on_process_found(self, serial: int, outcome: ProcessFound | ProcessUnknown) -> None:
        """Watch the process that a lookup has found. If an adopted resource's process is gone, run its monitor now."""
        watch = self._watches.get(serial)
        if watch is None:
            return  # the watch was cancelled during the lookup
        if isinstance(outcome, ProcessFound):
            watch.pid = outcome.pid
            self._outbox.emit(
                Execute(f"watch {serial}", WatchProcess(pid=outcome.pid, start_ticks=outcome.start_ticks))
            )
            return
        self._remove(serial)
        if outcome.dead and watch.adopted:
            self._outbox.log("info", f"{watch.resource_id}: {outcome.reason}; running its monitor now")
            watch.operation.process_ended_at = self._outbox.now
            self._outbox.arm_at(watch.timer, self._outbox.now)
            return
        operation = (watch.resource_id, watch.operation.key)
        is_new_reason = watch.named and self._polled.get(operation) != outcome.reason
        self._polled[operation] = outcome.reason
        self._outbox.log(
            "info" if is_new_reason else "debug",
            f"{watch.resource_id}: cannot watch its process, so only the recurring monitor detects a failure: "
            f"{outcome.reason}",
        )

    def on_process_ended(self, serial: int) -> None:
        """Run the monitor of a resource whose process has exited."""
        watch = self._watches.get(serial)
        if watch is None:
            return  # the watch was cancelled just as the process exited
        self._remove(serial)
        due = max(
            self._outbox.now,
            self._triggered_at.get(watch.timer, self._outbox.now - MIN_TRIGGER_GAP_MS) + MIN_TRIGGER_GAP_MS,
        )
        self._triggered_at[watch.timer] = due
        watch.operation.alive_at = watch.operation.process_ended_at = self._outbox.now
        text = f"{watch.resource_id}: its process {watch.pid} has exited; running {watch.operation.key[0]} now"
        self._outbox.log("warning", text)
        self._outbox.arm_at(watch.timer, due)

    def _find(self, queue: ResourceQueue, known: Recurring, timer: str, *, adopted: bool) -> None:
        if queue.resource.agent_class == "stonith" or (queue.resource.id, known.key) in self._by_operation:
            return
        self._serial += 1
        self._watches[self._serial] = Watch(queue.resource.id, known, timer, _names_process(known), adopted)
        self._by_operation[queue.resource.id, known.key] = self._serial
        what = FindProcess(resource=queue.resource, pid_file=pid_file(known.request.parameters))
        self._outbox.emit(Execute(f"find {self._serial}", what))

    def _remove(self, serial: int) -> None:
        watch = self._watches.pop(serial)
        del self._by_operation[watch.resource_id, watch.operation.key]


def is_healthy(result: OperationResult) -> bool:
    """Return True if the result shows the resource as running."""
    return result.status == "done" and result.rc in RUNNING


def _names_process(known: Recurring) -> bool:
    return known.request.resource.agent_class == "systemd" or pid_file(known.request.parameters) != ""

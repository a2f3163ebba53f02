# SPDX-License-Identifier: GPL-2.0-or-later
"""Updates fail counts and other transient attributes through attrd. The names are Pacemaker's.

Scheduling waits for attrd's answer, so that a resource that has reached its migration-threshold is not first restarted
where it failed. While attrd is down, the wait grows with each failure that cannot be counted, so that a resource that
always fails is not retried without a pause. The loss of a node ends the wait.
"""

from __future__ import annotations

from typing import TypeAlias

from msgspec.structs import replace

from ha.attrd.model import fail_count_name, last_failure_name
from ha.attrd.msg import ClearFailures, ClearNode, CountFailure, Scope, UpdateAttribute, Updated
from ha.cib.language.history import NOT_RUNNING, OK, RUNNING_PROMOTED
from ha.crm.core.member.configuration import KnownConfiguration
from ha.crm.core.member.context import Context
from ha.crm.model.history import counts_as_failure, recorded_task
from ha.crm.model.links import link_to_judge
from ha.lrm.msg import OperationResult

RETRY_MS = 500
MAX_RETRY_MS = 8_000
ANSWER_TIMEOUT_MS = 2_000
"""Scheduling continues after this time, because a cluster without fail counts is better than one that does nothing."""
MAX_ANSWER_TIMEOUT_MS = 30_000
MAX_PENDING = 1_000
"""The limit on unanswered updates. Further ones are dropped, with an error in the log."""
PROBED_STATES = (OK, NOT_RUNNING, RUNNING_PROMOTED)

Update: TypeAlias = UpdateAttribute | CountFailure | ClearFailures | ClearNode


class FailCounts:
    def __init__(self, context: Context, configuration: KnownConfiguration) -> None:
        self._context, self._configuration = context, configuration
        self._pending: dict[str, Update] = {}
        self._has_timed_out = False
        self._uncounted = 0
        self._retry_ms = RETRY_MS

    @property
    def delays_scheduling(self) -> bool:
        return bool(self._pending) and not self._has_timed_out

    def count(self, node: str, result: OperationResult, *, is_first_run: bool = False) -> None:
        """Log a new failure and raise its fail count. A failed stop, and by default a failed start, set INFINITY.

        As in Pacemaker, on-fail=ignore leaves the count alone, except for the later runs of a recurring operation.
        """
        link = link_to_judge(result, self._configuration.current.links)
        if not counts_as_failure(result):
            if link is not None and result.rc not in PROBED_STATES:  # a failed probe can ban the node too
                self._send(replace(self._failure(node, result), link=link, counts=False))
            return
        if self._has_timed_out:
            self._has_timed_out = False
            self._uncounted += 1
            timeout_ms = min(MAX_ANSWER_TIMEOUT_MS, ANSWER_TIMEOUT_MS << min(self._uncounted, 10))
            self._context.arm_in("fail-counts/timeout", timeout_ms)
        name, operation = result.resource.id, recorded_task(result)
        is_fatal = operation == "stop" or (operation == "start" and self._configuration.current.start_failure_is_fatal)
        text = f"{name}: {result.operation} on {node} failed (rc {result.rc}, {result.status})"
        self._context.log("warning", f"{text}: {result.exit_reason}" if result.exit_reason else text)
        if operation in ("migrate_to", "migrate_from"):
            return  # as in Pacemaker: the start that follows shows whether the resource can run there
        if result.meta.get("on_fail", "").lower() == "ignore" and (is_first_run or not result.interval_ms):
            attribute = last_failure_name(name, operation, result.interval_ms)
            self.set_attribute(node, attribute, str(self._context.unix_s()))
            return
        self._send(replace(self._failure(node, result), fatal=is_fatal, link=link))

    def _failure(self, node: str, result: OperationResult) -> CountFailure:
        name, operation = result.resource.id, recorded_task(result)
        # Every DC derives the same id, so attrd does not count a failure twice if the first DC dies.
        request_id = f"failure-{node}-{name}-{result.call_id}-{result.last_rc_change_s}-{result.user_data}"
        # failure-timeout counts from now. By the node's clock, or from the start of a hung call, it might be over.
        return CountFailure(
            request_id=request_id,
            node=node,
            resource_id=name,
            operation=operation,
            interval_ms=result.interval_ms,
            at_s=self._context.unix_s(),
        )

    def clear(self, resource_id: str, node: str, operation: str = "", interval_ms: int = 0) -> None:
        self._send(ClearFailures(
            request_id=self._context.new_request_id(), resource_id=resource_id, node=node, operation=operation,
            interval_ms=interval_ms,
        ))  # fmt: skip

    def lower(self, resource_id: str, node: str, operation: str, interval_ms: int, count: int) -> None:
        """Set the fail count of one operation to a lower number.

        A monitor keeps the time of its last failure, which shows the scheduler where the resource has served last.
        """
        if count or interval_ms:
            self.set_attribute(
                node, fail_count_name(resource_id, operation, interval_ms), str(count) if count else None
            )
        else:
            self.clear(resource_id, node, operation, interval_ms)

    def clear_node(self, node: str, scope: Scope = "all") -> None:
        """Delete the transient attributes of a remote node."""
        self._send(ClearNode(request_id=self._context.new_request_id(), node=node, scope=scope))

    def set_attribute(self, node: str, name: str, value: str | None) -> None:
        """Set any other transient attribute of a node, or delete it if `value` is None."""
        self._send(UpdateAttribute(request_id=self._context.new_request_id(), name=name, node=node, value=value))

    def stop_waiting(self) -> None:
        self._has_timed_out = bool(self._pending)

    def _send(self, update: Update) -> None:
        if len(self._pending) >= MAX_PENDING:
            self._context.log("error", f"dropped an update: attrd does not respond, and {MAX_PENDING} are queued")
            return
        if not self._pending:
            self._retry_ms = RETRY_MS
            self._context.arm_in("fail-counts/retry", RETRY_MS)
            self._context.arm_in("fail-counts/timeout", ANSWER_TIMEOUT_MS)
            self._has_timed_out = False
        self._pending[update.request_id] = update
        self._context.send_to_worker("attrd", update)

    def on_updated(self, message: Updated) -> None:
        if self._pending.pop(message.request_id, None) is None:
            return
        if message.rc != 0:
            self._context.log("error", f"attrd refused an update: {message.reason} (rc {message.rc})")
        if not self._pending:
            self._uncounted = 0
            self.close()

    def resend(self) -> None:
        for update in self._pending.values():
            self._context.send_to_worker("attrd", update)

    def on_timer(self, timer: str) -> None:
        if not self._pending:
            return
        if timer == "fail-counts/retry":
            self.resend()
            self._retry_ms = min(2 * self._retry_ms, MAX_RETRY_MS)
            self._context.arm_in(timer, self._retry_ms)
        else:
            self._has_timed_out = True
            self._context.log("error", "attrd does not respond; scheduling without the latest fail counts")

    def close(self) -> None:
        self._context.disarm("fail-counts/retry")
        self._context.disarm("fail-counts/timeout")

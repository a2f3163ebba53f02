# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the DC's actions through lrmd, or through connectd if they are for a remote node, and reports every result.

The DC may send an action twice, so each is identified by its transition key. If lrmd or connectd restarts, the executor
resends the unfinished actions to it under the same keys.
"""

from __future__ import annotations

from typing import TypeAlias

from msgspec.structs import replace

from ha.crm.core.member.agent_metadata import MetadataCache, agent_of
from ha.crm.core.member.alerts import Alerts
from ha.crm.core.member.context import Context
from ha.crm.core.member.reports import Reports
from ha.crm.core.member.role import Role
from ha.crm.core.member.trials import Trials, is_validation
from ha.crm.msg import OrderDone, OrderSeen
from ha.lrm.model import codes
from ha.lrm.model.results import unconnected_result
from ha.lrm.msg import ARRIVES_FROM, CancelOperation, ForgetResource, Forgotten, History, OperationResult, RunOperation

RELOAD = "reload-agent"
"""The scheduler's name for a reload. Agents before OCF 1.1 call it `reload`."""

LrmRequest: TypeAlias = RunOperation | CancelOperation | ForgetResource
_Operation: TypeAlias = tuple[str, str, str, int]
"""A remote node or "", a resource id, an operation name and an interval."""


class Executor:
    """Tracks the actions that have not finished, and the last result of each operation."""

    def __init__(
        self, context: Context, role: Role, reports: Reports, metadata: MetadataCache, alerts: Alerts, trials: Trials
    ) -> None:
        self._context, self._role, self._reports, self._metadata, self._alerts = (
            context,
            role,
            reports,
            metadata,
            alerts,
        )
        self._trials = trials
        self._pending: dict[str, LrmRequest] = {}
        self._keys: dict[_Operation, list[str]] = {}
        """The keys of the pending requests for each operation, oldest first."""
        self._cleanups: dict[str, tuple[str, str]] = {}
        """The remote node or "", and the resource id, of each pending ForgetResource, by key."""
        self._last_results: dict[str, dict[str, dict[_Operation, tuple[int, int, int]]]] = {}
        """By remote node or "", and then by resource id."""
        self.connections: set[str] = set()
        """The resources that may hold a connection to a remote node from here."""
        self.has_seen_connection = False
        """lrmd has reported an operation of a connection resource, if only a probe."""

    @property
    def pending_count(self) -> int:
        return len(self._pending)

    @property
    def pending_operations(self) -> list[RunOperation]:
        return [each for each in self._pending.values() if isinstance(each, RunOperation)]

    def execute(self, key: str, request: LrmRequest) -> None:
        """Acknowledge an action of the DC and pass it on. One that has finished is not run again."""
        if isinstance(request, RunOperation) and request.operation == RELOAD:
            agent = agent_of(request)
            if not self._metadata.has(agent):
                self._metadata.load(agent)
                return  # the DC retries, and by then the agent's name for the action is known
            if (metadata := self._metadata.get(agent)) is not None and metadata.old_reload:
                request = replace(request, operation="reload")
        self._context.send_in_batch(self._role.dc_node, OrderSeen(transition_key=key))
        if self._reports.has(key):
            return
        if isinstance(request, RunOperation):
            self._metadata.load(agent_of(request))
            if key not in self._pending:
                self._keys.setdefault(_operation_of(request), []).append(key)
        elif isinstance(request, ForgetResource):
            self._cleanups[key] = (request.node, request.resource_id)
        self._pending[key] = request
        self._context.send_to_worker(_worker_of(request), request)
        if request.node and request.node not in self.connections:
            self._fail_without_connectd(request.node)

    def _fail_without_connectd(self, node: str) -> None:
        """End the actions for a remote node that has no connection from here, unless connectd can answer them."""
        if self._context.is_linked("connectd"):
            return
        for key, request in list(self._pending.items()):
            if request.node != node:
                continue
            if isinstance(request, RunOperation):
                reason = f"{self._context.node} has no connection to {node}"
                self.on_result(unconnected_result(request, reason, now_s=self._context.unix_s()))
            else:
                self.on_request_done(key)

    def resend(self, worker: str) -> None:
        """Resend the unfinished actions to an lrmd or connectd that has restarted."""
        for request in self._pending.values():
            if _worker_of(request) == worker:
                self._context.send_to_worker(worker, request)

    def on_new_view(self) -> None:
        """Stop resending the actions of the previous view (guarantee: single DC).

        Operations that lrmd has begun continue, and their results are reported.
        """
        self._pending, self._keys, self._cleanups = {}, {}, {}

    def read_connections(self, history: History) -> None:
        """Take the connections from lrmd's history. One that was cleaned up while connected is only in `doubtful`."""
        results = [_without_arrival(result) for result in history.results if result.resource.is_connection]
        self.has_seen_connection |= bool(results)
        self.connections = History(results=results, running=[]).active() | (self.connections & set(history.doubtful))

    def on_history(self, results: list[OperationResult], *, goes_to_dc: bool) -> None:
        """Report the results that were missed while a worker was disconnected, unless the DC gets them all.

        A past failure is never reported, because the DC would record it over the results that have followed it.
        """
        for result in results:
            if result.is_past:
                continue
            if goes_to_dc:
                self._remember(result)
            elif not self._is_known(result):
                self.on_result(result)

    def _is_known(self, result: OperationResult) -> bool:
        known = self._last_results.get(result.node, {}).get(result.resource.id, {})
        return known.get(_operation_of(result)) == _identity_of(result)

    def _remember(self, result: OperationResult) -> None:
        known = self._last_results.setdefault(result.node, {}).setdefault(result.resource.id, {})
        known[_operation_of(result)] = _identity_of(result)

    def forget_results(self, node: str) -> None:
        self._last_results.pop(node, None)

    def on_result(self, result: OperationResult) -> None:
        """Report a result. One that precedes the end of a cleanup is reported as deleted, because it is about to be.

        The DC that has requested the cleanup knows that too, but its successor does not.
        """
        if not self._is_known(result):
            self._trials.on_result(result)
        if is_validation(result):
            return
        if (result.node, result.resource.id) in self._cleanups.values():
            result = replace(result, deleted=True)
        was_pending = self._finish(result)
        if not self._is_known(result):
            self._alerts.on_operation_result(result)
        self._remember(result)
        matters_if_cancelled = was_pending or result.is_killed_start or result.operation == "migrate_to"
        if result.status != "cancelled" or matters_if_cancelled:
            self._reports.add(result, self._metadata.get(agent_of(result)))
        if result.resource.is_connection and not result.interval_ms:
            self.has_seen_connection = True
            if _without_arrival(result).leaves_inactive:
                self.connections.discard(result.resource.id)
                self._fail_without_connectd(result.resource.id)
            elif result.rc == codes.SUCCESS:
                self.connections.add(result.resource.id)

    def _finish(self, result: OperationResult) -> bool:
        """Remove the action that has this result. Return True if it was pending.

        Earlier requests for the same operation are removed too. lrmd served them with the same call, and a restarted
        lrmd must not run them late.
        """
        if result.user_data not in self._pending:
            return False
        keys = self._keys.pop(_operation_of(result), [])
        ended = keys.index(result.user_data) + 1 if result.user_data in keys else len(keys)
        for key in keys[:ended]:
            self._pending.pop(key, None)
        if later := keys[ended:]:
            self._keys[_operation_of(result)] = later
        return True

    def on_forgotten(self, message: Forgotten) -> None:
        self._last_results.get(message.node, {}).pop(message.resource_id, None)
        self.on_request_done(message.user_data)

    def on_request_done(self, key: str) -> None:
        """Report to the DC that an operation was cancelled or a resource's history deleted."""
        self._cleanups.pop(key, None)
        if self._pending.pop(key, None) is not None and self._role.dc_node:
            self._context.send_in_batch(self._role.dc_node, OrderDone(transition_key=key))


def _worker_of(request: LrmRequest) -> str:
    return "connectd" if request.node else "lrmd"


def _operation_of(source: RunOperation | OperationResult) -> _Operation:
    return (source.node, source.resource.id, source.operation, source.interval_ms)


def _identity_of(result: OperationResult) -> tuple[int, int, int]:
    """Return the fields that distinguish two results of one operation."""
    return (result.call_id, result.rc, result.last_rc_change_s)


def _without_arrival(result: OperationResult) -> OperationResult:
    """Drop the announcement of a migration. Unlike a virtual machine, a connection arrives only by its migrate_from."""
    return replace(result, meta={name: value for name, value in result.meta.items() if name != ARRIVES_FROM})

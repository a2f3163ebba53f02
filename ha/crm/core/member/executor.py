# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the DC's actions on this node through lrmd, and reports every result.

The DC may send an action twice, so each is identified by its transition key. If lrmd restarts, the executor resends the
unfinished actions to it under the same keys.
"""

from __future__ import annotations

from typing import TypeAlias

from msgspec.structs import replace

from ha.crm.core.member.agent_metadata import MetadataCache, agent_of
from ha.crm.core.member.alerts import Alerts
from ha.crm.core.member.context import Context
from ha.crm.core.member.reports import Reports
from ha.crm.core.member.role import Role
from ha.crm.msg import OrderDone, OrderSeen
from ha.lrm.msg import CancelOperation, ForgetResource, Forgotten, History, OperationResult, RunOperation

RELOAD = "reload-agent"
"""The scheduler's name for a reload. Agents before OCF 1.1 call it `reload`."""

LrmRequest: TypeAlias = RunOperation | CancelOperation | ForgetResource
_Operation: TypeAlias = tuple[str, str, int]
"""A resource id, an operation name and an interval."""


class Executor:
    """Tracks the actions that lrmd has not finished, and the last result of each operation."""

    def __init__(self, context: Context, role: Role, reports: Reports, metadata: MetadataCache, alerts: Alerts) -> None:
        self._context, self._role, self._reports, self._metadata, self._alerts = (
            context,
            role,
            reports,
            metadata,
            alerts,
        )
        self._pending: dict[str, LrmRequest] = {}
        self._keys: dict[_Operation, list[str]] = {}
        """The keys of the pending requests for each operation, oldest first."""
        self._last_results: dict[str, dict[_Operation, tuple[int, int, int]]] = {}
        """By resource id."""

    @property
    def pending_count(self) -> int:
        return len(self._pending)

    @property
    def pending_operations(self) -> list[RunOperation]:
        return [each for each in self._pending.values() if isinstance(each, RunOperation)]

    def execute(self, key: str, request: LrmRequest) -> None:
        """Acknowledge an action of the DC and pass it to lrmd. One that has finished is not run again."""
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
        self._pending[key] = request
        self._context.send_to_worker("lrmd", request)

    def resend(self) -> None:
        """Resend the unfinished actions to an lrmd that has restarted."""
        for request in self._pending.values():
            self._context.send_to_worker("lrmd", request)

    def on_new_view(self) -> None:
        """Stop resending the actions of the previous view (guarantee: single DC).

        Operations that lrmd has begun continue, and their results are reported.
        """
        self._pending, self._keys = {}, {}

    def on_history(self, history: History, *, goes_to_dc: bool) -> None:
        """Report the results that were missed while lrmd was disconnected, unless the DC gets the whole history."""
        for result in history.results:
            if goes_to_dc:
                self._remember(result)
            elif not self._is_known(result):
                self.on_result(result)

    def _is_known(self, result: OperationResult) -> bool:
        return self._last_results.get(result.resource.id, {}).get(_operation_of(result)) == _identity_of(result)

    def _remember(self, result: OperationResult) -> None:
        self._last_results.setdefault(result.resource.id, {})[_operation_of(result)] = _identity_of(result)

    def on_result(self, result: OperationResult) -> None:
        was_pending = self._finish(result)
        if not self._is_known(result):
            self._alerts.on_operation_result(result)
        self._remember(result)
        matters_if_cancelled = was_pending or result.is_killed_start or result.operation == "migrate_to"
        if result.status != "cancelled" or matters_if_cancelled:
            self._reports.add(result, self._metadata.get(agent_of(result)))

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
        self._last_results.pop(message.resource_id, None)
        self.on_request_done(message.user_data)

    def on_request_done(self, key: str) -> None:
        """Report to the DC that lrmd has cancelled an operation or deleted a resource's history."""
        if self._pending.pop(key, None) is not None and self._role.dc_node:
            self._context.send_in_batch(self._role.dc_node, OrderDone(transition_key=key))


def _operation_of(source: RunOperation | OperationResult) -> _Operation:
    return (source.resource.id, source.operation, source.interval_ms)


def _identity_of(result: OperationResult) -> tuple[int, int, int]:
    """Return the fields that distinguish two results of one operation."""
    return (result.call_id, result.rc, result.last_rc_change_s)

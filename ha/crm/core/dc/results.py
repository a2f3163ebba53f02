# SPDX-License-Identifier: GPL-2.0-or-later
"""Processes the results of operations that members report."""

from __future__ import annotations

from msgspec.structs import replace

from ha.crm.core.dc.cleanups import Cleanups
from ha.crm.core.dc.dispatcher import Dispatcher
from ha.crm.core.dc.implied_stops import ImpliedStops
from ha.crm.core.dc.remote_nodes import RemoteNodes
from ha.crm.core.dc.restarts import Restarts
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.local_state import LocalState
from ha.crm.model.history import is_failure
from ha.crm.msg import AgentTraits, Report
from ha.lrm.msg import OperationResult
from ha.remote.msg import SessionBegun

MAX_EARLY_REPORTS = 10_000
"""The number of a node's reports that are kept while the CIB is loading. The node resends further ones."""


class Results:
    def __init__(
        self, local: LocalState, shared: SharedParts, dispatcher: Dispatcher, restarts: Restarts,
        remote_nodes: RemoteNodes, cleanups: Cleanups, implied_stops: ImpliedStops,
    ) -> None:  # fmt: skip
        self._context, self._role, self._configuration = local.context, local.role, local.configuration
        self._timeline = local.timeline
        self._cib, self._history, self._fail_counts = shared.cib, shared.history, shared.fail_counts
        self._joins, self._triggers, self._actions = shared.joins, shared.triggers, shared.actions
        self._dispatcher, self._restarts, self._remote_nodes = dispatcher, restarts, remote_nodes
        self._cleanups, self._implied_stops = cleanups, implied_stops
        self._early: dict[str, dict[tuple[str, int], Report]] = {}
        """The reports that wait for the CIB or their node's history, by node and then by incarnation and serial."""

    def held_nodes(self) -> list[str]:
        """Return the nodes that have a report which is neither processed nor lost."""
        return list(self._early)

    def on_report(self, node: str, report: Report) -> None:
        if not self._role.is_dc or node not in self._joins.joiners:
            return
        if not self._cib.is_loaded or self._joins.is_deferred(node):
            if len(early := self._early.setdefault(node, {})) < MAX_EARLY_REPORTS:
                early[report.incarnation, report.serial] = report
        elif not self._joins.accept_report(node, report):
            return
        elif isinstance(report.result, SessionBegun) and report.result.is_dropped:
            self._remote_nodes.on_session_dropped(node, report.result)
        elif isinstance(report.result, SessionBegun):
            self._remote_nodes.on_session(node, report.result)
        elif self._cleanups.check_result(node, report.result):
            self.process(node, replace(report.result, deleted=True))
        else:
            self.process(node, report.result, report.traits)

    def process_early_reports(self, node: str) -> None:
        for report in self._early.pop(node, {}).values():
            self.on_report(node, report)

    def process(self, member: str, result: OperationResult, metadata: AgentTraits | None = None) -> None:
        """Record a result, end its action, count a failure, and request a scheduler run if it was not expected.

        The result is recorded first, so that an action that follows from it sees the new status.
        """
        node, name, has_failed = result.node or member, result.resource.id, is_failure(result)
        if self._remote_nodes.excuse_failure(member, result):
            self._dispatcher.on_result(member, result)
            return
        if not result.node:
            is_new = self._history.record_result(node, result, metadata)
        elif self._remote_nodes.is_current_host(member, node):
            is_new = self._remote_nodes.record_result(member, result, metadata)
        else:
            self._dispatcher.on_result(member, result, is_recorded=False)
            return
        self._implied_stops.on_result(result)
        was_expected = self._dispatcher.on_result(member, result)
        for operation in self._actions.detached_activations(node, name):
            self._history.record_pending(node, operation)  # the result may have replaced its pending entry
        if is_new:
            self._remote_nodes.on_new_result(node, result)
            self._restarts.on_result(node, result, self._context.now, self._configuration.current.recheck_interval_ms)
        if is_new and has_failed:
            self._timeline.on_failure(node, result, self._configuration.current)
            self._fail_counts.count(node, result, is_first_run=was_expected)
        is_rejected = (result.status, result.call_id) == ("cancelled", 0)  # its transition fails, and the DC backs off
        if has_failed and (is_new or (was_expected and not result.node)):
            self._triggers.request_run(f"{name} {result.operation} on {node} returned {result.rc}")
        elif is_new and ((result.deleted and not is_rejected) or not was_expected):
            self._triggers.request_run(f"unexpected result of {name} {result.operation} on {node}")

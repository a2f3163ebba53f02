# SPDX-License-Identifier: GPL-2.0-or-later
"""Starts a recurring operation again that the status has and its node lacks.

Problem. A recurring operation reports only changes, so the status shows it as running for ever. If lrmd loses it, for
example with an unreadable record, nothing watches the resource, and the scheduler sees no reason to act.

Rule. Between transitions, the DC compares the status with each member's report. It marks a missing operation as
cancelled, and the scheduler requests it again if it is still wanted. The entry itself stays, because the resource's
role or its recovery from a failure may rest on it.

An answer counts only if no action or cleanup was pending from the request until the answer. Only those begin or end a
recurring operation, so the status and the report then describe the same moment. A resource with an operation that has
outlasted its transition is skipped for the same reason.
"""

from __future__ import annotations

from functools import partial

from ha.crm.core.dc.cleanups import Cleanups
from ha.crm.core.dc.dispatcher import Dispatcher
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.local_state import LocalState
from ha.crm.core.member.node_reports import NodeReports
from ha.crm.core.member.request_router import RequestRouter
from ha.crm.model.history import running_recurring
from ha.crm.msg import NodeReport

INTERVAL_MS = 30_000
MAX_INTERVAL_MS = 120_000
"""The end of a transition postpones the next audit, because another often follows, but not beyond this."""
TIMER = "audit/due"


class MonitorAudit:
    def __init__(
        self, local: LocalState, shared: SharedParts, router: RequestRouter, own_reports: NodeReports,
        dispatcher: Dispatcher, cleanups: Cleanups,
    ) -> None:  # fmt: skip
        self._context = local.context
        self._cib, self._status, self._history = shared.cib, shared.status, shared.history
        self._joins, self._triggers, self._actions = shared.joins, shared.triggers, shared.actions
        self._router, self._own_reports, self._dispatcher = router, own_reports, dispatcher
        self._cleanups = cleanups
        self._began_at = local.context.now
        self._serial = 0
        """Identifies the audit whose answers count. Increasing it discards them."""

    def postpone(self) -> None:
        """Discard the answers that are on their way, and arm the timer. Call it after an election or a transition."""
        self._serial += 1
        now = self._context.now
        self._context.arm_at(TIMER, max(now, min(now + INTERVAL_MS, self._began_at + MAX_INTERVAL_MS)))

    def close(self) -> None:
        self._serial += 1
        self._context.disarm(TIMER)

    def on_timer(self) -> None:
        self._context.arm_in(TIMER, INTERVAL_MS)
        if not self._cib.is_ready or self._dispatcher.is_busy:
            return
        self._serial += 1
        self._began_at = self._context.now
        for member in self._joins.confirmed_members():
            if self._cleanups.is_pending_on(member):
                continue
            on_report = partial(self._on_report, self._serial, member)
            if member == self._context.node:
                self._own_reports.collect(on_report)
            else:
                self._router.ask_for_report(member, on_report)

    def _on_report(self, serial: int, member: str, report: NodeReport) -> None:
        is_current = serial == self._serial and self._cib.is_ready and self._joins.is_confirmed(member)
        if not is_current or self._dispatcher.is_busy or self._cleanups.is_pending_on(member):
            return
        status = self._status.copy
        nodes = [node for node in report.remote_nodes if status.router_of(node) == member]
        nodes += [] if "lrmd" in report.silent else [member]
        running = {
            (each.node or member, each.resource_id, each.operation, each.interval_ms) for each in report.recurring
        }
        changing = {(node, name) for node, name, _ in self._actions.detached}
        changing.update((each.node or member, each.resource_id) for each in report.operations)
        for node in (node for node in nodes if node in status.nodes):
            for name, record in sorted(status.nodes[node].resources.items()):
                for operation, interval_ms in sorted(running_recurring(record.operations.values())):
                    if (node, name, operation, interval_ms) not in running and (node, name) not in changing:
                        self._repair(node, name, operation, interval_ms)

    def _repair(self, node: str, resource_id: str, operation: str, interval_ms: int) -> None:
        text = f"{operation} of {resource_id} (every {interval_ms} ms) is in the status, but does not run on {node}"
        self._context.log("warning", f"{text}; it is started again if it is still wanted")
        self._history.mark_cancelled(node, resource_id, operation, interval_ms)
        self._triggers.request_run(text)

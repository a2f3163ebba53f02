# SPDX-License-Identifier: GPL-2.0-or-later
"""Reports of operation results to the DC, which are numbered and resent until a DC acknowledges them."""

from __future__ import annotations

from ha.crm.core.member.context import Context
from ha.crm.core.member.role import Role
from ha.crm.msg import AgentTraits, Report, ReportSeen
from ha.lrm.msg import OperationResult

REPORT_RETRY_MS = 500
MAX_REPORTS = 10_000
"""With more unacknowledged reports the crmd fails an assertion and restarts. The DC then reads the whole history."""
TIMER = "reports/retry"


class Reports:
    """The reports that no DC has acknowledged yet."""

    def __init__(self, context: Context, role: Role) -> None:
        self._context, self._role = context, role
        self._unacknowledged: dict[int, Report] = {}
        self._last_serial = 0

    @property
    def acknowledged_up_to(self) -> int:
        """The serial up to which all reports were acknowledged, possibly by the DC of another view."""
        return min(self._unacknowledged, default=self._last_serial + 1) - 1

    def add(self, result: OperationResult, metadata: AgentTraits | None) -> None:
        """Queue a report of the result, and send it if there is a DC."""
        assert len(self._unacknowledged) < MAX_REPORTS, f"{MAX_REPORTS} results are not acknowledged by any DC"
        self._last_serial += 1
        report = Report(incarnation=self._context.incarnation, serial=self._last_serial, result=result, traits=metadata)
        if not self._unacknowledged:
            self._context.arm_in(TIMER, REPORT_RETRY_MS)
        self._unacknowledged[report.serial] = report
        self._send(report)

    def find(self, transition_key: str) -> Report | None:
        """Return the unacknowledged report of the action with this key, or None."""
        return next((each for each in self._unacknowledged.values() if each.result.user_data == transition_key), None)

    def resend(self) -> None:
        for report in self._unacknowledged.values():
            self._send(report)
        if self._unacknowledged:
            self._context.arm_in(TIMER, REPORT_RETRY_MS)

    def on_acknowledged(self, message: ReportSeen) -> None:
        if message.incarnation != self._context.incarnation:
            return
        self._unacknowledged.pop(message.serial, None)
        if not self._unacknowledged:
            self._context.disarm(TIMER)

    def drop_all(self) -> int:
        """Drop all reports because the DC receives the whole history instead. Return the last serial used."""
        self._unacknowledged = {}
        self._context.disarm(TIMER)
        return self._last_serial

    def _send(self, report: Report) -> None:
        if self._role.dc_node:
            self._context.send_to_peer(self._role.dc_node, report)

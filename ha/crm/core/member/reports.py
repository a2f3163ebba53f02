# SPDX-License-Identifier: GPL-2.0-or-later
"""Reports of operation results to the DC, which are numbered and kept until a DC acknowledges them."""

from __future__ import annotations

from ha.crm.core.member.context import Context
from ha.crm.core.member.role import Role
from ha.crm.core.member.window import Window
from ha.crm.model.history import is_failure
from ha.crm.msg import AgentTraits, Pong, Report, ReportSeen
from ha.lrm.msg import OperationResult

MAX_REPORTS = 10_000
"""With more unacknowledged reports the crmd fails an assertion and restarts. The DC then reads the whole history."""
TIMER = "reports/retry"


class Reports:
    """The reports that no DC has acknowledged yet."""

    def __init__(self, context: Context, role: Role) -> None:
        self._context, self._role = context, role
        self._window: Window[int, Report] = Window(context, TIMER)
        self._serials: dict[str, int] = {}
        """The serial of the latest unacknowledged report of each transition key."""
        self.last_serial = 0

    @property
    def acknowledged_up_to(self) -> int:
        """The serial up to which all reports were acknowledged, possibly by the DC of another view."""
        oldest = self._window.oldest
        return self.last_serial if oldest is None else oldest - 1

    @property
    def unacknowledged_count(self) -> int:
        return len(self._window)

    def add(self, result: OperationResult, metadata: AgentTraits | None) -> None:
        """Queue a report of the result, and send it if there is a DC."""
        assert len(self._window) < MAX_REPORTS, f"{MAX_REPORTS} results are not acknowledged by any DC"
        self.last_serial += 1
        report = Report(incarnation=self._context.incarnation, serial=self.last_serial, result=result, traits=metadata)
        self._window.add(report.serial, report)
        self._serials[result.user_data] = report.serial
        self._send()

    def has(self, transition_key: str) -> bool:
        """Return True if the action with this key has an unacknowledged report."""
        return transition_key in self._serials

    def on_new_dc(self) -> None:
        self._window.restart()
        self._send()

    def on_timer(self) -> None:
        self._window.on_timer(self._role.dc_node)
        self._send()

    def on_pong(self, pong: Pong) -> None:
        self._window.on_pong(pong)
        self._send()

    def on_acknowledged(self, message: ReportSeen) -> None:
        if message.incarnation != self._context.incarnation:
            return
        report = self._window.remove(message.serial)
        if report is not None and self._serials.get(report.result.user_data) == report.serial:
            del self._serials[report.result.user_data]
        self._send()

    def drop_all(self) -> None:
        """Drop all reports because the DC receives the whole history instead."""
        self._window.clear()
        self._serials = {}

    def _send(self) -> None:
        """Send what the window allows. A failure does not wait for its batch, because it begins a recovery."""
        if not (dc := self._role.dc_node):
            return
        for report in self._window.take_sendable():
            self._context.send_in_batch(dc, report)
            if is_failure(report.result):
                self._context.batches.send_to(dc)

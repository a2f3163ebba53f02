# SPDX-License-Identifier: GPL-2.0-or-later
"""Reports of operation results to the DC, which are numbered and kept until a DC acknowledges them.

A DC of release 0.1.0 gets no report about a remote node. It accepts no gap in the serials either, so this node joins it
with a whole history if such a report is queued, and does the same with the next DC if one was withheld.
"""

from __future__ import annotations

from ha.crm.core.member.context import Context
from ha.crm.core.member.role import Role
from ha.crm.core.member.window import Window
from ha.crm.model.history import is_failure
from ha.crm.msg import AgentTraits, Pong, Report, ReportSeen
from ha.lrm.msg import OperationResult
from ha.remote.msg import SessionBegun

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
        self._knows_remote_nodes = {context.node}
        """The crmds that accept reports about remote nodes."""
        self._about_remote_nodes: set[int] = set()
        """The serials of the unacknowledged reports about remote nodes."""
        self._has_withheld = False

    def set_knows_remote_nodes(self, node: str, knows: bool) -> None:
        if knows:
            self._knows_remote_nodes.add(node)
        else:
            self._knows_remote_nodes.discard(node)

    @property
    def dc_knows_remote_nodes(self) -> bool:
        """True if the DC, or the candidate that has this node's vote, accepts reports about remote nodes."""
        return self._role.voted_for in self._knows_remote_nodes

    @property
    def acknowledged_up_to(self) -> int:
        """The serial up to which all reports were acknowledged, possibly by the DC of another view.

        It is beyond the last serial if the DC must ask for the whole history.
        """
        if self._has_withheld if self.dc_knows_remote_nodes else self._about_remote_nodes:
            return self.last_serial + 1
        oldest = self._window.oldest
        return self.last_serial if oldest is None else oldest - 1

    @property
    def unacknowledged_count(self) -> int:
        return len(self._window)

    @property
    def unanswered_ms(self) -> int:
        return self._window.unanswered_ms

    def add(self, result: OperationResult | SessionBegun, metadata: AgentTraits | None) -> None:
        """Queue a report of the result, and send it if there is a DC."""
        assert len(self._window) < MAX_REPORTS, f"{MAX_REPORTS} results are not acknowledged by any DC"
        if result.node and self._role.dc_node and not self.dc_knows_remote_nodes:
            self._has_withheld = True
            return
        self.last_serial += 1
        report = Report(incarnation=self._context.incarnation, serial=self.last_serial, result=result, traits=metadata)
        self._window.add(report.serial, report)
        if isinstance(result, OperationResult):
            self._serials[result.user_data] = report.serial
        if result.node:
            self._about_remote_nodes.add(report.serial)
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
        self._about_remote_nodes.discard(message.serial)
        result = None if report is None else report.result
        if isinstance(result, OperationResult) and self._serials.get(result.user_data) == message.serial:
            del self._serials[result.user_data]
        self._send()

    def drop_all(self) -> None:
        """Drop all reports because the DC receives the whole history instead."""
        is_incomplete = self._has_withheld or bool(self._about_remote_nodes)
        self._has_withheld = is_incomplete and not self.dc_knows_remote_nodes
        self._window.clear()
        self._serials, self._about_remote_nodes = {}, set()

    def _send(self) -> None:
        """Send what the window allows. A failure does not wait for its batch, because it begins a recovery."""
        if not (dc := self._role.dc_node):
            return
        for report in self._window.take_sendable():
            if report.result.node and not self.dc_knows_remote_nodes:
                continue
            self._context.send_in_batch(dc, report)
            if isinstance(report.result, OperationResult) and is_failure(report.result):
                self._context.batches.send_to(dc)

# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps resources from starting on a node that fence_sbd could not fence, because no sbd daemon runs there.

The node sets a transient attribute, so the scheduler places resources elsewhere. The attribute can be late after a
join or a configuration change, so the DC also refuses a start until it has the node's report.
"""

from __future__ import annotations

from collections.abc import Set

from ha.attrd.msg import UpdateAttribute
from ha.crm.core.member.context import Context
from ha.pe.model.cluster import SBD_ATTRIBUTE, SBD_MISSING
from ha.stonith.msg import SbdReport, SbdStatus


class SbdGuard:
    def __init__(self, context: Context) -> None:
        self._context = context
        self._reports: dict[str, SbdReport] = {}

    def on_status(self, status: SbdStatus) -> bool:
        """Store stonithd's reports. Return True if they can change where resources may start."""
        before, self._reports = self._reports, {report.node: report for report in status.reports}
        changed = {node for node, report in self._reports.items() if _facts(report) != _facts(before.get(node))}
        if self._context.node in changed:
            self.publish()
        return bool(changed)

    def publish(self) -> None:
        """Set or remove this node's attribute. Repeated after each join and each restart of attrd."""
        own = self._reports.get(self._context.node)
        if own is not None:
            value = SBD_MISSING if own.blocks_starts else None
            update = UpdateAttribute(request_id=self._context.new_request_id(), name=SBD_ATTRIBUTE, value=value)
            self._context.send_to_worker("attrd", update)

    def objection(self, node: str, devices: Set[str]) -> str:
        """Return why no resource may start on the node, or "" if sbd runs there or is not needed.

        `devices` are the fence devices that use sbd. Call it only for a node whose release reports whether sbd runs.
        """
        if not devices:
            return ""
        report = self._reports.get(node)
        if report is None or not devices <= {*report.watched, *report.unwatched}:
            return f"{node} has not reported yet whether sbd runs there"
        return f"no sbd daemon runs on {node}, so it could not be fenced" if report.blocks_starts else ""


def _facts(report: SbdReport | None) -> tuple[object, ...]:
    return (report.watched, report.unwatched, report.blocks_starts) if report else ()

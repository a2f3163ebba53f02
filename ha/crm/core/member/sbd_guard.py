# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps resources from starting on a node that fence_sbd could not fence, because no sbd daemon runs there.

The node sets a transient attribute, so the scheduler places resources elsewhere. The attribute can be late after a
join or a configuration change, so the DC also refuses a start until it has the node's report.

The same reports show which nodes a stop would get reset. That is logged, because `systemctl stop` prints nothing.
"""

from __future__ import annotations

from collections.abc import Collection, Set

from ha.attrd.msg import UpdateAttribute
from ha.crm.core.member.context import Context
from ha.pe.model.cluster import SBD_ATTRIBUTE, SBD_MISSING
from ha.stonith.model.sbd_lease import describe_reset, has_lease, needs_lease, reset_without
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

    def warn_before_stop(self, members: Collection[str]) -> None:
        """Log the members that sbd resets when this node has left."""
        node, two_node = self._context.node, self._context.settings.has_two_node_rule
        reports = (self._reports[name] for name in members if name in self._reports)
        dependent = [each.node for each in reports if needs_lease(each) and has_lease(each)]
        remaining = [name for name in members if name != node]
        certain = reset_without(dependent, remaining, has_two_node_rule=two_node, has_quorum=True)
        if certain:
            self._context.log("error", describe_reset(certain, f"the stop of {node}"))
        if others := sorted(set(dependent) - set(certain)):
            self._context.log("warning", describe_reset(others, f"if the stop of {node} costs quorum, it"))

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

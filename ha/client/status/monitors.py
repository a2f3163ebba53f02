# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares the monitors that must run with lrmd's account of them.

The CIB records only changes of a monitor's result. A monitor that has ceased to run looks like one that succeeds.
"""

from __future__ import annotations

from collections.abc import Iterator

from ha.client.problems import error, not_checked
from ha.client.status.model import Finding
from ha.client.status.observations import Observations
from ha.client.status.scheduling import Monitor, SchedulerRun
from ha.config.name_lists import listed
from ha.lrm.msg import RecurringLine
from ha.pe.core.status.failcounts import base_name


def monitor_findings(run: SchedulerRun, observed: Observations, *, is_settled: bool) -> Iterator[Finding]:
    """Yield an error for each monitor that does not run, and what could not be checked.

    A node without an account has its finding from `members`. Unless the DC `is_settled`, a monitor may be missing only
    because it was cancelled after the CIB had been read.
    """
    covered, lines = _accounts(observed)
    in_doubt, remote, uncovered = [], [], []
    for monitor in run.monitors:
        line = lines.get(monitor)
        subjects = [monitor.resource, monitor.node, f"{monitor.operation}_{monitor.interval_ms}"]
        if monitor.node not in covered:
            uncovered += [] if monitor.node in observed.reports else [monitor.node]
        elif line is None and not is_settled:
            in_doubt.append(monitor.resource)
        elif line is None:
            text = f"{_name(monitor)} does not run, although the CIB has it: a failure would go unnoticed"
            refresh = f"crm_resource --refresh -r {base_name(monitor.resource)}"
            yield error("monitor-missing", subjects, text, f"the DC starts it again within 30 s; if not: {refresh}")
        elif line.is_overdue and not line.obstacle:  # that has the warning operation-retried
            text = f"{_name(monitor)} is overdue: a failure would go unnoticed"
            remedy = f"check the load on {monitor.node}, and run there: ha log show"
            yield error("monitor-overdue", subjects, text, remedy)
        elif line.node:
            remote.append(line.node)
    if in_doubt:
        text = f"the monitors of {listed(in_doubt)} could not be checked, because the cluster is changing"
        yield not_checked("monitors-changing", (), text, among=in_doubt)
    if remote:
        text = f"the monitors on {listed(remote)} are registered, but pacemaker-remoted does not report their last run"
        yield not_checked("monitors-remote", (), text, among=remote)
    if uncovered and observed.node is not None:
        text = f"no node has reported the monitors on {listed(uncovered)}"
        yield not_checked("monitors-unknown", (), text, among=uncovered)
    if run.unmonitored:
        text = f"no monitor is configured for {listed(run.unmonitored)}, so a failure would go unnoticed"
        yield not_checked("monitors-not-configured", (), text, among=run.unmonitored)


def _accounts(observed: Observations) -> tuple[set[str], dict[Monitor, RecurringLine]]:
    """Return the nodes that have an account, and its lines. A line is also entered without its instance number."""
    covered: set[str] = set()
    lines: dict[Monitor, RecurringLine] = {}
    for name, member in observed.reports.items():
        if (report := member.report) is None:
            continue
        covered.update(report.remote_nodes, () if "lrmd" in report.silent else (name,))
        for line in report.recurring:
            for resource in (line.resource_id, base_name(line.resource_id)):
                lines[Monitor(resource, line.operation, line.interval_ms, line.node or name)] = line
    return covered, lines


def _name(monitor: Monitor) -> str:
    return f"the {monitor.operation} of {monitor.resource} on {monitor.node} (every {monitor.interval_ms / 1000:g} s)"

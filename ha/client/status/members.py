# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks the workers of every member by its own report."""

from __future__ import annotations

from collections.abc import Iterator

from ha.cib.language.node_names import node_key
from ha.client.problems import error, not_checked, warning
from ha.client.source.member_reports import MemberReport
from ha.client.status.local import down_workers
from ha.client.status.model import Finding
from ha.client.status.observations import Observations
from ha.config.name_lists import listed
from ha.pe.model.cluster import Cluster
from ha.pe.view import is_there


def online_members(cluster: Cluster) -> list[str]:
    """Return the cluster nodes that the CIB has as online. These are asked for their reports."""
    return [node.name for node in cluster.nodes if not node.is_remote_kind and is_there(node) and not node.unclean]


def member_findings(cluster: Cluster, observed: Observations) -> Iterator[Finding]:
    """Yield an error for each worker that is down, and the members that could not be checked.

    A member that is shutting down stops its workers on purpose. It has a pending action or a problem of its own.
    """
    leaving = {node.name for node in cluster.nodes if node.shutdown}
    earlier, silent, unasked = [], [], []
    for name in online_members(cluster) if observed.node is not None else ():
        member = observed.reports.get(name, MemberReport(name, gap="not asked"))
        if member.gap == "earlier release":
            earlier.append(name)
        elif member.gap == "not asked" or name in leaving:
            unasked.append(name)
        elif member.gap in ("crmd silent", "not a member"):
            silent.append(name)
        for worker, state in {} if name in leaving else down_on(member).items():
            where, remedy = name, f"for the remedy, run on {name}: ha status"
            if name == observed.node:  # `concluded` prefers the problem that this node has found by itself
                where, remedy = "this node", "to see why: ha log show"
            yield error("worker-down", [node_key(name), worker], f"the worker {worker} on {where} is {state}", remedy)
    if silent:
        text = f"there is no answer from {listed(silent)}, so the workers and monitors there may not run"
        remedy = "try again in a few seconds; if it persists, run there: ha status"
        yield warning("node-not-answering", (), text, remedy, among=silent)
    if earlier:
        text = f"the workers and monitors on {listed(earlier)} cannot be checked before the upgrade to release 0.3.0"
        yield not_checked("workers-need-upgrade", (), text, among=earlier)
    if unasked:
        text = f"the workers and monitors on {listed(unasked)} were not checked"
        yield not_checked("workers-unknown", (), text, among=unasked)


def down_on(member: MemberReport) -> dict[str, str]:
    """Return the state of each worker that a member's answer shows to be down."""
    if member.state is None or member.report is None:
        return {"crmd": "down"} if member.gap == "crmd down" else {}
    stopped = down_workers(member.report.workers, (), is_dc=member.state.dc == member.state.node)
    return dict.fromkeys(member.report.silent, "not answering") | stopped

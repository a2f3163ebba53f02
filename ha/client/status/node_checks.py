# SPDX-License-Identifier: GPL-2.0-or-later
"""The readiness warnings that follow from each node's record of its configuration check. Pure functions."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping

from msgspec.structs import replace

from ha.cib.language.node_names import node_key
from ha.client.check.shared_result import ABOUT_A_RESOURCE, NodeCheck
from ha.client.problems import Problem, not_checked, warning
from ha.client.source.member_reports import MemberReport
from ha.client.status.members import online_members
from ha.client.status.model import Finding
from ha.config.name_lists import listed
from ha.pe.model.cluster import Cluster
from ha.pe.view import primitives

FIRST_CHECK_MS = 120_000
"""For this long after a change of the membership, a node need not have a record yet. rmd has checked it at its start.
"""
NO_ANSWER = not_checked("node-checks-unreadable", (), "the nodes' configuration checks could not be read from attrd")


def node_check_findings(
    cluster: Cluster, node: str, records: Mapping[str, NodeCheck], reports: Mapping[str, MemberReport],
    own_errors: Collection[str],
) -> Iterator[Finding]:  # fmt: skip
    """Yield the findings for the status of `node`, which has found the errors with the ids `own_errors` by itself."""
    if sum(not each.is_remote_kind for each in cluster.nodes) < 2:
        return
    leaving = {each.name for each in cluster.nodes if each.shutdown}
    fresh: dict[str, NodeCheck] = {}
    earlier, missing = [], []
    for name in (each for each in online_members(cluster) if each not in leaving):
        record, member = records.get(node_key(name)), reports.get(name, MemberReport(name, gap="not asked"))
        if member.is_before_0_4:
            earlier.append(name)
        elif record is not None and cluster.now < record.expires_at_s:
            fresh[node_key(name)] = record
        elif record is not None or not _has_just_joined(member):
            missing.append(name)
    yield from _warnings(cluster, node, fresh, own_errors)
    yield from _boot_warnings(fresh)
    for name, record in fresh.items():
        if record.omitted:
            text = f"{record.omitted} more findings on {name} are not listed; run there: ha config check"
            yield not_checked("node-check-truncated", [name], text)
    if earlier:
        text = f"the configuration check of {listed(earlier)} is not available before the upgrade to release 0.4.0"
        yield not_checked("node-check-needs-upgrade", (), text, among=earlier)
    if missing:
        remedy = "check that the clocks agree and that toolsd runs there, and see its lines in: ha log show"
        text = f"there is no recent configuration check of {listed(missing)}; {remedy}"
        yield not_checked("node-check-missing", (), text, among=missing)


def _has_just_joined(member: MemberReport) -> bool:
    return member.report is not None and member.report.view_age_ms < FIRST_CHECK_MS


def _warnings(
    cluster: Cluster, own: str, fresh: Mapping[str, NodeCheck], own_errors: Collection[str]
) -> Iterator[Problem]:
    finders: dict[str, set[str]] = {}
    for node, record in fresh.items():
        for each in record.findings:
            finders.setdefault(each.id, set()).add(node)
    if not finders:
        return
    defined = {each.get("id") for each in cluster.document.root.iter("primitive", "template")}
    for node, record in fresh.items():
        for each in record.findings:
            unaffected = fresh.keys() - finders[each.id]
            if each.id in own_errors and (node == own or unaffected <= {own}):
                continue
            if each.code in ABOUT_A_RESOURCE and defined.isdisjoint(each.subjects[:1]):
                continue  # the resource was deleted after the check
            if each.code == "metadata" and not _runs_on(cluster, each.subjects[0], unaffected):
                continue  # an agent may work without metadata, so only a difference between the nodes counts
            is_of_cluster = each.severity == "error" and not unaffected and len(fresh) > 1
            yield replace(each, severity="warning") if is_of_cluster else _of_node(node, each)


def _runs_on(cluster: Cluster, name: str, nodes: Collection[str]) -> bool:
    own = (each for each in primitives(cluster.resources) if each.xml_id == name)
    return any(node_key(node.name) in nodes for each in own for node in each.active)


def _of_node(node: str, found: Problem) -> Problem:
    """Return a node's finding as a warning that names it. If the subjects name it already, the id stays the same."""
    text = found.text.replace("this node", node)
    remedy = found.remedy.replace("this node", node) or f"correct it on {node}, then run there: ha config check"
    subjects = found.subjects if node in map(node_key, found.subjects) else (*found.subjects, node)
    return warning(found.code, subjects, f"on {node}: {text}" if text == found.text else text, remedy)


def _boot_warnings(fresh: Mapping[str, NodeCheck]) -> Iterator[Problem]:
    boots = {node: record.boot for node, record in fresh.items() if record.boot is not None}
    starting = [node for node, boot in boots.items() if not boot.obstacle]
    for node, boot in boots.items() if starting else ():
        if boot.obstacle:
            text = f"{node} would not start Heartbeat at boot, unlike {listed(starting)}: {boot.obstacle}"
            yield warning("not-started-at-boot", [node], text, f"run on {node}: {boot.command}")

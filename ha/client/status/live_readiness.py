# SPDX-License-Identifier: GPL-2.0-or-later
"""The findings about readiness that come with the members' reports: links, votes, absent nodes, checks and monitors."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ha.cib.language.node_names import node_key
from ha.client.problems import Problem, not_checked, warning
from ha.client.status.links import Reception, link_problems
from ha.client.status.model import Finding
from ha.client.status.newcomers import never_joined
from ha.client.status.observations import Observations
from ha.client.status.votes import vote_problems
from ha.config.name_lists import listed
from ha.crm.msg import NodeReport
from ha.lib.masking import mask
from ha.lrm.msg import OperationLine, RecurringLine
from ha.pe.core.status.failcounts import base_name
from ha.pe.model.cluster import Cluster

SLOW_SHARE = 0.75
"""A monitor is slow from this share of its timeout on."""


def live_findings(cluster: Cluster, observed: Observations) -> Iterator[Finding]:
    """Yield the warnings, and the members that have left out their part. One without any report is in `members`."""
    reports = {node_key(name): each.report for name, each in observed.reports.items() if each.report is not None}
    receptions = {name: Reception(each.peers, each.media) for name, each in reports.items() if each.peers is not None}
    if observed.node is not None and observed.peers is not None:
        receptions.setdefault(node_key(observed.node), Reception(tuple(observed.peers.nodes), observed.peers.media))
    votings = {name: each.voting for name, each in reports.items() if each.voting is not None}
    is_corosync = observed.corosync is not None
    yield from link_problems(receptions, is_corosync=is_corosync)
    yield from vote_problems(votings, is_corosync=is_corosync)
    if cluster.dc is not None and not observed.is_cib_partial:
        voters = {name for each in votings.values() for name in each.votes}
        yield from never_joined(receptions, {node_key(node.name) for node in cluster.nodes}, voters)
    yield from _failing_checks(reports)
    yield from _slow_monitors(reports)
    yield from _tolerated_timeouts(reports)
    yield from _retried_operations(reports)
    if votings:
        lacking = [name for name in sorted(reports) if name not in votings or name not in receptions]
        earlier = [name for name in lacking if reports[name].release.startswith("0.3.")]
        if earlier:
            text = (
                f"the votes and the checks on {listed(earlier)} cannot be checked before the upgrade to release 0.4.0"
            )
            yield not_checked("votes-need-upgrade", (), text, among=earlier)
        if silent := [name for name in lacking if name not in earlier]:
            text = (
                f"the links and votes of {listed(silent)} were not checked, because heartbeat or ccm has not answered"
            )
            yield not_checked("votes-unknown", (), text, among=silent)


def _failing_checks(reports: Mapping[str, NodeReport]) -> Iterator[Problem]:
    """Yield a warning from a check's first failure on. It ends when the check passes, or when the failure counts."""
    for node, report in sorted(reports.items()):
        for each in report.failing_checks:
            name = base_name(each.resource_id)
            count = f"has failed {each.failures} of the {each.limit} times in a row that make {name} fail"
            text = mask(f"the {each.check} on {node} {count}: {each.reason}")
            yield warning("check-failing", [name, node], text, f"look at {name} on {node}, and there: ha log show")


def _slow_monitors(reports: Mapping[str, NodeReport]) -> Iterator[Problem]:
    """Yield a warning for each monitor whose latest run has come close to its timeout."""
    for node, report in sorted(reports.items()):
        for each in report.recurring:
            if each.took_ms and each.took_ms >= SLOW_SHARE * each.timeout_ms:
                name, took = base_name(each.resource_id), f"{each.took_ms / 1000:.1f} s of {each.timeout_ms / 1000:g} s"
                count = f"{each.tolerated_timeouts + 1} timeouts in a row" if each.tolerated_timeouts else "its timeout"
                text = f"the {each.operation} of {name} on {node} has taken {took}, and {count} would be a failure"
                yield warning("monitor-slow", [name, node], text, _load_remedy(node))


def _tolerated_timeouts(reports: Mapping[str, NodeReport]) -> Iterator[Problem]:
    """Yield a warning for each monitor whose latest run has timed out. It ends with a result, or with the failure."""
    for member, report in sorted(reports.items()):
        for each in (line for line in report.recurring if line.timeouts):
            name, node = base_name(each.resource_id), each.node or member
            count = f"{each.timeouts} of the {each.tolerated_timeouts + 1} times in a row that make {name} fail"
            text = f"the {each.operation} of {name} on {node} has timed out {count}"
            yield warning("monitor-timed-out", [name, node], text, _load_remedy(node))


def _retried_operations(reports: Mapping[str, NodeReport]) -> Iterator[Problem]:
    """Yield a warning for each resource with an operation that lrmd is trying again. It ends with a result."""
    for node, report in sorted(reports.items()):
        lines: list[RecurringLine | OperationLine] = [*report.recurring, *report.operations]
        for each in (line for line in lines if line.obstacle):
            name = base_name(each.resource_id)
            text = mask(f"the {each.operation} of {name} on {node} has no result, and is tried again: {each.obstacle}")
            yield warning("operation-retried", [name, node], text, f"remove the cause on {node}, or {name} will fail")


def _load_remedy(node: str) -> str:
    return f"check the load on {node}, or raise that timeout: ha config edit"

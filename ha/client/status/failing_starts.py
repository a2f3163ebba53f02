# SPDX-License-Identifier: GPL-2.0-or-later
"""The starts that would fail, according to the status's warnings. Every prediction of a start takes them from here.

The warnings are those of the resource drill in `drills.FAILS_START`, and a missing agent in a node's configuration
check, which is also made where the drill is off. The functions take a cluster that has not been scheduled.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from ha.cib.language.acceptances import acceptances_in
from ha.cib.language.node_names import node_key
from ha.client.check import shared_result
from ha.client.check.shared_result import NodeCheck
from ha.client.forecast.record import FailingStart
from ha.client.problems import Problem, distinct
from ha.client.status import drills
from ha.client.status.accepted import covers
from ha.client.status.node_checks import node_check_findings
from ha.pe.model.cluster import Cluster
from ha.root import Root


class Evidence(NamedTuple):
    """The shared records that have such warnings."""

    drill: drills.Record | None = None
    checks: Mapping[str, NodeCheck] = {}

    @property
    def has_findings(self) -> bool:
        """False if no start can be affected, so that the caller need not read the cluster."""
        of_checks = (each for check in self.checks.values() for each in check.findings)
        return bool(self.drill and self.drill.findings) or any(each.code == drills.MISSING_AGENT for each in of_checks)


def read_evidence(root: Root) -> Evidence:
    """Return the records of the running cluster. Raises ClientError."""
    return Evidence(drills.load_unrepaired(root), shared_result.load(root))


def failing_starts(cluster: Cluster, evidence: Evidence, planned: Cluster | None = None) -> tuple[FailingStart, ...]:
    """Return the starts that would fail. Those of a resource that `planned` defines otherwise are left out."""
    if not evidence.has_findings:
        return ()
    parts = {name: each[0] for name, each in drills.instances_by_id(cluster).items() if not each[0].fence_device}
    if planned is not None:
        later = {name: drills.definition_of(each[0]) for name, each in drills.instances_by_id(planned).items()}
        parts = {name: part for name, part in parts.items() if later.get(name) == drills.definition_of(part)}
    found = {
        (name, node_key(node), warning.id): FailingStart(name, node_key(node), warning, is_accepted(cluster, warning))
        for subject, node, warning in (*_of_drill(cluster, evidence), *_of_checks(cluster, evidence))
        for name, part in parts.items()
        if subject in ("", name, part.orig_xml.get("template"))
    }
    return tuple(found[key] for key in sorted(found))


def drill_warnings(cluster: Cluster, evidence: Evidence) -> list[Problem]:
    """Return all warnings of the drill that are not accepted, also those about a mere difference."""
    found = (each.coded for each in drills.current_findings(cluster, evidence.drill))
    return distinct(each for each in found if isinstance(each, Problem) and not is_accepted(cluster, each))


def is_accepted(cluster: Cluster, warning: Problem) -> bool:
    return any(covers(each, warning) for each in acceptances_in(cluster.options.others(), cluster.now).values())


def _of_drill(cluster: Cluster, evidence: Evidence) -> Iterator[tuple[str, str, Problem]]:
    """Yield the resource, which is "" for all, the node and the warning."""
    for each in drills.current_findings(cluster, evidence.drill):
        warning = each.coded
        is_invalid_preflight = warning.code == "preflight-failed" and warning.subjects == (each.resource,)
        if isinstance(warning, Problem) and warning.code in drills.FAILS_START and not is_invalid_preflight:
            yield each.resource, each.node, warning


def _of_checks(cluster: Cluster, evidence: Evidence) -> Iterator[tuple[str, str, Problem]]:
    """Yield the resource or its template, the node and the warning. An error that all nodes have names no node."""
    for each in node_check_findings(cluster, "", evidence.checks, {}, ()):
        if isinstance(each, Problem) and each.code == drills.MISSING_AGENT:
            yield from ((each.subjects[0], node, each) for node in each.subjects[2:] if node in evidence.checks)

# SPDX-License-Identifier: GPL-2.0-or-later
"""The verdict, readiness, lost nodes, missing instances and problems, as `ha status` judges them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import get_args

from ha.client.metrics.family import Family, single_value
from ha.client.problems import Severity
from ha.client.status.model import Status, Verdict


def families_of(status: Status) -> Iterator[Family]:
    """Yield the families that alert rules need in order to tell a fault from an operator's choice."""
    lost = Family("ha_node_lost", "Whether a node is missing and was not shut down cleanly.")
    unfenced = Family(
        "ha_peer_unfenced", "Whether a node is the lost one of two, and neither fenced nor confirmed as off yet."
    )
    for node in status.nodes:
        lost.add(node.lost, node=node.name)
        if node.kind == "cluster":
            unfenced.add(status.unfenced_peer is not None and status.unfenced_peer.node == node.name, node=node.name)
    wanted = Family("ha_resource_instances_wanted", "How many instances should run; 0 if the operator stopped them.")
    running = Family("ha_resource_instances_running", "How many instances run on reachable nodes.")
    for resource in status.resources:
        wanted.add(resource.wanted, resource=resource.id)
        running.add(resource.running, resource=resource.id)
    yield from (lost, unfenced, wanted, running)
    yield from verdict_families(status)
    yield from _remote_families(status)


def verdict_families(status: Status) -> Iterator[Family]:
    """Yield the verdict, readiness, and the number of problems and of conditions that could not be checked."""
    verdict = Family("ha_cluster_verdict", "The verdict of `ha status`; one line for each, 1 for the one that holds.")
    for each in get_args(Verdict):
        verdict.add(each == status.verdict, verdict=each)
    problems = Family("ha_cluster_problems", "How many problems `ha status` finds.")
    for severity in get_args(Severity):
        problems.add(sum(problem.severity == severity for problem in status.problems), severity=severity)
    yield from (verdict, problems)
    yield single_value("ha_cluster_unchecked", "How many things `ha status` could not check.", len(status.unchecked))
    if status.readiness != "unknown":
        help = "Whether every service would survive the loss of any one node. Absent while that could not be checked."
        yield single_value("ha_cluster_ready", help, status.readiness == "ready")
    if (warnings := _warnings(status)).samples:
        yield warnings


def _warnings(status: Status) -> Family:
    """Return the family with which an alert rule can leave out what is accepted, or has a rule of its own."""
    family = Family("ha_cluster_warnings", "How many warnings `ha status` finds, by code and first subject.")
    counts = Counter(
        (each.code, each.subjects[0] if each.subjects else "", each.check or "", accepted)
        for accepted, problems in (("false", status.problems), ("true", status.accepted_warnings))
        for each in problems
        if each.severity == "warning"
    )
    for (code, subject, check, accepted), count in counts.items():
        family.add(count, code=code, subject=subject, check=check, accepted=accepted)
    return family


def _remote_families(status: Status) -> Iterator[Family]:
    connected = Family("ha_remote_node_connected", "Whether a remote or guest node has a connection, and from where.")
    for node in (each for each in status.nodes if each.kind != "cluster"):
        connected.add(node.connection_host is not None, node=node.name, kind=node.kind, host=node.connection_host or "")
    wanted = Family("ha_bundle_replicas_wanted", "How many replicas should run; 0 if the operator stopped the bundle.")
    running = Family("ha_bundle_replicas_running", "How many replicas run, each with the resource in it.")
    for bundle in status.bundles:
        wanted.add(len(bundle.replicas) if bundle.enabled else 0, bundle=bundle.id)
        running.add(sum(replica.state == "started" for replica in bundle.replicas), bundle=bundle.id)
    yield from (family for family in (connected, wanted, running) if family.samples)

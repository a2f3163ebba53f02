# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the nodes on which the configuration lets each resource run, now or after a failover."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator
from itertools import pairwise

from lxml import etree

from ha.cib.language import scores
from ha.pe.core.constraints.section import read_constraints
from ha.pe.core.kinds.clone import Clone
from ha.pe.core.kinds.group import Group
from ha.pe.core.status.history_facts import masks_probe_failure
from ha.pe.model.cluster import Cluster, FailedOperation, Location, Resource
from ha.pe.model.enums import Discovery
from ha.pe.model.roles import Role
from ha.pe.view import primitives, view_of

GUARDED_CLASSES = ("systemd", "service")


def possible_nodes(cluster: Cluster) -> dict[str, frozenset[str]]:
    """Return the names of the nodes on which each primitive may run or is active, by its id in the configuration.

    Location constraints count, and so do groups and mandatory colocations. Failures, standby and whether a node is
    online do not. The time is linear in the configuration, so call it once for all resources.
    """
    cluster = view_of(etree.tostring(cluster.document.root), cluster.now)  # reading the constraints changes a view
    read_constraints(cluster)
    locations: dict[str, list[Location]] = defaultdict(list)
    for location in cluster.locations:
        if location.role is Role.UNKNOWN:
            locations[location.resource.xml_id].append(location)
    possible: dict[str, frozenset[str]] = {}
    active: dict[str, set[str]] = defaultdict(set)
    for resource in primitives(cluster.resources):
        active[resource.xml_id].update(node.name for node in resource.active)
        if resource.xml_id not in possible:
            own = [location for each in _lineage(resource) for location in locations[each.xml_id]]
            possible[resource.xml_id] = _located(resource, own)
    _follow_colocations(cluster, possible)
    return {name: nodes | active[name] for name, nodes in possible.items()}


def relevant_failures(cluster: Cluster) -> list[FailedOperation]:
    """Return the recorded failures, except probes that miss a resource's software on a node that never runs it."""
    possible = possible_nodes(cluster) if any(masks_probe_failure(each.element) for each in cluster.failed) else {}

    def is_needless(failure: FailedOperation) -> bool:
        resource = cluster.find(failure.resource_id) if masks_probe_failure(failure.element) else None
        if resource is None or failure.node.is_bundle_node or not possible.get(resource.xml_id):
            return False
        return failure.node.name not in possible[resource.xml_id]

    return [each for each in cluster.failed if not is_needless(each)]


def matters_at_boot(resource: Resource, node: str, possible: Collection[str]) -> bool:
    """Return True if a node that starts the primitive's service at boot may run it against the cluster's decision.

    `possible` has the primitive's `possible_nodes`. The cluster wants the service on that node anyway if no other may
    run it, or if it is a clone with an instance for each. Maintenance passes, so it does not count as unmanaged.

    A systemd unit other than a mount has a guard on all of `possible`. Elsewhere it matters only if a probe finds it.
    """
    if not (resource.managed or resource.maintenance):
        return False
    if resource.xml.get("class") in GUARDED_CLASSES and not resource.xml.get("type", "").endswith(".mount"):
        return node not in possible and _is_probed_on(resource, node)
    clone = resource.outermost
    instances = clone.clone_max if isinstance(clone, Clone) else 1
    return node not in possible or instances < len(possible)


def _is_probed_on(resource: Resource, node: str) -> bool:
    """Return True if the node has probed the resource, and no constraint that turns probes off has been added since."""
    names = {each.xml_id for each in _lineage(resource)}
    for each in resource.cluster.document.root.iterfind("configuration/constraints/rsc_location[@resource-discovery]"):
        if each.get("resource-discovery") != "always" and each.get("rsc") in (None, *names):
            return False
    return any(each.name == node for each in resource.probed.values())


def _lineage(resource: Resource | None) -> Iterator[Resource]:
    while resource is not None:
        yield resource
        resource = resource.parent


def _located(resource: Resource, locations: list[Location]) -> frozenset[str]:
    """Return the nodes that the location constraints of a primitive and its parents allow."""
    cluster = resource.cluster
    totals = dict.fromkeys((node.name for node in cluster.nodes if cluster.symmetric), 0)
    for location in locations:
        for each in location.candidates:
            totals[each.node.name] = scores.add(totals.get(each.node.name, 0), each.score)
    if exclusive := [location for location in locations if location.discovery is Discovery.EXCLUSIVE]:
        totals = {each.node.name: totals[each.node.name] for location in exclusive for each in location.candidates}
    needs_cluster_node = resource.fence_device or resource.is_remote_connection or "remote-node" in resource.meta
    nodes = (node for node in cluster.nodes if not (node.is_bundle_node or (needs_cluster_node and node.remote)))
    return frozenset(node.name for node in nodes if totals.get(node.name, -1) >= 0)


def _follow_colocations(cluster: Cluster, possible: dict[str, frozenset[str]]) -> None:
    """Take from each primitive the nodes on which one that it must run with cannot run."""
    dependents: dict[str, set[str]] = defaultdict(set)
    for primary, dependent in _bound_pairs(cluster):
        dependents[primary].add(dependent)
    pending = list(reversed(dependents))
    while pending:
        primary = pending.pop()
        for dependent in dependents[primary]:
            if not possible[dependent] <= possible[primary]:
                possible[dependent] &= possible[primary]
                pending.append(dependent)


def _bound_pairs(cluster: Cluster) -> Iterator[tuple[str, str]]:
    """Yield the ids of two primitives of which the second runs only on a node that runs the first."""
    for top in cluster.resources:
        for group in (each for each in (top, *top.children[:1]) if isinstance(each, Group) and each.colocated):
            yield from pairwise(each.xml_id for each in group.children)
    for each in cluster.colocations:
        is_mandatory = each.score >= scores.INFINITY and each.dependent_role is Role.UNKNOWN
        if is_mandatory and each.node_attribute == "#uname" and not each.dependent.is_bundled:
            primary = next(primitives([each.primary]), None)
            if primary is not None and not primary.is_bundled:
                yield from ((primary.xml_id, dependent.xml_id) for dependent in primitives([each.dependent]))

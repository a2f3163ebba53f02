# SPDX-License-Identifier: GPL-2.0-or-later
"""Stages 2, 3b and 4: reads location constraints, derives more from node health, and applies them to score tables."""

from __future__ import annotations

import re

from ha.cib.language import scores
from ha.cib.language.element import Element, children
from ha.cib.language.rules import RuleInput, evaluate, is_within_lifetime, with_submatches
from ha.cib.language.values import is_true
from ha.pe.core.configuration.operations import parameters
from ha.pe.core.constraints.sets import constrained_resource, has_sets, is_known, members_of_tag, read_sets
from ha.pe.core.placement.health import node_health
from ha.pe.model.cluster import Candidate, Cluster, Location, Node, Resource
from ha.pe.model.enums import Discovery
from ha.pe.model.roles import Role, parse_role

_CLASSES = {
    "[:alnum:]": "A-Za-z0-9", "[:alpha:]": "A-Za-z", "[:digit:]": "0-9", "[:lower:]": "a-z", "[:upper:]": "A-Z",
    "[:xdigit:]": "0-9A-Fa-f", "[:space:]": r"\s", "[:blank:]": r" \t", "[:punct:]": r"!-/:-@\[-`{-~",
}  # fmt: skip
"""Python's equivalent of each POSIX character class. An rsc-pattern may use them, but `re` does not support them."""
_DISCOVERY = {"always": Discovery.ALWAYS, "never": Discovery.NEVER, "exclusive": Discovery.EXCLUSIVE}


def new_location(id: str, resource: Resource, score: int, discovery: str | None, node: Node | None) -> Location:
    """Add a location constraint for the resource and return it. If `node` is given, it has `score` for that node."""
    mode = _DISCOVERY.get((discovery or "always").lower(), Discovery.ALWAYS)
    if mode is Discovery.EXCLUSIVE:
        resource.exclusive_discovery = True
    location = Location(id, resource, mode)
    if node is not None:
        location.candidates.append(Candidate(node, score, node.discovery))
    resource.cluster.locations.append(location)
    resource.locations.append(location)
    return location


def apply_node_health(cluster: Cluster) -> None:
    """Add a location constraint for every resource on each node whose health score is not 0."""
    strategy = cluster.options.node_health_strategy
    if strategy == "none":
        return
    base = cluster.options.node_health_base if strategy == "progressive" else 0
    for node in cluster.nodes:
        health = node_health(cluster, node, base)
        if health == 0:
            continue
        for resource in cluster.resources:
            if health < 0 and is_true(resource.meta.get("allow-unhealthy-nodes")):
                continue
            new_location(strategy, resource, health, None, node)


def location_role(text: str | None) -> Role | None:
    """Parse the role of a location constraint. Return UNKNOWN if it applies to any role, and None for invalid text."""
    if text is None:
        return Role.UNKNOWN
    role = parse_role(text)
    if role is Role.UNKNOWN:
        return None
    return Role.UNKNOWN if role in (Role.STARTED, Role.UNPROMOTED) else role


def unpack_location(cluster: Cluster, constraint: Element) -> None:
    """Read one rsc_location element and add its constraints to the cluster. Skip it if it is invalid."""
    if has_sets(constraint):
        for resource_set in read_sets(cluster, constraint):
            if not resource_set.id or not _apply_to(
                cluster, constraint, resource_set.members, resource_set.get("role"), resource_set.get("score")
            ):
                return
        return
    id = constraint.get("rsc")
    if id is not None:
        if not is_known(cluster, id):
            return
        members = members_of_tag(cluster, id)
        if members is not None:
            _apply_to(cluster, constraint, members, constraint.get("role"), None)
            return
        resource = constrained_resource(cluster, id)
        if resource is not None:
            _for_resource(constraint, resource, None, None, None)
    pattern = constraint.get("rsc-pattern")
    if pattern is not None:
        _for_pattern(cluster, constraint, pattern)


def _apply_to(cluster: Cluster, constraint: Element, members: list[str], role: str | None, score: str | None) -> bool:
    for member in members:
        resource = constrained_resource(cluster, member)
        if resource is None:
            return False
        _for_resource(constraint, resource, role, score, None)
    return True


def _for_pattern(cluster: Cluster, constraint: Element, pattern: str) -> None:
    inverted = pattern.startswith("!")
    for name, letters in _CLASSES.items():
        pattern = pattern.replace(name, letters)
    try:
        expression = re.compile(pattern[1:] if inverted else pattern)
    except (re.error, OverflowError):  # OverflowError is raised for a{99999999999}
        return
    for resource in cluster.resources:
        match = expression.search(resource.id)
        if (match is None) == inverted:
            _for_resource(constraint, resource, None, None, None if inverted else match)


def _for_resource(
    constraint: Element, resource: Resource, role: str | None, score: str | None, match: re.Match[str] | None
) -> None:
    cluster = resource.cluster
    name = constraint.get("node")
    discovery = constraint.get("resource-discovery")
    if score is None:
        score = constraint.get("score")
    given = cluster.rule_input()
    given.resource_meta = resource.meta
    given.match = match
    if name is not None and score is not None:
        node = cluster.node(name)
        value = scores.parse(score)
        wanted = location_role(role if role is not None else constraint.get("role"))
        if node is not None and value is not None and wanted is not None and is_within_lifetime(constraint, given):
            new_location(constraint.get("id") or "", resource, value, discovery, node).role = wanted
    else:
        for rule in children(constraint, "rule"):
            _for_rule(constraint, rule, resource, discovery, given)
    if given.next_change is not None:
        cluster.recheck_at(given.next_change)


def _for_rule(constraint: Element, rule: Element, resource: Resource, discovery: str | None, given: RuleInput) -> None:
    cluster = resource.cluster
    resolved = cluster.document.resolve(rule)
    if resolved is None or not resolved.get("id"):
        return
    role = location_role(resolved.get("role"))
    combine = (resolved.get("boolean-op") or "and").lower()
    if role is None or combine not in ("and", "or"):
        return
    attribute = resolved.get("score-attribute")
    score: int | None = 0
    if attribute is None:
        text = resolved.get("score")
        score = None if text is None else scores.parse(text)
        if score is None:
            return
    else:
        attribute = with_submatches(attribute, given.match)
    location = new_location(resolved.get("id") or "", resource, 0, discovery, None)
    location.role = role
    for node in cluster.nodes:
        given.node_attributes = node.attributes
        given.resource_parameters = parameters(resource, node)
        if not evaluate(resolved, given) or not is_within_lifetime(constraint, given):
            continue
        if attribute is not None:
            text = attribute_for(resource, node, attribute)
            found = None if not text else scores.parse(text, 0, cluster.health_colours)
            if found is None:
                continue
            score = found
        assert score is not None
        location.candidates.append(Candidate(node, score, node.discovery))


def attribute_for(resource: Resource, node: Node, name: str) -> str | None:
    """Return a node attribute as the resource sees it.

    With container-attribute-target=host, a guest node's attribute is read from its current host.
    """
    target = resource.meta.get("container-attribute-target")
    return node_attribute(node, name, target, assigned=False)


def node_attribute(node: Node, name: str, target: str | None, assigned: bool) -> str | None:
    """Return a node attribute. If `target` is "host" and the node is a guest, read the attribute from its host instead.

    The host is the node to which the container is assigned if `assigned` is True, and otherwise its current node.
    """
    if target is None or not node.is_guest or target.lower() != "host":
        return node.attributes.get(name)
    assert node.remote is not None
    container = node.remote.launcher
    assert container is not None
    if assigned:
        return None if container.assigned is None else container.assigned.node.attributes.get(name)
    return container.active[0].attributes.get(name) if container.active else None


def apply_locations(cluster: Cluster) -> None:
    """Apply all location constraints to the resources' score tables, newest first."""
    for location in reversed(cluster.locations):
        location.resource.apply_location(location)


def apply_to_table(resource: Resource, location: Location) -> None:
    """Add a location constraint's scores to the resource's own score table, but not to those of its children."""
    if location.role > Role.UNKNOWN and location.role is not resource.next_role:
        return
    # Go backwards, as Pacemaker does: with utilization, the order of insertion can break ties between nodes.
    for candidate in reversed(location.candidates):
        entry = resource.allowed.get(candidate.node.id)
        fresh = entry is None
        if entry is None:
            entry = resource.allowed[candidate.node.id] = candidate.copy()
        else:
            entry.score = scores.add(entry.score, candidate.score)
        if entry.discovery < location.discovery:
            if location.discovery is Discovery.EXCLUSIVE:
                resource.exclusive_discovery = True
            entry.discovery = location.discovery
        resource.cluster.reporter.score(resource, entry.node, candidate.score, entry.score, location.id, fresh)

# SPDX-License-Identifier: GPL-2.0-or-later
"""Which resources stay where they are whatever becomes of other nodes, and which nodes are still to be asked for them.

What runs on one node, and was to stay there with another node in the running, stays without that one. And a node that
can be had again is no better for it while nothing speaks for that node. Both are certain where nothing else hangs on
which nodes there are: for resources that are single, and tied by colocations only to what is on their own node.
"""

from __future__ import annotations

from collections.abc import Iterator

from ha.pe.core.configuration.operations import is_probe
from ha.pe.core.configuration.resources import target_role
from ha.pe.core.constraints.colocation import UNAME
from ha.pe.model.cluster import Candidate, Colocation, Node, Resource
from ha.pe.model.enums import Discovery
from ha.pe.model.roles import Role


def homes_of(resource: Resource) -> set[str] | None:
    """Of a resource that was decided: the ids of the nodes that matter to it; None where any may matter."""
    if resource.is_group:
        homes: set[str] = set()
        for member in resource.children:
            more = homes_of(member)
            if more is None:
                return None
            homes |= more
        return homes
    if not resource.is_primitive:
        return None
    if resource.assigned is None:
        disabled = not resource.active and target_role(resource) is Role.STOPPED
        return set() if disabled and not any(_colocations(resource)) and _is_merely_probed(resource, None) else None
    node = resource.assigned.node
    if resource.active != [node] or resource.blocked or resource.failed:
        return None
    if not resource.managed and not resource.maintenance:
        return None
    if resource.allowed[node.id].score <= 0 or not all(_attracts(one, node) for one in _colocations(resource)):
        return None
    if not _is_merely_probed(resource, node):
        return None
    spoken_for = {node.id}
    for candidate in _preferences(resource):
        if candidate.node is node and candidate.score < 0:
            return None
        if candidate.score > 0:
            spoken_for.add(candidate.node.id)
    return spoken_for


def unasked_of(resource: Resource) -> set[str]:
    """The ids of the nodes whose histories were not read, or do not say what the resource is there."""
    if resource.children:
        return set[str]().union(*map(unasked_of, resource.children))
    return {node.id for node in resource.cluster.nodes if node.id not in resource.probed}


def _is_merely_probed(resource: Resource, home: Node | None) -> bool:
    """Whether every other node is asked for it, and has nothing else to do with it: it may be watched to stay stopped
    there."""
    return all(one.discovery is Discovery.ALWAYS for level in _with_group(resource) for one in level.locations) and all(
        action.node is None or action.node is home or is_probe(action.task, action.interval_ms)
        for action in resource.actions
    )


def _with_group(resource: Resource) -> list[Resource]:
    return [resource] if resource.parent is None else [resource, resource.parent]


def _colocations(resource: Resource) -> Iterator[Colocation]:
    for level in _with_group(resource):
        yield from level.this_with
        yield from level.with_this


def _attracts(colocation: Colocation, node: Node) -> bool:
    """Whether a colocation only speaks for a node, on which both ends are."""
    if colocation.score < 0 or colocation.node_attribute != UNAME:
        return False
    return all(
        end.active and all(place is node for place in end.active) for end in (colocation.dependent, colocation.primary)
    )


def _preferences(resource: Resource) -> Iterator[Candidate]:
    for level in _with_group(resource):
        for location in level.locations:
            yield from location.candidates

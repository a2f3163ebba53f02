# SPDX-License-Identifier: GPL-2.0-or-later
"""Stable placements: resources that stay where they are, whatever happens to most nodes.

Problem. In principle, a node that fails or returns can change the placement of every resource.

Rule. A resource that runs on one node, and was placed there while another node was available, also stays there without
that node. A node that returns does not attract the resource unless a constraint prefers that node. Both statements hold
for primitives and groups that are colocated only with resources on their own node. Such a resource depends only on its
relevant nodes: its own node and the preferred ones.
"""

from __future__ import annotations

from collections.abc import Iterator

from ha.pe.core.configuration.operations import is_probe
from ha.pe.core.configuration.resources import target_role
from ha.pe.core.constraints.colocation import UNAME
from ha.pe.model.cluster import Candidate, Colocation, Node, Resource
from ha.pe.model.enums import Discovery
from ha.pe.model.roles import Role


def relevant_nodes_of(resource: Resource) -> set[str] | None:
    """Return the ids of the nodes on which a scheduled resource's placement depends, or None if it may depend on any
    node.
    """
    if resource.is_group:
        relevant_nodes: set[str] = set()
        for member in resource.children:
            more = relevant_nodes_of(member)
            if more is None:
                return None
            relevant_nodes |= more
        return relevant_nodes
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
    preferred = {node.id}
    for candidate in _preferences(resource):
        if candidate.node is node and candidate.score < 0:
            return None
        if candidate.score > 0:
            preferred.add(candidate.node.id)
    return preferred


def unprobed_nodes_of(resource: Resource) -> set[str]:
    """Return the ids of the nodes on which the resource's state is unknown, because their history is unread or lacks
    it.
    """
    if resource.children:
        return set[str]().union(*map(unprobed_nodes_of, resource.children))
    return {node.id for node in resource.cluster.nodes if node.id not in resource.probed}


def _is_merely_probed(resource: Resource, own_node: Node | None) -> bool:
    """Return True if all other nodes probe the resource and have no other action for it, such as a Stopped-role
    monitor.
    """
    return all(one.discovery is Discovery.ALWAYS for level in _with_group(resource) for one in level.locations) and all(
        action.node is None or action.node is own_node or is_probe(action.task, action.interval_ms)
        for action in resource.actions
    )


def _with_group(resource: Resource) -> list[Resource]:
    return [resource] if resource.parent is None else [resource, resource.parent]


def _colocations(resource: Resource) -> Iterator[Colocation]:
    for level in _with_group(resource):
        yield from level.this_with
        yield from level.with_this


def _attracts(colocation: Colocation, node: Node) -> bool:
    """Return True if a colocation can only favour `node`: it is not negative, it is by node name, and both ends run
    there.
    """
    if colocation.score < 0 or colocation.node_attribute != UNAME:
        return False
    return all(
        end.active and all(place is node for place in end.active) for end in (colocation.dependent, colocation.primary)
    )


def _preferences(resource: Resource) -> Iterator[Candidate]:
    for level in _with_group(resource):
        for location in level.locations:
            yield from location.candidates

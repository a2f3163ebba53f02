# SPDX-License-Identifier: GPL-2.0-or-later
"""Assigns the instances of a clone or bundle to nodes, within the limits in total and per node."""

from __future__ import annotations

from ha.pe.core.placement.assignment import top_allowed, unassign
from ha.pe.core.placement.node_scores import ban_everywhere, ban_node
from ha.pe.model.cluster import Candidate, CandidateTable, Node, Place, Resource
from ha.pe.model.node import available, copy_table


def _ban_full_nodes(instance: Resource, max_per_node: int) -> None:
    for key, entry in instance.allowed.items():
        top = top_allowed(instance, entry)
        if (
            not instance.removed
            and available(entry)
            and top is not None
            and top.score >= 0
            and top.count < max_per_node
        ):
            continue
        cause = _why_full(instance, entry, top, max_per_node) if instance.cluster.wants_tables else ""
        ban_node(instance, entry, cause)
        for child in instance.children:
            inner = child.allowed.get(key)
            if inner is not None:
                ban_node(child, inner, cause)


def _why_full(instance: Resource, entry: Candidate, top: Candidate | None, max_per_node: int) -> str:
    if instance.removed:
        return "removed from the configuration"
    if not available(entry):
        return "node not available"
    assert instance.parent is not None
    if top is None or top.score < 0:
        return f"{instance.parent.id} may not run there"
    return f"{instance.parent.id} has {max_per_node} per node there already"


def _assign_instance(instance: Resource, prefer: Node | None, max_per_node: int) -> Place | None:
    if instance.assigning:
        return None
    _ban_full_nodes(instance, max_per_node)
    chosen = instance.assign(prefer, prefer is None)
    _count(instance, chosen)
    return chosen


def _count(instance: Resource, place: Place | None) -> None:
    entry = top_allowed(instance, place)
    if entry is not None:
        entry.count += 1


def _save_tables(resource: Resource, saved: list[tuple[Resource, CandidateTable]]) -> None:
    saved.append((resource, copy_table(resource.allowed)))
    resource.cluster.reporter.tentative(resource)
    for child in resource.children:
        _save_tables(child, saved)


def _assign_in_place(instance: Resource, current: Node, max_per_node: int, free: int) -> bool:
    """Try to assign an instance to its current node. Return False, leaving it unassigned, if that is not its best
    choice.
    """
    parent = instance.parent
    assert parent is not None
    if not available(instance.allowed.get(current.id), True):
        return False
    saved: list[tuple[Resource, CandidateTable]] = []
    _save_tables(instance, saved)
    parent_table = parent.allowed
    parent.allowed = copy_table(parent_table)
    reporter = parent.cluster.reporter
    reporter.tentative(parent)
    reserved = 0
    chosen: Place | None = None
    while reserved < free:
        chosen = _assign_instance(instance, current, max_per_node)
        if chosen is not None and chosen.node is current:
            break
        for resource, table in saved:
            resource.allowed = copy_table(table)
            reporter.settled(resource, False)
            reporter.tentative(resource)
        if chosen is None:
            instance.unassigned = True
            break
        # Reserve the node that it prefers for a later instance, and try again.
        reserved += 1
        unassign(instance)
        chosen = None
    parent.allowed = parent_table
    reporter.settled(parent, False)
    for resource, _ in saved:
        reporter.settled(resource, True)
    if chosen is None:
        return False
    _count(instance, chosen)
    return True


def _preferred_node(instance: Resource, optimal_per_node: int) -> Node | None:
    if not instance.active or not instance.unassigned or instance.failed:
        return None
    node = instance.current_node
    if not available(node, True):
        return None
    entry = top_allowed(instance, node)
    if entry is not None and entry.count >= optimal_per_node:
        return None
    return node


def assign_instances(collection: Resource, instances: list[Resource], max_total: int, max_per_node: int) -> None:
    """Assign up to `max_total` instances, beginning with those that can stay on their nodes. Ban the remaining ones."""
    usable = 0
    for entry in collection.allowed.values():
        entry.count = 0
        usable += available(entry)
    optimal = max(1, max_total // usable) if usable else 1
    assigned = 0
    for instance in instances:
        if assigned >= max_total:
            break
        if instance.unassigned:
            current = _preferred_node(instance, optimal)
            if current is not None and _assign_in_place(instance, current, max_per_node, max_total - assigned):
                assigned += 1
    for instance in instances:
        if not instance.unassigned:
            continue
        if assigned >= max_total:
            ban_everywhere(instance, f"{collection.id} has all of its instances")
        elif _assign_instance(instance, None, max_per_node) is not None:
            assigned += 1

# SPDX-License-Identifier: GPL-2.0-or-later
"""Sorts the instances of a clone or bundle into the order in which they are assigned to nodes.

The instances of an anonymous clone are interchangeable, but their numbers appear in operation keys, so the order must
be deterministic.
"""

from __future__ import annotations

from ha.cib.language import scores
from ha.cib.language.values import integer
from ha.pe.core.constraints.colocation import has_influence, this_with_colocations, with_this_colocations
from ha.pe.core.placement.assignment import top_allowed
from ha.pe.model.cluster import CandidateTable, Node, Resource
from ha.pe.model.node import available, candidate_of
from ha.pe.model.resource import Select, active_nodes
from ha.pe.model.table_order import merge_sorted


def instance_number(resource: Resource) -> int:
    """Return the number at the end of an instance's id."""
    id = resource.id
    position = id.rfind(":")
    if position < 0:
        position = id.rfind("-")
    return integer(id[position + 1 :]) or 0


def _allowed_node(resource: Resource, node: Node | None) -> tuple[Node | None, bool]:
    """Return (None, False) if the resource is not allowed on `node`, and otherwise (node, True)."""
    if node is None:
        return None, True
    entry = resource.allowed.get(node.id)
    if entry is None or entry.score < 0:
        return None, False
    return node, True


def _by_truth(one: bool, other: bool) -> int:
    """Compare two booleans for sorting, with True first."""
    return int(other) - int(one)


def compare_instances(one: Resource, other: Resource) -> int:
    """Return a negative number if `one` is to be assigned before `other`, a positive one if after, and 0 for a tie."""
    node, active, _ = active_nodes(one)
    other_node, other_active, _ = active_nodes(other)
    if active and other_active and active != other_active:
        return -1 if active < other_active else 1
    node, may = _allowed_node(one, node)
    other_node, other_may = _allowed_node(other, other_node)
    if may != other_may:
        return _by_truth(may, other_may)
    if one.priority != other.priority:
        return -1 if one.priority > other.priority else 1
    if node is None or other_node is None:
        return _by_truth(node is not None, other_node is not None)
    usable, other_usable = available(node), available(other_node)
    if usable != other_usable:
        return _by_truth(usable, other_usable)
    entry, other_entry = top_allowed(one, node), top_allowed(other, other_node)
    if entry is None or other_entry is None:
        return _by_truth(entry is not None, other_entry is not None)
    if entry.count != other_entry.count:
        return -1 if entry.count < other_entry.count else 1
    failed, other_failed = one.any_within("failed"), other.any_within("failed")
    if failed != other_failed:
        return _by_truth(other_failed, failed)
    result = _compare_by_colocations(one, other)
    return result if result else instance_number(one) - instance_number(other)


def _compare_by_colocations(one: Resource, other: Resource) -> int:
    node, other_node = one.current_node, other.current_node
    assert node is not None
    assert other_node is not None
    score, other_score = _colocation_score(one, node), _colocation_score(other, other_node)
    return (other_score > score) - (other_score < score)


def _colocation_score(instance: Resource, node: Node) -> int:
    """Return the score that the instance's colocations give to `node`."""
    table: CandidateTable = {node.id: candidate_of(node)}
    for colocation in this_with_colocations(instance):
        factor = scores.factor_of(colocation.score)
        table = (
            colocation.primary.add_colocated_node_scores(instance, table, colocation, factor, Select.DEFAULT) or table
        )
    for colocation in with_this_colocations(instance):
        if has_influence(colocation, instance):
            factor = scores.factor_of(colocation.score)
            table = (
                colocation.dependent.add_colocated_node_scores(instance, table, colocation, factor, Select.NONNEGATIVE)
                or table
            )
    return table[node.id].score


def sort_instances(instances: list[Resource]) -> None:
    instances[:] = merge_sorted(instances, compare_instances)

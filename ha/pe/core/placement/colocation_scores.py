# SPDX-License-Identifier: GPL-2.0-or-later
"""Applies colocations to node scores and promotion priorities during assignment.

Problem. A primary is assigned before its dependents, but should get a node on which they can run too.

Rule. Each dependent's scores, multiplied by a `factor`, are added to the primary's score table. For each node, the
dependent's best score among the nodes with the same value of the colocation's attribute counts. The dependent's own
dependents follow recursively, with the factor scaled by their colocation's score. An addition that would leave no
usable node is discarded. The flag `updating_nodes` breaks loops.
"""

from __future__ import annotations

from enum import Enum, auto

from ha.cib.language import scores
from ha.cib.language.scores import INFINITY, MINUS_INFINITY, UNUSABLE
from ha.pe.core.constraints.colocation import (
    has_influence,
    this_with_colocations,
    with_this_colocations,
)
from ha.pe.core.placement.chain_scores import (
    contributed_scores,
    folded_value,
    invalidate_sums,
    place_value,
    same_value,
    sum_with_dependents,
    table_with_sum,
)
from ha.pe.core.placement.node_scores import ban_node
from ha.pe.model.cluster import CandidateTable, Colocation, Place, Resource
from ha.pe.model.node import any_available, copy_table
from ha.pe.model.resource import Select
from ha.pe.model.roles import Role


class Affects(Enum):
    NOTHING = auto()
    LOCATION = auto()
    ROLE = auto()


def role_resource(resource: Resource) -> Resource:
    """Return the resource whose role counts in a colocation: for a bundle's container, the instance inside it."""
    if resource.replica_container:
        inside = resource.resource_in_container()
        if inside is not None:
            return inside
    return resource


def affects(dependent: Resource, primary: Resource, colocation: Colocation, preview: bool) -> Affects:
    """Return whether the colocation now affects the dependent's location, its role, or nothing.

    With `preview`, do not require that the primary is assigned and the dependent is not.
    """
    if not preview and primary.unassigned:
        return Affects.NOTHING
    dependent_role = role_resource(dependent)
    primary_role = role_resource(primary)
    if (
        colocation.dependent_role >= Role.UNPROMOTED
        and dependent_role.parent is not None
        and dependent_role.parent.promotable
        and not dependent_role.unassigned
    ):
        return Affects.ROLE
    if not preview and not dependent.unassigned:
        return Affects.NOTHING
    for wanted, resource in (
        (colocation.dependent_role, dependent_role),
        (colocation.primary_role, primary_role),
    ):
        if wanted is not Role.UNKNOWN and wanted is not resource.next_role:
            return Affects.NOTHING
    return Affects.LOCATION


def apply_to_scores(dependent: Resource, primary: Resource, colocation: Colocation) -> None:
    """Apply a colocation to the dependent's score table, after the primary has been assigned to a node or to none."""
    value: str | None = None
    place = primary.assigned
    if place is not None:
        value = place_value(place, colocation.node_attribute, primary)
    elif colocation.score < 0:
        return
    work = copy_table(dependent.allowed)
    for entry in work.values():
        if place is None:
            entry.score = scores.add(-colocation.score, entry.score)
        elif same_value(place_value(entry, colocation.node_attribute, dependent), value):
            if colocation.score < INFINITY:
                entry.score = scores.add(colocation.score, entry.score)
        elif colocation.score >= INFINITY:
            entry.score = MINUS_INFINITY
    if abs(colocation.score) >= INFINITY or any_available(work):
        report_change(dependent, work, colocation.id)
        dependent.allowed = work


def apply_to_priority(dependent: Resource, primary: Resource, colocation: Colocation) -> int:
    """Apply a colocation to the dependent's promotion priority, and return the amount that was added."""
    if dependent.assigned is None:
        return 0
    place = primary.assigned
    wanted = colocation.primary_role
    if place is not None and wanted not in (Role.UNKNOWN, role_resource(primary).next_role):
        return 0
    attribute = colocation.node_attribute
    sign = 1
    if not same_value(place_value(dependent.assigned, attribute, dependent), place_value(place, attribute, primary)):
        if colocation.score != INFINITY or colocation.dependent_role is not Role.PROMOTED:
            return 0
        sign = -1
    elif colocation.dependent_role is Role.UNPROMOTED:
        sign = -1
    delta = sign * colocation.score
    dependent.priority = scores.add(delta, dependent.priority)
    dependent.cluster.reporter.promotion_term(dependent, delta, dependent.priority, colocation.id)
    return delta


def apply_directly(dependent: Resource, primary: Resource, colocation: Colocation) -> int:
    """Apply a colocation to exactly these two resources. Return the change in the dependent's promotion priority."""
    effect = affects(dependent, primary, colocation, False)
    if effect is Affects.ROLE:
        return apply_to_priority(dependent, primary, colocation)
    if effect is Affects.LOCATION:
        apply_to_scores(dependent, primary, colocation)
    return 0


def _allowed_on_one(resource: Resource) -> bool:
    return sum(entry.score >= 0 for entry in resource.allowed.values()) == 1


def _add_matching_scores(
    work: CandidateTable,
    source: Resource,
    target: Resource | None,
    colocation: Colocation,
    factor: float,
    only_positive: bool,
) -> None:
    best = contributed_scores(colocation, source)
    for entry in work.values():
        score = best.get(folded_value(entry, colocation.node_attribute, target), MINUS_INFINITY)
        if (
            factor < 0
            and score < 0
            and (
                colocation.primary.stickiness >= -score
                or not has_influence(colocation)
                or not _allowed_on_one(colocation.dependent)
            )
        ):
            # Two negatives must not attract the primary to a node that the dependent avoids, unless the dependent has
            # only one possible node and the primary is free to move.
            continue
        if entry.score == UNUSABLE:
            continue
        result = scores.add(scores.scaled(factor, score), entry.score)
        if only_positive and result < 0:
            if entry.score > 0:
                entry.score = UNUSABLE
                continue
            if entry.score == 0:
                continue
        entry.score = result


def add_colocated_scores(
    source: Resource,
    target: Resource | None,
    table: CandidateTable | None,
    colocation: Colocation | None,
    factor: float,
    select: int,
) -> CandidateTable | None:
    """Return `table` plus `factor` times the scores of `source` and of the resources colocated with it.

    If `table` is None, start from the score table of `source`. All kinds use this for `add_colocated_node_scores`.
    """
    if source.updating_nodes:
        return table
    if table is not None and factor == 1.0 and select == Select.ACTIVE:
        assert colocation is not None
        known = sum_with_dependents(colocation, source)
        result = None if known is None else table_with_sum(table, known)
        if result is not None:
            return result
    source.updating_nodes = True
    if table is None:
        work = copy_table(source.allowed)
        target = source
    else:
        assert colocation is not None
        work = copy_table(table)
        _add_matching_scores(work, source, target, colocation, factor, bool(select & Select.NONNEGATIVE))
    if any_available(work):
        work = _add_relations(source, target, work, factor, select)
    elif select & Select.ACTIVE:
        source.updating_nodes = False
        return table
    if select & Select.NONNEGATIVE:
        for entry in work.values():
            if entry.score == UNUSABLE:
                entry.score = 1
    source.updating_nodes = False
    return work


def _add_relations(
    source: Resource, target: Resource | None, work: CandidateTable, factor: float, select: int
) -> CandidateTable:
    this_with = bool(select & Select.THIS_WITH)
    relations = this_with_colocations(source) if this_with else with_this_colocations(source)
    select |= Select.ACTIVE
    for relation in relations:
        if this_with:
            other = relation.primary
        elif has_influence(relation):
            other = relation.dependent
        else:
            continue
        result = other.add_colocated_node_scores(
            target, work, relation, scores.scaled_factor(factor, relation.score), select
        )
        assert result is not None
        work = result
    return work


def add_dependent_scores(colocation: Colocation, primary: Resource) -> None:
    """Add the dependent's node scores to the primary's score table, if the colocation has influence."""
    if not has_influence(colocation):
        return
    select = int(Select.ACTIVE)
    if primary.is_clone:
        select |= Select.NONNEGATIVE
    result = colocation.dependent.add_colocated_node_scores(
        primary, primary.allowed, colocation, scores.factor_of(colocation.score), select
    )
    assert result is not None
    if result is not primary.allowed:
        report_change(primary, result, colocation.id)
        invalidate_sums(primary)
        primary.allowed = result


def intersect_nodes(dependent: Resource, colocation: Colocation, places: list[Place], merge_scores: bool) -> None:
    """Ban the dependent from all nodes but `places`. With `merge_scores`, add the scores of those that are."""
    by_id: dict[str, Place] = {}
    for place in places:
        by_id.setdefault(place.node.id, place)
    for entry in dependent.allowed.values():
        found = by_id.get(entry.node.id)
        if found is None:
            ban_node(dependent, entry, colocation.id)
        elif merge_scores:
            entry.score = scores.add(entry.score, found.score)
            dependent.cluster.reporter.score(dependent, entry.node, found.score, entry.score, colocation.id)


def report_change(resource: Resource, after: CandidateTable, cause: str) -> None:
    """Report to the reporter each score that differs between the resource's current table and the table `after`."""
    cluster = resource.cluster
    if not cluster.wants_tables:
        return
    for key, entry in after.items():
        known = resource.allowed[key].score
        if known != entry.score:
            term = max(MINUS_INFINITY, min(INFINITY, entry.score - known))
            # A score passed along a chain can replace an infinity. No addition expresses that, so report a reset.
            fresh = scores.add(known, term) != entry.score
            cluster.reporter.score(resource, entry.node, entry.score if fresh else term, entry.score, cause, fresh)


def colocated_by_constraint(resource: Resource, origin: Resource | None, found: list[Resource]) -> list[Resource]:
    """Return `found` with the resource, and all that have a mandatory colocation with it, added at the front."""
    if origin is None:
        origin = resource
    if any(known is resource for known in found):
        return found
    found = [resource, *found]
    for colocation in this_with_colocations(resource):
        primary = colocation.primary
        if (
            primary is not origin
            and colocation.score == INFINITY
            and (affects(resource, primary, colocation, True) is Affects.LOCATION)
        ):
            found = primary.colocated_resources(origin, found)
    for colocation in with_this_colocations(resource):
        dependent = colocation.dependent
        if dependent is origin or (resource.is_clone and not dependent.is_clone):
            continue
        if colocation.score == INFINITY and affects(dependent, resource, colocation, True) is Affects.LOCATION:
            found = dependent.colocated_resources(origin, found)
    return found

# SPDX-License-Identifier: GPL-2.0-or-later
"""Stage 3c: reads colocation constraints, and keeps each resource's colocations in the order in which they apply."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable
from itertools import pairwise

from ha.cib.language import scores
from ha.cib.language.element import Element
from ha.cib.language.scores import MINUS_INFINITY
from ha.cib.language.values import boolean
from ha.pe.core.actions.orders import order_tasks
from ha.pe.core.constraints.sets import (
    ResourceSet,
    constrained_resource,
    has_sets,
    members_of_tag,
    pair_of_sets,
    read_sets,
)
from ha.pe.model.action import IF_REQUIRED_ON_SAME_NODE
from ha.pe.model.cluster import Cluster, Colocation, Resource
from ha.pe.model.roles import Role, parse_role

UNAME = "#uname"
"""The attribute that holds a node's name. Colocations compare it unless they name another attribute."""


# The order in which colocations apply ------------------------------------------------------------------------------


def _kind_order(resource: Resource) -> tuple[bool, bool, bool]:
    """Return a sort key that is greatest for bundles, then clones, then groups, and least for primitives."""
    return resource.is_bundle, resource.is_clone, resource.is_group


def _compare(one: Resource, other: Resource) -> int:
    if one.priority != other.priority:
        return -1 if one.priority > other.priority else 1
    if _kind_order(one) != _kind_order(other):
        return -1 if _kind_order(one) > _kind_order(other) else 1
    if one.is_clone and one.promotable != other.promotable:
        return -1 if one.promotable else 1
    return (one.id > other.id) - (one.id < other.id)


def _insert(found: list[Colocation], colocation: Colocation, whose: Callable[[Colocation], Resource]) -> None:
    key = whose(colocation)
    for index, known in enumerate(found):
        if _compare(key, whose(known)) <= 0:
            found.insert(index, colocation)
            return
    found.append(colocation)


def _insert_sorted(found: list[Colocation], colocation: Colocation, whose: Callable[[Colocation], Resource]) -> None:
    """Do the same as `_insert` by bisection. That is valid only before the assignment, which changes priorities."""
    key = whose(colocation)
    found.insert(bisect_left(found, True, key=lambda known: _compare(key, whose(known)) <= 0), colocation)


def _dependent(colocation: Colocation) -> Resource:
    return colocation.dependent


def _primary(colocation: Colocation) -> Resource:
    return colocation.primary


def add_this_with(found: list[Colocation], colocation: Colocation) -> None:
    """Insert a colocation into `found`, which is sorted by the priority of the primary resources."""
    _insert(found, colocation, _primary)


def add_with_this(found: list[Colocation], colocation: Colocation) -> None:
    """Insert a colocation into `found`, which is sorted by the priority of the dependent resources."""
    _insert(found, colocation, _dependent)


def _add_list(found: list[Colocation], more: list[Colocation], whose: Callable[[Colocation], Resource]) -> None:
    if not found:
        found.extend(more)
        return
    # When Pacemaker merges two lists, it inserts the first new colocation once for each new colocation. This
    # affects group members and instances, so we must do the same to reach the same decisions.
    for _ in more:
        _insert(found, more[0], whose)


def add_this_with_list(found: list[Colocation], more: list[Colocation]) -> None:
    _add_list(found, more, _primary)


def add_with_this_list(found: list[Colocation], more: list[Colocation]) -> None:
    _add_list(found, more, _dependent)


def this_with_colocations(resource: Resource) -> list[Colocation]:
    """Return the colocations in which the resource is the dependent, including those inherited from its parents."""
    found: list[Colocation] = []
    resource.collect_this_with(resource, found)
    return found


def with_this_colocations(resource: Resource) -> list[Colocation]:
    """Return the colocations in which the resource is the primary, including those inherited from its parents."""
    found: list[Colocation] = []
    resource.collect_with_this(resource, found)
    return found


def has_influence(colocation: Colocation, resource: Resource | None = None) -> bool:
    """Return True if the dependent's scores may affect where the primary, or its instance `resource`, is placed."""
    if resource is None:
        resource = colocation.primary
    if colocation.dependent.remote_nesting_allowed and not resource.failed and len(resource.active) == 1:
        return False
    return colocation.influence or not resource.active


# Creation ----------------------------------------------------------------------------------------------------------


def constraint_role(text: str | None) -> Role | None:
    """Parse the role of a colocation or ticket constraint. Return UNKNOWN for any role, and None for invalid text."""
    role = parse_role(text)
    if role is Role.UNKNOWN and text is not None:
        return None
    return Role.UNKNOWN if role is Role.STARTED else role


def new_colocation(
    id: str,
    attribute: str | None,
    score: int,
    dependent: Resource | None,
    primary: Resource | None,
    dependent_role: str | None = None,
    primary_role: str | None = None,
    *,
    explicit: bool = False,
    influence: bool = False,
) -> None:
    """Add a colocation to the cluster. With -INFINITY, also order each resource's stop before the other's start."""
    if dependent is None or primary is None or score == 0:
        return
    if primary.is_bundle and dependent.is_within(primary):
        # The dependent can only run in that bundle anyway, and assigning them would recurse without end.
        return
    roles = (constraint_role(dependent_role), constraint_role(primary_role))
    if roles[0] is None or roles[1] is None:
        return
    colocation = Colocation(id, score, dependent, primary, roles[0], roles[1], attribute or UNAME, explicit, influence)
    _insert_sorted(dependent.this_with, colocation, _primary)
    _insert_sorted(primary.with_this, colocation, _dependent)
    dependent.cluster.colocations.append(colocation)
    if score <= MINUS_INFINITY:
        _order_separation(dependent, roles[0], primary, roles[1])
        _order_separation(primary, roles[1], dependent, roles[0])


def _order_separation(first: Resource, first_role: Role, then: Resource, then_role: Role) -> None:
    if first_role is Role.PROMOTED:
        leaving = ["demote"]
    else:
        leaving = ["stop", "promote"] if first_role is Role.UNPROMOTED else ["stop"]
    if then_role is Role.PROMOTED:
        coming = ["promote"]
    else:
        coming = ["start", "demote"] if then_role is Role.UNPROMOTED else ["start"]
    for first_task in leaving:
        for then_task in coming:
            order_tasks(first, first_task, then, then_task, IF_REQUIRED_ON_SAME_NODE)


def _influence(resource: Resource, text: str | None) -> bool:
    value = boolean(text)
    return resource.critical if value is None else value


# Reading -----------------------------------------------------------------------------------------------------------


def unpack_colocation(cluster: Cluster, constraint: Element) -> None:
    """Read one rsc_colocation element and add its colocations to the cluster. Skip it if it is invalid."""
    score = scores.parse(constraint.get("score"))
    if score is None:
        return
    influence = constraint.get("influence")
    if has_sets(constraint):
        _colocate_sets(cluster, constraint, list(read_sets(cluster, constraint)), score, influence)
        return
    if all(members_of_tag(cluster, constraint.get(side)) is not None for side in ("rsc", "with-rsc")):
        return  # as in Pacemaker, two tags or templates can be colocated only through resource sets
    pair = pair_of_sets(cluster, constraint, ("rsc", "with-rsc"), (("rsc-role", "role"), ("with-rsc-role", "role")))
    if pair is None:
        return
    if pair:
        _colocate_sets(cluster, constraint, pair, score, influence)
        return
    dependent = constrained_resource(cluster, constraint.get("rsc"))
    primary = constrained_resource(cluster, constraint.get("with-rsc"))
    if dependent is None or primary is None:
        return
    new_colocation(
        constraint.get("id") or "",
        constraint.get("node-attribute"),
        score,
        dependent,
        primary,
        constraint.get("rsc-role"),
        constraint.get("with-rsc-role"),
        explicit=True,
        influence=_influence(dependent, influence),
    )


def _colocate_sets(
    cluster: Cluster, constraint: Element, sets: list[ResourceSet], score: int, influence: str | None
) -> None:
    sets = [resource_set for resource_set in sets if resource_set.id]
    if sets:
        _colocate_within(cluster, sets[0], score, influence)
    for last, resource_set in pairwise(sets):
        _colocate_within(cluster, resource_set, score, influence)
        _colocate_between(cluster, constraint.get("id") or "", last, resource_set, score, influence)


def _colocate_within(cluster: Cluster, resource_set: ResourceSet, score: int, influence: str | None) -> None:
    own = scores.parse(resource_set.get("score"), score)
    if own is None or own == 0 or not resource_set.sequential:
        return
    with_previous = (resource_set.get("ordering") or "group").lower() == "group"
    role = resource_set.get("role")
    members: list[Resource] = []
    for id in resource_set.members:
        resource = constrained_resource(cluster, id)
        if resource is None:
            return
        if own > 0:
            if members:
                pair = (resource, members[-1]) if with_previous else (members[-1], resource)
                new_colocation(
                    resource_set.id, None, own, *pair, role, role,
                    explicit=True, influence=_influence(resource, influence),
                )  # fmt: skip
        else:
            for other_id in resource_set.members:
                if other_id == resource.id:
                    break
                new_colocation(
                    resource_set.id, None, own, resource, constrained_resource(cluster, other_id), role, role,
                    explicit=True, influence=_influence(resource, influence),
                )  # fmt: skip
        members.append(resource)


def _colocate_between(
    cluster: Cluster, id: str, dependents: ResourceSet, primaries: ResourceSet, score: int, influence: str | None
) -> None:
    # In a sequential set, only the member next to the other set is colocated with it.
    first = dependents.members[:1] if dependents.sequential else dependents.members
    second = primaries.members[-1:] if primaries.sequential else primaries.members
    for whole, part in ((dependents, first), (primaries, second)):
        if whole.sequential and part and constrained_resource(cluster, part[0]) is None:
            return
    for dependent_id in first:
        dependent = constrained_resource(cluster, dependent_id)
        if dependent is None:
            continue
        for primary_id in second:
            new_colocation(
                id, None, score, dependent, constrained_resource(cluster, primary_id),
                dependents.get("role"), primaries.get("role"),
                explicit=True, influence=_influence(dependent, influence),
            )  # fmt: skip

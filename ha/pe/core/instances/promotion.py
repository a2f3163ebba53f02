# SPDX-License-Identifier: GPL-2.0-or-later
"""Chooses which instances of a promotable clone are promoted.

An instance's promotion score is a node attribute that its agent sets. Location and colocation constraints for the
promoted role are added to it, and the instances with the highest scores are promoted. `databases` restricts that for
our own database agents.
"""

from __future__ import annotations

from ha.cib.language import scores
from ha.cib.language.scores import INFINITY, MINUS_INFINITY
from ha.pe.core.actions.operations import set_next_role
from ha.pe.core.actions.orders import order_tasks
from ha.pe.core.constraints.colocation import has_influence, this_with_colocations, with_this_colocations
from ha.pe.core.constraints.location import node_attribute
from ha.pe.core.constraints.tickets import require_promotion_tickets
from ha.pe.core.instances import databases
from ha.pe.core.instances.order import compare_instances
from ha.pe.core.placement.chain_scores import place_value, same_value
from ha.pe.core.placement.colocation_scores import intersect_nodes, report_change
from ha.pe.core.placement.instance_search import find_compatible_instance
from ha.pe.core.status.failcounts import base_name
from ha.pe.model.action import (
    FIRST_IMPLIES_THEN_GRAPHED,
    OPTIONAL,
    ORDERED,
    THEN_IMPLIES_FIRST_GRAPHED,
)
from ha.pe.model.cluster import Candidate, Colocation, Location, Node, Place, Resource
from ha.pe.model.collection import CloneBase
from ha.pe.model.node import available
from ha.pe.model.resource import Select
from ha.pe.model.roles import Role
from ha.pe.model.table_order import merge_sorted

# Scores ------------------------------------------------------------------------------------------------------------


def member_on(resource: Resource, base: str, node: Node | None) -> Resource | None:
    """Return the part of `resource` cloned from the id `base`, or None. With `node`, it must be active there."""
    if base in (resource.id, resource.xml_id) and (node is None or node in resource.active):
        return resource
    for child in resource.children:
        found = member_on(child, base, node)
        if found is not None:
            return found
    return None


def _score_counts(resource: Resource, node: Node) -> bool:
    """Return True if the node's promotion score applies to this instance, and the instance is allowed on the node."""
    base = base_name(resource.id)
    top = resource.top
    applies = False
    if not resource.unique:
        active = next((a for child in top.children if (a := member_on(child, base, node)) is not None), None)
        known = any(
            (member := member_on(child, base, None)) is not None and node.id in member.probed for child in top.children
        )
        applies = active is resource or (active is None and known)
    if not applies:
        nothing_known = not resource.active and not resource.probed
        applies = nothing_known or node.id in resource.probed or node in resource.active
    entry = resource.allowed.get(node.id)
    return applies and entry is not None and entry.score >= 0


def promotion_attribute(name: str) -> str:
    return f"master-{name}"


def _attribute(resource: Resource, node: Node, name: str) -> str | None:
    target = resource.meta.get("container-attribute-target")
    return node_attribute(node, promotion_attribute(name), target, assigned=not resource.unassigned)


def promotion_score(resource: Resource, node: Node) -> tuple[int, bool]:
    """Return the resource's promotion score on the node, and True if none is set. A group sums its members' scores."""
    if resource.children:
        total, is_default = 0, True
        for child in resource.children:
            score, child_default = promotion_score(child, node)
            total += score
            is_default = is_default and child_default
        return total, is_default
    if not _score_counts(resource, node):
        return 0, True
    text = _attribute(resource, node, resource.history_id or resource.id)
    if text is None and not resource.unique:
        base = base_name(resource.id)
        if base != resource.id:
            text = _attribute(resource, node, base)
    if text is None:
        return 0, True
    return scores.parse_or(text), False


def _own_score(server: Resource, node: Node) -> int | None:
    score, is_absent = promotion_score(server, node)
    return None if is_absent else score


def database_obstacle(instance: Resource, node: Node) -> databases.Obstacle | None:
    """Return why an assigned instance of a database may not be promoted. None for its primary and for other agents."""
    server = databases.server_of(instance)
    if server is None or not server.managed or databases.is_primary_on(server, node):
        return None
    return databases.obstacle_to_promotion(server, node, _own_score(server, node))


def _is_sound_primary(instance: Resource, node: Node) -> bool:
    server = databases.server_of(instance)
    if server is None or not databases.is_primary_on(server, node):
        return False
    return databases.permits_promotion(_own_score(server, node))


def add_promotion_scores(clone: CloneBase) -> None:
    """Add each positive promotion score to the instances' node scores, so that they prefer nodes that have one."""
    if clone.promotion_scores_added:
        return
    clone.promotion_scores_added = True
    for instance in clone.children:
        for entry in instance.allowed.values():
            if not available(entry):
                continue
            score, _ = promotion_score(instance, entry.node)
            if score > 0:
                entry.score = scores.add(entry.score, score)
                clone.cluster.reporter.score(instance, entry.node, score, entry.score, "promotion score")
            instance.priority = max(instance.priority, score)


# Roles -------------------------------------------------------------------------------------------------------------


def assign_roles(clone: CloneBase) -> None:
    """Set the next role of each instance, after the instances have been assigned to nodes."""
    for entry in clone.allowed.values():
        entry.count = 0
    for instance in clone.children:
        _set_priority(clone, instance)
    _sort_by_promotion(clone)
    promoted = 0
    for instance in clone.children:
        place = instance.location(assigned=True)
        node = None if place is None else place.node
        clone.cluster.reporter.promotion(instance, node, instance.promotion_priority)
        promoted += _set_role(clone, instance, promoted)


def _now_unpromoted(resource: Resource) -> None:
    if resource.orig_role is Role.STARTED:
        resource.orig_role = Role.UNPROMOTED
    for child in resource.children:
        _now_unpromoted(child)


def _set_priority(clone: CloneBase, instance: Resource) -> None:
    if instance.state(True) is Role.STARTED:
        _now_unpromoted(instance)
    place = instance.location(assigned=True)
    if place is None:
        return
    next_role = instance.state(False)
    if next_role in (Role.STARTED, Role.UNKNOWN):
        score, is_default = promotion_score(instance, place.node)
        instance.priority = -1 if is_default else score
        _report_score(instance, instance.priority, "no promotion score" if is_default else "promotion score")
        if obstacle := database_obstacle(instance, place.node):
            instance.priority = MINUS_INFINITY
            _report_score(instance, MINUS_INFINITY, obstacle.value)
    elif next_role in (Role.UNPROMOTED, Role.STOPPED):
        instance.priority = MINUS_INFINITY
        _report_score(instance, MINUS_INFINITY, f"role {next_role.text}")
    _apply_promoted_locations(instance, instance.locations, place)
    _apply_promoted_locations(instance, clone.locations, place)
    for colocation in this_with_colocations(instance):
        instance.colocate_as_dependent(colocation.primary, colocation)
    if MINUS_INFINITY < instance.priority < 0 and _is_sound_primary(instance, place.node):
        # Only a ban demotes a database's primary without a successor.
        cause = "it stays the primary until another server can take over"
        instance.cluster.reporter.promotion_term(instance, -instance.priority, 0, cause)
        instance.priority = 0
    instance.promotion_priority = instance.priority
    if next_role is Role.PROMOTED:
        instance.promotion_priority = INFINITY
        _report_score(instance, INFINITY, "role Promoted")


def _report_score(instance: Resource, score: int, cause: str) -> None:
    instance.cluster.reporter.promotion_term(instance, score, score, cause, True)


def _apply_promoted_locations(instance: Resource, locations: list[Location], place: Place) -> None:
    for location in reversed(locations):
        if location.role is not Role.PROMOTED:
            continue
        for candidate in reversed(location.candidates):
            if candidate.node is place.node:
                instance.priority = scores.add(instance.priority, candidate.score)
                instance.cluster.reporter.promotion_term(instance, candidate.score, instance.priority, location.id)
                break


def _sort_by_promotion(clone: CloneBase) -> None:
    if clone.promotion_done:
        return
    clone.promotion_done = True
    clone.updating_nodes = True
    for instance in clone.children:
        if instance.promotion_priority >= 0:
            entry = _entry_of(clone, instance)
            if entry is not None:
                entry.score = scores.add(instance.promotion_priority, entry.score)
                clone.cluster.reporter.score(
                    clone, entry.node, instance.promotion_priority, entry.score, "promotion score"
                )
    for colocation in with_this_colocations(clone):
        _apply_to_clone(clone, colocation)
    require_promotion_tickets(clone)
    for instance in clone.children:
        place = instance.location(assigned=True)
        if not instance.managed and instance.next_role is Role.PROMOTED:
            instance.promotion_priority = INFINITY
            _report_score(instance, INFINITY, "not managed")
        elif place is None:
            instance.promotion_priority = MINUS_INFINITY
            _report_score(instance, MINUS_INFINITY, "no place")
        elif instance.promotion_priority >= 0:
            # In an asymmetric cluster, an unmanaged instance may be on a node that the clone has no score for.
            entry = clone.allowed.get(place.node.id)
            if entry is not None:
                instance.promotion_priority = entry.score
                _report_score(instance, entry.score, "total for promotion")
    clone.children[:] = merge_sorted(clone.children, _compare)
    clone.updating_nodes = False


def _entry_of(clone: CloneBase, instance: Resource) -> Candidate | None:
    place = instance.location(assigned=True)
    return None if place is None else clone.allowed.get(place.node.id)


def _apply_to_clone(clone: CloneBase, colocation: Colocation) -> None:
    if colocation.primary_role is not Role.PROMOTED or not has_influence(colocation):
        return
    result = colocation.dependent.add_colocated_node_scores(
        clone,
        clone.allowed,
        colocation,
        scores.factor_of(colocation.score),
        Select.ACTIVE | Select.NONNEGATIVE,
    )
    assert result is not None
    report_change(clone, result, colocation.id)
    clone.allowed = result


def _failure_rank(instance: Resource) -> tuple[int, int]:
    place = instance.location(assigned=True)
    return (0, 0) if place is None else databases.failure_rank(instance, place.node)


def _compare(one: Resource, other: Resource) -> int:
    rank, other_rank = _failure_rank(one), _failure_rank(other)
    if rank != other_rank:
        return -1 if rank < other_rank else 1
    if one.promotion_priority != other.promotion_priority:
        return -1 if one.promotion_priority > other.promotion_priority else 1
    role, other_role = one.state(True), other.state(True)
    if role is not other_role:
        return -1 if role > other_role else 1
    return compare_instances(one, other)


def _place_to_promote(clone: CloneBase, resource: Resource) -> Candidate | None:
    """Return the clone's score table entry for the instance's node, or None if it cannot be promoted there."""
    for child in resource.children:
        if _place_to_promote(clone, child) is None:
            return None
    place = resource.location(assigned=True)
    if place is None:
        return None
    if not resource.managed:
        if resource.state(True) is not Role.PROMOTED:
            return None
    elif resource.priority < 0 or not available(place, False, True):
        return None
    entry = clone.allowed.get(place.node.id)
    if entry is not None and entry.count >= clone.promoted_node_max and resource.managed:
        return None
    return entry


def _set_role(clone: CloneBase, instance: Resource, promoted: int) -> int:
    """Set an instance's next role, given the number `promoted` so far. Return 1 if it is promoted, and otherwise 0."""
    entry: Candidate | None = None
    if instance.promotion_priority >= 0 and (promoted < clone.promoted_max or not clone.managed):
        entry = _place_to_promote(clone, instance)
    cluster = clone.cluster
    if (cluster.is_frozen or clone.id in cluster.roles_in_doubt) and instance.highest_frozen_role < Role.PROMOTED:
        entry = None
    if entry is None:
        _next_unpromoted(instance)
        return 0
    entry.count += 1
    _next_promoted(instance)
    return 1


def _next_unpromoted(resource: Resource) -> None:
    if resource.places(assigned=True):
        set_next_role(resource, Role.UNPROMOTED, "unpromoted instance")
    else:
        set_next_role(resource, Role.STOPPED, "stopped instance")
    for child in resource.children:
        _next_unpromoted(child)


def _next_promoted(resource: Resource) -> None:
    if resource.next_role is Role.UNKNOWN:
        set_next_role(resource, Role.PROMOTED, "promoted instance")
    for child in resource.children:
        _next_promoted(child)


# Dependents --------------------------------------------------------------------------------------------------------


def update_dependent_with_promotable(clone: CloneBase, dependent: Resource, colocation: Colocation) -> None:
    """Apply a colocation to an unassigned dependent, using the nodes where the clone will have the required role."""
    places: list[Place] = []
    for instance in clone.children:
        place = instance.location(assigned=True)
        if place is None or instance.state(False) is not colocation.primary_role:
            continue
        if colocation.score < INFINITY:
            value = place_value(place, colocation.node_attribute, clone)
            for entry in dependent.allowed.values():
                if same_value(value, place_value(entry, colocation.node_attribute, dependent)):
                    entry.score = scores.add(entry.score, colocation.score)
                    clone.cluster.reporter.score(dependent, entry.node, colocation.score, entry.score, colocation.id)
        places.insert(0, place)
    if colocation.score >= INFINITY and not (
        colocation.dependent_role is Role.PROMOTED and colocation.primary_role is Role.PROMOTED
    ):
        intersect_nodes(dependent, colocation, places, True)


def update_promotable_dependent(clone: CloneBase, dependent: Resource, colocation: Colocation) -> int:
    """Apply a colocation to an assigned instance's promotion priority, and return the change.

    The colocation's score is added if the clone has an instance in the required role on the same node. If it has none,
    a mandatory colocation forbids the promotion.
    """
    instance = find_compatible_instance(dependent, clone, colocation.primary_role, False, colocation.node_attribute)
    if instance is not None:
        dependent.priority = scores.add(dependent.priority, colocation.score)
        clone.cluster.reporter.promotion_term(dependent, colocation.score, dependent.priority, colocation.id)
        return colocation.score
    if colocation.score >= INFINITY:
        dependent.priority = MINUS_INFINITY
        clone.cluster.reporter.promotion_term(dependent, MINUS_INFINITY, MINUS_INFINITY, colocation.id)
        return MINUS_INFINITY
    return 0


# Actions -----------------------------------------------------------------------------------------------------------


def check_for_role_change(resource: Resource, demoting: bool, promoting: bool) -> tuple[bool, bool]:
    """Return the pair (demoting, promoting), with each set to True if the resource has such a required action."""
    if resource.children:
        for child in resource.children:
            demoting, promoting = check_for_role_change(child, demoting, promoting)
        return demoting, promoting
    for action in resource.actions:
        if not action.has(OPTIONAL):
            demoting = demoting or action.task == "demote"
            promoting = promoting or action.task == "promote"
    return demoting, promoting


RESTART_ORDER = (
    ("stopped", "start"),
    ("stopped", "promote"),
    ("demoted", "stop"),
    ("demoted", "start"),
    ("demoted", "promote"),
    ("running", "promote"),
    ("demote", "demoted"),
)
"""The (first, then) pairs that order the pseudo-actions of a promotable clone or bundle."""


def order_promotable_instances(clone: CloneBase) -> None:
    for first, then in RESTART_ORDER:
        order_tasks(clone, first, clone, then, ORDERED)
    previous: Resource | None = None
    for instance in clone.children:
        order_tasks(instance, "demote", instance, "promote", ORDERED)
        order_tasks(clone, "promote", instance, "promote", ORDERED)
        order_tasks(instance, "promote", clone, "promoted", ORDERED)
        if previous is not None and clone.ordered:
            order_tasks(previous, "promote", instance, "promote", ORDERED)
        order_tasks(clone, "demote", instance, "demote", THEN_IMPLIES_FIRST_GRAPHED)
        order_tasks(instance, "demote", clone, "demoted", FIRST_IMPLIES_THEN_GRAPHED)
        if previous is not None and clone.ordered:
            order_tasks(instance, "demote", previous, "demote", ORDERED)
        previous = instance

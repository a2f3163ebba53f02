# SPDX-License-Identifier: GPL-2.0-or-later
"""Computes the node scores that a resource passes on through a colocation, and caches their sums along chains.

Problem. In a chain of colocations, every resource adds the scores of all its direct and indirect dependents
(`core.placement.colocation_scores`), which takes quadratic time.

Rule. The sum for a resource and its dependents is cached (`model.score_sum`) until one of their score tables changes.
"""

from __future__ import annotations

from ha.cib.language import scores
from ha.cib.language.scores import INFINITY, MINUS_INFINITY
from ha.pe.core.constraints.colocation import UNAME, has_influence, with_this_colocations
from ha.pe.core.constraints.location import node_attribute
from ha.pe.model.cluster import Candidate, CandidateTable, Colocation, Place, Resource
from ha.pe.model.node import available, copy_table
from ha.pe.model.score_sum import BestScores, ScoreSum

# Attribute values that colocations use -- ---------------------------------------------------------------------------


def place_value(place: Place | None, attribute: str, resource: Resource | None) -> str | None:
    """Return the value of the node attribute that a colocation compares, read from a guest's host where that applies.

    As in Pacemaker, even #uname is None for a remote node whose status was never read.
    """
    if place is None:
        return None
    node = place.node
    target: str | None = None
    if resource is not None and (node.is_remote_kind or "container-attribute-target" in resource.meta):
        inside = node.is_remote_kind and node.is_bundle_node and resource.is_bundled
        if inside and resource.top is resource.outermost.bundled_resource:
            target = "host"
        else:
            target = resource.meta.get("container-attribute-target")
    if target is None:
        return node.attributes.get(attribute)
    return node_attribute(node, attribute, target, assigned=True)


def same_value(one: str | None, other: str | None) -> bool:
    if one is None or other is None:
        return one is other
    return one == other or one.lower() == other.lower()


def folded_value(place: Place, attribute: str, resource: Resource | None) -> str | None:
    """Return `place_value` in lower case. A colocation treats nodes with equal results as the same location."""
    value = place_value(place, attribute, resource)
    return None if value is None else value.lower()


# The scores of one resource ----------------------------------------------------------------------------------------


def has_own_preferences(colocation: Colocation, resource: Resource) -> bool:
    """Return True if `resource` is the dependent of a configured colocation, and a group member other than the first.

    Its group's location scores must then be added separately, as they are only in the first member's score table.
    """
    group = resource.parent
    return (
        resource is colocation.dependent
        and colocation.explicit
        and group is not None
        and group.is_group
        and resource is not group.children[0]
    )


def contributed_scores(colocation: Colocation, resource: Resource) -> BestScores:
    """Return the scores that `resource` contributes to the other resource of the colocation, by attribute value."""
    if not has_own_preferences(colocation, resource):
        return _best_scores(resource, colocation.node_attribute)
    assert resource.parent is not None
    original = resource.allowed
    resource.allowed = copy_table(original)
    resource.cluster.reporter.tentative(resource)
    for location in reversed(resource.parent.locations):
        resource.apply_location(location)
    best = _best_scores(resource, colocation.node_attribute)
    resource.allowed = original
    resource.cluster.reporter.settled(resource, False)
    return best


def _best_scores(resource: Resource, attribute: str) -> BestScores:
    best: BestScores = {}
    for entry in resource.allowed.values():
        if available(entry):
            value = folded_value(entry, attribute, resource)
            if entry.score > best.get(value, MINUS_INFINITY):
                best[value] = entry.score
    return best


# Sums over all dependents ----- -------------------------------------------------------------------------------------


def sum_with_dependents(colocation: Colocation, resource: Resource) -> ScoreSum[Resource] | None:
    """Return the cached sum of the scores of the resource and all its dependents.

    Return None if they cannot be summed in advance. The caller must then add each resource's scores in turn.
    """
    if colocation.node_attribute != UNAME or has_own_preferences(colocation, resource):
        return None
    if resource.score_sum is None:
        # Cache a failure too, because each attempt may visit all dependents.
        resource.score_sum = _add_up(resource) or False
    return resource.score_sum or None


def _add_up(resource: Resource) -> ScoreSum[Resource] | None:
    if not resource.unassigned or resource.updating_nodes or resource.outermost.has_instances:
        return None
    if resource.cluster.have_remote_nodes:
        # Remote nodes become available or unavailable during assignment, which would invalidate the sums.
        return None
    best = _best_scores(resource, UNAME)
    found: ScoreSum[Resource] = ScoreSum(best)
    followers = []
    resource.updating_nodes = True
    for colocation in with_this_colocations(resource):
        if has_influence(colocation):
            dependent = colocation.dependent
            follower = dependent.children[0] if dependent.is_group else dependent
            more = sum_with_dependents(colocation, follower) if colocation.score >= INFINITY else None
            if more is None:
                break
            found.add(more)
            followers.append(more)
    else:
        resource.updating_nodes = False
        for more in followers:
            more.parts_of.append(resource)
        return found
    resource.updating_nodes = False
    return None


def table_with_sum(table: CandidateTable, total: ScoreSum[Resource]) -> CandidateTable | None:
    """Return a copy of `table` with the summed scores added, or None if the order of the additions might matter."""
    if not total.can_add_to(entry.score for entry in table.values()):
        return None
    if not any(total.allows(_node_name(entry)) and available(entry, True) for entry in table.values()):
        return None
    result: CandidateTable = {}
    for id, entry in table.items():
        score = scores.add(entry.score, total.score_on(_node_name(entry)))
        result[id] = Candidate(entry.node, score, entry.discovery, entry.count)
    return result


def _node_name(entry: Candidate) -> str:
    return entry.node.attributes[UNAME].lower()


def invalidate_sums(resource: Resource) -> None:
    """Invalidate every cached sum that includes the resource's scores. Call this before changing its score table."""
    waiting = [resource]
    while waiting:
        changed = waiting.pop()
        if changed.score_sum:
            waiting.extend(changed.score_sum.parts_of)
            changed.score_sum = None

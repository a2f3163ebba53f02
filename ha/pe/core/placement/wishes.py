# SPDX-License-Identifier: GPL-2.0-or-later
"""What a resource wishes of the nodes, as others that share a place with it hear it; and the sum of all its followers'.

In a chain of colocations each resource hears all that follow it (`core.placement.colocation_scores`). While nothing of
the chain has a place yet, each would hear nearly the same, one after another; so the sum is kept (`model.wishes`).
"""

from __future__ import annotations

from ha.cib.language import scores
from ha.cib.language.scores import INFINITY, MINUS_INFINITY
from ha.pe.core.constraints.colocation import UNAME, has_influence, with_this_colocations
from ha.pe.core.constraints.location import node_attribute
from ha.pe.model.cluster import Candidate, CandidateTable, Colocation, Place, Resource
from ha.pe.model.node import available, copy_table
from ha.pe.model.wishes import Wishes, WishesOfAll

# The values by which places are compared ---------------------------------------------------------------------------


def place_value(place: Place | None, attribute: str, resource: Resource | None) -> str | None:
    """The value by which a colocation compares places: a node attribute, of the host where that is meant.

    None also for the name of a remote node whose status was never read, as in Pacemaker: its attributes, #uname among
    them, come with its status.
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
    """The value in lower case: places with equal ones are the same to a colocation."""
    value = place_value(place, attribute, resource)
    return None if value is None else value.lower()


# The wishes of one resource ----------------------------------------------------------------------------------------


def has_own_preferences(colocation: Colocation, resource: Resource) -> bool:
    """Whether a group's preferences, which are in its first member's table only, must be added for `resource`."""
    group = resource.parent
    return (
        resource is colocation.dependent
        and colocation.explicit
        and group is not None
        and group.is_group
        and resource is not group.children[0]
    )


def wishes_of(colocation: Colocation, resource: Resource) -> Wishes:
    """What the other end of a colocation hears of `resource`."""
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


def _best_scores(resource: Resource, attribute: str) -> Wishes:
    best: Wishes = {}
    for entry in resource.allowed.values():
        if available(entry):
            value = folded_value(entry, attribute, resource)
            if entry.score > best.get(value, MINUS_INFINITY):
                best[value] = entry.score
    return best


# The wishes of all that follow -------------------------------------------------------------------------------------


def sum_with_followers(colocation: Colocation, resource: Resource) -> WishesOfAll[Resource] | None:
    """What the other end of a colocation hears of a resource and all that follows it; None where it must ask each."""
    if colocation.node_attribute != UNAME or has_own_preferences(colocation, resource):
        return None
    if resource.wishes is None:
        # What could not be added up is not tried again: each attempt may look at all that follows.
        resource.wishes = _add_up(resource) or False
    return resource.wishes or None


def _add_up(resource: Resource) -> WishesOfAll[Resource] | None:
    if not resource.unassigned or resource.updating_nodes or resource.outermost.has_instances:
        return None
    if resource.cluster.have_remote_nodes:
        # Their nodes become usable, or cease to be, while places are given.
        return None
    best = _best_scores(resource, UNAME)
    found: WishesOfAll[Resource] = WishesOfAll(best)
    followers = []
    resource.updating_nodes = True
    for colocation in with_this_colocations(resource):
        if has_influence(colocation):
            dependent = colocation.dependent
            follower = dependent.children[0] if dependent.is_group else dependent
            more = sum_with_followers(colocation, follower) if colocation.score >= INFINITY else None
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


def table_with_sum(table: CandidateTable, total: WishesOfAll[Resource]) -> CandidateTable | None:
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


def forget_sums(resource: Resource) -> None:
    """Must be called before the table of a resource changes, once sums may have been made."""
    waiting = [resource]
    while waiting:
        changed = waiting.pop()
        if changed.wishes:
            waiting.extend(changed.wishes.parts_of)
            changed.wishes = None

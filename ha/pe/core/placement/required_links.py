# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides from which nodes the meta attribute requires-link bans resources. An extension.

Problem. A resource must leave a node without a carrier whatever its stickiness, which only a ban achieves. But a ban
stops the resource if it has nowhere else to go, and whether it has depends on all constraints and promotion scores.

Rule. The bans are tried on copies of the cluster, and compared with a run without them. They apply only if they bring
a resource to a carrier, and no resource loses an instance, a promoted role or a carrier by that.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

from ha.cib.language.required_links import REQUIRES_LINK, Link, State, link_in_words, target_of
from ha.cib.language.scores import INFINITY, MINUS_INFINITY
from ha.pe.core.configuration.operations import parameters
from ha.pe.core.constraints.colocation import has_influence, this_with_colocations
from ha.pe.core.constraints.location import new_location
from ha.pe.model.action import OPTIONAL, RUNNABLE
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.model.links import lacks_a_carrier, links_of
from ha.pe.model.roles import Role


class Ban(NamedTuple):
    """A location constraint with the score -INFINITY. It holds ids, so that it fits every copy of the cluster."""

    resource: str
    node: str
    role: Role
    cause: str


class _Need(NamedTuple):
    """The bans for one primitive, or for all instances of one."""

    bans: list[Ban]
    is_unmet: bool
    """Without bans, the resource would be on a node that it should avoid."""


def link_on(resource: Resource, node: Node) -> tuple[str, Link | None]:
    """Return the primitive's target on the node, or "" if it requires no link, and what the node reports about it."""
    value = resource.meta.get(REQUIRES_LINK)
    target = target_of(value, parameters(resource, node)) if value and not resource.outermost.is_bundle else ""
    return target, links_of(node).get(target)


def needs_link_now(part: Resource, node: Node) -> bool:
    """Return True if the primitive is serving on the node, so that leaving it would interrupt its clients."""
    return node in part.active and (part.orig_role is Role.PROMOTED or not part.top.promotable)


def stranded(cluster: Cluster) -> Iterator[tuple[Resource, Node, str]]:
    """Yield each primitive that a scheduled cluster leaves on a link that is down, with its node and the reason."""
    for part, node in _placed(cluster) if lacks_a_carrier(cluster) else ():
        target, link = link_on(part, node)
        if _serves(part) and link is not None and link.state.is_down:
            yield part, node, link_in_words(target, link)


def apply_bans(cluster: Cluster, bans: Iterable[Ban]) -> None:
    for ban in bans:
        resource, node = cluster.find(ban.resource), cluster.node_by_id(ban.node)
        assert resource is not None, ban
        new_location(ban.cause, resource, MINUS_INFINITY, None, node).role = ban.role


def link_bans(trial: Callable[[list[Ban]], Cluster]) -> list[Ban]:
    """Return the bans that apply. `trial` returns a copy of the cluster that was scheduled with the given bans.

    All are tried together, so the number of trials does not grow with the number of resources. If that harms a
    resource, its own bans are withdrawn, or else those of the resources that are colocated with it, or else all.
    """
    unbanned = trial([])
    needs, before = _needs(unbanned), _achieved(unbanned)
    while any(need.is_unmet for need in needs.values()):
        bans = list(dict.fromkeys(ban for need in needs.values() for ban in need.bans))
        after = _achieved(trial(bans))
        harmed = {name for name, _ in before - after}
        harmed |= {name for name, need in needs.items() if need.is_unmet and not (after - before)[name, "carrier"]}
        if not harmed:
            return bans
        for name in needs.keys() & harmed or needs.keys() & _colocated_with(unbanned, harmed) or set(needs):
            del needs[name]
    return []


def _achieved(cluster: Cluster) -> Counter[tuple[str, str]]:
    """Count for each primitive the instances that will run, that will be promoted, and that will serve on a carrier."""
    counts: Counter[tuple[str, str]] = Counter()
    for part, node in _placed(cluster):
        counts[part.xml_id, "running"] += 1
        counts[part.xml_id, "promoted"] += part.next_role is Role.PROMOTED
        counts[part.xml_id, "carrier"] += _serves(part) and bool(link_on(part, node)[0]) and not _avoids(part, node)
    return counts


def _placed(cluster: Cluster) -> Iterator[tuple[Resource, Node]]:
    """Yield each primitive that will run, with its node. One whose start or promotion is blocked is left out."""
    for part in _primitives(cluster.resources):
        actions = (action for task in ("start", "promote") for action in part.actions_by_task.get(task, ()))
        if part.assigned is not None and all(action.flags & (OPTIONAL | RUNNABLE) for action in actions):
            yield part, part.assigned.node


def _primitives(resources: list[Resource]) -> Iterator[Resource]:
    for resource in resources:
        if resource.is_primitive:
            yield resource
        yield from _primitives(resource.children)


def _serves(part: Resource) -> bool:
    """Return False for an unpromoted instance. In a promotable clone, only the promoted role needs the link."""
    return part.next_role is Role.PROMOTED or not part.top.promotable


def _avoids(part: Resource, node: Node) -> bool:
    link = link_on(part, node)[1]
    return link is not None and (link.state.is_down or (link.state is State.LOST and not needs_link_now(part, node)))


def _needs(cluster: Cluster) -> dict[str, _Need]:
    """Return the bans to try, by primitive. A resource that is well placed has some too, since another may move it."""
    instances: dict[str, list[tuple[Resource, Node]]] = {}
    for part, node in _placed(cluster):
        if _serves(part) and link_on(part, node)[0]:
            instances.setdefault(part.xml_id, []).append((part, node))
    return {name: _need_of(placed) for name, placed in instances.items()}


def _need_of(placed: list[tuple[Resource, Node]]) -> _Need:
    """Return the bans for the instances of one primitive. Only a node that reports a carrier is a better place."""
    first = placed[0][0]
    misplaced = [(part, node) for part, node in placed if _avoids(part, node)]
    kept = {node for part, node in placed if not _avoids(part, node)}
    is_running = any(needs_link_now(part, node) for part, node in misplaced)
    better = (State.UP,) if is_running else (State.UP, State.RETURNED)
    subjects = _subjects(first)
    bans: list[Ban] = []
    for node in first.cluster.nodes:
        target, link = link_on(first, node)
        is_worse = (link is None or link.state not in better) if misplaced else _avoids(first, node)
        if is_worse and node.online and not node.is_bundle_node and node not in kept:
            cause = f"{REQUIRES_LINK} of {first.xml_id}: {link_in_words(target, link)}"
            bans += [Ban(resource, node.id, role, cause) for resource, role in subjects]
    return _Need(bans, bool(misplaced))


def _subjects(part: Resource) -> list[tuple[str, Role]]:
    """Return the id and the role to ban for the primitive, and for each promoted role that it must run with.

    A ban passes along colocations by itself, but only lowers a promotion score, which stickiness can outweigh.
    """
    own = part.top if part.top.is_clone else part
    subjects = [(own.id, Role.PROMOTED if own.promotable else Role.UNKNOWN)]
    waiting, seen = [part], {part}
    while waiting:
        for each in this_with_colocations(waiting.pop()):
            if each.score < INFINITY or not has_influence(each) or each.primary in seen:
                continue
            seen.add(each.primary)
            if each.primary_role is Role.PROMOTED and each.node_attribute == "#uname":
                subjects.append((each.primary.top.id, Role.PROMOTED))
            if each.primary_role is Role.PROMOTED or not each.primary.has_instances:
                waiting += _primitives([each.primary])
    return subjects


def _colocated_with(cluster: Cluster, names: set[str]) -> set[str]:
    """Return the primitives that groups and colocations connect to these, directly or indirectly."""
    neighbours: dict[Resource, list[Resource]] = {}
    for each in cluster.colocations:
        neighbours.setdefault(each.primary.outermost, []).append(each.dependent.outermost)
        neighbours.setdefault(each.dependent.outermost, []).append(each.primary.outermost)
    found = {part.outermost for part in _primitives(cluster.resources) if part.xml_id in names}
    waiting = list(found)
    while waiting:
        more = set(neighbours.get(waiting.pop(), ())) - found
        found |= more
        waiting += more
    return {part.xml_id for part in _primitives(list(found))}

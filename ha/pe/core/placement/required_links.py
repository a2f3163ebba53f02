# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides from which nodes the meta attribute requires-link bans resources. An extension.

Problem. A resource must leave a node without a carrier whatever its stickiness, which only a ban achieves. But a ban
stops the resource if it has nowhere else to go, and whether it has depends on all constraints and promotion scores.

Rule. The bans are tried on copies of the cluster, and compared with a run without them. They apply only if no
resource loses an instance, a promoted role or a carrier by them.

An address requires its link by default. Nobody has then said that each node has that link, so the default differs from
a value that is set. It applies only once a node reports the link, and it does not count a missing interface: the
address may be routed, or another resource may create the interface.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

from ha.cib.language.required_links import REQUIRES_LINK, Link, State, default_value, link_in_words, target_of
from ha.cib.language.scores import INFINITY, MINUS_INFINITY
from ha.pe.core.configuration.operations import parameters
from ha.pe.core.constraints.colocation import has_influence, this_with_colocations
from ha.pe.core.constraints.location import new_location
from ha.pe.model.action import OPTIONAL, RUNNABLE
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.model.links import has_unsteady_link, links_of
from ha.pe.model.node import available
from ha.pe.model.parts import primitives
from ha.pe.model.roles import Role


class Ban(NamedTuple):
    """A location constraint with the score -INFINITY. It holds ids, so that it fits every copy of the cluster."""

    resource: str
    node: str
    role: Role
    cause: str


class _Attempt(NamedTuple):
    """Bans to try for one primitive, or for all instances of one."""

    bans: list[Ban]
    is_needed: bool = False
    """Without bans, the resource would be on a node that it should avoid."""
    must_gain: bool = False
    """The bans are of no use unless they bring an instance to a carrier."""


def link_value(resource: Resource) -> str:
    """Return the primitive's value of requires-link, which may be the default, or "" if it has none."""
    if resource.outermost.is_bundle:
        return ""
    return resource.meta.get(REQUIRES_LINK) or default_value(resource.agent[0])


def target_on(resource: Resource, node: Node) -> str:
    """Return the primitive's target on the node, or "" if it requires no link."""
    value = link_value(resource)
    if not value:
        return ""
    if resource.meta.get(REQUIRES_LINK):
        return target_of(value, parameters(resource, node))
    reports = [links for each in resource.cluster.nodes if (links := links_of(each))]
    target = target_of(value, parameters(resource, node)) if reports else ""
    return target if any(target in links for links in reports) else ""


def link_on(resource: Resource, node: Node) -> tuple[str, Link | None]:
    """Return the primitive's target on the node, and the node's report about it, if there is one that counts."""
    target = target_on(resource, node)
    link = links_of(node).get(target)
    if link is not None and link.state is State.MISSING and not resource.meta.get(REQUIRES_LINK):
        return target, None
    return target, link


def has_steady_link(part: Resource, node: Node) -> bool:
    link = link_on(part, node)[1]
    return link is not None and link.state is State.UP


def needs_link_now(part: Resource, node: Node) -> bool:
    """Return True if the primitive is serving on the node, so that leaving it would interrupt its clients."""
    return node in part.active and (part.orig_role is Role.PROMOTED or not part.top.promotable)


def stranded(cluster: Cluster) -> Iterator[tuple[Resource, Node, str]]:
    """Yield each primitive that a scheduled cluster leaves on a link that is down, with its node and the reason."""
    for part, node in _placed(cluster) if has_unsteady_link(cluster) else ():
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
    attempts, before = _attempts(unbanned), _achieved(unbanned)
    while True:
        current = {name: left[0] for name, left in attempts.items() if left}
        if not any(each.is_needed for each in current.values()):
            return []
        bans = list(dict.fromkeys(ban for each in current.values() for ban in each.bans))
        after = _achieved(trial(bans))
        gained, harmed = after - before, {name for name, _ in before - after}
        harmed |= {name for name, each in current.items() if each.must_gain and not gained[name, "carrier"]}
        if not harmed:
            return bans
        tried = set(current)
        for name in (harmed & tried) or (colocated_with(unbanned, harmed) & tried) or tried:
            del attempts[name][0]


def _achieved(cluster: Cluster) -> Counter[tuple[str, str]]:
    """Count for each primitive the instances that will run, that will be promoted, and that will serve on a carrier."""
    counts: Counter[tuple[str, str]] = Counter()
    for part, node in _placed(cluster):
        counts[part.xml_id, "running"] += 1
        counts[part.xml_id, "promoted"] += part.next_role is Role.PROMOTED
        target, link = link_on(part, node)
        if target and _serves(part) and not _is_bad(link, is_home=needs_link_now(part, node)):
            counts[part.xml_id, "carrier"] += 1
    return counts


def _placed(cluster: Cluster) -> Iterator[tuple[Resource, Node]]:
    """Yield each primitive that will run, with its node. One whose start or promotion is blocked is left out."""
    for part in primitives(cluster.resources):
        actions = (action for task in ("start", "promote") for action in part.actions_by_task.get(task, ()))
        if part.assigned is not None and all(action.flags & (OPTIONAL | RUNNABLE) for action in actions):
            yield part, part.assigned.node


def _serves(part: Resource) -> bool:
    """Return False for an unpromoted instance. In a promotable clone, only the promoted role needs the link."""
    return part.next_role is Role.PROMOTED or not part.top.promotable


def _is_bad(link: Link | None, *, is_home: bool) -> bool:
    """Return True for a link to avoid. On its home, where it serves now, a resource waits out a short loss."""
    return link is not None and (link.state.is_down or (link.state is State.LOST and not is_home))


def _attempts(cluster: Cluster) -> dict[str, list[_Attempt]]:
    """Return the attempts for each primitive that requires a link, in the order in which to try them."""
    homes: dict[str, set[Node]] = {}
    for part in primitives(cluster.resources):
        homes.setdefault(part.xml_id, set()).update(node for node in part.active if needs_link_now(part, node))
    parts: dict[str, Resource] = {}
    chosen: dict[str, set[Node]] = {}
    for part, node in _placed(cluster):
        if _serves(part) and link_on(part, node)[0]:
            parts[part.xml_id] = part
            chosen.setdefault(part.xml_id, set()).add(node)
    return {name: _attempts_of(part, homes[name], chosen[name]) for name, part in parts.items()}


def _attempts_of(part: Resource, homes: set[Node], chosen: set[Node]) -> list[_Attempt]:
    """Return the attempts for a primitive that serves on `homes`, and that would go to `chosen` without bans.

    A resource that is well placed gets bans too, since another may take it along. Any other first seeks a node that
    reports a carrier. Failing that, it is at least kept from leaving its home for a node without one. A preference does
    not take it from a good home to a carrier that has only just returned, because that link may be flapping.
    """
    links = {node: link_on(part, node) for node in part.cluster.nodes if node.online and not node.is_bundle_node}
    bad = [node for node, (_, link) in links.items() if _is_bad(link, is_home=node in homes)]
    subjects = _subjects(part)

    def bans_on(nodes: list[Node]) -> list[Ban]:
        causes = {node: f"{REQUIRES_LINK} of {part.xml_id}: {link_in_words(*links[node])}" for node in nodes}
        return [Ban(resource, node.id, role, causes[node]) for node in nodes for resource, role in subjects]

    if chosen.isdisjoint(bad):
        returned = [node for node, (_, link) in links.items() if link is not None and link.state is State.RETURNED]
        early = [node for node in returned if node not in homes]
        if chosen.isdisjoint(early) or not any(available(node) and node not in bad for node in homes):
            return [_Attempt(bans_on(bad))]
        return [_Attempt(bans_on(bad + early), True), _Attempt(bans_on(bad))]
    can_stay = any(available(node) for node in homes)
    better = (State.UP,) if can_stay else (State.UP, State.RETURNED)
    doubtful = [
        node
        for node, (_, link) in links.items()
        if node not in {*bad, *homes, *chosen} and (link is None or link.state not in better)
    ]
    seeking = _Attempt(bans_on(bad + doubtful), True, True)
    if not can_stay or chosen <= homes:
        return [seeking]
    return [seeking, _Attempt(bans_on([node for node in bad if node not in homes]), True)]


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
                waiting += primitives([each.primary])
    return subjects


def colocated_with(cluster: Cluster, names: set[str]) -> set[str]:
    """Return the primitives that groups and colocations connect to these, directly or indirectly."""
    neighbours: dict[Resource, list[Resource]] = {}
    for each in cluster.colocations:
        neighbours.setdefault(each.primary.outermost, []).append(each.dependent.outermost)
        neighbours.setdefault(each.dependent.outermost, []).append(each.primary.outermost)
    found = {part.outermost for part in primitives(cluster.resources) if part.xml_id in names}
    waiting = list(found)
    while waiting:
        more = set(neighbours.get(waiting.pop(), ())) - found
        found |= more
        waiting += more
    return {part.xml_id for part in primitives(list(found))}

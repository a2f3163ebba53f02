# SPDX-License-Identifier: GPL-2.0-or-later
"""Where instances are promoted, and which others could take over.

Problem. A replica runs long before it has caught up. The next node might then take the only current copy along.

Rule. After a node's return, each promotable resource must have as many usable instances as before. An instance is
usable if it is promoted, or has a positive promotion score and no ban on that role, such as DRBD's handler sets. The
score must reach half of its former value, because DRBD's agent sets a small one during a resync, and other agents
subtract the lag. Nodes are not compared: a database may have chosen another synchronous replica in the meantime.

A roll may also begin during a resync, when there is no former value to compare with. A database's replica has its data
to itself, but a target of DRBD's resync fails without its peer. So DRBD's only current copy must not leave.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from ha.cib.language.node_names import node_key
from ha.cib.language.scores import INFINITY, MINUS_INFINITY, parse_or
from ha.pe.core.configuration.operations import parameters
from ha.pe.core.constraints.section import read_constraints
from ha.pe.core.instances.promotion import promotion_score
from ha.pe.core.reading import read
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.model.roles import Role
from ha.pe.view import disabled, is_there, primitives

DRBD = ("drbd", "ocf", "linbit")
DRBD_SCORES = "5 10 1000 10000"
"""The default of that agent's adjust_master_score. The first two are for a node whose own disk is not up to date."""


class Instance(NamedTuple):
    """A running instance of a promotable resource."""

    resource: str
    node: str
    """The node whose reboot stops it. For an instance in a guest or a container, that is the host."""
    is_promoted: bool
    score: int
    """INFINITY if it is promoted, and 0 if it cannot be promoted."""
    is_stale: bool = False
    """It is DRBD without current data of its own. It may be promoted all the same, and then reads from a peer."""


def promotable_instances(cluster: Cluster) -> list[Instance]:
    """Return the instances of all enabled promotable resources."""
    if not any(each.top.promotable for each in primitives(cluster.resources)):
        return []
    cluster = with_constraints(cluster)
    found = []
    for clone in dict.fromkeys(each.top for each in primitives(cluster.resources) if each.top.promotable):
        for instance in (each for each in clone.children if not each.removed and not disabled(each)):
            parts = list(primitives([instance]))
            is_promoted = any(each.orig_role is Role.PROMOTED for each in parts)
            for node in filter(is_there, dict.fromkeys(node for each in parts for node in each.active)):
                score = INFINITY if is_promoted else _replica_score(clone, instance, node)
                is_stale = any(_is_stale(each, node) for each in parts if each.agent == DRBD)
                found.append(Instance(instance.xml_id, _host(node), is_promoted, score, is_stale))
    return found


def with_constraints(cluster: Cluster) -> Cluster:
    """Return a new view of the same CIB, in which the constraints are read too."""
    cluster = read(cluster.document.root, cluster.now, histories=cluster.histories)
    read_constraints(cluster)
    return cluster


def is_kept_from_promotion(clone: Resource, instance: Resource, node: Node) -> bool:
    """Return True if a constraint bans the promoted role from the node. The cluster must be `with_constraints`."""
    owners = (clone.outermost, clone, instance)
    places = (
        place for owner in owners for each in owner.locations if each.role is Role.PROMOTED for place in each.candidates
    )
    return any(place.score <= MINUS_INFINITY and _host(place.node) == _host(node) for place in places)


def _replica_score(clone: Resource, instance: Resource, node: Node) -> int:
    is_banned = is_kept_from_promotion(clone, instance, node)
    return 0 if is_banned or instance.failed else max(0, promotion_score(instance, node)[0])


def _is_stale(drbd: Resource, node: Node) -> bool:
    levels = (parameters(drbd, None).get("adjust_master_score", "").split() or DRBD_SCORES.split())[:2]
    return promotion_score(drbd, node)[0] <= max(map(parse_or, levels))


def _host(node: Node) -> str:
    launcher = node.remote.launcher if node.remote is not None else None
    return node_key(next((each.name for each in launcher.active), node.name) if launcher else node.name)


def usable_scores(instances: Sequence[Instance]) -> dict[str, tuple[int, ...]]:
    """Return the scores of each resource's usable instances, the highest first."""
    found: dict[str, tuple[int, ...]] = {}
    for each in sorted(instances, key=lambda each: -each.score):
        if each.score > 0:
            found[each.resource] = (*found.get(each.resource, ()), each.score)
    return found


def lagging(before: Mapping[str, Sequence[int]], instances: Sequence[Instance]) -> list[str]:
    """Return the resources that have not regained the `usable_scores` of before.

    Only running instances count. The status reports one that does not run, and no wait would bring it back.
    """
    found = []
    for resource, scores in before.items():
        now = sorted((each.score for each in instances if each.resource == resource), reverse=True)
        if any(2 * score < former for score, former in zip(now, scores, strict=False)):
            found.append(resource)
    return found


def only_current_copies(instances: Sequence[Instance], node: str) -> list[str]:
    """Return the resources that have stale instances, and current data only on this node."""
    resources = dict.fromkeys(each.resource for each in instances if each.is_stale)
    current = [each for each in instances if not each.is_stale]
    return [name for name in resources if {each.node for each in current if each.resource == name} == {node}]


def last_replica_warnings(instances: Sequence[Instance], node: str) -> Iterator[str]:
    """Yield a sentence for each resource whose only usable replica is on this node."""
    for resource in dict.fromkeys(each.resource for each in instances if each.is_promoted):
        replicas = (each for each in instances if each.resource == resource and not each.is_promoted)
        if {each.node for each in replicas if each.score > 0} == {node}:
            yield (
                f"the only replica of {resource} that can be promoted is on {node}. Until a replica is ready again, "
                f"{resource} cannot fail over, and writes wait if they need a replica's confirmation"
            )

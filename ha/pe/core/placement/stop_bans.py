# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps a resource off the nodes that its failed stops have got fenced, until a cleanup. An extension.

Problem. Such a ban must outweigh every preference, but it must not keep a service down that has no other node. Whether
it has one depends on all constraints.

Rule. The bans are first tried on a copy of the cluster. A resource that gets no node there is scheduled without its
bans. That is its last try, because the DC lets a further failed stop block (`ha.crm.core.dc.failed_stops`). A resource
that runs well on a banned node stays there.
"""

from __future__ import annotations

from collections.abc import Container, Iterator

from ha.cib.language.scores import MINUS_INFINITY
from ha.pe.core.placement.node_scores import add_node_score
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.model.node import available
from ha.pe.model.parts import primitives

CAUSE = "stop ban"


def banned_primitives(cluster: Cluster) -> dict[str, list[Resource]]:
    """Return the instances of each primitive that has a stop ban on any node, by its id in the configuration."""
    names = {name for node in cluster.nodes for name in node.stop_bans}
    found: dict[str, list[Resource]] = {}
    for part in primitives(cluster.resources) if names else ():
        if part.xml_id in names:
            found.setdefault(part.xml_id, []).append(part)
    return found


def has_stop_bans(cluster: Cluster) -> bool:
    """Return True if a ban keeps a resource off a node that it could otherwise use."""
    return any(available(node) for _, node in _bans(cluster))


def left_without_node(trial: Cluster) -> frozenset[str]:
    """Return the banned primitives of which no instance is assigned, in a cluster that was scheduled with all bans."""
    banned = banned_primitives(trial)
    return frozenset(name for name, parts in banned.items() if all(part.assigned is None for part in parts))


def apply_stop_bans(cluster: Cluster, last_tries: Container[str]) -> None:
    """Apply the bans, except those of the primitives that get their last try."""
    for parts in banned_primitives(cluster).values():
        cluster.unsettled[parts[0].outermost.id] = None  # the loss or return of any node may decide on a last try
    for part, node in _bans(cluster):
        if part.xml_id not in last_tries or node.stop_bans[part.xml_id].is_final:
            add_node_score(part.top if part.top.is_clone else part, node, MINUS_INFINITY, CAUSE)


def _bans(cluster: Cluster) -> Iterator[tuple[Resource, Node]]:
    for name, parts in banned_primitives(cluster).items():
        serving = {node for part in parts if not part.failed for node in part.active}
        yield from ((parts[0], node) for node in cluster.nodes if name in node.stop_bans and node not in serving)

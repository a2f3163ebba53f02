# SPDX-License-Identifier: GPL-2.0-or-later
"""Restricts a run to what the survivor of two nodes may do before its peer is fenced. An extension.

Problem. The lost peer may still run its resources. Planning to recover them would stop healthy resources here that
depend on them or conflict with them, although the recovery cannot follow.

Rule. The peer and its resources stay as they were last seen, as if the peer were in maintenance. A resource that is not
active starts only if the survivor has held it (`ha.cib.language.survivor`).
"""

from __future__ import annotations

from ha.cib.language.scores import INFINITY
from ha.pe.core.placement.node_scores import add_node_score, ban_everywhere
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.model.roles import Role

NOT_HELD = "the lost peer may run it, and is not fenced yet"


def restrict_to_survivor(cluster: Cluster) -> None:
    """Apply the rule to a freshly read cluster. Reading leaves the peer unclean, because status displays show that."""
    for node in cluster.nodes:
        if not node.is_remote_kind and node.unclean and not node.online:
            _leave_alone(node)
    for resource in cluster.resources:
        _ban_unless_held(resource)


def _leave_alone(node: Node) -> None:
    """Treat a node like one whose takeover grace is running, and likewise the remote nodes that it is connected to."""
    node.online = node.awaited = node.is_unreachable = node.maintenance = True
    node.unclean = node.remote_reset = node.shutdown = node.probes_allowed = False
    for resource in node.running:
        resource.managed, resource.maintenance = False, True
        add_node_score(resource, node, INFINITY, "last seen on the lost peer")
        remote = resource.cluster.node(resource.id) if resource.is_remote_connection else None
        if remote is not None and not remote.awaited:
            _leave_alone(remote)


def _ban_unless_held(resource: Resource) -> None:
    for child in resource.children:
        _ban_unless_held(child)
    if resource.is_primitive and not resource.active and resource.held_role is Role.STOPPED:
        ban_everywhere(resource, NOT_HELD)

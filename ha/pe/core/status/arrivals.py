# SPDX-License-Identifier: GPL-2.0-or-later
"""Nodes that expect a resource by live migration: it may be there, although it was not when they last looked (P1).

Ours, not Pacemaker's, which infers this from the source's history and two nodes' clocks. The crmd's side, and the whole
argument, is `ha.crm.core.migrations`.
"""

from __future__ import annotations

from ha.cib.language.node_names import is_same_node
from ha.pe.core.status.failcounts import lrm_entries
from ha.pe.model.cluster import Node, Resource
from ha.pe.model.history import Recorded


def read_arrival(resource: Resource, node: Node, last: Recorded) -> bool:
    """Whether the resource has to be stopped there without a look. Else it is probed for, once it cannot come any more.

    `last` is the probe or stop that has left the node expecting it.
    """
    cluster = resource.cluster
    cluster.unsettled[resource.outermost.id] = None
    has_to_go = resource.top.removed or cluster.stops_everything  # a surplus instance stands for the one that comes
    if _is_on_its_way(resource, node, last.owner):
        return has_to_go and last.task != "stop"
    if not has_to_go:
        cluster.arrivals.append((resource, node))
    return has_to_go


def _is_on_its_way(resource: Resource, target: Node, history_id: str) -> bool:
    return any(
        (entry.get("operation"), entry.get("op-status")) == ("migrate_to", "-1")
        and is_same_node(entry.get("migrate_target"), target.name)
        for source in resource.cluster.nodes
        for entry in lrm_entries(resource, source.name, history_id)
    )

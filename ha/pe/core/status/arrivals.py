# SPDX-License-Identifier: GPL-2.0-or-later
"""Handles the target of a live migration, where the resource may be active although its last probe found it stopped.

An extension that protects the single instance guarantee. The crmd marks the target's history before the migration
begins. Pacemaker instead infers this from the source's history, by comparing the clocks of the two nodes.
"""

from __future__ import annotations

from ha.cib.language.node_names import is_same_node
from ha.pe.core.status.failcounts import lrm_entries
from ha.pe.model.cluster import Node, Resource
from ha.pe.model.history import Recorded


def read_arrival(resource: Resource, node: Node, last: Recorded) -> bool:
    """Return True if the resource must be stopped on this migration target without being probed first.

    Otherwise a probe is requested, once no migration to the node is pending any more. `last` is the probe or stop that
    marks the node as expecting the resource.
    """
    cluster = resource.cluster
    cluster.unsettled[resource.outermost.id] = None
    must_stop = resource.top.removed or cluster.stops_everything  # a surplus instance stands in for the arrival
    if _is_migration_pending(resource, node, last.owner):
        return must_stop and last.task != "stop"
    if not must_stop:
        cluster.arrivals.append((resource, node))
    return must_stop


def _is_migration_pending(resource: Resource, target: Node, history_id: str) -> bool:
    return any(
        (entry.get("operation"), entry.get("op-status")) == ("migrate_to", "-1")
        and is_same_node(entry.get("migrate_target"), target.name)
        for source in resource.cluster.nodes
        for entry in lrm_entries(resource, source.name, history_id)
    )

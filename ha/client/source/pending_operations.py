# SPDX-License-Identifier: GPL-2.0-or-later
"""Hides the running operations that have record-pending=false from Pacemaker's tools.

The DC records some operations whatever that attribute says, because the single instance guarantee needs their entries.
"""

from __future__ import annotations

import copy

from ha.cib.language.element import Element
from ha.cib.language.history import UNDER_WAY, records_pending
from ha.client.source.operation_history import resource_entries, states_online
from ha.pe.core.configuration.operations import find_operation, operation_meta
from ha.pe.core.reading import read
from ha.pe.model.cluster import Cluster, Node
from ha.pe.view import primitives

_RECORDED = f"lrm_rsc_op[@crm-debug-origin='{UNDER_WAY}']"


def without_hidden_operations(cluster: Cluster) -> Cluster:
    """Return the cluster without those entries, for display only. An unreachable node keeps them as a warning."""
    root = cluster.document.root
    if not any(resource.in_flight for resource in primitives(cluster.resources)):
        return cluster
    paths = [
        root.getroottree().getelementpath(entry)
        for node, state in states_online(cluster)
        if not node.is_unreachable
        for history in resource_entries(state)
        for entry in history.iterfind(_RECORDED)
        if _is_hidden(cluster, node, history.get("id", ""), entry)
    ]
    if not paths:
        return cluster
    root = copy.deepcopy(root)
    for entry in [found for path in paths for found in root.findall(path)]:
        history = entry.getparent()
        assert history is not None
        history.remove(entry)
    return read(root, cluster.now)


def _is_hidden(cluster: Cluster, node: Node, resource_id: str, entry: Element) -> bool:
    resource, task = cluster.find(resource_id) or cluster.find(f"{resource_id}:0"), entry.get("operation", "")
    if resource is None:
        return False
    meta = operation_meta(resource, node, task, 0, find_operation(resource, task, 0))
    return not records_pending(meta.get("record-pending"))

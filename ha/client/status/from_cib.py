# SPDX-License-Identifier: GPL-2.0-or-later
"""The status as far as the CIB shows it."""

from __future__ import annotations

from collections.abc import Mapping

from ha.client.problems import distinct
from ha.client.status.cluster import awaited_peer, cluster_problems
from ha.client.status.corosync import Corosync, membership_problems
from ha.client.status.model import Status
from ha.client.status.nodes import node_problems, node_statuses
from ha.client.status.remote_nodes import bundle_statuses
from ha.client.status.resources import resource_problems, resource_statuses
from ha.client.status.roll import roll_problems
from ha.client.status.shutdowns import shutdown_problems
from ha.client.status.survivor import unfenced_peer
from ha.client.status.tickets import ticket_problems
from ha.crm.msg import State
from ha.pe.model.cluster import Cluster
from ha.stonith.msg import FenceEvent


def status_of(
    cluster: Cluster, fences: Mapping[str, FenceEvent] | None = None, corosync: Corosync | None = None,
    *, has_tie_breaker: bool = False, dc: State | None = None, missing_proof: Mapping[str, str] | None = None,
    node: str = "",
) -> Status:  # fmt: skip
    """Return the status of a cluster that `ha.pe.view.view_of` has read.

    `fences` has the last confirmed fencing of each offline node. `corosync` is None on the built-in cluster layer.
    `dc` is the DC's answer, if there is one, and `missing_proof` that of stonithd. `node` is the observing node.
    Causes are listed before their consequences.
    """
    nodes, resources = node_statuses(cluster), resource_statuses(cluster)
    peer = unfenced_peer(cluster, resources, dc)
    problems = (
        *(membership_problems(node, corosync) if corosync else ()),
        *cluster_problems(cluster, corosync, has_tie_breaker=has_tie_breaker, peer=peer, missing_proof=missing_proof),
        *roll_problems(cluster),
        *ticket_problems(cluster),
        *node_problems(cluster, fences or {}, skip=awaited_peer(cluster), unfenced=peer.node if peer else ""),
        *shutdown_problems(cluster),
        *resource_problems(cluster, resources),
    )
    return Status(
        cluster=cluster.options.cluster_name,
        quorum=cluster.quorate,
        dc=cluster.dc.name if cluster.dc else None,
        nodes=nodes,
        resources=resources,
        problems=tuple(distinct(problems)),
        cluster_layer="heartbeat" if corosync is None else "corosync",
        bundles=tuple(bundle_statuses(cluster)),
        unfenced_peer=peer,
    )

# SPDX-License-Identifier: GPL-2.0-or-later
"""Suggests how one of two nodes with a tie-breaker or quorum device can start without an operator."""

from __future__ import annotations

from ha.cib.language.options import ClusterOptions
from ha.client.check.two_nodes import cluster_nodes, is_pair_with_arbiter
from ha.client.fence_state.prediction import Fencer
from ha.client.problems import Problem, warning
from ha.pe.model.cluster import Cluster
from ha.root import Root
from ha.stonith.model.configuration import ConfigurationError

OPTION = ClusterOptions.fence_absent_peer


def start_suggestions(root: Root, cluster: Cluster) -> list[Problem]:
    """Return the suggestion, if it applies. An explicit "false" shows that the operator wants the node to wait."""
    is_declined = cluster.options.given(OPTION) is not None and not cluster.options.fence_absent_peer
    must_wait = cluster.fencing_enabled and cluster.no_quorum_policy != "ignore"
    if is_declined or not must_wait or not is_pair_with_arbiter(root, cluster):
        return []
    try:
        fencer = Fencer(cluster.document.root, cluster.now)
        devices = [fencer.devices_for(node) for node in cluster_nodes(cluster)]
    except ConfigurationError:  # the configuration check reports the invalid device
        return []
    text = "a node that starts alone runs nothing until its peer joins, is fenced or is confirmed, even if it ran last"
    command = f"ha option set {OPTION.name}=true"
    if not all(devices):
        remedy = f"to start unattended, a watchdog is not enough: add a fence device for each node, and run: {command}"
    elif cluster.options.fence_absent_peer or all(any(each.detects_power_off for each in some) for some in devices):
        return []
    else:
        remedy = f"to start unattended, let it fence its peer: {command}"
    return [warning("no-unattended-start", (), text, remedy)]

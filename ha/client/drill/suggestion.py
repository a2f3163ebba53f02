# SPDX-License-Identifier: GPL-2.0-or-later
"""Suggests the regular drill in a cluster that has never set its option."""

from __future__ import annotations

from ha.cib.language.options import ClusterOptions
from ha.client.problems import Problem, warning
from ha.pe.model.cluster import Cluster

OPTION = ClusterOptions.resource_drill_interval_ms.name


def drill_suggestions(cluster: Cluster) -> list[Problem]:
    """Return the suggestion, if it applies. The value 0 shows that the operator does not want the drill."""
    if sum(not node.is_remote_kind for node in cluster.nodes) < 2:
        return []
    if any(each.get("name") == OPTION for each in cluster.document.root.iterfind("configuration/crm_config/*/nvpair")):
        return []
    text = f"{OPTION} is not set, so nothing checks whether the standby nodes could run the resources"
    return [warning("no-resource-drill", (), text, f"ha option set {OPTION}=1h")]

# SPDX-License-Identifier: GPL-2.0-or-later
"""Suggests the regular drill in a cluster that has never set its option."""

from __future__ import annotations

from ha.cib.language.options import ClusterOptions
from ha.client.drill.running import current_view
from ha.client.errors import ClientError
from ha.client.problems import Problem, warning
from ha.rmd.io.mode import haresources_mode
from ha.root import Root

OPTION = ClusterOptions.resource_drill_interval_ms.name


def suggestions(root: Root) -> list[Problem]:
    """Return the suggestion, if it applies. The value 0 shows that the operator does not want the drill."""
    try:
        cluster = None if haresources_mode(root) else current_view(root)
    except ClientError:  # the configuration check reports why the CIB cannot be read
        return []
    if cluster is None or sum(not node.is_remote_kind for node in cluster.nodes) < 2:
        return []
    if any(each.get("name") == OPTION for each in cluster.document.root.iterfind("configuration/crm_config/*/nvpair")):
        return []
    text = f"{OPTION} is not set, so nothing checks whether the standby nodes could run the resources"
    return [warning("no-resource-drill", (), text, f"ha option set {OPTION}=1h")]

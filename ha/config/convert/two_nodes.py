# SPDX-License-Identifier: GPL-2.0-or-later
"""Clusters of two nodes without fencing.

Heartbeat gave the survivor of two nodes quorum, and so does corosync with `two_node`. Here the survivor has quorum only
after fencing or with a tie-breaker. Without either it keeps its own resources, and only no-quorum-policy=ignore lets it
take over those of its peer as it did before.
"""

from __future__ import annotations

from lxml import etree

from ha.cib.language.node_names import node_key
from ha.cib.language.option_sets import cluster_options
from ha.cib.language.options import ClusterOptions
from ha.cib.model.upgrade import FreeIds
from ha.config.convert.attribute_sets import Layer, add_layers
from ha.config.convert.cib_text import parent_of, section
from ha.config.convert.model import Remarks

IGNORES_QUORUM = "set no-quorum-policy=ignore, so that one of two nodes takes over without fencing, as before"
SPLIT_BRAIN = "a network partition then runs the services on both nodes: configure fencing, and set it to stop"
_POLICY = ClusterOptions.no_quorum_policy.name


def ran_on_heartbeat(root: etree._Element) -> bool:
    return (_options(root).given(ClusterOptions.cluster_infrastructure) or "").lower() == "heartbeat"


def keep_takeover(root: etree._Element, had_quorum_alone: bool, ids: FreeIds, remarks: Remarks) -> None:
    """Let the survivor take over if it is known to have had quorum alone. If that is unknown, add a remark."""
    nodes = root.iterfind("configuration/nodes/node")
    members = {node_key(node.get("uname", "")) for node in nodes if node.get("type", "member") == "member"}
    options = _options(root)
    if len(members) != 2 or options.fencing_enabled or options.no_quorum_policy == "ignore":
        return
    holder = section(root, "crm_config")
    if not had_quorum_alone:
        remarks.changed(
            holder,
            "two nodes without fencing: when one fails, the other keeps its own resources and does not take over",
            "configure fencing or a tie_breaker; no-quorum-policy=ignore acts like two_node",
        )
        return
    for pair in holder.findall(f"cluster_property_set/nvpair[@name='{_POLICY}']"):
        pair.set("value", "ignore")
    add_layers(holder, "cluster_property_set", ids, weaker=[Layer({_POLICY: "ignore"})])
    remarks.changed(holder, IGNORES_QUORUM, SPLIT_BRAIN)


def _options(root: etree._Element) -> ClusterOptions:
    """Return the options that always hold."""
    return cluster_options(parent_of(section(root, "crm_config")), None)

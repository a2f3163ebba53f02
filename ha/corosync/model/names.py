# SPDX-License-Identifier: GPL-2.0-or-later
"""Names the nodes whose entries in corosync's node list have only an address.

As under Pacemaker, such a node takes its host name, and the others learn that name when it first joins them. Until then
they count its votes under a placeholder. It is not in the CIB under that placeholder, and nothing fences it by it.
"""

from __future__ import annotations

from collections.abc import Mapping

from msgspec.structs import replace

from ha.corosync.model.settings import Node, Settings
from ha.heartbeat.model.directives import is_node_name


def with_names(settings: Settings, announced: Mapping[int, str], earlier: Settings | None) -> Settings:
    """Return the settings with the names that nodes have announced, by id, or else had in `earlier` settings.

    No name is given twice: the node list comes first, then `announced` in its order.
    """
    unnamed = {node.node_id for node in settings.nodes if node.naming != "listed"}
    remembered = () if earlier is None or earlier.cluster != settings.cluster else earlier.nodes
    names = {node.node_id: node.name for node in settings.nodes if node.node_id not in unnamed}
    placeholders = {node.name for node in settings.nodes if node.naming == "placeholder"}
    for node_id, name in (*announced.items(), *((n.node_id, n.name) for n in remembered if n.naming != "placeholder")):
        is_free = name not in names.values() and (name not in placeholders or settings.names().get(node_id) == name)
        if node_id in unnamed and node_id not in names and is_free and is_node_name(name):
            names[node_id] = name

    def named(node: Node) -> Node:
        is_learned = node.node_id in unnamed and node.node_id in names
        return replace(node, name=names[node.node_id], naming="learned") if is_learned else node

    return replace(settings, nodes=tuple(map(named, settings.nodes)))

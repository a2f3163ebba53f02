# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the fence devices whose pcmk_host_map gives one outlet to two nodes."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ha.cib.language.node_names import node_key
from ha.config.remote_nodes import defined_nodes
from ha.config.validation.finding import Finding
from ha.config.validation.tree import Tree, label
from ha.stonith.model.device import Device
from ha.stonith.model.shared_outlets import map_remedy, shared_outlets

HOST_MAP = "pcmk_host_map"


def outlet_findings(tree: Tree, cluster_nodes: Sequence[str]) -> Iterator[Finding]:
    """Yield an error for each two nodes that share an outlet. Guest nodes do not count: no device fences them."""
    remote_nodes = [node.name for node in defined_nodes(tree.configuration) if node.kind == "remote"]
    nodes = {node_key(name) for name in (*cluster_nodes, *remote_nodes)}
    for primitive in tree.primitives:
        agent, name = tree.agent_of(primitive), label(primitive)
        if agent is None or agent.agent_class != "stonith":
            continue
        pairs = list(tree.inherited_pairs(primitive, "instance_attributes"))
        parameters = {pair.name: pair.value for pair in reversed(pairs)}
        # Rules can choose between several maps, but the device's own maps replace that of its template.
        own_maps = [pair for pair in tree.pairs(primitive, "instance_attributes") if pair.name == HOST_MAP]
        for host_map in own_maps or [pair for pair in pairs if pair.name == HOST_MAP]:
            device = Device(name, agent.type, parameters | {HOST_MAP: host_map.value})
            for shared in shared_outlets(device, nodes):
                text = f"fence device {name}: {shared}, so it can fence neither of them"
                yield Finding(
                    "error",
                    "conflict",
                    name,
                    HOST_MAP,
                    text,
                    value=" ".join(shared.nodes),
                    source_id=host_map.id,
                    remedy=map_remedy(name),
                )

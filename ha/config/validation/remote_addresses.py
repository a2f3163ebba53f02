# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the addresses that a remote or guest node could keep after their stop.

Unless it has both nic and cidr_netmask, the agent takes them from the routes, and an interface that is switched off has
none. Its stop then succeeds and leaves the address. lrmd supplies the values on a cluster node, but pacemaker-remoted
does not.

Source: resource-agents 4.12 (IPaddr2 and findif.sh).
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ha.cib.language.element import Element
from ha.cib.language.node_names import node_key
from ha.cib.language.scores import INFINITY
from ha.config.remote_nodes import defined_nodes
from ha.config.validation.finding import Finding
from ha.config.validation.parameters import PARAMETERS
from ha.config.validation.remote_nodes import allowed_nodes, read_placement
from ha.config.validation.tree import Tree, label
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.view import primitives

_AGENTS = ("IPaddr2", "IPaddr")
_NEEDED = ("nic", "cidr_netmask")


def remote_address_findings(tree: Tree, cluster_nodes: Sequence[str]) -> Iterator[Finding]:
    """Yield an error for each address that lacks one of the two parameters, and may run on such a node."""
    defined = list(defined_nodes(tree.configuration))
    lacking = {label(each): missing for each in tree.primitives if defined and (missing := _missing(tree, each))}
    if not lacking or (cluster := read_placement(tree.configuration, cluster_nodes)) is None:
        return
    remote = {node_key(each.name) for each in defined}
    launchers = {label(each.resource) for each in defined if each.kind == "guest"}
    for name, address in {each.xml_id: each for each in primitives(cluster.resources)}.items():
        if name not in lacking:
            continue
        companions = _companions(cluster, address)
        if any(each.xml_id in launchers for each in primitives([each.outermost for each in companions])):
            continue  # the resource that runs a guest stays on cluster nodes
        possible: set[Node] = set(cluster.nodes).intersection(*(allowed_nodes(cluster, each) for each in companions))
        if nodes := sorted(each.name for each in possible if node_key(each.name) in remote):
            parameters = " and ".join(lacking[name])
            text = (
                f"resource {name} may run on {nodes[0]}, which is not a cluster node. Without {parameters}, its stop "
                "can leave the address there, so that two nodes have it"
            )
            remedy = f"set {parameters}, or keep {name} on cluster nodes with a location rule for #kind"
            yield Finding("error", "parameter-value", name, "nic", text, remedy=remedy)


def _missing(tree: Tree, primitive: Element) -> list[str]:
    agent = tree.agent_of(primitive)
    if agent is None or agent.agent_class != "ocf" or agent.type not in _AGENTS:
        return []
    holders = (primitive, *primitive.iterancestors("group", "clone", "master"))
    given = {pair.name for each in holders for pair in tree.inherited_pairs(each, PARAMETERS) if pair.value}
    return [name for name in _NEEDED if name not in given]


def _companions(cluster: Cluster, address: Resource) -> list[Resource]:
    """Return the address, and the resources on whose node it must run."""
    found = [address]
    for resource in found:
        found += dict.fromkeys(
            each.primary
            for each in cluster.colocations
            if each.dependent.outermost is resource.outermost and each.primary not in found
            if each.score >= INFINITY and each.node_attribute == "#uname"
        )
    return found

# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks the definitions of remote nodes, guest nodes and bundles, and finds the resources that are meant for them."""

from __future__ import annotations

import copy
import re
from collections.abc import Iterator, Sequence
from typing import Literal

from lxml import etree

from ha.cib.language.element import Element
from ha.cib.language.node_names import is_same_node, node_key
from ha.cib.language.option_sets import possible_values
from ha.cib.language.options import ClusterOptions
from ha.cib.language.scores import add
from ha.cib.language.values import exact_milliseconds
from ha.config.remote_nodes import REMOTE, DefinedNode, defined_nodes
from ha.config.validation.finding import Finding
from ha.config.validation.tree import Pair, Tree, label
from ha.pe.core.constraints.section import read_constraints
from ha.pe.core.reading import read
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.model.document import CibError
from ha.pe.model.enums import Discovery
from ha.pe.model.roles import Role
from ha.pe.view import primitives
from ha.remote.model.channel import DEFAULT_PORT
from ha.stonith.model.device import AgentCapabilities, Device

Whereabouts = Literal["only", "preferably"]
_NAME = re.compile(r"[^\W\d][\w.-]*")
_ADDRESS = re.compile(r"[\w.:%-]+|#uname")


def remote_node_findings(tree: Tree, cluster_nodes: Sequence[str]) -> Iterator[Finding]:
    """Yield the name clashes, the invalid addresses, and the remote nodes that no device can fence."""
    nodes = list(defined_nodes(tree.configuration))
    yield from _name_findings(tree, nodes, cluster_nodes)
    yield from _shared_daemons(tree, nodes)
    yield from _without_effect(tree, nodes)
    yield from _unreachable_bundles(tree)
    for node in nodes:
        for pair in _settings(tree, node):
            if expected := _expected(pair):
                text = f"{node.kind} node {node.name}: invalid {pair.name} {pair.value!r}: expected {expected}"
                yield Finding("error", "value", label(node.resource), pair.name, text, "", pair.value, pair.id)
    yield from _unfenced(tree, [node for node in nodes if node.kind == "remote"])


def _settings(tree: Tree, node: DefinedNode) -> list[Pair]:
    """Return the pairs that describe the node's connection."""
    if node.kind == "remote":
        return list(tree.pairs(node.resource, "instance_attributes"))
    return [pair for pair in tree.pairs(node.resource, "meta_attributes") if pair.name.startswith("remote-")]


def _shared_daemons(tree: Tree, nodes: Sequence[DefinedNode]) -> Iterator[Finding]:
    """Yield the nodes that have the address and port of an earlier one. Each connection would end the other."""
    users: dict[tuple[str, str], str] = {}
    for node in nodes:
        values = {pair.name.removeprefix("remote-"): pair.value for pair in reversed(_settings(tree, node))}
        host, port = values.get("server") or values.get("addr") or node.name, values.get("port") or str(DEFAULT_PORT)
        first = users.setdefault((host.lower(), port), node.name)
        if not is_same_node(first, node.name) and host not in ("#uname", "lrm://"):
            text = f"{node.kind} node {node.name}: {host} port {port} is the node {first} already"
            yield Finding("error", "value", label(node.resource), "server", text, value=host)


def _name_findings(tree: Tree, nodes: Sequence[DefinedNode], cluster_nodes: Sequence[str]) -> Iterator[Finding]:
    users = dict.fromkeys(map(node_key, cluster_nodes), "a cluster node")
    ids = {label(each) for each in tree.resources}
    for name, kind, resource in nodes:
        fault = ""
        if node_key(name) in users:
            fault = f"{users[node_key(name)]} has that name"
        elif kind == "guest" and name in ids:
            fault = "a resource has that name, which the guest's connection resource needs"
        elif not _NAME.fullmatch(name):
            fault = "expected a letter or '_', followed by letters, digits, '_', '-' and '.'"
        users.setdefault(node_key(name), f"the {kind} node of resource {label(resource)}")
        if fault:
            text = f"invalid name {name!r} for a {kind} node: {fault}"
            yield Finding("error", "value", label(resource), "remote-node" if kind == "guest" else "id", text, "", name)


def _without_effect(tree: Tree, nodes: Sequence[DefinedNode]) -> Iterator[Finding]:
    """Yield the resources that look like the definition of a node, and that the scheduler does not take for one."""
    defining = {label(node.resource) for node in nodes}
    for resource in (each for each in tree.resources if each.tag != "template" and label(each) not in defining):
        name = label(resource)
        if resource.tag == "primitive" and tree.agent_of(resource) == REMOTE:
            text = f"resource {name} defines no remote node: a connection cannot be in a group, clone or bundle, or "
            yield Finding("warning", "node", name, "type", f"{text}get its agent from a template")
        elif any(
            each.name == "remote-node" and each.value for each in tree.inherited_pairs(resource, "meta_attributes")
        ):
            text = f"resource {name} defines no guest node: remote-node counts only on a primitive itself, "
            yield Finding("warning", "node", name, "remote-node", f"{text}outside clones and bundles")


def _unreachable_bundles(tree: Tree) -> Iterator[Finding]:
    for bundle in (each for each in tree.resources if each.tag == "bundle" and each.find("primitive") is not None):
        if not any(each.get("ip-range-start") or each.get("control-port") for each in bundle.findall("network")):
            text = f"bundle {label(bundle)}: its resource is never started, because the cluster cannot connect to the "
            remedy = "containers; give its network an ip-range-start or a control-port"
            yield Finding("warning", "node", label(bundle), "network", text + remedy)


def _expected(pair: Pair) -> str:
    """Return what an invalid value should be, or "" for a valid one."""
    if pair.value == "lrm://":
        return ""
    if pair.name == "remote-port" and not pair.value.isdecimal():
        return ""  # `value_findings` reports it
    name, value = pair.name.removeprefix("remote-"), pair.value
    if name == "port" and not (re.fullmatch(r"[0-9]{1,5}", value) and 0 < int(value) < 65536):
        return "a number from 1 to 65535"
    if name in ("server", "addr") and not _ADDRESS.fullmatch(value):
        return "a host name or an IP address"
    if name in ("server", "addr") and value.count(":") == 1:
        return "a host name or an IP address, without a port"
    if name == "reconnect_interval" and ((ms := exact_milliseconds(value)) is None or ms < 0):
        return "a time such as 60s or 2min"
    return ""


def _unfenced(tree: Tree, nodes: Sequence[DefinedNode]) -> Iterator[Finding]:
    if not nodes or not any(possible_values(tree.configuration, ClusterOptions.fencing_enabled)):
        return
    reached: set[str] = set()
    for primitive in tree.primitives:
        if (agent := tree.agent_of(primitive)) is not None and agent.agent_class == "stonith":
            pairs = list(tree.inherited_pairs(primitive, "instance_attributes"))
            device = Device("", "", {pair.name: pair.value for pair in reversed(pairs)})
            if device.host_check(AgentCapabilities()) != "static-list" or "lrm://" in device.host_list:
                return  # only an attempt would show which nodes it can fence
            reached |= device.host_list
    for node in nodes:
        if node_key(node.name) not in reached:
            text = (
                f"no fence device covers the remote node {node.name}, so its resources are not recovered when it is "
                f"lost; add one: ha fencing add NAME AGENT pcmk_host_list={node.name} KEY=VALUE..."
            )
            yield Finding("warning", "node", node.name, "fencing", text)


def meant_for_remote_nodes(configuration: Element, cluster_nodes: Sequence[str]) -> dict[str, Whereabouts]:
    """Return the primitives that location constraints confine to remote and guest nodes, or send there."""
    if next(defined_nodes(configuration), None) is None:
        return {}
    if (cluster := read_placement(configuration, cluster_nodes)) is None:
        return {}
    return {each.xml_id: found for each in primitives(cluster.resources) if (found := _whereabouts(cluster, each))}


def read_placement(configuration: Element, cluster_nodes: Sequence[str]) -> Cluster | None:
    """Return the nodes, resources and constraints as the scheduler reads them, or None if it cannot."""
    assert isinstance(configuration, etree._Element)
    cib = etree.Element("cib")
    cib.append(copy.deepcopy(configuration))
    listed = {node_key(each.get("uname", "")) for each in cib.iterfind("configuration/nodes/node")}
    nodes = next(cib.iter("nodes"), None)
    nodes = etree.SubElement(cib[0], "nodes") if nodes is None else nodes
    nodes.extend(etree.Element("node", id=name, uname=name) for name in cluster_nodes if node_key(name) not in listed)
    try:
        cluster = read(etree.tostring(cib), 0)
        read_constraints(cluster)
    except CibError:
        return None  # the check of the whole CIB reports why
    return cluster


def allowed_nodes(cluster: Cluster, primitive: Resource) -> dict[Node, int]:
    """Return the nodes that the location constraints leave to a resource, with its scores there."""
    scores: dict[Node, int] = dict.fromkeys(cluster.nodes, 0) if cluster.symmetric else {}
    exclusive: set[Node] = set()
    for resource in {primitive.outermost, primitive.parent or primitive, *primitives([primitive.outermost])}:
        for location in (each for each in resource.locations if each.role is not Role.PROMOTED):
            for place in location.candidates:
                scores[place.node] = add(scores.get(place.node, 0), place.score)
                if location.discovery is Discovery.EXCLUSIVE:
                    exclusive.add(place.node)
    return {node: score for node, score in scores.items() if score >= 0 and (node in exclusive or not exclusive)}


def _whereabouts(cluster: Cluster, primitive: Resource) -> Whereabouts | None:
    allowed = allowed_nodes(cluster, primitive)
    if allowed and all(node.is_remote_kind for node in allowed):
        return "only"
    return "preferably" if any(node.is_remote_kind and score > 0 for node, score in allowed.items()) else None

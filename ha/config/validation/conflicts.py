# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds what has two owners: two resources, a resource and the init system, or a resource and another machine.

Each owner takes the other's address, mount or service for its own. It then reports a running resource where none was
started, and stops what the other needs.
"""

from __future__ import annotations

import posixpath
from collections.abc import Collection, Hashable, Iterator, Mapping
from functools import cache
from typing import NamedTuple

from lxml import etree

from ha.cib.language import scores
from ha.cib.language.element import Element
from ha.config.agents import Agent, Catalog, Metadata
from ha.config.validation.finding import Finding
from ha.config.validation.parameter_values import address_parameter, parse_address
from ha.config.validation.parameters import PARAMETERS
from ha.config.validation.tree import Tree, label
from ha.lib.masking import mask_value
from ha.lrm.model.units import UNIT_CLASSES, resource_name
from ha.pe.model.document import CibError
from ha.pe.possible_nodes import matters_at_boot, possible_nodes
from ha.pe.view import primitives, view_of
from ha.runner.secrets import MAGIC

_ANY_TIME_S = 1
"""Validation has no clock, and at the time 0 no node counts as a member."""
_SERVICE_CLASSES = ("systemd", "service", "lsb")
_NOT_UNIQUE = ("Route", "iscsi", "remote")
"""Agents whose resources may share the parameters that are marked unique: routes in two tables, for example."""


class Claim(NamedTuple):
    """Something that only one resource may have."""

    identity: Hashable
    key: str
    """The parameter or attribute that names it."""
    text: str
    is_per_node: bool = False
    """Each node has its own, so two resources that never share a node do not conflict."""


def conflict_findings(tree: Tree, catalog: Catalog) -> Iterator[Finding]:
    """Yield a warning for each resource that shares something with an earlier one, or whose service starts at boot."""
    owners: dict[Hashable, Element] = {}
    apart = _kept_apart(tree.configuration)
    harmless = cache(lambda: _harmless_at_boot(tree.configuration))
    for primitive in tree.primitives:
        agent = tree.agent_of(primitive)
        if agent is None or next(primitive.iterancestors("bundle"), None) is not None:
            continue
        if agent.agent_class in _SERVICE_CLASSES and (command := catalog.command_to_disable(agent)):
            is_cloned = next(primitive.iterancestors("clone"), None) is not None
            if not ((is_cloned or agent.agent_class in UNIT_CLASSES) and label(primitive) in harmless()):
                yield _enabled(label(primitive), agent, command)
        for claim in _claims(agent, tree.values(primitive, PARAMETERS), catalog.known_metadata(agent)):
            first = owners.setdefault(claim.identity, primitive)
            if first is not primitive and not (claim.is_per_node and _are_apart(first, primitive, apart)):
                yield _shared(label(primitive), label(first), claim)


def taken_address_findings(tree: Tree, node_addresses: Collection[str]) -> Iterator[Finding]:
    """Yield a warning for each floating address that a node or a fence device has already."""
    owners = {parse_address(each): "a cluster node" for each in node_addresses}
    agents = [(each, agent) for each in tree.primitives if (agent := tree.agent_of(each)) is not None]
    for device in (each for each, agent in agents if agent.agent_class == "stonith"):
        values = tree.values(device, PARAMETERS)
        owners[parse_address(values.get("ip") or values.get("ipaddr", ""))] = f"the fence device {label(device)}"
    for primitive, agent in agents:
        if key := address_parameter(agent):
            address = parse_address(tree.values(primitive, PARAMETERS).get(key, "").partition("/")[0])
            if address is not None and not address.is_loopback and address in owners:
                text = (
                    f"resource {label(primitive)}: {address} is the address of {owners[address]}, which the resource "
                    "would cut off from the network"
                )
                remedy = f"set {key} to a free address"
                yield Finding("warning", "conflict", label(primitive), key, text, value=str(address), remedy=remedy)


def _harmless_at_boot(configuration: Element) -> set[str]:
    """Return the primitives whose service may start at boot on any node, since it is not known which node this is."""
    try:
        whole, text = configuration.getparent(), b"<cib>%b<status/></cib>"
        cluster = view_of(text % etree.tostring(configuration) if whole is None else etree.tostring(whole), _ANY_TIME_S)
        possible = possible_nodes(cluster)
    except CibError:
        return set()  # other rules report why the configuration is invalid
    return {
        each.xml_id
        for each in primitives(cluster.resources)
        if not any(matters_at_boot(each, node.name, possible[each.xml_id]) for node in cluster.nodes)
    }


def _claims(agent: Agent, values: Mapping[str, str], metadata: Metadata) -> Iterator[Claim]:
    if agent.agent_class in _SERVICE_CLASSES:
        name = resource_name(agent.type)
        yield Claim(("service", name), "type", f"the service {name}", is_per_node=True)
    elif key := address_parameter(agent):
        if address := parse_address(values.get(key, "").partition("/")[0]):
            link = values.get("nic") if address.is_link_local else None
            yield Claim((address, link, values.get("network_namespace")), key, f"the address {address}")
    elif (agent.agent_class, agent.type) == ("ocf", "Filesystem"):
        if values.get("directory", MAGIC) not in ("", MAGIC):
            path = posixpath.normpath(values["directory"])
            yield Claim(("mount", path), "directory", f"the mount point {path}", is_per_node=True)
    elif agent.agent_class == "ocf" and agent.type not in _NOT_UNIQUE:
        for group in metadata.unique_groups:
            given = {name: values[name] for name in group if values.get(name)}
            if given and not any(_is_secret(name, value, metadata) for name, value in given.items()):
                text = ", ".join(f"{name}={value}" for name, value in given.items())
                yield Claim((agent, *given.items()), next(iter(given)), f"{text}, which {agent} wants unique", True)


def _is_secret(name: str, value: str, metadata: Metadata) -> bool:
    """Return True for a value that must not be compared: a warning would confirm a guess."""
    return value == MAGIC or mask_value(name, value, metadata.secret_parameters) != value


def _kept_apart(configuration: Element) -> set[frozenset[str]]:
    """Return the pairs of resources that a mandatory colocation keeps on different nodes."""
    return {
        frozenset((each.get("rsc", ""), each.get("with-rsc", "")))
        for each in configuration.findall("constraints/rsc_colocation")
        if scores.parse_or(each.get("score")) <= scores.MINUS_INFINITY
    }


def _are_apart(one: Element, other: Element, apart: set[frozenset[str]]) -> bool:
    ones, others = ([label(part) for part in (each, *each.iterancestors())] for each in (one, other))
    return any(frozenset((first, second)) in apart for first in ones for second in others)


def _shared(resource: str, first: str, claim: Claim) -> Finding:
    text = f"resources {first} and {resource} both have {claim.text}: stopping one can stop the other"
    remedy = "change or delete one of them"
    if claim.is_per_node:
        remedy += ", or keep them on different nodes with a colocation of -INFINITY"
    return Finding("warning", "conflict", resource, claim.key, text, value=f"{first} {claim.text}", remedy=remedy)


def _enabled(resource: str, agent: Agent, command: str) -> Finding:
    text = (
        f"resource {resource}: {agent.type} is enabled at boot on this node, so it starts there even while the cluster "
        "runs it elsewhere"
    )
    remedy = f"on every node, run: {command}"
    return Finding("warning", "enabled-at-boot", resource, "type", text, value=str(agent), remedy=remedy)

# SPDX-License-Identifier: GPL-2.0-or-later
"""The warnings about links that resources require, for every node that may run such a resource. Pure functions."""

from __future__ import annotations

import shlex
from collections.abc import Collection, Iterator

from ha.cib.language.required_links import (
    AUTO,
    LINK_FAILURE,
    REQUIRES_LINK,
    Link,
    State,
    address_of,
    link_in_words,
    read_link_failure,
)
from ha.client.problems import Problem, not_checked, warning
from ha.client.status.model import Finding
from ha.config.name_lists import listed
from ha.pe.core.configuration.operations import parameters
from ha.pe.core.placement.required_links import link_on, link_value, needs_link_now, target_on
from ha.pe.core.status.failcounts import history_name
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.model.links import links_of
from ha.pe.possible_nodes import possible_nodes
from ha.pe.view import disabled, is_there, primitives


def carrier_findings(cluster: Cluster) -> Iterator[Finding]:
    """Yield a warning for each link that is down, and the nodes that report nothing."""
    doubts = list(_doubts(cluster))
    possible = possible_nodes(cluster) if doubts else {}
    down: dict[tuple[Node, str], list[tuple[Resource, str, Link]]] = {}
    silent: set[str] = set()
    for part, node, target, link in doubts:
        if node.name not in possible[part.xml_id]:
            continue
        if link is None:
            silent.add(node.name)
        else:
            down.setdefault((node, link.interface or target), []).append((part, target, link))
    for (node, subject), users in down.items():
        yield _warning(node, subject, [part for part, _, _ in users], *users[0][1:])
    if silent:
        text = f"no carrier is reported for {REQUIRES_LINK} on {listed(sorted(silent))}, which needs a cluster node"
        yield not_checked("carrier-unknown", (), text, among=silent)


def remedy_for_link(resource: Resource | None, nodes: Collection[Node]) -> str:
    """Return the remedy for a resource's failures on these nodes if a missing link explains them all, or else ""."""
    if resource is None:
        return ""
    name = LINK_FAILURE + history_name(resource)
    failures = (read_link_failure(node.attributes.get(name)) for node in nodes)
    targets = [each.target for each in failures if each is not None and not each.has_ended]
    if len(targets) < len(nodes):
        return ""
    places = listed(sorted(node.name for node in nodes))
    remedy = f"restore the link for {listed(sorted(set(targets)))} on {places}; the failure then ends by itself"
    return f"{correction}; or {remedy}" if (correction := _correction(resource)) else remedy


def _correction(part: Resource) -> str:
    """Return the advice to correct nic or ip if no node has the link that requires-link=auto takes from it, or ""."""
    if link_value(part).lower() != AUTO:
        return ""
    names = set()
    for node in filter(is_there, part.cluster.nodes):
        target = target_on(part, node)
        link = links_of(node).get(target)
        if link is None:
            continue
        # The name of another interface shows that the node has been in the address's network.
        if link.state is not State.MISSING or link.interface not in ("", target):
            return ""
        names.add("ip" if target == address_of(parameters(part, node)) else "nic")
    if names == {"ip"}:
        return f"no node is in that network, so correct the parameter ip: ha resource set {part.xml_id} ip=ADDRESS"
    if names == {"nic"}:
        return f"no node has that interface, so correct the parameter nic: ha resource set {part.xml_id} nic=NAME"
    return ""


def _doubts(cluster: Cluster) -> Iterator[tuple[Resource, Node, str, Link | None]]:
    """Yield each enabled primitive with each node on which its link is down or unknown."""
    for part in primitives(cluster.resources):
        for node in filter(is_there, cluster.nodes) if link_value(part) and not disabled(part) else ():
            target, link = link_on(part, node)
            is_unreported = bool(target) and target not in links_of(node)
            if is_unreported or (link is not None and link.state.is_down):
                yield part, node, target, link


def _warning(node: Node, subject: str, parts: list[Resource], target: str, link: Link) -> Problem:
    names = sorted({part.xml_id for part in parts})
    if there := sorted({part.xml_id for part in parts if needs_link_now(part, node)}):
        consequence = f"clients may not reach {listed(there)} there"
    else:
        consequence = f"clients could not reach {listed(names)} after a failover to it"
    text, subjects = f"{link_in_words(target, link)} on {node.name}, so {consequence}", [node.name, subject]
    if link.state is State.MISSING:
        remedy = f"configure the network on {node.name}, or name the right interface in {REQUIRES_LINK}: ha config edit"
        if correction := _correction(parts[0]):
            remedy = f"{correction}; or configure the network on {node.name}"
        return warning("no-interface", subjects, text, remedy, among=names)
    if link.state is State.DISABLED:
        remedy = f"run on {node.name}: ip link set {shlex.quote(subject)} up"
    else:
        remedy = f"check the cable and the switch port of {subject} on {node.name}"
    return warning("no-carrier", subjects, text, remedy, among=names)

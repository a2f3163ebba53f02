# SPDX-License-Identifier: GPL-2.0-or-later
"""Stage 7c, an extension: corrects the history of a node on which a required link has returned.

* The failures that have ended are deleted. The node's attrd has restored their fail counts, and the scheduler
  disregards them. But a DC of an earlier release would not, nor any DC once the resource no longer has requires-link.
* An address that was stopped there is probed again. IPaddr2 does not find an address on an interface that is switched
  off, so its stop succeeds and leaves it there. The address would then be on two nodes.
"""

from __future__ import annotations

from ha.cib.language.element import Element
from ha.cib.language.history import LAST, LAST_FAILURE
from ha.cib.language.required_links import ENDED_FAILURE, LINK_FAILURE, State, address_of
from ha.cib.language.values import integer
from ha.pe.core.configuration.operations import parameters
from ha.pe.core.placement.required_links import link_on
from ha.pe.core.status.failcounts import clear_fail_count, history_entries, history_name
from ha.pe.model.action import actions_on_node
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.model.links import link_failure, links_of
from ha.pe.model.parts import primitives


def doubt_stops(cluster: Cluster) -> None:
    """Have each address probed whose last operation is a stop, on the nodes whose link has just returned."""
    nodes = [node for node in cluster.nodes if any(link.state is State.RETURNED for link in links_of(node).values())]
    for part in primitives(cluster.resources) if nodes else ():
        for node in nodes:
            link = link_on(part, node)[1]
            if link is None or link.state is not State.RETURNED or node in part.active:
                continue
            last = _entries(part, node).get(history_name(part) + LAST)
            if last is not None and last.get("operation") == "stop" and address_of(parameters(part, node)):
                part.probed.pop(node.id, None)


def clear_ended_failures(cluster: Cluster) -> None:
    """Create an action for each ended failure from which its resource has been recovered."""
    marked = [
        (node, attribute.removeprefix(LINK_FAILURE))
        for node in cluster.nodes
        for attribute in node.attributes
        if node.online and attribute.startswith(LINK_FAILURE)
    ]
    parts = {history_name(part): part for part in primitives(cluster.resources)} if marked else {}
    for node, name in marked:
        if name in parts and not actions_on_node(parts[name], parts[name].key("clear_failcount"), node):
            _clear_if_recovered(parts[name], node, name)


def _clear_if_recovered(resource: Resource, node: Node, name: str) -> None:
    entries = _entries(resource, node)
    failed, last = entries.get(name + LAST_FAILURE), entries.get(name + LAST)
    if failed is None or last is None or not _supersedes(last, failed):
        return
    failure = link_failure(node, name, failed)
    if failure is not None and failure.has_ended:
        clear_fail_count(resource, node, "the link is back").meta[ENDED_FAILURE] = failure.key


def _entries(resource: Resource, node: Node) -> dict[str | None, Element]:
    return {each.get("id"): each for each in history_entries(resource, node, history_name(resource))}


def _supersedes(last: Element, failed: Element) -> bool:
    """Return True if `last` is a later result. A probe does not end a recurring monitor."""
    if last.get("op-status") != "0" or (last.get("operation") == "monitor" and failed.get("interval") != "0"):
        return False
    return (integer(last.get("call-id")) or 0) > (integer(failed.get("call-id")) or 0)

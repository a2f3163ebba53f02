# SPDX-License-Identifier: GPL-2.0-or-later
"""Stage 7c, an extension: deletes from the history the failures that have ended with the return of a link.

The node's attrd has restored their fail counts (`ha.attrd.core.link_failures`), and the scheduler disregards them. But
a DC of an earlier release would not, nor any DC once the resource no longer has requires-link.
"""

from __future__ import annotations

from ha.cib.language.element import Element
from ha.cib.language.history import LAST, LAST_FAILURE
from ha.cib.language.required_links import ENDED_FAILURE, LINK_FAILURE
from ha.cib.language.values import integer
from ha.pe.core.status.failcounts import clear_fail_count, history_entries, history_name
from ha.pe.model.action import actions_on_node
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.model.links import link_failure
from ha.pe.model.parts import primitives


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
    entries = {each.get("id"): each for each in history_entries(resource, node, name)}
    failed, last = entries.get(name + LAST_FAILURE), entries.get(name + LAST)
    if failed is None or last is None or not _supersedes(last, failed):
        return
    failure = link_failure(node, name, failed)
    if failure is not None and failure.has_ended:
        clear_fail_count(resource, node, "the link is back").meta[ENDED_FAILURE] = failure.key


def _supersedes(last: Element, failed: Element) -> bool:
    """Return True if `last` is a later result. A probe does not end a recurring monitor."""
    if last.get("op-status") != "0" or (last.get("operation") == "monitor" and failed.get("interval") != "0"):
        return False
    return (integer(last.get("call-id")) or 0) > (integer(failed.get("call-id")) or 0)

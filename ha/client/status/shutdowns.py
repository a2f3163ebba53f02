# SPDX-License-Identifier: GPL-2.0-or-later
"""Reports what a node that is shutting down is waiting for."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from lxml import etree

from ha.cib.model.stop_chain import stop_order
from ha.client.status.model import Problem, error
from ha.pe.model.cluster import Cluster, Node
from ha.pe.view import is_there, primitives


def shutdown_problems(cluster: Cluster) -> Iterator[Problem]:
    """Yield a problem for each unmanaged resource that keeps another from stopping on a node that is shutting down.

    The scheduler waits as Pacemaker's does, because stopping the other one could break the unmanaged resource.
    """
    leaving = [node for node in cluster.nodes if node.shutdown and is_there(node) and node.running]
    if not leaving:
        return
    waits_for = stop_order(etree.tostring(cluster.document.root)).waits_for
    for node in leaving:
        for blocker in _unmanaged(cluster, node):
            waiting = [each.xml_id for each in node.running if each.managed and each.is_primitive]
            if names := ", ".join(name for name in waiting if blocker in _stopped_first(name, waits_for)):
                yield error(
                    f"{node.name} cannot finish its shutdown: {names} must stop after {blocker}, which is not managed",
                    f"let the cluster manage {blocker} again: ha resource set {blocker} --meta is-managed=true",
                )


def _unmanaged(cluster: Cluster, node: Node) -> list[str]:
    """Return the active, unmanaged primitives. An instance of a clone counts only on this node."""
    found = (each for each in primitives(cluster.resources) if each.active and not each.managed and not each.failed)
    return list(dict.fromkeys(each.xml_id for each in found if each.id == each.xml_id or node in each.active))


def _stopped_first(name: str, waits_for: Mapping[str, Sequence[str]]) -> set[str]:
    """Return everything that must stop before this primitive, directly or through others."""
    found: set[str] = set()
    pending = [name]
    while pending:
        fresh = set(waits_for.get(pending.pop(), ())) - found
        found |= fresh
        pending += fresh
    return found

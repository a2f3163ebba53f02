# SPDX-License-Identifier: GPL-2.0-or-later
"""Reports what a node that is shutting down is waiting for."""

from __future__ import annotations

from collections.abc import Iterator

from lxml import etree

from ha.cib.model.stop_chain import stop_order
from ha.client.problems import Problem, error
from ha.client.status.resources import unmanaged_problem
from ha.lib.reachability import reachable
from ha.pe.model.cluster import Cluster, Node, Resource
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
        blockers = _unmanaged(cluster, node)
        if not blockers:
            continue
        waiting = [each.xml_id for each in node.running if each.managed and each.is_primitive]
        stopped_first = {name: reachable(waits_for.get(name, ()), waits_for) for name in waiting}
        for blocker, resource in blockers.items():
            if names := ", ".join(name for name in waiting if blocker in stopped_first[name]):
                cause = f"{names} must stop after {blocker}, which is not managed"
                text = f"{node.name} cannot finish its shutdown: {cause}"
                remedy = f"let the cluster manage {blocker} again: {unmanaged_problem(resource).remedy}"
                yield error("shutdown-blocked", [node.name, blocker], text, remedy)


def _unmanaged(cluster: Cluster, node: Node) -> dict[str, Resource]:
    """Return the active, unmanaged primitives. An instance of a clone counts only on this node."""
    found = (each for each in primitives(cluster.resources) if each.active and not each.managed and not each.failed)
    return {each.xml_id: each for each in found if each.id == each.xml_id or node in each.active}

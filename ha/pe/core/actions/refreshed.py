# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps the resources that depend on a refreshed one running until its probe has ended.

Problem. After a cleanup or refresh, a running resource has no history and counts as stopped. Its dependents are then
scheduled for a restart, and Pacemaker makes only some of their stops wait for the probe.

Rule. An extension: all of those stops wait. A probe that finds the resource running ends the transition before them.
The recovery of a failed or lost resource does not wait, and nothing does in a partition without quorum.
"""

from __future__ import annotations

from collections.abc import Iterator

from ha.lib.reachability import reachable
from ha.pe.core.actions.in_flight import open_probes
from ha.pe.core.actions.orders import order_actions
from ha.pe.core.graph.inputs import belongs_in_graph
from ha.pe.model.action import ORDERED
from ha.pe.model.cluster import Action, Cluster, Resource
from ha.pe.model.resource import with_descendants

_ENDINGS = ("_stop_0", "_demote_0", "_migrate_to_0")
"""The ends of the keys of the actions that wait, which include the notifications before a stop or demote."""


def wait_for_refreshed(cluster: Cluster) -> None:
    """Order the probes that may find a resource running before the stops of its dependents. Call this last."""
    probes = {top: found for top in cluster.resources if (found := list(_deciding_probes(top)))}
    if not probes or not cluster.quorate:
        return
    dependents = _direct_dependents(cluster)
    endings = {top: found for top in cluster.resources if (found := _endings(top))}
    if not endings:
        return
    for top, firsts in probes.items():
        for dependent in reachable([top], dependents):
            for ending in endings.get(dependent, ()):
                for probe in firsts:
                    order_actions(probe, ending, ORDERED)


def _deciding_probes(top: Resource) -> Iterator[Action]:
    """Yield the open probes that may find a resource running which now counts as stopped.

    A probe that waits for another action is left out, because it could close a cycle.
    """
    for resource, probe in open_probes(top):
        if resource.active and (resource.unique or probe.node in resource.active):
            continue
        if belongs_in_graph(probe) and not any(belongs_in_graph(each.action) for each in probe.before):
            yield probe


def _endings(top: Resource) -> list[Action]:
    """Return the actions that would interrupt a healthy resource."""
    parts = list(with_descendants(top))
    if any(each.failed or any(node.unclean or not node.online for node in each.active) for each in parts):
        return []
    return [
        action
        for each in parts
        for action in each.actions
        if action.uuid.endswith(_ENDINGS) and belongs_in_graph(action)
    ]


def _direct_dependents(cluster: Cluster) -> dict[Resource, list[Resource]]:
    """Return for each outermost resource those that are ordered after it, or colocated with it in either direction."""
    pairs = [(each.primary, each.dependent) for each in cluster.colocations]
    pairs += [(dependent, primary) for primary, dependent in pairs]
    pairs += [
        (each.first_resource, each.then_resource)
        for each in cluster.orderings
        if each.first_resource and each.then_resource and (each.then_key or "").endswith(("_start_0", "_promote_0"))
    ]
    found: dict[Resource, list[Resource]] = {}
    for first, then in pairs:
        found.setdefault(first.outermost, []).append(then.outermost)
    return found

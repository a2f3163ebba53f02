# SPDX-License-Identifier: GPL-2.0-or-later
"""Ends the strays of `ha.pe.core.status.strays`, without disturbing the copies that run well. An extension.

A stray's stop is not among its resource's actions, so no constraint makes it stop anything else. But single instance
holds: every start of the resource waits for that stop, or for the fencing of its node.
"""

from __future__ import annotations

from collections.abc import Sequence

from ha.lib.reachability import reachable
from ha.pe.core.actions.fencing import can_fence, fence_action
from ha.pe.core.actions.operations import separate_stop
from ha.pe.core.actions.orders import order_actions
from ha.pe.core.actions.relations import update_for_orderings
from ha.pe.model.action import OPTIONAL, ORDERED, PSEUDO, RUNNABLE, UNRUNNABLE_FIRST_BLOCKS, actions_with_key
from ha.pe.model.cluster import Action, Cluster


def stop_strays(cluster: Cluster) -> list[Action]:
    """Create and return the stops. Call this before the stops are ordered with connections and shutdowns."""
    stops = []
    for resource, node, is_blocked in cluster.strays:
        cluster.unsettled[resource.outermost.id] = None
        stop = separate_stop(resource, node)
        stop.give_reason("a failure on this standby")
        if is_blocked:
            stop.clear(RUNNABLE)
        stops.append(stop)
    return stops


def replace_by_fencing(cluster: Cluster, stops: Sequence[Action]) -> None:
    """Let the fencing of an unclean node take the place of the stops there."""
    for stop in stops:
        node = stop.node
        if node is None or not node.unclean:
            continue
        if can_fence(cluster, node):
            stop.set(PSEUDO | RUNNABLE)
            order_actions(fence_action(cluster, node, None, False, None), stop, ORDERED)
        else:
            stop.clear(RUNNABLE)


def order_stray_stops(cluster: Cluster, stops: Sequence[Action]) -> None:
    """Order the stops with the other actions. Call this after stage 11, which shows whether a start is required."""
    if stops:
        _order_before_starts(stops)
        _order_like_own_stops(cluster, stops)


def _order_before_starts(stops: Sequence[Action]) -> None:
    """Let each required start wait. An optional one stands for the copy that runs, and must stay runnable.

    A start that has become unrunnable can make others required, so this repeats until nothing changes.
    """
    pairs = [
        (stop, start)
        for stop in stops
        for task in ("start", "migrate_to")
        for start in (stop.resource.actions_by_task.get(task, ()) if stop.resource is not None else ())
    ]
    while required := [(stop, start) for stop, start in pairs if not start.has(OPTIONAL)]:
        pairs = [(stop, start) for stop, start in pairs if start.has(OPTIONAL)]
        for stop, start in required:
            order_actions(stop, start, ORDERED | UNRUNNABLE_FIRST_BLOCKS)
            update_for_orderings(start)


def _order_like_own_stops(cluster: Cluster, stops: Sequence[Action]) -> None:
    """Give each stop the place that its resource's own stop has, among the other stops on its node."""
    successors = {action: [each.action for each in action.after] for action in cluster.actions}
    separate, nodes = set(stops), {stop.node for stop in stops}
    represented: dict[Action, list[Action]] = {}
    for stop in (each for each in cluster.actions if each.task == "stop" and each.node in nodes):
        assert stop.resource is not None, "an action with a node stops a primitive"
        for own in actions_with_key(stop.resource, stop.uuid, None) if stop in separate else [stop]:
            represented.setdefault(own, []).append(stop)
    for own, firsts in represented.items():
        thens = [then for later in reachable([own], successors)[1:] for then in represented.get(later, ())]
        for first, then in ((first, then) for first in firsts for then in thens if first.node is then.node):
            if first in separate or then in separate:
                order_actions(first, then, ORDERED)

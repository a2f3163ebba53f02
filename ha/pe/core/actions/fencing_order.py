# SPDX-License-Identifier: GPL-2.0-or-later
"""Orders resource actions after a fencing, and replaces the stops on the fenced node with pseudo-actions."""

from __future__ import annotations

from ha.pe.core.actions.fencing import fence_action
from ha.pe.core.actions.orders import order_actions
from ha.pe.core.instances.notifications import order_notifications_after_fencing
from ha.pe.model.action import (
    FIRST_IMPLIES_THEN,
    GUEST_ALLOWED,
    ORDERED,
    PSEUDO,
    RUNNABLE,
    UNRUNNABLE_FIRST_BLOCKS,
    actions_with_key,
    newest_action,
)
from ha.pe.model.cluster import Action, Cluster, Node, Resource
from ha.pe.model.enums import Requires


def order_resources_after(cluster: Cluster, fencing: Action) -> None:
    """Order starts after the fencing. Turn stops and demotions on its node into pseudo-actions, as it implies them."""
    for resource in cluster.resources:
        _order_resource_after(resource, fencing)


def _order_resource_after(resource: Resource, fencing: Action) -> None:
    if resource.children:
        for child in resource.children:
            _order_resource_after(child, fencing)
    elif resource.managed:
        _order_starts_after(resource, fencing)
        _order_stops_after(resource, fencing)


def _is_known_on(resource: Resource, node: Node) -> bool:
    parent = resource.parent
    if node.id in resource.probed:
        return True
    return resource.is_primitive and parent is not None and parent.is_anonymous_clone and node.id in parent.probed


def _order_starts_after(resource: Resource, fencing: Action) -> None:
    target = fencing.node
    assert target is not None
    for action in resource.newest_actions():
        if action.needs is Requires.FENCING:
            order_actions(fencing, action, ORDERED)
        elif (
            action.needs is Requires.QUORUM
            and action.task == "start"
            and target.id in resource.allowed
            and not _is_known_on(resource, target)
        ):
            # It may be active there, and only the fencing makes sure that it is not.
            order_actions(fencing, action, ORDERED | UNRUNNABLE_FIRST_BLOCKS)


def _order_stops_after(resource: Resource, fencing: Action) -> None:
    target = fencing.node
    assert target is not None
    stops = actions_with_key(resource, resource.key("stop"), target)
    implicit = resource.needs_fencing or target.is_guest
    parent_stop = newest_action(resource.top, "stop") if stops and implicit else None
    for stop in stops:
        # Fencing the node stops the resource, so there is nothing to execute.
        stop.set(PSEUDO | RUNNABLE)
        if implicit:
            if not resource.is_bundled:
                order_actions(fencing, stop, GUEST_ALLOWED)
            order_actions(fencing, parent_stop, GUEST_ALLOWED)
        if resource.notify:
            order_notifications_after_fencing(stop, resource, fencing)
    for demote in actions_with_key(resource, resource.key("demote"), target):
        node = demote.node
        assert node is not None
        if not node.online or node.unclean or resource.failed:
            demote.set(PSEUDO | RUNNABLE)
            if implicit and not resource.is_bundled:
                order_actions(fencing, demote, GUEST_ALLOWED | ORDERED)


def fence_guest(cluster: Cluster, node: Node) -> None:
    """Create the pseudo-action that counts a guest node as fenced once its container stops or its host is fenced."""
    assert node.remote is not None
    container = node.remote.launcher
    stop: Action | None = None
    operation = "off"
    if container is not None:
        stop = newest_action(container, "stop")
        if newest_action(container, "start") is not None:
            operation = "reboot"
    fencing = fence_action(cluster, node, operation, False, "guest is unclean")
    fencing.set(PSEUDO | RUNNABLE)
    implies = UNRUNNABLE_FIRST_BLOCKS | FIRST_IMPLIES_THEN
    if stop is not None and stop.has(PSEUDO):
        assert stop.node is not None
        order_actions(fence_action(cluster, stop.node, None, False, None), fencing, implies)
    elif stop is not None:
        order_actions(stop, fencing, implies)
    else:
        order_actions(newest_action(node.remote, "stop"), fencing, ORDERED)
    order_resources_after(cluster, fencing)

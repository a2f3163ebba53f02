# SPDX-License-Identifier: GPL-2.0-or-later
"""Tracks the node capacity that resources use, and bans nodes that have too little (option placement-strategy)."""

from __future__ import annotations

from ha.cib.language.scores import MINUS_INFINITY
from ha.pe.core.actions.orders import new_ordering, pseudo_action
from ha.pe.core.placement.node_scores import add_node_score
from ha.pe.model.action import IF_ON_SAME_NODE_OR_TARGET, OPTIONAL
from ha.pe.model.cluster import Action, Node, Resource
from ha.pe.model.node import available
from ha.pe.model.table_order import walked


def compare_capacities(one: Node, other: Node) -> int:
    """Return a negative number if `one` has more free capacity of more kinds, a positive one if `other` has, else 0."""
    result = 0
    for name, value in one.utilization.items():
        rest = other.utilization.get(name, 0)
        result += (value < rest) - (value > rest)
    for name, rest in other.utilization.items():
        if name not in one.utilization:
            result += (rest > 0) - (rest < 0)
    return result


def consume(node: Node, resource: Resource) -> None:
    for name, value in resource.utilization.items():
        node.utilization[name] = node.utilization.get(name, 0) - value


def release(utilization: dict[str, int], resource: Resource) -> None:
    """Add the resource's utilization values to `utilization`, which is a node's free capacity or a running total."""
    for name, value in resource.utilization.items():
        utilization[name] = utilization.get(name, 0) + value


def _suffices(node: Node, wanted: dict[str, int]) -> bool:
    return all(value <= node.utilization.get(name, 0) for name, value in wanted.items())


def _shortage(node: Node, wanted: dict[str, int]) -> str:
    """Describe which of the `wanted` capacities the node lacks.

    An undeclared capacity is worded differently from an exhausted one: agents add utilization attributes to resources
    by themselves, so the node may only be missing the declaration.
    """
    missing = []
    for name, value in sorted(wanted.items()):
        if name not in node.utilization:
            missing.append(f"{name} {value} is wanted, and the node declares no capacity {name}")
        elif value > node.utilization[name]:
            missing.append(f"{name} {value} is wanted, {node.utilization[name]} are left")
    return "; ".join(missing)


def ban_insufficient_capacity(resource: Resource) -> Node | None:
    """Ban the nodes that lack the capacity for the resource plus everything that must run with it, and return None.

    If no node has that much, ban only the nodes that are too small for the resource alone, and return the node with the
    most free capacity as the preferred one.
    """
    if resource.cluster.placement_strategy == "default":
        return None
    together = resource.colocated_resources(None, [])
    if not together:
        return None
    if all(other is not resource for other in together):
        together.append(resource)
    total: dict[str, int] = {}
    for other in together:
        other.add_utilization(resource, together, total)
    most_free: Node | None = None
    any_capable = False
    for node_id in walked(resource.allowed):
        entry = resource.allowed[node_id]
        if not available(entry, True):
            continue
        any_capable = any_capable or _suffices(entry.node, total)
        if most_free is None or compare_capacities(entry.node, most_free) < 0:
            most_free = entry.node
    wanted = total if any_capable else resource.utilization
    for entry in list(resource.allowed.values()):
        if available(entry, True) and not _suffices(entry.node, wanted):
            add_node_score(resource, entry, MINUS_INFINITY, f"utilization: {_shortage(entry.node, wanted)}")
    return None if any_capable else most_free


def _load_stopped(resource: Resource, node: Node) -> Action:
    action = pseudo_action(resource.cluster, f"load_stopped_{node.name}")
    if action.node is None:
        action.node = node
        action.clear(OPTIONAL)
    return action


def order_stops_before_load(resource: Resource, nodes: list[Node]) -> None:
    """Order the resource's stops before, and its starts and migrations after, each node's load_stopped pseudo-action.

    This frees a node's capacity before it is used again.
    """
    cluster = resource.cluster
    for node in resource.active:
        new_ordering(
            cluster,
            IF_ON_SAME_NODE_OR_TARGET,
            first_resource=resource,
            first_key=resource.key("stop"),
            then=_load_stopped(resource, node),
        )
    for node in nodes:
        stopped = _load_stopped(resource, node)
        for task in ("start", "migrate_to"):
            new_ordering(
                cluster,
                IF_ON_SAME_NODE_OR_TARGET,
                first=stopped,
                then_resource=resource,
                then_key=resource.key(task),
            )

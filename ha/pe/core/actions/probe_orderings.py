# SPDX-License-Identifier: GPL-2.0-or-later
"""Part of stage 11: actions that are ordered after a resource's stop or start also wait for its probes."""

from __future__ import annotations

from ha.cib.language.values import is_true
from ha.pe.core.actions.orders import order_actions
from ha.pe.core.placement.instance_search import find_compatible_instance
from ha.pe.model.action import (
    FIRST_IMPLIES_THEN,
    IF_FIRST_UNMIGRATABLE,
    IF_ON_SAME_NODE,
    IF_ON_SAME_NODE_OR_TARGET,
    IF_REQUIRED_ON_SAME_NODE,
    NONE,
    ORDERED,
    PSEUDO,
    RUNNABLE,
    UNRUNNABLE_FIRST_BLOCKS,
    actions_with_key,
)
from ha.pe.model.cluster import Action, Cluster, Ordering, Relation, Resource
from ha.pe.model.roles import Role


def order_probes(cluster: Cluster) -> None:
    if not any(action.uuid.endswith("_monitor_0") for action in cluster.actions):
        return
    leading = _leading_to_restarts(cluster)
    for resource in cluster.resources:
        _order_starts_and_restarts(resource, leading)
    for ordering in cluster.orderings:
        _order_like_stop(ordering)


# Orderings after a stop also hold after a probe --------------------------------------------------------------------


def _is_task(action: Action | None, key: str | None, task: str) -> bool:
    if action is not None:
        return action.task == task
    return key is not None and key.endswith(f"_{task}_0")


def _order_like_stop(ordering: Ordering) -> None:
    first = ordering.first_resource
    if ordering.flags == NONE or first is None or first is ordering.then_resource:
        return
    if not _is_task(ordering.first_action, ordering.first_key, "stop"):
        return
    if ordering.then_action is None and ordering.then_key is None:
        return
    then_is_launcher = ordering.then_resource is not None and first.launcher is ordering.then_resource
    if then_is_launcher and _is_task(ordering.then_action, ordering.then_key, "stop"):
        # The stop of the container does not wait for probes inside it.
        return
    flags = ORDERED | ordering.flags & (IF_FIRST_UNMIGRATABLE | IF_ON_SAME_NODE)
    if ordering.flags in (IF_REQUIRED_ON_SAME_NODE, IF_ON_SAME_NODE_OR_TARGET):
        flags = ordering.flags
    probes = first.actions_by_key.get(first.key("monitor"))
    if not probes:
        return
    if ordering.then_action is not None:
        thens = [ordering.then_action]
    elif ordering.then_resource is not None and ordering.then_key is not None:
        thens = actions_with_key(ordering.then_resource, ordering.then_key, None)
    else:
        return
    for probe in probes:
        for then in thens:
            if _probe_matters(probe, then):
                order_actions(probe, then, flags)


def _probe_matters(probe: Action, then: Action) -> bool:
    if then.task == "stonith" and probe.node is then.node and then.meta.get("stonith_action") == "on":
        # A node is unfenced before anything is probed there.
        return False
    return not (
        then.task == "do_shutdown" and probe.node is not None and then.node is not None and probe.node is not then.node
    )


# Starts and restarts -----------------------------------------------------------------------------------------------


def _order_starts_and_restarts(resource: Resource, leading: set[int]) -> None:
    if not resource.is_primitive:
        for child in resource.children:
            _order_starts_and_restarts(child, leading)
        return
    for probe in list(resource.actions_by_key.get(resource.key("monitor"), ())):
        for relation in reversed(probe.after):
            _order_instance_starts(probe, relation)
            _order_restarts(probe, relation.action, leading)


def _order_instance_starts(probe: Action, relation: Relation) -> None:
    """If an unrunnable probe is ordered before its clone's start, block the starts of the inactive instances."""
    assert probe.resource is not None
    clone = relation.action.resource
    if (
        clone is None
        or not clone.has_instances
        or probe.has(RUNNABLE)
        or relation.flags & UNRUNNABLE_FIRST_BLOCKS
        or probe.resource.top is not clone
        or relation.action.task != "start"
    ):
        return
    for other in reversed(relation.action.after):
        instance = other.action.resource
        if instance is None or instance.active or instance.top is not clone or other.action.task != "start":
            continue
        order_actions(probe, other.action, ORDERED | UNRUNNABLE_FIRST_BLOCKS)


def _order_restarts(probe: Action, after: Action, leading: set[int]) -> None:
    """Order the probe before the stops and demotions of the resources that depend on the probed one.

    The probe's result decides whether they must restart. Only the actions whose ids are in `leading` are followed, so
    that a probe does not have to search through all its dependents.
    """
    resource = probe.resource
    if resource is None or not resource.is_primitive or probe.task != "monitor":
        return
    seen: set[int] = set()
    waiting = [after]
    while waiting:
        after = waiting.pop()
        if after.id in seen or after.id not in leading:
            continue
        seen.add(after.id)
        if after.resource is not resource:
            for ending in _stops_of_restart(after):
                order_actions(probe, ending, ORDERED)
        waiting.extend(_dependents(resource, after))


def _stops_of_restart(after: Action) -> list[Action]:
    """Return the stops (for a start) or demotions (for a promote) that a restart of the action's primitive needs."""
    resource = after.resource
    if resource is None or not resource.is_primitive:
        return []
    task = {"start": "stop", "promote": "demote"}.get(after.task)
    if task is None:
        return []
    return [ending for ending in resource.actions_by_key.get(resource.key(task), ()) if not ending.has(PSEUDO)]


def _leading_to_restarts(cluster: Cluster) -> set[int]:
    """Return the ids of the starts and promotions that could be part of a restart, and of all actions ordered before
    them.
    """
    waiting = [action for action in cluster.actions if _stops_of_restart(action)]
    found = {action.id for action in waiting}
    while waiting:
        for relation in waiting.pop().before:
            if relation.action.id not in found:
                found.add(relation.action.id)
                waiting.append(relation.action)
    return found


def _dependents(probed: Resource, after: Action) -> list[Action]:
    """Return the actions, of those ordered after `after`, to which a restart would propagate. The newest is last."""
    outer = after.resource
    interleave = False
    compatible: Resource | None = None
    if outer is not None and outer.has_instances:
        interleave = is_true(outer.meta.get("interleave"))
        if interleave:
            compatible = find_compatible_instance(probed, outer, Role.UNKNOWN, False, None)
    return [
        relation.action
        for relation in after.after
        if relation.flags & FIRST_IMPLIES_THEN
        or _leads_into(probed, outer, relation.action.resource, interleave, compatible)
    ]


def _leads_into(
    probed: Resource, outer: Resource | None, inner: Resource | None, interleave: bool, compatible: Resource | None
) -> bool:
    if outer is None or outer.is_primitive or probed.parent is outer or inner is None:
        return False
    if inner.has_instances or inner.parent is not outer:
        return False
    return not (outer.has_instances and interleave and inner is not compatible)

# SPDX-License-Identifier: GPL-2.0-or-later
"""The pseudo-actions of a whole clone or bundle, which summarize its instances' actions and pass orderings on."""

from __future__ import annotations

from ha.cib.language.scores import INFINITY
from ha.cib.language.values import is_true
from ha.pe.core.actions.operations import resource_pseudo_action
from ha.pe.core.actions.orders import order_actions
from ha.pe.core.actions.relations import UPDATED_FIRST, UPDATED_THEN, update_for_orderings, update_ordered_actions
from ha.pe.core.placement.assignment import assign_resource
from ha.pe.core.placement.instance_search import find_compatible_instance
from ha.pe.model.action import (
    FIRST_IMPLIES_THEN,
    KNOWN_TASKS,
    MIGRATABLE,
    OPTIONAL,
    PSEUDO,
    RUNNABLE,
    TASK_BEGUN,
    UNRUNNABLE_FIRST_BLOCKS,
    newest_action,
)
from ha.pe.model.cluster import Action, Place, Resource
from ha.pe.model.roles import Role


class InstanceStates:
    """Records whether any instance of a clone or bundle is active, starting, stopping or restarting."""

    __slots__ = ("active", "restarting", "starting", "stopping")

    def __init__(self) -> None:
        self.active = self.restarting = self.starting = self.stopping = False

    def add(self, instance: Resource) -> None:
        if not instance.is_primitive:
            for child in instance.children:
                self.add(child)
            return
        self.active = self.active or bool(instance.active)
        starting = any(
            not action.has(OPTIONAL) and action.has(RUNNABLE) for action in instance.actions_by_task.get("start", ())
        )
        stopping = any(
            not action.has(OPTIONAL) and action.flags & (PSEUDO | RUNNABLE)
            for action in instance.actions_by_task.get("stop", ())
        )
        self.starting = self.starting or starting
        self.stopping = self.stopping or stopping
        self.restarting = self.restarting or (starting and stopping)


def create_instance_actions(collection: Resource, instances: list[Resource]) -> tuple[Action, Action, Action, Action]:
    """Create all instances' actions. Return the collection's pseudo-actions start, running, stop and stopped."""
    states = InstanceStates()
    for instance in instances:
        instance.create_actions()
        states.add(instance)
    start = resource_pseudo_action(collection, "start", not states.starting, True)
    started = resource_pseudo_action(collection, "running", not states.starting, False)
    started.priority = INFINITY
    if states.active or states.starting:
        started.set(RUNNABLE)
    stop = resource_pseudo_action(collection, "stop", not states.stopping, True)
    stopped = resource_pseudo_action(collection, "stopped", not states.stopping, True)
    stopped.priority = INFINITY
    if not states.restarting:
        stop.set(MIGRATABLE)
    return start, started, stop, stopped


def instance_task(action: Action) -> str:
    """Return the instances' task that matches a collection's action, such as start for running, or "" if none."""
    resource = action.resource
    assert resource is not None
    task = action.task
    if task in ("notify", "notified"):
        _, _, rest = action.uuid.rpartition("_notify_")
        task = rest.rpartition("_")[0]
    if task not in KNOWN_TASKS:
        return ""
    child = resource.children[0]
    return TASK_BEGUN.get(task, task) if child.is_primitive else task


def collective_flags(action: Action, instances: list[Resource], node: Place | None) -> int:
    """Return the flags of a collection's action: optional if it is for all instances, and runnable if it is for any.

    If `node` is given, only the instances' actions on that node count.
    """
    task = instance_task(action)
    flags = OPTIONAL | RUNNABLE | PSEUDO
    any_runnable = False
    for instance in instances:
        found = newest_action(instance, task, node if instance.is_primitive else None)
        if found is None:
            continue
        instance_flags = instance.action_flags(found, node)
        if flags & OPTIONAL and not instance_flags & OPTIONAL:
            flags &= ~OPTIONAL
            action.clear(OPTIONAL)
        any_runnable = any_runnable or bool(instance_flags & RUNNABLE)
    if not any_runnable:
        flags &= ~RUNNABLE
        if node is None:
            action.clear(RUNNABLE)
    return flags


# Orderings ---------------------------------------------------------------------------------------------------------


def _interleaves(first: Action, then: Action) -> bool:
    one, other = first.resource, then.resource
    if one is None or other is None or one is other or not one.has_instances or not other.has_instances:
        return False
    decides = one if then.uuid.endswith(("_stop_0", "_demote_0")) else other
    return is_true(decides.meta.get("interleave"))


def _action_of(action: Action, instance: Resource, task: str, node: Place | None, as_first: bool) -> Action | None:
    """Return the instance's action for `task`, for use in an interleaved ordering, or None if it has none.

    For a bundle's container, some tasks are ordered by the action of the resource inside it instead.
    """
    inside: Resource | None = None
    if (as_first and action.task not in ("stop", "stopped")) or (
        not as_first and action.task in ("promote", "promoted", "demote", "demoted")
    ):
        inside = instance.resource_in_container()
    if inside is not None:
        return newest_action(inside, task, None)
    return newest_action(instance, task, node)


def _update_interleaved(first: Action, then: Action, node: Place | None, mask: int, kind: int) -> int:
    assert first.resource is not None
    assert then.resource is not None
    changed = 0
    task = instance_task(first)
    current = first.uuid.endswith(("_stopped_0", "_demoted_0"))
    for instance in list(then.resource.instances()):
        partner = find_compatible_instance(instance, first.resource, Role.UNKNOWN, current, None)
        if partner is None:
            mandatory = kind & (UNRUNNABLE_FIRST_BLOCKS | FIRST_IMPLIES_THEN)
            if not current and mandatory and assign_resource(instance, None, True, True):
                changed |= UPDATED_THEN
                instance.cluster.reporter.refused(instance, f"no instance of {first.resource.id} to start after")
            continue
        first_action = _action_of(first, partner, task, node, True)
        if first_action is None:
            continue
        then_action = _action_of(then, instance, then.task, node, False)
        if then_action is None:
            continue
        if order_actions(first_action, then_action, kind):
            changed |= UPDATED_FIRST | UPDATED_THEN
        flags = partner.action_flags(first_action, node)
        changed |= instance.update_ordered(first_action, then_action, node, flags, mask, kind)
    return changed


def update_ordered_instances(first: Action, then: Action, node: Place | None, flags: int, mask: int, kind: int) -> int:
    """Apply the ordering rule `kind` to the instances of `then`'s collection. Return flags for the changed ends.

    If the collections are interleaved, each instance is ordered only after its partner on the same node.
    """
    if then.resource is None:
        return 0
    if _interleaves(first, then):
        return _update_interleaved(first, then, node, mask, kind)
    changed = update_ordered_actions(first, then, flags, mask, kind)
    for instance in list(then.resource.instances()):
        found = newest_action(instance, then.task, node)
        if found is None or not instance.action_flags(found, node) & RUNNABLE:
            continue
        result = instance.update_ordered(first, found, node, flags, mask, kind)
        if result & UPDATED_THEN:
            for after in reversed(found.after):
                update_for_orderings(after.action)
        changed |= result
    return changed

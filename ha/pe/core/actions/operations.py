# SPDX-License-Identifier: GPL-2.0-or-later
"""Creates the actions of resources, at most one per key and node, and determines whether they are runnable."""

from __future__ import annotations

from ha.cib.language.digits import number
from ha.cib.language.history import operation_key
from ha.pe.core.actions.fencing import can_fence, fence_node
from ha.pe.core.actions.orders import next_action_id
from ha.pe.core.configuration.operations import (
    find_notify_operation,
    find_operation,
    operation_meta,
    operation_parameters,
    requirement,
)
from ha.pe.model.action import ATTRIBUTES_READ, ON_DC, OPTIONAL, PSEUDO, RUNNABLE, actions_with_key
from ha.pe.model.cluster import Action, Node, Place, Resource
from ha.pe.model.enums import Requires
from ha.pe.model.roles import Role


def make_action(resource: Resource, key: str, task: str, place: Place | None, optional: bool) -> Action:
    """Return the resource's action with this key on this node, creating it if necessary.

    The action becomes required unless `optional` is set; `optional` does not undo an earlier requirement. Every call
    re-evaluates whether the action is runnable.
    """
    node = None if place is None else place.node
    known = actions_with_key(resource, key, node)
    if known:
        return _update(resource, known[0], optional)
    action = _new_action(resource, key, task, node, optional)
    resource.register(action)
    return _update(resource, action, optional)


def separate_stop(resource: Resource, node: Node) -> Action:
    """Return a new, required stop that is not among the resource's actions, so that no constraint applies to it."""
    return _update(resource, _new_action(resource, resource.key("stop"), "stop", node, False), False)


def _update(resource: Resource, action: Action, optional: bool) -> Action:
    if action.node is not None and not action.has(PSEUDO) and not resource.managed and "interval" not in action.meta:
        action.set(OPTIONAL)
    elif not optional:
        action.clear(OPTIONAL)
    if action.node is not None and action.config is not None and not action.has(ATTRIBUTES_READ):
        action.extra = operation_parameters(resource, action.config, action.node)
        action.set(ATTRIBUTES_READ)
    _update_runnable(resource, action)
    return action


def _new_action(resource: Resource, key: str, task: str, node: Node | None, optional: bool) -> Action:
    cluster = resource.cluster
    action = Action(next_action_id(cluster), key, task, resource, node)
    if task == "lrm_delete":
        action.set(ON_DC)
    action.set(RUNNABLE | OPTIONAL if optional else RUNNABLE)
    interval_text = key.rpartition("_")[2]
    interval = number(interval_text) if interval_text.isdecimal() else 0
    action.config = find_operation(resource, task, interval)
    if action.config is None and "_notify_" in key:
        action.config = find_notify_operation(resource)
    action.meta = operation_meta(resource, node, task, interval, action.config)
    action.needs = requirement(resource, task)
    cluster.actions.append(action)
    return action


def _update_runnable(resource: Resource, action: Action) -> None:
    if action.has(PSEUDO):
        return
    node = action.node
    cluster = resource.cluster
    on_dc = action.has(ON_DC)
    if node is None:
        action.clear(RUNNABLE)
    elif not on_dc and not node.online and (not node.is_guest or node.remote_reset):
        action.clear(RUNNABLE)
        if resource.managed and action.task == "stop" and not node.unclean:
            fence_node(cluster, node, "stop is unrunnable")
    elif not on_dc and node.pending:
        action.clear(RUNNABLE)
    elif action.needs is Requires.NOTHING:
        action.give_reason(None, overwrite=True)
        if node.is_guest and not can_fence(cluster, node):
            action.clear(RUNNABLE)
        else:
            action.set(RUNNABLE)
    else:
        _apply_quorum_policy(resource, action)


def _apply_quorum_policy(resource: Resource, action: Action) -> None:
    policy = effective_quorum_policy(resource)
    if policy == "stop":
        action.clear(RUNNABLE)
        action.give_reason("no quorum", overwrite=True)
    elif policy == "freeze":
        may_start = resource.is_active(True) or resource.held_role is not Role.STOPPED
        if not may_start or resource.next_role > resource.highest_frozen_role:
            action.clear(RUNNABLE)
            action.give_reason("quorum freeze", overwrite=True)
        elif resource.cluster.keeps_resources:
            action.set(RUNNABLE)  # a restart for a changed parameter creates the start before it has a node
    else:
        action.set(RUNNABLE)


def effective_quorum_policy(resource: Resource) -> str:
    """Return the no-quorum-policy that applies to this resource now, which is "ignore" while the cluster has quorum.

    Under the policy "demote", this also lowers the resource's next role to Unpromoted.
    """
    cluster = resource.cluster
    if cluster.quorate:
        return "ignore"
    if cluster.no_quorum_policy == "demote":
        if resource.orig_role in (Role.PROMOTED, Role.UNPROMOTED):
            if resource.next_role > Role.UNPROMOTED:
                set_next_role(resource, Role.UNPROMOTED, "no-quorum-policy=demote")
            return "ignore"
        return "stop"
    return cluster.no_quorum_policy


def set_next_role(resource: Resource, role: Role, cause: str) -> None:
    """Set the role that the resource should have after the transition, and report it with its `cause`."""
    resource.next_role = role
    resource.cluster.reporter.role(resource, role, cause)


# The tasks of a primitive ------------------------------------------------------------------------------------------


def stop_action(resource: Resource, place: Place | None, optional: bool) -> Action:
    return make_action(resource, resource.key("stop"), "stop", place, optional)


def start_action(resource: Resource, place: Place | None, optional: bool) -> Action:
    return make_action(resource, resource.key("start"), "start", place, optional)


def promote_action(resource: Resource, place: Place | None, optional: bool) -> Action:
    return make_action(resource, resource.key("promote"), "promote", place, optional)


def demote_action(resource: Resource, place: Place | None, optional: bool) -> Action:
    return make_action(resource, resource.key("demote"), "demote", place, optional)


def delete_action(resource: Resource, place: Place | None, optional: bool) -> Action:
    return make_action(resource, resource.key("delete"), "delete", place, optional)


def resource_pseudo_action(resource: Resource, task: str, optional: bool, runnable: bool) -> Action:
    """Return the pseudo-action for a task of a whole group or clone, such as "running". Create it if necessary."""
    action = make_action(resource, operation_key(resource.id, task), task, None, optional)
    action.set(PSEUDO)
    if runnable:
        action.set(RUNNABLE)
    return action


def clear_resource_history(resource: Resource, node: Node) -> None:
    make_action(resource, operation_key(resource.id, "lrm_delete"), "lrm_delete", node, False)


def expect_result(action: Action, exit_code: int) -> None:
    """Set the exit code that the agent must return for the action to count as successful."""
    action.meta["op_target_rc"] = str(exit_code)

# SPDX-License-Identifier: GPL-2.0-or-later
"""Explains why an action is in the graph, from the reasons that the scheduler reported and from the action's task."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from ha.pe.model.action import PSEUDO
from ha.pe.model.cluster import Action, Resource
from ha.pe.model.roles import Role

_PSEUDO_ACTION_CAUSES = (
    ("load_stopped_", "a node's capacity must be freed before it is reused"),
    ("maintenance_nodes", "the maintenance mode of a node changed"),
    ("one-or-more:", "an ordering waits for any of several resources"),
    ("clone-one-or-more:", "an ordering waits for enough instances of a clone"),
)
"""The explanation for each cluster-wide pseudo-action, by the prefix of its name."""


def causes_of(action: Action, reported: Sequence[str]) -> list[str]:
    """Return at least one reason why the action was scheduled, with the most specific first.

    `reported` is the result of `Reasons.causes` for the action. Raise KeyError for a task that the scheduler never
    creates.
    """
    found = [] if action.reason is None else [action.reason]
    found.extend(cause for cause in reported if cause not in found)
    own = _own_cause(action)
    if own not in found:
        found.append(own)
    return found


def _own_cause(action: Action) -> str:
    resource = action.resource
    if resource is None:
        return _cluster_cause(action)
    if action.has(PSEUDO) and not resource.is_primitive:
        return f"the members of {resource.id} perform this action"
    return _BY_TASK[action.task](action, resource)


def _cluster_cause(action: Action) -> str:
    if action.task == "stonith":
        unfencing = action.meta.get("stonith_action") == "on"
        return "the node must be unfenced before it runs resources" if unfencing else "the node is not safe"
    if action.task == "do_shutdown":
        return "the node is shutting down"
    for beginning, words in _PSEUDO_ACTION_CAUSES:
        if action.uuid.startswith(beginning):
            return words
    raise KeyError(action.uuid)


def _start(action: Action, resource: Resource) -> str:
    node = action.node
    here = resource.active
    if node is not None and any(other is node for other in here):
        return "it is started again after a stop"
    if here:
        places = ", ".join(other.name for other in here)
        return f"it moves from {places} to {node.name if node is not None else 'nowhere'}"
    return f"it should be {_wanted(resource)} and is not running on any node"


def _wanted(resource: Resource) -> str:
    return "Started" if resource.next_role is Role.UNKNOWN else resource.next_role.text


def _stop(action: Action, resource: Resource) -> str:
    target = None if resource.assigned is None else resource.assigned.node
    if resource.next_role is Role.STOPPED or target is None:
        return "it is to be stopped" if resource.next_role is Role.STOPPED else "no node may run it"
    if target is not action.node:
        return f"it moves to {target.name}"
    return "it is restarted in place"


def _promote(action: Action, resource: Resource) -> str:
    return "its promotion score is among the highest"


def _demote(action: Action, resource: Resource) -> str:
    return f"it is to be {_wanted(resource)}"


def _migrate(action: Action, resource: Resource) -> str:
    names = [node.name for node in (resource.current_node, resource.assigned and resource.assigned.node) if node]
    return f"it moves live from {' to '.join(names)}"


def _monitor(action: Action, resource: Resource) -> str:
    if action.interval_ms == 0:
        return "its state on that node is unknown"
    return f"it is monitored every {action.interval_ms} ms while {_wanted(resource)}"


def _cancel(action: Action, resource: Resource) -> str:
    return f"that operation does not apply to the role {_wanted(resource)}"


def _notify(action: Action, resource: Resource) -> str:
    return f"notifications are enabled for {resource.top.id}"


def _delete(action: Action, resource: Resource) -> str:
    return "its history on that node is out of date"


def _clear(action: Action, resource: Resource) -> str:
    return "its failures on that node no longer count"


def _reload(action: Action, resource: Resource) -> str:
    return "a reloadable parameter changed"


_BY_TASK: dict[str, Callable[[Action, Resource], str]] = {
    "cancel": _cancel,
    "clear_failcount": _clear,
    "delete": _delete,
    "demote": _demote,
    "lrm_delete": _delete,
    "migrate_from": _migrate,
    "migrate_to": _migrate,
    "monitor": _monitor,
    "notify": _notify,
    "notified": _notify,
    "promote": _promote,
    "reload-agent": _reload,
    "start": _start,
    "stop": _stop,
}

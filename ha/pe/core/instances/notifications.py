# SPDX-License-Identifier: GPL-2.0-or-later
"""Clone notifications: before and after a start, stop, promote or demote, the instances get a notify action.

Each task of the clone has four pseudo-actions: pre, confirmed-pre, post and confirmed-post. The notify actions run
between pre and confirmed-pre, and again between post and confirmed-post.

An extension: the instances in a fenced node's mark (`ha.cib.language.implied_stops`) are listed as if this graph fenced
that node, so the other instances are notified of their demotion and stop.
"""

from __future__ import annotations

from typing import NamedTuple

from ha.cib.language import implied_stops
from ha.cib.language.history import notify_key
from ha.cib.language.scores import INFINITY
from ha.pe.core.actions.operations import make_action, resource_pseudo_action
from ha.pe.core.actions.orders import order_actions
from ha.pe.model.action import FIRST_IMPLIES_THEN, OPTIONAL, ORDERED, PSEUDO, RUNNABLE, newest_action
from ha.pe.model.cluster import Action, CandidateTable, Node, Place, Resource
from ha.pe.model.node import by_name
from ha.pe.model.parts import primitives
from ha.pe.model.roles import Role

_TASKS = ("start", "stop", "promote", "demote")
_EMPTY_LIST = " "
"""The value that an agent receives for an empty list."""

Named = tuple[Resource, "Node | None"]


class ImpliedStop(NamedTuple):
    """An instance that an earlier fencing has ended on `node`."""

    instance: Resource
    node: Node
    was_promoted: bool


class Notification:
    """The notifications for one task of a clone: its four pseudo-actions, and the instance lists passed to agents."""

    __slots__ = (
        "active", "allowed", "by_task", "inactive", "keys", "post", "post_done", "pre", "pre_done", "promoted",
        "task", "unpromoted",
    )  # fmt: skip

    def __init__(self, task: str) -> None:
        self.task = task
        self.pre: Action | None = None
        self.pre_done: Action | None = None
        self.post: Action | None = None
        self.post_done: Action | None = None
        self.active: list[Named] = []
        self.inactive: list[Named] = []
        self.promoted: list[Named] = []
        self.unpromoted: list[Named] = []
        self.by_task: dict[str, list[Named]] = {task: [] for task in _TASKS}
        self.allowed: CandidateTable | None = None
        self.keys: dict[str, str] = {}


class CloneNotifications:
    """The notifications for one clone's start, stop, promote and demote."""

    __slots__ = ("clone", "demote", "promote", "start", "stop")

    def __init__(self, clone: Resource) -> None:
        self.clone = clone
        self.start: Notification | None = None
        self.stop: Notification | None = None
        self.promote: Notification | None = None
        self.demote: Notification | None = None

    def add_start_and_stop(self, start: Action, started: Action, stop: Action, stopped: Action) -> None:
        if self.start is None:
            self.start = create_pseudo_actions(self.clone, "start", start, started)
        if self.stop is None:
            self.stop = create_pseudo_actions(self.clone, "stop", stop, stopped)
            if self.start is not None and self.stop is not None:
                order_actions(self.stop.post_done, self.start.pre, ORDERED)

    def add_promote_and_demote(self, promoting: bool, demoting: bool) -> None:
        """Create the clone's promote and demote pseudo-actions, and those for their notifications."""
        for task, happens in (("promote", promoting), ("demote", demoting)):
            pseudo = resource_pseudo_action(self.clone, task, not happens, True)
            done = resource_pseudo_action(self.clone, task + "d", not happens, True)
            done.priority = INFINITY
            if task == "promote":
                if self.promote is None:
                    self.promote = create_pseudo_actions(self.clone, task, pseudo, done)
            elif self.demote is None:
                self.demote = create_pseudo_actions(self.clone, task, pseudo, done)
                self._order_promotion()

    def _order_promotion(self) -> None:
        if self.promote is None:
            return
        assert self.start is not None
        assert self.stop is not None
        assert self.demote is not None
        order_actions(self.stop.post_done, self.promote.pre, ORDERED)
        order_actions(self.start.post_done, self.promote.pre, ORDERED)
        order_actions(self.demote.post_done, self.promote.pre, ORDERED)
        order_actions(self.demote.post_done, self.start.pre, ORDERED)
        order_actions(self.demote.post_done, self.stop.pre, ORDERED)

    def create(self) -> None:
        """Create the notify actions of the instances. Call this once all their other actions are final."""
        ended = _implied_stops(self.clone) if self.stop is not None else []
        for notification in (self.start, self.stop, self.promote, self.demote):
            if notification is not None:
                _collect(self.clone, True, notification)
                _add_implied_stops(ended, notification)
                _set_notify_variables(self.clone, notification)
                _create_actions(self.clone, notification)


# Pseudo-actions ----------------------------------------------------------------------------------------------------


def _pseudo_action(resource: Resource, about: Action, task: str, kind: str, notify_type: str, operation: str) -> Action:
    pseudo = make_action(resource, notify_key(resource.id, kind, about.task), task, None, about.has(OPTIONAL))
    pseudo.set(PSEUDO)
    pseudo.meta["notify_key_type"] = kind
    pseudo.meta["notify_key_operation"] = about.task
    pseudo.meta["notify_type"] = notify_type
    pseudo.meta["notify_operation"] = operation
    return pseudo


def create_pseudo_actions(
    resource: Resource, task: str, action: Action | None, complete: Action | None
) -> Notification | None:
    """Create the notification pseudo-actions before `action` and after `complete`. Return None if notify is off."""
    if not resource.notify:
        return None
    result = Notification(task)
    if action is not None:
        result.pre = _pseudo_action(resource, action, "notify", "pre", "pre", task)
        result.pre_done = _pseudo_action(resource, action, "notified", "confirmed-pre", "pre", task)
        result.pre.set(RUNNABLE)
        result.pre_done.set(RUNNABLE)
        order_actions(result.pre, result.pre_done, ORDERED)
        order_actions(result.pre_done, action, ORDERED)
    if complete is not None:
        result.post = _pseudo_action(resource, complete, "notify", "post", "post", task)
        result.post_done = _pseudo_action(resource, complete, "notified", "confirmed-post", "post", task)
        for pseudo in (result.post, result.post_done):
            pseudo.priority = INFINITY
            if complete.has(RUNNABLE):
                pseudo.set(RUNNABLE)
            else:
                pseudo.clear(RUNNABLE)
        order_actions(complete, result.post, FIRST_IMPLIES_THEN)
        order_actions(result.post, result.post_done, FIRST_IMPLIES_THEN)
    if action is not None and complete is not None:
        order_actions(result.pre_done, result.post, ORDERED)
    return result


# Instance lists ----------------------------------------------------------------------------------------------------


def _collect(resource: Resource, activity: bool, notification: Notification) -> None:
    if notification.allowed is None:
        notification.allowed = resource.allowed
    if resource.children:
        for child in resource.children:
            _collect(child, activity, notification)
        return
    entry: Named = (resource, resource.active[0] if resource.active else None)
    role = resource.orig_role
    if role is Role.STOPPED:
        notification.inactive.append(entry)
    elif role is Role.STARTED:
        notification.active.append(entry)
    elif role is Role.UNPROMOTED:
        notification.unpromoted.append(entry)
        notification.active.append(entry)
    elif role is Role.PROMOTED:
        notification.promoted.append(entry)
        notification.active.append(entry)
    if not activity:
        return
    for action in resource.newest_actions():
        node = action.node
        if action.has(OPTIONAL) or node is None or action.task not in _TASKS:
            continue
        if action.has(RUNNABLE) or (action.task == "stop" and node.unclean):
            notification.by_task[action.task].append((resource, node))


def _implied_stops(clone: Resource) -> list[ImpliedStop]:
    """Return the clone's instances in the marks of fenced nodes, if any other instance can be notified now."""
    cluster, parts = clone.cluster, list(primitives([clone]))
    found: dict[Resource, ImpliedStop] = {}
    for state in cluster.document.root.iterfind(f"status/node_state[@{implied_stops.ATTRIBUTE}]"):
        node = cluster.node(state.get("uname"))
        for name, was_promoted in implied_stops.parse_implied_stops(state.get(implied_stops.ATTRIBUTE)).items():
            named = [each for each in parts if name in (each.id, each.xml_id)]
            if node is None or any(node in each.active for each in named):
                continue
            # The instances of an anonymous clone are interchangeable, so one that runs nowhere stands for it.
            free = (each for each in named if each not in found)
            if instance := min(free, key=lambda each: bool(each.active), default=None):
                found[instance] = ImpliedStop(instance, node, was_promoted and clone.promotable)
                cluster.unsettled[clone.outermost.id] = None
    has_receiver = any(each.managed and node.online for each in parts for node in each.active)
    return list(found.values()) if has_receiver else []


def _add_implied_stops(ended: list[ImpliedStop], notification: Notification) -> None:
    for instance, node, was_promoted in ended:
        notification.inactive = [entry for entry in notification.inactive if entry[0] is not instance]
        lists = [notification.active, notification.by_task["stop"]]
        if was_promoted:
            lists += [notification.promoted, notification.by_task["demote"]]
        elif instance.top.promotable:
            lists.append(notification.unpromoted)
        for entries in lists:
            entries.append((instance, node))
    is_implied = notification.task == "demote" and any(each.was_promoted for each in ended)
    if is_implied and notification.pre is not None and notification.pre.has(OPTIONAL):
        # The pseudo-actions have become unrunnable, because no instance has a demotion of its own.
        for pseudo in (notification.pre, notification.pre_done, notification.post, notification.post_done):
            if pseudo is not None:
                pseudo.set(RUNNABLE)


def _strings(entries: list[Named]) -> tuple[str, str]:
    """Return the resource ids and their node names as two space-separated lists, with each resource once."""

    def key(entry: Named) -> tuple[str, bool, str]:
        return entry[0].id, entry[1] is None, "" if entry[1] is None else entry[1].id

    resources: list[str] = []
    nodes: list[str] = []
    for resource, node in sorted(entries, key=key):
        if node is not None and (not resources or resources[-1] != resource.id):
            resources.append(resource.id)
            nodes.append(node.name)
    return " ".join(resources) or _EMPTY_LIST, " ".join(nodes) or _EMPTY_LIST


def _resources_only(entries: list[Named]) -> str:
    names: list[str] = []
    for id in sorted(resource.id for resource, _ in entries):
        if not names or names[-1] != id:
            names.append(id)
    return " ".join(names) or _EMPTY_LIST


def _node_names(nodes: list[Node]) -> str:
    return " ".join(node.name for node in nodes) or _EMPTY_LIST


def _host_names(nodes: list[Node]) -> str:
    names = []
    for node in nodes:
        host: Node | None = node
        if node.is_guest:
            assert node.remote is not None
            assert node.remote.launcher is not None
            if node.remote.launcher.active:
                host = node.remote.launcher.current_node
        if host is not None:
            names.append(host.name)
    return " ".join(names) or _EMPTY_LIST


def _set_notify_variables(resource: Resource, notification: Notification) -> None:
    keys = notification.keys
    required = False
    for task in ("stop", "start", "demote", "promote"):
        entries = notification.by_task[task]
        keys[f"notify_{task}_resource"], keys[f"notify_{task}_uname"] = _strings(entries)
        if task == notification.task:
            required = keys["notify_stop_resource"] != _EMPTY_LIST if task == "stop" else bool(entries)
    for names, entries in (
        (("active",), notification.active),
        (("unpromoted", "slave"), notification.unpromoted),
        (("promoted", "master"), notification.promoted),
    ):
        resources, nodes = _strings(entries)
        for name in names:
            keys[f"notify_{name}_resource"], keys[f"notify_{name}_uname"] = resources, nodes
    keys["notify_inactive_resource"] = _resources_only(notification.inactive)
    assert notification.allowed is not None
    usable = sorted([entry.node for entry in notification.allowed.values()], key=by_name)
    keys["notify_available_uname"] = _node_names(usable)
    nodes_of_all = resource.cluster.nodes
    if resource.meta.get("container-attribute-target") == "host":
        keys["notify_all_hosts"] = _host_names(nodes_of_all)
    keys["notify_all_uname"] = _node_names(nodes_of_all)
    if required:
        for pseudo in (notification.pre, notification.pre_done, notification.post, notification.post_done):
            if pseudo is not None:
                pseudo.clear(OPTIONAL)


# Notify actions ----------------------------------------------------------------------------------------------------


def _notify(
    resource: Resource, place: Place, pseudo: Action | None, done: Action | None, notification: Notification
) -> Action | None:
    if pseudo is None or done is None or not place.node.online or not pseudo.has(RUNNABLE):
        return None
    key = notify_key(resource.id, pseudo.meta.get("notify_type"), pseudo.meta.get("notify_operation"))
    action = make_action(resource, key, pseudo.task, place, pseudo.has(OPTIONAL))
    for name, value in pseudo.meta.items():
        action.meta.setdefault(name, value)
    action.meta.update(notification.keys)
    order_actions(pseudo, action, ORDERED)
    order_actions(action, done, ORDERED)
    return action


def _notify_after(resource: Resource, place: Place, notification: Notification) -> None:
    action = _notify(resource, place, notification.post, notification.post_done, notification)
    if action is not None:
        action.priority = INFINITY
    if notification.post_done is None:
        return
    for monitor in resource.newest_actions():
        if monitor.meta.get("interval", "0") != "0" and monitor.task != "cancel":
            order_actions(notification.post_done, monitor, ORDERED)


def _create_actions(resource: Resource, notification: Notification) -> None:
    if resource.children:
        for child in resource.children:
            _create_actions(child, notification)
        return
    for action in resource.newest_actions():
        if not action.has(OPTIONAL) and action.node is not None and action.task in _TASKS:
            action.meta.update(notification.keys)
    task = notification.task
    if task != "stop" and not notification.by_task[task]:
        return
    if resource.orig_role is not Role.STOPPED and task in ("stop", "demote"):
        _notify_where_active(resource, notification)
    if resource.next_role is not Role.STOPPED and task in ("start", "promote"):
        _notify_where_assigned(resource, notification)


def _notify_where_active(resource: Resource, notification: Notification) -> None:
    stop = newest_action(resource, "stop")
    for node in resource.active:
        if stop is not None and stop.has(PSEUDO) and (node.unclean or node.remote_reset):
            continue
        _notify(resource, node, notification.pre, notification.pre_done, notification)
        if notification.task == "demote" or stop is None or stop.has(OPTIONAL):
            _notify_after(resource, node, notification)


def _notify_where_assigned(resource: Resource, notification: Notification) -> None:
    start = newest_action(resource, "start")
    if start is not None and start.node is not None and start.node.remote is not None:
        remote_start = newest_action(start.node.remote, "start")
        if remote_start is not None and not remote_start.has(RUNNABLE):
            return
    place = resource.assigned
    if place is None:
        return
    if notification.task != "start" or start is None or start.has(OPTIONAL):
        _notify(resource, place, notification.pre, notification.pre_done, notification)
    _notify_after(resource, place, notification)


def order_notifications_after_fencing(stop: Action, resource: Resource, fencing: Action) -> None:
    """Create the notify actions that inform the other instances of a stop that is implied by fencing."""
    notification = create_pseudo_actions(resource, "stop", None, fencing)
    if notification is None:
        return
    _collect(resource, False, notification)
    assert stop.node is not None
    notification.keys["notify_stop_resource"] = resource.id
    notification.keys["notify_stop_uname"] = stop.node.name
    _create_actions(resource.top, notification)

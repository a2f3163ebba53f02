# SPDX-License-Identifier: GPL-2.0-or-later
"""The flags of actions and orderings, the names of tasks, and functions that look up a resource's actions.

The flags of an ordering determine its whole effect on the two actions, `first` and `then` (`core.actions.relations`).
"""

from __future__ import annotations

from enum import IntEnum

from ha.pe.model.cluster import Action, Place, Resource

# Flags of an action (Action.flags) -------------------------------------------------------------------------------

PSEUDO = 1 << 0
"""The action is a pseudo-action: other actions can wait for it in the graph, but nothing is executed."""
RUNNABLE = 1 << 1
OPTIONAL = 1 << 2
"""The action is not required, so it is normally left out of the graph."""
ALWAYS_IN_GRAPH = 1 << 3
MIGRATABLE = 1 << 4
"""The action may be replaced by a live migration."""
ADDED_TO_GRAPH = 1 << 5
MIGRATION_ABORT = 1 << 6
RESCHEDULE = 1 << 7
"""The action is recurring, and must be restarted because its definition changed."""
DEDUPLICATED = 1 << 8
ON_DC = 1 << 9
"""The DC executes the action itself, so the state of the action's node does not matter."""
ATTRIBUTES_READ = 1 << 10

# Flags of an ordering (Relation.flags) ---------------------------------------------------------------------------

NONE = 0
ORDERED = 1 << 0
"""If both actions are executed, `first` runs before `then`."""
IF_FIRST_UNMIGRATABLE = 1 << 1
THEN_IMPLIES_FIRST = 1 << 2
FIRST_IMPLIES_THEN = 1 << 3
PROMOTED_THEN_IMPLIES_FIRST = 1 << 4
UNMIGRATABLE_THEN_BLOCKS = 1 << 5
UNRUNNABLE_FIRST_BLOCKS = 1 << 6
FIRST_ELSE_THEN = 1 << 7
FIRST_IMPLIES_SAME_NODE_THEN = 1 << 8
NESTED_REMOTE_PROBE = 1 << 9
INTERMEDIATE_STOP = 1 << 10
"""`first` is the stop within a restart: it becomes required when `then` is required."""
SERIALIZE = 1 << 11
IF_ON_SAME_NODE = 1 << 12
THEN_IMPLIES_FIRST_GRAPHED = 1 << 13
FIRST_IMPLIES_THEN_GRAPHED = 1 << 14
ASYMMETRIC = 1 << 15
IF_ON_SAME_NODE_OR_TARGET = 1 << 16
MIN_RUNNABLE = 1 << 17
IF_REQUIRED_ON_SAME_NODE = 1 << 18
GUEST_ALLOWED = 1 << 19
THEN_CANCELS_FIRST = 1 << 20


class OnFail(IntEnum):
    """The reactions to a failed operation, from mildest to most severe. After several failures, the most severe
    applies.
    """

    IGNORE = 0
    DEMOTE = 1
    RESTART = 2
    RESET_REMOTE = 3
    RESTART_CONTAINER = 4
    BAN = 5
    BLOCK = 6
    STOP = 7
    STANDBY_NODE = 8
    FENCE_NODE = 9


TASK_DONE = {
    "stop": "stopped",
    "start": "running",
    "notify": "notified",
    "promote": "promoted",
    "demote": "demoted",
}
"""For each task, the pseudo-action by which a group or clone signals that all its members have completed it."""
TASK_BEGUN = {done: task for task, done in TASK_DONE.items() if task != "notify"}
KNOWN_TASKS = frozenset((*TASK_DONE, *TASK_DONE.values(), "monitor", "do_shutdown", "stonith"))
UP_TASKS = frozenset(("start", "promote", "migrate_from"))


def newest_action(resource: Resource, task: str, place: Place | None = None) -> Action | None:
    """Return the resource's most recently created action with this task. If `place` is given, look only on its node."""
    candidates = resource.actions_by_task.get(task)
    if not candidates:
        return None
    if place is None:
        return max(candidates, key=_action_id)
    node = place.node
    matching = [action for action in candidates if action.node is node]
    return max(matching, key=_action_id) if matching else None


def newest_action_with_key(resource: Resource, key: str) -> Action | None:
    candidates = resource.actions_by_key.get(key)
    return candidates[-1] if candidates else None


def actions_with_key(resource: Resource, key: str, place: Place | None) -> list[Action]:
    """Return the resource's actions with this key, oldest first.

    If `place` is given, return only those on its node. As a side effect, actions that have no node yet are put on it.
    """
    candidates = resource.actions_by_key.get(key, [])
    if place is None:
        return list(candidates)
    found = []
    for action in candidates:
        if action.node is None:
            action.node = place.node
            resource.actions_changed()
        if action.node is place.node:
            found.append(action)
    return found


def actions_on_node(resource: Resource, key: str, place: Place | None) -> list[Action]:
    """Return the resource's actions with this key on the node of `place`, oldest first, or [] if `place` is None."""
    if place is None:
        return []
    return [action for action in resource.actions_by_key.get(key, ()) if action.node is place.node]


def _action_id(action: Action) -> int:
    return action.id

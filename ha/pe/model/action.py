# SPDX-License-Identifier: GPL-2.0-or-later
"""Actions, how they are related, and the flags that decide what is done.

An ordering between two actions carries flags, and the outcome follows from them alone (`core.actions.relations`).
"""

from __future__ import annotations

from enum import IntEnum

from ha.pe.model.cluster import Action as Action
from ha.pe.model.cluster import Place, Resource
from ha.pe.model.cluster import Relation as Relation

# What an action is (Action.flags) --------------------------------------------------------------------------------

PSEUDO = 1 << 0
"""A mark in the graph; nothing is executed."""
RUNNABLE = 1 << 1
OPTIONAL = 1 << 2
"""Need not be done."""
ALWAYS_IN_GRAPH = 1 << 3
MIGRATABLE = 1 << 4
"""May be replaced by a live migration."""
ADDED_TO_GRAPH = 1 << 5
MIGRATION_ABORT = 1 << 6
RESCHEDULE = 1 << 7
"""A recurring action whose definition changed."""
DEDUPLICATED = 1 << 8
ON_DC = 1 << 9
"""Done by the DC itself, whatever its node's state."""
ATTRIBUTES_READ = 1 << 10

# What an ordering means (Relation.flags) -------------------------------------------------------------------------

NONE = 0
ORDERED = 1 << 0
"""If both are done, this one first."""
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
"""A restart: the stop between."""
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
    """Reactions to a failure, from mild to harsh; of several failures the harshest reaction counts."""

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
"""The task of a group or clone that says that all of its members' such tasks are done."""
TASK_BEGUN = {done: task for task, done in TASK_DONE.items() if task != "notify"}
KNOWN_TASKS = frozenset((*TASK_DONE, *TASK_DONE.values(), "monitor", "do_shutdown", "stonith"))
UP_TASKS = frozenset(("start", "promote", "migrate_from"))
DOWN_TASKS = frozenset(("stop", "demote", "migrate_to"))


def newest_action(resource: Resource, task: str, place: Place | None = None) -> Action | None:
    """The newest action with this task, on the place's node if one is given."""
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
    """The actions with this key, oldest first; those without a node move to the place's node, if one is given."""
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
    """The actions with this key that are on this very node, oldest first."""
    if place is None:
        return []
    return [action for action in resource.actions_by_key.get(key, ()) if action.node is place.node]


def _action_id(action: Action) -> int:
    return action.id

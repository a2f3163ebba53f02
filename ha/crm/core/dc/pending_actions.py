# SPDX-License-Identifier: GPL-2.0-or-later
"""The actions that the DC has accepted from tengine and whose results it does not have yet."""

from __future__ import annotations

from enum import Enum, auto
from typing import TypeAlias

from msgspec import Struct

from ha.crm.model.history import has_ended
from ha.crm.msg import Leave
from ha.lrm.msg import CancelOperation, ForgetResource, OperationResult, RunOperation
from ha.te.msg import RequestAction

MAKES_ACTIVE = frozenset({"start", "promote", "migrate_to"})
"""The operations that can make a resource active. The target of a migrate_from already counts as running it."""
DETACHABLE = frozenset({"start", "stop", "demote", "monitor", "migrate_to"})
"""The operations that can outlast their transition. `aborts` decides when they may."""

Content: TypeAlias = RunOperation | CancelOperation | ForgetResource | Leave


class ActionPhase(Enum):
    RECORDING = auto()
    """The action may not be sent until its pending entry is committed to the CIB."""
    SENDING = auto()
    """The courier delivers it, until the node acknowledges it."""
    ACKNOWLEDGED = auto()


class PendingAction(Struct):
    """An action that the DC has accepted from tengine and whose result is not known yet."""

    request: RequestAction
    content: Content
    """What the node is asked to do."""
    next_action: RequestAction | None = None
    """For the probe of a migration target: the migrate_to to send when the probe succeeds."""
    phase: ActionPhase = ActionPhase.SENDING
    is_recorded: bool = False
    """The status has a pending entry for it."""
    blocking_writes: frozenset[str] | None = None
    """Request ids of the CIB writes that must commit before it is sent. None until they are issued."""
    is_orphaned: bool = False
    """The tengine that requested it has exited."""

    @property
    def node(self) -> str:
        return self.request.node

    @property
    def key(self) -> str:
        return self.request.transition_key

    @property
    def is_probe(self) -> bool:
        content = self.content
        return isinstance(content, RunOperation) and (content.operation, content.interval_ms) == ("monitor", 0)


class PendingActions:
    """The table of pending actions. The dispatcher changes it, and other parts read it."""

    def __init__(self) -> None:
        self.by_key: dict[str, PendingAction] = {}
        self.recording: dict[str, PendingAction] = {}
        """The actions in phase RECORDING. One that has ended stays here until the end of the step."""
        self.detached: dict[tuple[str, str, str], RunOperation] = {}
        """Running operations that no transition waits for, by node, resource and operation."""

    def on_node(self, node: str) -> list[PendingAction]:
        return [action for action in self.by_key.values() if action.node == node]

    def has_operations(self) -> bool:
        """Return True if any action waits for a resource agent."""
        return any(isinstance(action.content, RunOperation) for action in self.by_key.values())

    def detached_activations(self, node: str, resource_id: str) -> list[RunOperation]:
        """Return the detached operations that may still make the resource active on the node."""
        keys = ((node, resource_id, operation) for operation in sorted(MAKES_ACTIVE))
        return [self.detached[key] for key in keys if key in self.detached]

    def detach_all(self) -> None:
        """Stop waiting for all actions, which must be operations. Recurring ones are not tracked further."""
        for action in self.by_key.values():
            assert isinstance(action.content, RunOperation), "only operations can be detached"
            assert action.content.operation in DETACHABLE, f"{action.content.operation} cannot be detached"
            if action.content.interval_ms == 0:
                self.detached[action.node, action.content.resource.id, action.content.operation] = action.content
        self.by_key = {}

    def end_detached(self, node: str, result: OperationResult) -> None:
        for operation in DETACHABLE:
            key = (node, result.resource.id, operation)
            if key in self.detached and has_ended(self.detached[key], result):
                del self.detached[key]

    def drop_detached(self, nodes: set[str]) -> None:
        self.detached = {key: each for key, each in self.detached.items() if key[0] not in nodes}

# SPDX-License-Identifier: GPL-2.0-or-later
"""The actions that the DC has accepted from tengine and whose results it does not have yet."""

from __future__ import annotations

from collections.abc import Iterator
from enum import Enum, auto
from typing import TypeAlias

from msgspec import Struct

from ha.cib.language.history import records_pending
from ha.crm.model.history import has_ended
from ha.crm.msg import Leave
from ha.lib.machine import Instant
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
    accepted_at: Instant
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
    def member(self) -> str:
        """The member that gets the action: its node, or the connection host of a remote node."""
        return self.request.router or self.request.node

    @property
    def key(self) -> str:
        return self.request.transition_key

    @property
    def records_pending(self) -> bool:
        """True if the operator wants the status to show it while it runs."""
        return records_pending(self.request.meta.get("record_pending"))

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
        self._accepted_at: dict[tuple[str, str, str], Instant] = {}
        """When each detached operation was accepted."""
        self._routers: dict[str, str] = {}
        """The member that relays the detached operations of each remote node."""

    def on_node(self, node: str) -> list[PendingAction]:
        """Return the actions that run on the node, or that it relays."""
        return [action for action in self.by_key.values() if node in (action.node, action.member)]

    def has_operations_on(self, node: str) -> bool:
        return bool(self.on_node(node)) or any(where == node for where, _, _ in self.detached)

    def awaits(self, result: OperationResult) -> bool:
        """Return True if a result from a remote node is that of a pending or detached operation."""
        detached = self.detached.get((result.node, result.resource.id, result.operation))
        return result.user_data in self.by_key or (detached is not None and detached.user_data == result.user_data)

    def activations(self, node: str, resource_id: str) -> list[RunOperation]:
        """Return the operations of the transition that may still make the resource active on the node."""
        contents = (action.content for action in self.on_node(node) if action.request.task in MAKES_ACTIVE)
        return [each for each in contents if isinstance(each, RunOperation) and each.resource.id == resource_id]

    def has_operations(self) -> bool:
        """Return True if any action waits for a resource agent."""
        return any(isinstance(action.content, RunOperation) for action in self.by_key.values())

    def detached_activations(self, node: str, resource_id: str) -> list[RunOperation]:
        """Return the detached operations that may still make the resource active on the node."""
        keys = ((node, resource_id, operation) for operation in sorted(MAKES_ACTIVE))
        return [self.detached[key] for key in keys if key in self.detached]

    def operations(self) -> Iterator[tuple[Instant, str, RunOperation]]:
        """Yield the time of acceptance, the node and the request of each operation, the detached ones first."""
        for key, operation in self.detached.items():
            yield self._accepted_at[key], key[0], operation
        for action in self.by_key.values():
            if isinstance(action.content, RunOperation):
                yield action.accepted_at, action.node, action.content

    def detach_all(self) -> None:
        """Stop waiting for all actions, which must be operations. Recurring ones are not tracked further."""
        self._accepted_at = {key: self._accepted_at[key] for key in self.detached}
        for action in self.by_key.values():
            assert isinstance(action.content, RunOperation), "only operations can be detached"
            assert action.content.operation in DETACHABLE, f"{action.content.operation} cannot be detached"
            if action.content.interval_ms == 0:
                key = (action.node, action.content.resource.id, action.content.operation)
                self.detached[key], self._accepted_at[key] = action.content, action.accepted_at
                self._routers[action.node] = action.member
        self.by_key = {}

    def end_detached(self, node: str, result: OperationResult) -> None:
        for operation in DETACHABLE:
            key = (node, result.resource.id, operation)
            if key in self.detached and has_ended(self.detached[key], result):
                del self.detached[key]

    def drop_detached(self, nodes: set[str]) -> None:
        """Stop tracking the detached operations that run on these nodes, or that they relay."""
        self.detached = {
            key: each for key, each in self.detached.items() if not nodes & {key[0], self.member_of(key[0])}
        }

    def member_of(self, node: str) -> str:
        """Return the member that reports the results of a node's detached operations."""
        return self._routers.get(node, node)

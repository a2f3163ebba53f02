# SPDX-License-Identifier: GPL-2.0-or-later
"""Shows slow operations as pending in the status, unless they have record-pending=false.

Problem. Programs read the status to learn what the cluster is doing, such as the SAP cluster connector. But a pending
entry in a resource's history changes what the DC concludes about the resource, and costs every node two writes.

Rule. These entries stand beside the history, and exist only while the dispatcher waits for their actions. The scheduler
does not run then. An operation that ends within SLOW_MS gets none, and neither does a burst that is making progress.
"""

from __future__ import annotations

from itertools import islice

from ha.crm.core.dc.pending_actions import ActionPhase, PendingAction, PendingActions
from ha.crm.core.dc.status_writer import BURST_ACTIONS, StatusWriter
from ha.crm.core.member.context import Context
from ha.crm.model.history import shown_entry
from ha.crm.model.status import ShownOperation
from ha.lrm.msg import RunOperation

SLOW_MS = 250
MAX_AT_ONCE = 64
"""One call of `show_slow` adds at most this many entries."""
SHOWN_OPERATIONS = frozenset({"monitor", "stop", "demote", "migrate_from", "reload-agent"})
"""The dispatcher records the operations that make a resource active in the history. Pacemaker shows no notification."""


class RunningOperations:
    def __init__(self, context: Context, status: StatusWriter, actions: PendingActions) -> None:
        self._context, self._status, self._actions = context, status, actions
        self._has_progressed = False
        """An action has ended since the last call of `show_slow`."""

    def show_slow(self) -> None:
        """Add the entries that are missing. Call it at intervals while actions are pending."""
        actions, has_progressed, self._has_progressed = self._actions.by_key, self._has_progressed, False
        if has_progressed and len(actions) >= BURST_ACTIONS:
            return  # most of them only wait for their turn on the node
        for action in islice(filter(self._needs_entry, actions.values()), MAX_AT_ONCE):
            assert isinstance(action.content, RunOperation), "only operations are shown"
            began_s = (self._context.unix_ms() - (self._context.now - action.accepted_at)) // 1000
            entry = shown_entry(action.content, action.node, began_s)
            self._status.copy.show(action.key, ShownOperation(action.node, action.content.resource, entry))

    def on_ended(self, action: PendingAction) -> None:
        """Delete the entry of an action that the dispatcher no longer waits for."""
        self._has_progressed = True
        self._status.copy.stop_showing(action.key)

    def _needs_entry(self, action: PendingAction) -> bool:
        content, status = action.content, self._status.copy
        if not isinstance(content, RunOperation) or content.operation not in SHOWN_OPERATIONS:
            return False
        is_slow = action.phase is ActionPhase.ACKNOWLEDGED and self._context.now - action.accepted_at >= SLOW_MS
        if not (is_slow and action.records_pending) or action.key in status.shown or action.node not in status.nodes:
            return False
        if (record := status.find(action.node, content.resource.id)) is None or not record.operations:
            return not content.node  # a DC of release 0.2.0 must see that a remote node's history is empty
        pending = (each for each in record.operations.values() if each.get("op-status") == "-1")
        return all(each.get("operation") != content.operation for each in pending)  # it may have been detached

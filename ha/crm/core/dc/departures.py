# SPDX-License-Identifier: GPL-2.0-or-later
"""What the DC does once a node counts as shut down, lost or fenced. `recovery` and stonithd decide when that is."""

from __future__ import annotations

from ha.attrd.msg import ClearNode
from ha.crm.core.dc.cleanups import Cleanups
from ha.crm.core.dc.dispatcher import Dispatcher
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.local_state import LocalState
from ha.crm.model.status import SHUTDOWN


class Departures:
    def __init__(self, local: LocalState, shared: SharedParts, dispatcher: Dispatcher, cleanups: Cleanups) -> None:
        self._context = local.context
        self._status, self._nodes, self._history = shared.status, shared.nodes, shared.history
        self._fail_counts, self._triggers, self._migrations = shared.fail_counts, shared.triggers, shared.migrations
        self._dispatcher, self._cleanups = dispatcher, cleanups

    def on_left(self, node: str) -> None:
        """Mark a node as shut down. Resources that it has left running are not recovered."""
        self._migrations.on_source_down(node)
        self._history.assume_unknown_are_active(node)
        if names := ", ".join(self._nodes.left_running_at_shutdown(node)):
            has_changed = self._nodes.set_pending_recovery(node, f"it left {names} running", expected="down")
        else:
            has_changed = self._nodes.set_left(node)
        if has_changed:
            self._context.log("notice", f"{node} has shut down cleanly")
            self._status.copy.drop_transient(node)
            self._context.send_to_worker("attrd", ClearNode(node=node))
            self._recover(node, f"{node} has left")

    def on_lost(self, node: str, reason: str) -> None:
        self._context.log("warning", f"treating {node} as lost: {reason}")
        has_changed = self._nodes.set_lost(node)
        self.cancel_shutdown_of_lost(node)
        if has_changed:
            self._recover(node, f"{node} is lost")

    def on_unreachable(self, node: str, reason: str, left_running: tuple[str, ...] = (), grace_ms: int = 0) -> bool:
        """Mark a node as pending recovery, and stop waiting for its cleanups. Return True if its state has changed."""
        has_changed = self._nodes.set_pending_recovery(node, reason, left_running=left_running, grace_ms=grace_ms)
        self._cleanups.on_node_lost(node)
        self.cancel_shutdown_of_lost(node)
        return has_changed

    def on_fenced(self, node: str) -> None:
        """Mark a node as down.

        The running transition is not aborted: it has requested the fencing, or the change of quorum aborts it. A run
        follows it, for resources that were in maintenance or blocked on the node.
        """
        self._triggers.request_follow_up(f"{node} was fenced")
        self._migrations.on_source_down(node)
        self._nodes.set_fenced(node)
        self._status.flush()
        self._context.send_to_worker("attrd", ClearNode(node=node))
        self._dispatcher.on_node_lost(node)
        self._cleanups.on_node_lost(node)

    def on_shutdown_requested(self, node: str) -> None:
        """Record that the node's attribute `shutdown` was set. The write can arrive after the node was lost."""
        if (record := self._status.copy.nodes.get(node)) is not None:
            self._status.copy.set_shutting_down(node)
            if record.is_lost or record.is_pending_recovery:
                self.cancel_shutdown_of_lost(node)

    def cancel_shutdown_of_lost(self, node: str) -> None:
        """Delete `shutdown` from a lost node. The scheduler would take it for cleanly shut down, and not fence it."""
        if self.cancel_shutdown(node):
            self._context.log("warning", f"{node} was lost during its shutdown: its resources may still be running")

    def cancel_shutdown(self, node: str) -> bool:
        """Delete the node's attribute `shutdown`. Return True if it was set."""
        if not self._status.copy.drop_shutdown(node):
            return False
        self._fail_counts.set_attribute(node, SHUTDOWN, None)
        self._status.flush()
        return True

    def _recover(self, node: str, reason: str) -> None:
        self._fail_counts.stop_waiting()
        self._dispatcher.on_node_lost(node)
        self._cleanups.on_node_lost(node)
        self._triggers.request_run(reason)

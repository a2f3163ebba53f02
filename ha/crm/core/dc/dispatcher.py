# SPDX-License-Identifier: GPL-2.0-or-later
"""Sends actions to the nodes, and passes their outcomes to tengine.

An action is pending until its result is known. It waits while its node has not joined, and fails when the node is lost.
After a change of view it is sent again, and the node recognises a duplicate by the transition key.

Problem. A node may be lost after it has received a start and before it has answered. No DC may then start the resource
elsewhere (guarantee: single instance).

Rule. Fencing ensures that. Without fencing, the action is recorded in the CIB before it is sent. A migrate_to is always
recorded first, because fencing its source does not stop the resource on its target. So is an action
on a remote node, which the fencing of the connection host does not reach, and the start of a connection, whose session
must never meet a history that shows the connection as stopped.
"""

from __future__ import annotations

from ha.ccm.msg import ViewId
from ha.cib.language.history import OK, RUNNING_PROMOTED
from ha.crm.core.dc.courier import Courier
from ha.crm.core.dc.pending_actions import MAKES_ACTIVE, ActionPhase, Content, PendingAction
from ha.crm.core.dc.routes import Routes
from ha.crm.core.dc.running_operations import RunningOperations
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.local_state import LocalState
from ha.crm.model.history import is_failure
from ha.crm.model.operations import operation_for, remote_node_of
from ha.crm.model.recovery.quorum_loss import must_stop_in_time
from ha.crm.msg import JoinConfirm, Leave, OrderDone
from ha.lrm.msg import CancelOperation, ForgetResource, OperationResult, RunOperation
from ha.te.msg import RequestAction

RECORD_MS = 500
"""At this interval, pending operations are recorded, so that status tools show a slow one."""
ORPHAN_TIMEOUT_MS = 120_000
"""After tengine has exited, scheduling waits at most this long for the actions that it had requested."""
RECORD_TIMER, ORPHAN_TIMER = "actions/record", "actions/orphans"


class Dispatcher:
    def __init__(self, local: LocalState, shared: SharedParts, courier: Courier, routes: Routes) -> None:
        self._context, self._membership, self._configuration = local.context, local.membership, local.configuration
        self._timeline = local.timeline
        self._cib, self._status, self._nodes = shared.cib, shared.status, shared.nodes
        self._history, self._transition, self._actions = shared.history, shared.transition, shared.actions
        self._migrations = shared.migrations
        self._courier, self._routes = courier, routes
        self._running = RunningOperations(local.context, shared.status, shared.actions)
        self.has_probe_found_active = False
        """A probe of the current transition has found its resource active, as happens after a refresh."""

    @property
    def is_busy(self) -> bool:
        """True while a transition runs or an action is pending."""
        return self._transition.id is not None or bool(self._actions.by_key)

    def on_transition_start(self) -> None:
        assert not self.is_busy, "the previous transition has not ended"
        assert not self._status.copy.shown, "the scheduler has read an entry that is only for display"
        self.has_probe_found_active = False

    def close(self) -> None:
        self._context.disarm(RECORD_TIMER)
        self._context.disarm(ORPHAN_TIMER)

    # Sending ---------------------------------------------------------------------------------------------------------

    def run_operation(self, request: RequestAction, next_action: RequestAction | None = None) -> None:
        """Dispatch the call of a resource agent. If it succeeds, `next_action` follows as part of the same action."""
        is_urgent = request.task in ("stop", "demote") and self._must_stop_in_time
        marks = self._migrations.meta_attributes_for(request)
        is_paced = request.node in self._transition.paced_nodes
        operation = operation_for(request, marks, self._membership.view_id, urgent=is_urgent, is_paced=is_paced)
        self.dispatch(request, operation, next_action)

    def dispatch(self, request: RequestAction, content: Content, next_action: RequestAction | None = None) -> None:
        """Accept an action and send it as soon as that is allowed, or end it at once if its node cannot run it."""
        node = request.router or request.node
        record = self._status.copy.nodes.get(node)
        if record is None and node not in self._membership.nodes:
            self._transition.finish_action(request, False, f"unknown node {node}")
            return
        if node not in self._membership.members:
            if request.task == "cancel" or self._must_stop_in_time:
                self._transition.finish_action(request, True)  # this partition must not wait for the other one
                return
            if record is not None and record.is_pending_recovery:
                self._transition.finish_action(request, False, f"{node} is unreachable")
                return
        if objection := self._routes.objection(request):
            self._transition.finish_action(request, False, objection)
            return
        assert request.transition_key not in self._actions.by_key, f"{request.transition_key} is dispatched twice"
        if not self._actions.by_key:
            self._context.arm_in(RECORD_TIMER, RECORD_MS)
        action = PendingAction(request, content, self._context.now, next_action)
        self._actions.by_key[action.key] = action
        self._record_first_if_needed(action)
        self._send(action)

    @property
    def _must_stop_in_time(self) -> bool:
        return must_stop_in_time(self._membership.view, self._configuration.current)

    def _record_first_if_needed(self, action: PendingAction) -> None:
        content, configuration = action.content, self._configuration.current
        if not isinstance(content, RunOperation) or content.operation not in MAKES_ACTIVE:
            return
        is_beyond_fencing = content.operation == "migrate_to" or content.node or content.resource.is_connection
        if is_beyond_fencing or not (configuration.stonith_enabled or configuration.takeover_grace_ms == 0):
            action.phase, action.is_recorded, action.blocking_writes = ActionPhase.RECORDING, False, None
            self._actions.recording[action.key] = action
            self._courier.remove(action.member, action.key)
            self._record(action)

    def record_remote_actions_again(self) -> None:
        """Record the waiting actions for remote nodes, whose entries a reload of the CIB may have dropped."""
        for action in list(self._actions.by_key.values()):
            if action.phase is ActionPhase.RECORDING and remote_node_of(action.request):
                self._record_first_if_needed(action)

    def _record(self, action: PendingAction) -> None:
        content = action.content
        if isinstance(content, RunOperation) and content.operation in MAKES_ACTIVE and not action.is_recorded:
            action.is_recorded = True
            self._history.record_pending(action.node, content)

    def send_recorded(self) -> None:
        """Send the actions whose pending entries are now committed."""
        writes = self._cib.pending_writes
        for key, action in list(self._actions.recording.items()):
            if self._actions.by_key.get(key) is not action:
                del self._actions.recording[key]
                continue
            if not self._cib.is_loaded:
                action.blocking_writes = None  # after the reload, an uncommitted entry is written again
            elif action.blocking_writes is None and not self._status.copy.has_changes:
                action.blocking_writes = frozenset(writes)
            if action.blocking_writes is not None and action.blocking_writes.isdisjoint(writes):
                assert action.is_recorded, f"{key} would be sent without a pending entry in the CIB"
                action.phase = ActionPhase.SENDING
                del self._actions.recording[key]
                self._send(action)

    def _send(self, action: PendingAction) -> None:
        if action.phase is not ActionPhase.RECORDING:
            action.phase = ActionPhase.SENDING
            self._courier.add(action.member, action.key, action.content)

    def resend_to(self, node: str) -> None:
        for action in self._actions.on_node(node):
            self._send(action)

    def on_timer(self, timer: str) -> None:
        actions = self._actions.by_key
        if timer == ORPHAN_TIMER:
            for action in [action for action in actions.values() if action.is_orphaned]:
                self._drop(action)
        elif actions:
            for action in actions.values():
                if action.records_pending:
                    self._record(action)
            self._running.show_slow()
            self._context.arm_in(RECORD_TIMER, RECORD_MS)

    # Answers of the nodes --------------------------------------------------------------------------------------------

    def _find(self, node: str, key: str) -> PendingAction | None:
        action = self._actions.by_key.get(key)
        return action if action is not None and action.member == node else None

    def on_acknowledged(self, node: str, key: str) -> bool:
        """Record that a node has received an action. Return True if that completes the node's shutdown."""
        if (action := self._find(node, key)) is None:
            return False
        if action.phase is ActionPhase.SENDING:
            action.phase = ActionPhase.ACKNOWLEDGED
            self._courier.remove(node, key)
        if not isinstance(action.content, Leave):
            return False
        self._nodes.set_expected_down(node)  # its lrmd has confirmed that nothing unexpected runs there
        self._end(action, True, "")
        return True

    def on_done(self, node: str, message: OrderDone) -> None:
        """End an action that calls no agent."""
        if (action := self._find(node, message.transition_key)) is None:
            return
        content = action.content
        if message.ok and isinstance(content, CancelOperation):
            self._history.record_cancelled(action.node, content.resource_id, content.operation, content.interval_ms)
        elif message.ok and isinstance(content, ForgetResource):
            self._status.copy.drop_resource(action.node, content.resource_id)
        self._end(action, message.ok, message.reason)

    def on_result(self, node: str, result: OperationResult, *, is_recorded: bool = True) -> bool:
        """End the action whose result the member `node` has reported. Return True if tengine was expecting it."""
        self._actions.end_detached(result.node or node, result)
        action = self._find(node, result.user_data)
        if action is None or not isinstance(action.content, RunOperation):
            return False
        ok = is_recorded and not is_failure(result) and result.status != "cancelled"
        reason = "" if ok else f"rc {result.rc}, {result.status}, expected rc {action.request.target_rc}"
        self.has_probe_found_active |= action.is_probe and result.rc in (OK, RUNNING_PROMOTED)
        self._end(action, ok, f"{reason} ({result.exit_reason})" if result.exit_reason else reason)
        if ok:
            self._timeline.on_success(action.request)
        return not action.is_orphaned

    def on_rejoined(self, node: str, history: JoinConfirm) -> None:
        """End the actions that a rejoined node has finished, and resend the others."""
        self._actions.drop_detached({node})
        for result in history.results:
            self.on_result(node, result)
        for remote in history.remotes:
            is_current = self._status.copy.router_of(remote.begun.node) == node
            for result in remote.results:
                self.on_result(node, result, is_recorded=is_current)
        running = {each.user_data for each in history.running}
        running.update(each.user_data for remote in history.remotes for each in remote.running)
        for action in self._actions.on_node(node):
            if action.key in running:
                continue
            if objection := self._routes.release_objection(action.request):
                self._end(action, False, objection)
            elif action.request.task == "migrate_to":
                self._end(action, False, f"{node} rejoined before the action began")
            else:
                self._record_first_if_needed(action)  # the node's history has replaced the pending entry
        self.resend_to(node)

    def on_node_lost(self, node: str) -> None:
        for action in self._actions.on_node(node):
            self._end(action, isinstance(action.content, Leave), f"{node} is lost")

    def stop_waiting_for(self, node: str) -> None:
        """Fail the actions of a member that does not answer. It may still carry them out."""
        assert not self._configuration.current.stonith_enabled, "with fencing, an action is not recorded first"
        for action in self._actions.on_node(node):
            self._end(action, False, f"{node} does not answer")

    def on_remote_node_down(self, node: str) -> None:
        self._actions.drop_detached({node})
        self.on_node_lost(node)

    def on_new_session(self, node: str, host: str) -> None:
        """Stop waiting for the operations of a remote node that another connection host was running."""
        if self._actions.member_of(node) != host:
            self._actions.drop_detached({node})

    def has_action(self, node: str, resource_id: str) -> bool:
        return any(each.request.resource.get("id") == resource_id for each in self._actions.on_node(node))

    def has_actions_on(self, node: str) -> bool:
        return self._actions.has_operations_on(node)

    def on_new_view(self, stayed: set[str]) -> None:
        """Fail the actions of all nodes that have left the view, even if they are back: they may have rebooted."""
        self._actions.drop_detached({self._actions.member_of(node) for node, _, _ in self._actions.detached} - stayed)
        for node in sorted({action.member for action in self._actions.by_key.values()} - stayed):
            self.on_node_lost(node)

    def _drop(self, action: PendingAction) -> None:
        del self._actions.by_key[action.key]
        self._running.on_ended(action)
        self._courier.remove(action.member, action.key)

    def _end(self, action: PendingAction, ok: bool, reason: str) -> None:
        self._drop(action)
        if not self._actions.by_key:
            self.close()
        if action.is_orphaned:
            return
        if ok and action.next_action is not None and isinstance(action.content, RunOperation):
            self._begin_migration(action.next_action, action.content.view)
        else:
            self._transition.finish_action(action.request, ok, reason)

    def _begin_migration(self, request: RequestAction, probed_in: ViewId | None) -> None:
        """Send a migrate_to whose target has been probed, unless the cluster has changed meanwhile."""
        is_current = request.transition_id == self._transition.id and probed_in == self._membership.view_id
        if is_current and self._migrations.may_begin(request):
            self.run_operation(request)
        else:
            self._transition.finish_action(request, False, "the cluster changed while the migration target was probed")

    # The end of a transition -----------------------------------------------------------------------------------------

    def drop_unanswerable(self) -> None:
        """Drop the actions of nodes outside the view, which tengine has stopped waiting for."""
        for action in list(self._actions.by_key.values()):
            if action.member not in self._membership.members and not isinstance(action.content, Leave):
                self._drop(action)

    def orphan_all(self) -> None:
        for action in self._actions.by_key.values():
            action.is_orphaned = True
        self._context.arm_in(ORPHAN_TIMER, ORPHAN_TIMEOUT_MS)

    def detach_all(self) -> None:
        """Stop waiting for the pending operations, and record them in the status for the next scheduler run."""
        for action in self._actions.by_key.values():
            assert isinstance(action.content, RunOperation), "only operations can be detached"
            self._history.record_detached(action.node, action.content)
            self._running.on_ended(action)
        self._actions.detach_all()
        self.close()

# SPDX-License-Identifier: GPL-2.0-or-later
"""Records the operations of remote nodes, for which no member has the whole history.

Problem. A connection host knows only the results of its own session, and may report them twice. The call ids of
pacemaker-remoted begin again when it restarts. Results are lost together with a connection or its host.

Rule. The CIB holds the history. The DC numbers results in the order of their arrival, and skips those that are known
or outdated. Where a result may be missing, the history stays and is marked as *unverified*. The scheduler then has the
resource probed, and takes the history for true until the probe has ended. So a resource that may be active is never
forgotten (guarantee: single instance).
"""

from __future__ import annotations

from collections.abc import Mapping

from msgspec.structs import replace

from ha.cib.language.history import LAST_FAILURE, operation_key, parse_transition_key
from ha.crm.core.dc.history import HistoryRecorder
from ha.crm.core.dc.pending_actions import PendingActions
from ha.crm.core.dc.status_writer import StatusWriter
from ha.crm.core.member.context import Context
from ha.crm.model.history import call_id, changed_s, entries, last_operation, leaves_active
from ha.crm.model.old_failures import was_cleared
from ha.crm.model.status import ResourceRecord
from ha.crm.msg import AgentTraits
from ha.lrm.msg import OperationResult
from ha.remote.msg import RemoteHistory


class RemoteRecorder:
    def __init__(
        self, context: Context, status: StatusWriter, history: HistoryRecorder, actions: PendingActions
    ) -> None:
        self._context, self._status, self._history, self._actions = context, status, history, actions

    def begin_session(self, node: str, *, is_migration: bool, is_history_current: bool) -> bool:
        """Prepare the history for a new session, which has no recurring operations. Return True if it was not empty.

        Pass `is_history_current` as False if the scheduler has ignored the history meanwhile. Its active resources may
        have been started elsewhere, so their state becomes unknown.
        """
        status = self._status.copy
        resources = status.nodes[node].resources
        for name, record in resources.items():
            self._history.drop_recurring(node, name)
            self._history.mark_failure_cancelled(node, name)
            is_pending = bool(record.pending_keys)
            if not (is_history_current or is_pending) and leaves_active(record.operations.values()):
                status.drop_operations(node, name)
            elif is_pending or not is_migration:
                status.set_unverified(node, name, True)
        return bool(resources)

    def record_result(self, result: OperationResult, metadata: AgentTraits | None = None) -> bool:
        """Record a result of the current session. Return True if the status did not have it yet."""
        node, name, status = result.node, result.resource.id, self._status.copy
        record = status.find(node, name)
        if result.status == "not connected":  # the operation may have run, so its pending entry must stay
            status.set_unverified(node, name, True)
            return False
        if record is not None and (_is_known(record, result) or self._is_outdated(record, result)):
            return False
        was_unverified = record is not None and record.is_unverified
        had_pending = record is not None and bool(record.pending_keys - {result.user_data})
        numbered = replace(result, call_id=self._history.next_call_id(node))
        is_new = self._history.record_result(node, numbered, metadata)
        if record is not None and was_unverified and not record.is_unverified and result.status == "done":
            # pacemaker-remoted runs a resource's operations in order, so all earlier ones have ended.
            for entry in [each for each in record.operations.values() if each.get("op-status") == "-1"]:
                status.drop_operation(node, name, entry["id"])
        for operation in self._actions.activations(node, name) if had_pending else ():
            if operation.user_data != result.user_data:
                self._history.record_pending(node, operation)
        return is_new

    def merge(self, history: RemoteHistory) -> list[OperationResult]:
        """Add what a joining member knows about the current session. Return the results that were new.

        Recurring operations that the session lacks are deleted: the previous DC may have ended them without a record.
        """
        node, status = history.begun.node, self._status.copy
        results = sorted(history.results, key=lambda each: each.call_id)
        last = {each.resource.id: each for each in results if not each.interval_ms and entries(each, node)}
        current = (each for each in results if each.interval_ms or each is last.get(each.resource.id))
        uncleared = [each for each in current if not was_cleared(status.find(node, each.resource.id), each)]
        new = [each for each in uncleared if self.record_result(each)]
        running = {operation.user_data for operation in history.running}
        known = running | {each.user_data for each in results}
        for name, record in status.nodes[node].resources.items():
            if record.pending_keys - running:
                status.set_unverified(node, name, True)
            self._history.drop_recurring(node, name, keep=known)
        for operation in (each for each in history.running if each.operation != "notify"):
            self._history.record_detached(node, operation)
        return new

    def _is_outdated(self, record: ResourceRecord, result: OperationResult) -> bool:
        """Return True if a result that this DC is not waiting for may be older than the resource's history."""
        if self._actions.awaits(result):
            return False
        if not result.interval_ms:
            pending = record.pending_keys
            return bool(pending) and result.user_data not in pending
        last = last_operation(record.operations.values())
        success = record.operations.get(operation_key(record.resource.id, result.operation, result.interval_ms), {})
        failure = record.operations.get(record.resource.id + LAST_FAILURE, {})
        if success.get("transition-key") == result.user_data:
            return False
        if failure.get("transition-key") == result.user_data:
            return call_id(failure) < call_id(last)
        return not self._was_requested_since(result, last)

    def _was_requested_since(self, result: OperationResult, entry: Mapping[str, str]) -> bool:
        """Return True if this DC requested the result's operation in the transition of `entry` or a later one."""
        key, other = parse_transition_key(result.user_data), parse_transition_key(entry.get("transition-key"))
        if key is None or key.te_uuid != self._context.te_uuid:
            return False
        return other is None or other.te_uuid != key.te_uuid or other.transition_id <= key.transition_id


def _is_known(record: ResourceRecord, result: OperationResult) -> bool:
    """Return True if the history has this result, or a later one of the same recurring operation."""
    same = [
        entry
        for entry in record.operations.values()
        if entry.get("transition-key") == result.user_data and entry.get("op-status") != "-1"
    ]
    if not same or not (new := entries(result, result.node)):
        return False
    if max(same, key=call_id).get("transition-magic") == new[0]["transition-magic"]:
        return True
    return any(
        (entry.get("transition-magic"), changed_s(entry)) == (new[0]["transition-magic"], result.last_rc_change_s)
        and changed_s(entry) < changed_s(max(same, key=call_id))
        for entry in same
    )

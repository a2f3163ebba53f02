# SPDX-License-Identifier: GPL-2.0-or-later
"""Records operations in the DC's copy of the status: results, pending operations, and a joining node's history."""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping, Sequence

from msgspec.structs import replace

from ha.cib.language.history import (
    CANCELLED,
    DIGESTS_OF,
    LAST,
    LAST_FAILURE,
    OK,
    TransitionKey,
    operation_key,
    parse_transition_key,
)
from ha.crm.core.dc.failed_stops import FailedStops
from ha.crm.core.dc.last_runs import LastRuns
from ha.crm.core.dc.status_writer import StatusWriter
from ha.crm.core.member.context import Context
from ha.crm.model.history import (
    REPORTED_FAILURE,
    call_id,
    changed_s,
    ending_entry,
    entries,
    is_ending,
    is_failure,
    is_held,
    last_operation,
    leaves_active,
    lock_after,
    pending_entry,
)
from ha.crm.model.old_failures import is_outdated, was_cleared
from ha.crm.model.status import ResourceRecord, Status
from ha.crm.msg import AgentTraits
from ha.lrm.msg import OperationResult, RunOperation

KEEPS_LAST_RESULT = frozenset({"monitor", "stop", "demote", "migrate_from", "reload", "reload-agent"})
"""Operations whose pending entry must not replace the last result. A resource counts as active until its stop has
succeeded, and as promoted until its demotion has."""
CHANGES_ROLE = frozenset({"promote", "demote"})
"""Operations with which lrmd cancels the resource's recurring operations."""


class HistoryRecorder:
    def __init__(self, context: Context, status: StatusWriter, failed_stops: FailedStops, last_runs: LastRuns) -> None:
        self._context, self._status, self._failed_stops = context, status, failed_stops
        self._last_runs = last_runs
        self._cancelled_monitors: set[tuple[str, str, str]] = set()
        """The node, resource and entry id of recurring operations that a change of role has ended."""

    @property
    def _copy(self) -> Status:
        return self._status.copy

    # Results ---------------------------------------------------------------------------------------------------------

    def record_result(self, node: str, result: OperationResult, metadata: AgentTraits | None = None) -> bool:
        """Record the result of an operation. Return True if the status did not have it yet."""
        if node not in self._copy.nodes:
            return False
        name = result.resource.id
        if result.deleted or result.is_killed_start:
            if self._copy.find(node, name) is None and result.operation in ("stop", "notify"):
                return False
            self._copy.mark_unknown(node, result.resource)  # it may be active; a probe will find out
            return True
        if is_failure(result) and result.call_id and is_outdated(self._copy.find(node, name), result):
            return False
        is_new = False
        new_entries = entries(result, node, metadata)
        self._failed_stops.on_result(node, result, new_entries)
        if new_entries and result.operation == "stop":
            is_new = self.drop_recurring(node, name)
        if result.operation in CHANGES_ROLE:
            self.drop_recurring(node, name, before=result.call_id)
        _keep_chronological(new_entries, self._copy.find(node, name))
        if not result.meta:
            _inherit_digests(new_entries, self._copy.find(node, name))
        _keep_digests_of_promoted(new_entries, self._copy.find(node, name))
        is_new = self._copy.put(node, result.resource, new_entries) or is_new
        self._note_container(node, result)
        if new_entries and not result.interval_ms:
            self._copy.set_unverified(node, name, False)
        record = self._copy.find(node, name)
        if record is not None and record.lock and leaves_active(record.operations.values()):
            self._copy.set_lock(node, name, "0")  # the action has no lock attribute if shutdown-lock is off by now
        elif lock := lock_after(result):
            self._copy.set_lock(node, name, lock)
        is_new = self._drop_finished_pending(node, result) or is_new
        self._last_runs.review(result.resource)
        return is_new

    def _note_container(self, node: str, result: OperationResult) -> None:
        """Store a guest's container, which the scheduler needs after the guest is deleted from the configuration."""
        record = self._copy.find(node, result.resource.id) if result.resource.is_connection else None
        if record is not None and result.meta and (record.container or "container" in result.meta):
            self._copy.set_container(node, result.resource.id, result.meta.get("container", ""))

    def _drop_finished_pending(self, node: str, result: OperationResult) -> bool:
        """Delete the pending entries that this result ends. Return True if there were any.

        A successful stop also ends the actions of earlier transitions, because lrmd has cancelled them.
        """
        has_dropped = False
        name, key = result.resource.id, parse_transition_key(result.user_data)
        has_stopped = result.operation == "stop" and not is_failure(result)
        record = self._copy.find(node, name)
        for entry_id, entry in list(record.operations.items()) if record is not None else ():
            if entry.get("op-status") != "-1":
                continue
            text = entry.get("transition-key")
            is_superseded = has_stopped and _is_earlier(parse_transition_key(text or ""), key)
            if text == result.user_data or _completes(result, entry) or is_superseded:
                has_dropped = self._copy.drop_operation(node, name, entry_id)
        return has_dropped

    def drop_recurring(self, node: str, resource_id: str, before: int = 0, keep: Container[str] = ()) -> bool:
        """Delete a resource's recurring operations, or only those with a call id below `before`.

        Failures stay, and so do the operations whose transition keys are in `keep`.
        """
        record = self._copy.find(node, resource_id)
        ended = [
            entry_id
            for entry_id, entry in (record.operations.items() if record is not None else ())
            if entry.get("interval", "0") != "0"
            and not entry_id.endswith(LAST_FAILURE)
            and (not before or call_id(entry) < before)
            and entry.get("transition-key", "") not in keep
        ]
        if before:
            self._cancelled_monitors.update((node, resource_id, entry_id) for entry_id in ended)
        for entry_id in ended:
            self._copy.drop_operation(node, resource_id, entry_id)
        return bool(ended)

    def record_cancelled(self, node: str, resource_id: str, operation: str, interval_ms: int) -> None:
        """Delete the entry of a recurring operation that was cancelled."""
        key = operation_key(resource_id, operation, interval_ms)
        self._copy.drop_operation(node, resource_id, key)
        self.mark_failure_cancelled(node, resource_id, key)

    def mark_failure_cancelled(self, node: str, resource_id: str, key: str = "") -> None:
        """Mark the last failure if it is of the recurring operation `key`, or of any, because that no longer runs.

        The scheduler would otherwise conclude from the failure that the operation runs, and never start it again.
        """
        record = self._copy.find(node, resource_id)
        failure = record.operations.get(resource_id + LAST_FAILURE, {}) if record is not None else {}
        if record is not None and failure.get("interval", "0") != "0" and key in ("", failure.get("operation_key")):
            self._copy.put(node, record.resource, [{**failure, CANCELLED: failure.get("transition-key", "")}])

    def mark_cancelled(self, node: str, resource_id: str, operation: str, interval_ms: int) -> None:
        """Mark the entries of a recurring operation that no longer runs, and keep their results."""
        record, wanted = self._copy.nodes[node].resources[resource_id], (operation, str(interval_ms))
        found = (each for each in record.operations.values() if (each.get("operation"), each.get("interval")) == wanted)
        self._copy.put(node, record.resource, [{**each, CANCELLED: each.get("transition-key", "")} for each in found])

    def has_missing_monitor(self) -> bool:
        """Return True if, since the last call, a change of role has left an active resource without a monitor.

        The scheduler does not restart the monitor of an instance that one transition demotes and promotes again.
        """
        cancelled, self._cancelled_monitors = self._cancelled_monitors, set()
        records = ((self._copy.find(node, name), entry_id) for node, name, entry_id in cancelled)
        return any(
            record is not None and entry_id not in record.operations and leaves_active(record.operations.values())
            for record, entry_id in records
        )

    # Pending operations ----------------------------------------------------------------------------------------------

    def record_pending(self, node: str, operation: RunOperation) -> None:
        """Record an operation that may be running from now on."""
        if operation.node:
            self._status.remote_record_of(node)
        entry = pending_entry(operation, node, self.next_call_id(node), self._context.unix_s())
        self._copy.put(node, operation.resource, [entry])

    def record_detached(self, node: str, operation: RunOperation) -> None:
        """Record an operation that the next scheduler run does not wait for, if its entry hides nothing."""
        if operation.node:
            self._status.remote_record_of(node)
        number, record = self.next_call_id(node), self._copy.find(node, operation.resource.id)
        if entry := self._entry_for_running(node, operation, record.operations if record is not None else {}, number):
            self._copy.put(node, operation.resource, [entry])

    def assume_unknown_are_active(self, node: str) -> None:
        """Add a pending probe for each resource whose state a lost node never reported.

        The scheduler then assumes that the resource may be active there, in any role (guarantee: single instance).
        """
        for record in list(self._copy.nodes[node].resources.values()):
            if not record.operations:
                key = str(TransitionKey(0, 0, OK, self._context.te_uuid))
                probe = RunOperation(resource=record.resource, operation="monitor", timeout_ms=0, user_data=key)
                self.record_pending(node, probe)

    def next_call_id(self, node: str) -> int:
        record = self._status.record_of(node)
        return (record.highest_call_id if record.resources else 0) + 1

    def _entry_for_running(
        self, node: str, operation: RunOperation, history: Mapping[str, Mapping[str, str]], number: int
    ) -> dict[str, str] | None:
        """Return the entry for a running operation, or None if it would hide the last result.

        A recurring operation gets no entry either, because it can be cancelled without a result. Nor does a probe on a
        remote node, where an empty history must stay empty to show that the resource may be active.
        """
        if operation.interval_ms or (operation.node and operation.operation == "monitor"):
            return None
        if operation.operation == "stop" and not leaves_active(history.values()):
            # The resource may have arrived by live migration. It counts as active until the stop has succeeded.
            operation = replace(operation, operation="start")
        elif operation.operation in ("stop", "demote") and is_held(history.values()):
            return ending_entry(operation, node, number, self._context.unix_s())
        entry = pending_entry(operation, node, number, self._context.unix_s())
        return None if operation.operation in KEEPS_LAST_RESULT and history else entry

    # Deleting --------------------------------------------------------------------------------------------------------

    def clear_resource(self, node: str, resource_id: str) -> None:
        """Delete a resource's history on a node, so that it is probed again.

        If the resource may be active, an empty entry stays. It warns any DC if the node is lost before the probe.
        """
        record = self._copy.find(node, resource_id)
        if record is not None and (not record.operations or leaves_active(record.operations.values())):
            self._copy.drop_operations(node, resource_id)
        else:
            self._copy.drop_resource(node, resource_id)

    def verify_again(self, node: str, resource_id: str) -> None:
        """Delete the failures and recurring operations of a running resource, which stays active.

        Its new monitor verifies it. A remote node also probes it; release 0.1.0 rejects that mark on a cluster node.
        """
        self.drop_recurring(node, resource_id)
        self._copy.drop_operation(node, resource_id, resource_id + LAST_FAILURE)
        self._copy.set_unverified(node, resource_id, self._copy.nodes[node].is_remote)

    def clear_failure(self, node: str, resource_id: str, only: str = "") -> None:
        """Delete an expired failure. With `only`, it must have that transition key.

        A monitor that is still failing does not report again. Its entry is deleted too, so the scheduler restarts it.
        """
        record = self._copy.find(node, resource_id)
        failure = record.operations.get(resource_id + LAST_FAILURE) if record is not None else None
        if record is None or failure is None or only not in ("", failure.get("transition-key")):
            return
        success = record.operations.get(failure.get("operation_key", ""))
        if success is not None and (call_id(success), changed_s(success)) <= (call_id(failure), changed_s(failure)):
            self._copy.drop_operation(node, resource_id, success["id"])
        self._copy.drop_operation(node, resource_id, failure["id"])

    def keep_only(self, node: str, resource_ids: Container[str]) -> None:
        """Delete the history of all other resources on a node, except those with a shutdown lock."""
        resources = self._copy.nodes[node].resources
        for name in [name for name, each in resources.items() if name not in resource_ids and not each.is_locked]:
            self._copy.drop_resource(node, name)

    # A node that joins -----------------------------------------------------------------------------------------------

    def replace_history(
        self, node: str, results: Sequence[OperationResult], running: Iterable[RunOperation]
    ) -> list[OperationResult]:
        """Replace a node's history by that of its lrmd. Return the failures that the CIB did not have."""
        stored = self._status.record_of(node).resources
        wanted: dict[str, dict[str, dict[str, str]]] = {}
        resources = {}
        new_failures: list[OperationResult] = []
        for result in sorted(results, key=lambda each: each.call_id):
            name, new_entries = result.resource.id, entries(result, node)
            if new_entries and is_failure(result) and not _has_entry(stored.get(name), new_entries[0]):
                if _has_entry(stored.get(name), new_entries[-1]):
                    del new_entries[0]  # it was cleared as a failure, and stays only as the last operation
                elif was_cleared(stored.get(name), result) or is_outdated(stored.get(name), result):
                    continue
                else:
                    new_failures.append(result)
            self._failed_stops.on_result(node, result, new_entries)
            resources[name] = result.resource
            wanted.setdefault(name, {}).update({entry["id"]: entry for entry in new_entries})
        number = max((int(entry["call-id"]) for each in wanted.values() for entry in each.values()), default=0)
        for operation in (each for each in running if each.operation != "notify"):
            number += 1
            if entry := self._entry_for_running(node, operation, wanted.get(operation.resource.id, {}), number):
                resources[operation.resource.id] = operation.resource
                wanted.setdefault(operation.resource.id, {})[entry["id"]] = entry
        for name in [name for name in stored if name not in wanted]:
            if not stored[name].is_locked or leaves_active(stored[name].operations.values()):
                self.clear_resource(node, name)
            else:
                self._copy.drop_operations(node, name)  # the lock stays, and the resource is probed
        for name in sorted(wanted):
            operations = stored[name].operations if name in stored else {}
            _keep_reported_failure(operations, wanted[name], name + LAST_FAILURE)
            for entry_id in [entry_id for entry_id in operations if entry_id not in wanted[name]]:
                self._copy.drop_operation(node, name, entry_id)
            merged = _with_stored_digests(operations, wanted[name])
            _keep_digests_of_promoted(merged, stored.get(name))
            self._copy.put(node, resources[name], merged, follows_gap=True)
            if is_held(merged):
                self._last_runs.review(resources[name])
        for result in sorted(results, key=lambda each: each.call_id):
            self._note_container(node, result)
        return new_failures


def _is_earlier(key: TransitionKey | None, other: TransitionKey | None) -> bool:
    """Return True if both keys are from one DC, and `key` is from an earlier transition."""
    if key is None or other is None:
        return False
    return key.te_uuid == other.te_uuid and key.transition_id < other.transition_id


def _completes(result: OperationResult, pending: Mapping[str, str]) -> bool:
    """Return True if the result ends a pending stop, demote or promote. A repeated action ends under its later key."""
    if is_ending(pending):
        return result.operation in ("stop", pending["operation"])
    return result.operation == pending.get("operation") == "promote" and result.status != "cancelled"


def _keep_chronological(new_entries: list[dict[str, str]], record: ResourceRecord | None) -> None:
    """Raise last-rc-change of a recurring operation's new entry above that of its other entry.

    The failure and the success of a recurring operation share a call id, so only that time shows which is newer. The
    node's clock may have been set back in between.
    """
    for entry in (each for each in new_entries if each["interval"] != "0"):
        others = record.operations.values() if record is not None else ()
        times = [
            changed_s(each) for each in others if each["id"] != entry["id"] and each.get("call-id") == entry["call-id"]
        ]
        if times and changed_s(entry) <= max(times):
            entry["last-rc-change"] = str(max(times) + 1)


def _inherit_digests(new_entries: list[dict[str, str]], record: ResourceRecord | None) -> None:
    """Give a simulated failure the digests of the real operation. It has no parameters, which would look changed."""
    operations = record.operations if record is not None else {}
    for entry in new_entries:
        real = operations.get(entry["operation_key"]) or last_operation(operations.values())
        entry.update(_digests(real))


def _keep_digests_of_promoted(new_entries: list[dict[str, str]], record: ResourceRecord | None) -> None:
    """Give a demotion the digests of the entry that it replaces, because the resource still runs with those parameters.

    The restart for a changed parameter begins with a demotion. If it is interrupted there, only they show the change.
    """
    for entry in (each for each in new_entries if each["operation"] == "demote" and each["id"].endswith(LAST)):
        old = record.operations.get(entry["id"], {}) if record is not None else {}
        task = old.get(DIGESTS_OF, "") if old.get("operation") == "demote" else old.get("operation", "")
        entry[DIGESTS_OF] = task if task in ("promote", "monitor") else ""
        if entry[DIGESTS_OF]:
            entry.update(_digests(old))


def _digests(entry: Mapping[str, str]) -> dict[str, str]:
    return {name: value for name, value in entry.items() if name.startswith("op-") and name != "op-status"}


def _has_entry(record: ResourceRecord | None, entry: dict[str, str]) -> bool:
    stored = record.operations.get(entry["id"]) if record is not None else None
    if stored is None or any(stored.get(name) != entry[name] for name in ("call-id", "transition-magic")):
        return False
    return changed_s(stored) >= changed_s(entry)


def _keep_reported_failure(stored: dict[str, dict[str, str]], wanted: dict[str, dict[str, str]], entry_id: str) -> None:
    """Add a failure of `crm_resource --fail`, which lrmd does not know, unless lrmd has a later one."""
    failure = stored.get(entry_id, {})
    if failure.get("operation") == REPORTED_FAILURE and call_id(failure) > call_id(wanted.get(entry_id, {})):
        wanted[entry_id] = failure


def _with_stored_digests(stored: dict[str, dict[str, str]], wanted: dict[str, dict[str, str]]) -> list[dict[str, str]]:
    """Return the wanted entries, with the digests that the CIB has for the same results and lrmd's history lacks.

    op-digest is not compared, because an earlier release may have computed it differently.
    """
    merged = []
    for entry_id, entry in wanted.items():
        old = stored.get(entry_id, {})
        is_same = old == entry or all(old.get(name) == value for name, value in entry.items() if name != "op-digest")
        merged.append({**old, **entry} if is_same else entry)
    return merged

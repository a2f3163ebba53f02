# SPDX-License-Identifier: GPL-2.0-or-later
"""Converts lrmd's results into `lrm_rsc_op` entries of the status, and reads a resource's state from such entries.

The formats of keys and digests are in `ha.cib.language`, which the scheduler also uses to read them.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping

from ha.cib.language.characters import NOT_XML
from ha.cib.language.digests import (
    digested_parameters,
    name_list,
    operation_digest,
    public_parameters,
    restart_parameters,
)
from ha.cib.language.history import (
    AGENT_MESSAGE,
    ANNOUNCED,
    ARRIVAL,
    FAILED_CHECKS,
    LAST,
    LAST_FAILURE,
    NOT_RUNNING,
    OK,
    RESULT,
    RUNNING_PROMOTED,
    SHOWN,
    UNDER_WAY,
    UNKNOWN_RESULT,
    WITHOUT_DEGRADATION,
    Execution,
    is_cancelled,
    operation_key,
    parse_transition_key,
    stamped_message,
    transition_magic,
)
from ha.crm.model import FEATURE_SET
from ha.crm.msg import AgentTraits
from ha.lrm.model.classes import agent_message
from ha.lrm.msg import ARRIVES_FROM, FINDS_INACTIVE, OperationResult, RunOperation

STATUS_CODES: Mapping[str, int] = {
    "pending": Execution.PENDING.value,
    "done": Execution.DONE.value,
    "cancelled": Execution.CANCELLED.value,
    "timeout": Execution.TIMEOUT.value,
    "not supported": Execution.NOT_SUPPORTED.value,
    "error": Execution.ERROR.value,
    "not installed": Execution.NOT_INSTALLED.value,
    "not connected": Execution.NOT_CONNECTED.value,
    "invalid": Execution.INVALID.value,
    "no secrets": Execution.NO_SECRETS.value,
}
ALWAYS_SECRET = ("passwd", "password")
REPORTED_FAILURE = "asyncmon"
"""Pacemaker's operation name for a failure that `crm_resource --fail` reports."""
COUNTED = ("start", "stop", "promote", "demote", "migrate_to", "migrate_from", REPORTED_FAILURE)
RELOADS = ("reload", "reload-agent")
INTERVAL_OF_ONCE = 0
MAX_EXIT_REASON = 1_000
"""The status keeps this many characters of an agent's exit reason. The node's log has the whole text."""

_NOT_XML = re.compile(NOT_XML)


def has_ended(request: RunOperation, result: OperationResult) -> bool:
    """Return True if this result, for the same resource and node, shows that the requested operation is over.

    A node runs a resource's operations in order, so a result of a later transition also ends the operation.
    """
    requested, ended = parse_transition_key(request.user_data), parse_transition_key(result.user_data)
    if requested is None or ended is None:
        return request.operation == result.operation
    is_later = ended.te_uuid == requested.te_uuid and ended.transition_id > requested.transition_id
    return is_later or ended == requested


def may_change_state(operation: RunOperation) -> bool:
    """Return True if the operation can make a resource active or inactive."""
    return operation.operation not in ("monitor", "notify", "meta-data", "validate-all")


def target_rc(result: OperationResult) -> int:
    """Return the exit code that the transition key expects, or OK if there is no key."""
    key = parse_transition_key(result.user_data)
    return key.target_rc if key is not None else OK


def is_failure(result: OperationResult) -> bool:
    """Return True if the result differs from the expected one. That includes a probe that finds a resource running.

    A notification never counts as failed, because a dead server that cannot be notified must still be demoted.
    """
    if result.status in ("pending", "cancelled") or result.operation == "notify":
        return False
    if result.status != "done":
        return True
    return WITHOUT_DEGRADATION.get(result.rc, result.rc) != target_rc(result)


def counts_as_failure(result: OperationResult) -> bool:
    """Return True if the result is a failure of the resource. The unexpected result of a probe is not."""
    return is_failure(result) and (result.interval_ms > 0 or recorded_task(result) in COUNTED)


def shows_failure(entry: Mapping[str, str]) -> bool:
    """Return True if status tools list the entry as a failed action, as they also do with a degraded result.

    A probe that finds its resource in another state than expected is stored like a failure, but does not count as one.
    """
    operation, rc = _outcome(entry)
    if entry.get("op-status") != "0":
        return entry.get("op-status") != "-1"
    if (operation, entry.get("interval", "0")) == ("monitor", "0") and rc in (OK, NOT_RUNNING, RUNNING_PROMOTED):
        return False
    return entry.get("id", "").endswith(LAST_FAILURE) or rc in WITHOUT_DEGRADATION


def leaves_active(operations: Iterable[Mapping[str, str]]) -> bool:
    """Return True if the resource may be active. That includes a pending operation and an expected migration."""
    last = last_operation(operations)
    return bool(last) and (_outcome(last) not in FINDS_INACTIVE or last.get("crm-debug-origin") == ARRIVAL)


def migrated_to(operations: Iterable[Mapping[str, str]]) -> str:
    """Return the target if the resource's last operation is a successful migrate_to, and otherwise ""."""
    last = last_operation(operations)
    return last.get("migrate_target", "") if _outcome(last) == ("migrate_to", OK) else ""


def is_held(operations: Iterable[Mapping[str, str]]) -> bool:
    """Return True if the last operation shows that this node has started the resource or has found it running."""
    operation, rc = _outcome(last_operation(operations))
    if operation == "monitor":
        return WITHOUT_DEGRADATION.get(rc, rc) in (OK, RUNNING_PROMOTED)
    return operation in ("start", "promote", "demote") or (operation, rc) == ("migrate_from", OK)


def is_promoted(operations: Iterable[Mapping[str, str]]) -> bool:
    """Return True if the last operation of an active resource leaves it promoted."""
    return _outcome(last_operation(operations)) in (("promote", OK), ("monitor", RUNNING_PROMOTED))


def last_operation(operations: Iterable[Mapping[str, str]]) -> Mapping[str, str]:
    """Return the latest non-recurring entry, or an empty mapping. The entry itself is preferred to its last_failure
    copy.
    """
    once = (entry for entry in operations if entry.get("interval", "0") == "0" and not is_ending(entry))
    return max(once, key=lambda entry: (call_id(entry), entry.get("id", "").endswith(LAST)), default={})


def running_recurring(operations: Collection[Mapping[str, str]]) -> set[tuple[str, int]]:
    """Return the name and interval of each recurring operation that the entries show as running.

    Every later operation but a probe has ended it. A failure that the DC has made up can share that one's call id.
    """
    recurring = [each for each in operations if _number(each, "interval") and each.get("op-status") != "-1"]
    last = last_operation(operations) if recurring else {}
    since = 0 if last.get("operation") == "monitor" else call_id(last)
    current = (each for each in recurring if call_id(each) > since and not is_cancelled(each))
    return {(each.get("operation", ""), _number(each, "interval")) for each in current}


def _outcome(entry: Mapping[str, str]) -> tuple[str, int]:
    code = entry.get("rc-code", "")
    return entry.get("operation", ""), int(code) if code.isdecimal() else UNKNOWN_RESULT


def lock_after(result: OperationResult) -> str:
    """Return the resource's new shutdown-lock: the Unix time of the lock, "0" to release it, or "" to leave it
    unchanged.

    As in Pacemaker, the scheduler passes the time in a meta attribute of the action.
    """
    since = result.meta.get("shutdown_lock", "")
    is_stopped = (result.operation, result.rc) in (("stop", OK), ("monitor", NOT_RUNNING))
    return since if not since or (is_stopped and result.status == "done") else "0"


def call_id(entry: Mapping[str, str]) -> int:
    return _number(entry, "call-id")


def changed_s(entry: Mapping[str, str]) -> int:
    """Return the Unix time at which the operation's result last changed, or 0 if the entry has none."""
    return _number(entry, "last-rc-change")


def _number(entry: Mapping[str, str], name: str) -> int:
    text = entry.get(name, "")
    return int(text) if text.isdecimal() else 0


def entries(result: OperationResult, node: str, metadata: AgentTraits | None = None) -> list[dict[str, str]]:
    """Return the attributes of the `lrm_rsc_op` elements that record a result. Some operations are not recorded.

    A success replaces `R_last_0`, or `R_OP_INTERVAL` if it recurs. A failure is stored as `R_last_failure_0`, and also
    as `R_last_0` if it does not recur. A reported failure leaves that entry, which shows the resource's role.
    A degraded result is a success that is also stored as `R_last_failure_0`, so that the status keeps showing it.
    """
    name = result.resource.id
    if result.operation in ("notify", "meta-data", "validate-all") or result.status == "cancelled":
        return []
    if is_failure(result):
        is_last = result.interval_ms == INTERVAL_OF_ONCE and result.operation != REPORTED_FAILURE
        ids = [name + LAST_FAILURE] + [name + LAST] * is_last
    elif result.interval_ms > 0:
        ids = [operation_key(name, result.operation, result.interval_ms)]
    else:
        ids = [name + LAST]
    if result.rc in WITHOUT_DEGRADATION and not is_failure(result):
        ids.insert(0, name + LAST_FAILURE)
    common = _attributes(result, node, metadata)
    if message := _message(result):
        common[AGENT_MESSAGE] = stamped_message(common, _NOT_XML.sub("?", message))
    found = [{"id": each, **common} for each in ids]
    if result.failed_checks:
        found[0][FAILED_CHECKS] = f"{result.failed_checks};{common['transition-magic']}"
    if ARRIVES_FROM in result.meta:
        found[-1]["crm-debug-origin"] = ARRIVAL
    return found


def pending_entry(request: RunOperation, node: str, number: int, now_s: int) -> dict[str, str]:
    """Return the entry for an operation that may be running.

    A promote or a migrate_to gets an entry of its own, so that it does not replace the entry that shows the resource as
    active.
    """
    name = request.resource.id
    key = operation_key(name, request.operation, request.interval_ms)
    return {
        "id": key if request.interval_ms or request.operation in ("promote", "migrate_to") else name + LAST,
        "operation_key": key,
        "operation": request.operation,
        "crm-debug-origin": UNDER_WAY,
        "crm_feature_set": FEATURE_SET,
        "transition-key": request.user_data,
        "transition-magic": transition_magic(Execution.PENDING, UNKNOWN_RESULT, request.user_data),
        "exit-reason": "",
        "on_node": node,
        "call-id": str(number),
        "rc-code": str(UNKNOWN_RESULT),
        "op-status": "-1",
        "interval": str(request.interval_ms),
        "last-rc-change": str(now_s),
        "exec-time": "0",
        "queue-time": "0",
        "op-digest": operation_digest(_digested(request)),
        **_migration(request.operation, request.meta),
    }


def ending_entry(request: RunOperation, node: str, number: int, now_s: int) -> dict[str, str]:
    """Return the entry for a running stop or demote. It stands beside the last result, which still holds until it
    succeeds.
    """
    entry = pending_entry(request, node, number, now_s)
    return {**entry, "id": entry["operation_key"]}


def shown_entry(request: RunOperation, node: str, began_s: int) -> dict[str, str]:
    """Return the entry that only displays a running operation. As in Pacemaker, it has no call id."""
    entry = pending_entry(request, node, -1, began_s)
    return {**entry, "id": f"{entry['operation_key']}_pending", "crm-debug-origin": SHOWN}


def is_ending(entry: Mapping[str, str]) -> bool:
    """Return True if the entry is that of a running stop or demote."""
    return entry.get("op-status") == "-1" and entry.get("id", "").endswith(("_stop_0", "_demote_0"))


def recorded_task(result: OperationResult) -> str:
    """Return the operation under which a result is recorded, because the scheduler does not read reloads.

    As in Pacemaker, a reload is recorded as a start, or as a monitor if the agent has not returned a code. The reload
    of a promoted instance is recorded as a promote, or the scheduler would promote a second instance.
    """
    if result.operation not in RELOADS:
        return result.operation
    if result.promoted:
        return "promote"
    return "start" if result.status == "done" else "monitor"


def _message(result: OperationResult) -> str:
    """Return the agent's line that explains a failure, or that may explain why a replica has no promotion score."""
    if result.status != "done" or result.rc not in (OK, NOT_RUNNING, RUNNING_PROMOTED, *WITHOUT_DEGRADATION):
        return agent_message(result.output, result.exit_reason)
    if result.rc == OK and result.operation in ("start", "monitor") and "promoted_max" in result.meta:
        return agent_message(result.output, result.exit_reason, with_warnings=True)
    return ""


def _attributes(result: OperationResult, node: str, metadata: AgentTraits | None) -> dict[str, str]:
    status = STATUS_CODES[result.status]
    task = recorded_task(result)
    parameters = _digested(result)
    return {
        "operation_key": operation_key(result.resource.id, task, result.interval_ms),
        "operation": task,
        "crm-debug-origin": RESULT,
        "crm_feature_set": FEATURE_SET,
        "transition-key": result.user_data,
        "transition-magic": transition_magic(status, result.rc, result.user_data),
        "exit-reason": _NOT_XML.sub("?", result.exit_reason)[:MAX_EXIT_REASON],
        "on_node": node,
        "call-id": str(result.call_id),
        "rc-code": str(result.rc),
        "op-status": str(status),
        "interval": str(result.interval_ms),
        "last-rc-change": str(result.last_rc_change_s),
        "exec-time": str(result.exec_ms),
        "queue-time": str(result.queue_ms),
        "op-digest": operation_digest(parameters),
        **_migration(result.operation, result.meta),
        **_metadata_digests(parameters, metadata, result.interval_ms),
    }


def _digested(operation: RunOperation | OperationResult) -> dict[str, str]:
    return digested_parameters(operation.parameters, operation.interval_ms, operation.meta)


def _migration(operation: str, meta: Mapping[str, str]) -> dict[str, str]:
    if operation not in ("migrate_to", "migrate_from"):
        return {}
    ends = {name: meta[name] for name in ("migrate_source", "migrate_target") if name in meta}
    return {**ends, "crm-debug-origin": ANNOUNCED} if ANNOUNCED in meta else ends


def _metadata_digests(parameters: Mapping[str, str], metadata: AgentTraits | None, interval_ms: int) -> dict[str, str]:
    """Return op-restart-digest and op-secure-digest with their parameter lists. Both need the agent's metadata.

    A recurring operation has no op-restart-digest, because any change restarts it.
    """
    if metadata is None:
        return {}
    found: dict[str, str] = {}
    if metadata.reloads and metadata.reloadable and not interval_ms:
        fixed = name_list(name for name in metadata.parameters if name not in metadata.reloadable)
        found["op-force-restart"] = fixed
        found["op-restart-digest"] = operation_digest(restart_parameters(parameters, fixed))
    if private := name_list(sorted({*metadata.private, *(n for n in ALWAYS_SECRET if n in metadata.parameters)})):
        found["op-secure-params"] = private
        found["op-secure-digest"] = operation_digest(public_parameters(parameters, private))
    return found

# SPDX-License-Identifier: GPL-2.0-or-later
"""Results of the LRM as the status section keeps them: `lrm_rsc_op` elements, and what they say about a resource.

The formats of their keys and digests are in `ha.cib.language`, which the scheduler reads them with.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping

from ha.cib.language.characters import NOT_XML
from ha.cib.language.digests import (
    digested_parameters,
    name_list,
    operation_digest,
    public_parameters,
    restart_parameters,
)
from ha.cib.language.history import (
    ANNOUNCED,
    ARRIVAL,
    LAST,
    LAST_FAILURE,
    NOT_RUNNING,
    OK,
    RESULT,
    RUNNING_PROMOTED,
    UNDER_WAY,
    UNKNOWN_RESULT,
    WITHOUT_DEGRADATION,
    Execution,
    operation_key,
    parse_transition_key,
    transition_magic,
)
from ha.crm.model import FEATURE_SET
from ha.crm.msg import AgentTraits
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
COUNTED = ("start", "stop", "promote", "demote", "migrate_to", "migrate_from")
RELOADS = ("reload", "reload-agent")
INTERVAL_OF_ONCE = 0
MAX_EXIT_REASON = 1_000
"""Characters of an agent's text that the status keeps; the rest is in the log of its node."""

_NOT_XML = re.compile(NOT_XML)


def has_ended(order: RunOperation, result: OperationResult) -> bool:
    """Whether an order is over when this result of the same resource comes from the same node, which does what it is
    told in turn. The result may be that of an earlier order for the same operation."""
    ordered, ended = parse_transition_key(order.user_data), parse_transition_key(result.user_data)
    if ordered is None or ended is None:
        return order.operation == result.operation
    is_later = ended.te_uuid == ordered.te_uuid and ended.transition_id > ordered.transition_id
    return is_later or ended == ordered


def may_change_state(operation: RunOperation) -> bool:
    """Return True if the operation can make a resource active or inactive."""
    return operation.operation not in ("monitor", "notify", "meta-data", "validate-all")


def target_rc(result: OperationResult) -> int:
    """What the transition key says was expected; without a key, what the operation means to reach."""
    key = parse_transition_key(result.user_data)
    return key.target_rc if key is not None else OK


def is_failure(result: OperationResult) -> bool:
    """Whether the outcome is not the expected one. A probe that finds a resource running is one too.

    A notification cannot fail: a dead server that cannot be told of its demotion has to be demoted all the same.
    """
    if result.status in ("pending", "cancelled") or result.operation == "notify":
        return False
    if result.status != "done":
        return True
    return WITHOUT_DEGRADATION.get(result.rc, result.rc) != target_rc(result)


def counts_as_failure(result: OperationResult) -> bool:
    """Whether it raises the fail count. A probe's surprise does not."""
    return is_failure(result) and (result.interval_ms > 0 or result.operation in COUNTED)


def leaves_active(operations: Iterable[Mapping[str, str]]) -> bool:
    """Whether the last of a resource's operations in the status leaves it running. One under way may, and one after
    which it is expected."""
    last = _last(operations)
    return bool(last) and (_outcome(last) not in FINDS_INACTIVE or last.get("crm-debug-origin") == ARRIVAL)


def migrated_to(operations: Iterable[Mapping[str, str]]) -> str:
    """The node to which the last of them has sent the resource; "" if it has not."""
    last = _last(operations)
    return last.get("migrate_target", "") if _outcome(last) == ("migrate_to", OK) else ""


def is_held(operations: Iterable[Mapping[str, str]]) -> bool:
    """Whether the last of them shows that an active resource is this node's: it was begun here, or found running."""
    operation, rc = _outcome(_last(operations))
    if operation == "monitor":
        return WITHOUT_DEGRADATION.get(rc, rc) in (OK, RUNNING_PROMOTED)
    return operation in ("start", "promote", "demote") or (operation, rc) == ("migrate_from", OK)


def is_promoted(operations: Iterable[Mapping[str, str]]) -> bool:
    """Whether the last of an active resource's operations leaves it promoted."""
    return _outcome(_last(operations)) in (("promote", OK), ("monitor", RUNNING_PROMOTED))


def _last(operations: Iterable[Mapping[str, str]]) -> Mapping[str, str]:
    """The newest that is not repeated, rather than its copy as the last failure; empty if there is none."""
    once = (entry for entry in operations if entry.get("interval", "0") == "0" and not is_ending(entry))
    return max(once, key=lambda entry: (call_id(entry), entry.get("id", "").endswith(LAST)), default={})


def _outcome(entry: Mapping[str, str]) -> tuple[str, int]:
    code = entry.get("rc-code", "")
    return entry.get("operation", ""), int(code) if code.isdecimal() else UNKNOWN_RESULT


def lock_after(result: OperationResult) -> str:
    """Since when the resource waits for its node's return (option shutdown-lock), "0" when it does no longer; "" when
    the result says nothing of it. The policy engine gives the moment with the order. (Pacemaker's way.)"""
    since = result.meta.get("shutdown_lock", "")
    is_stopped = (result.operation, result.rc) in (("stop", OK), ("monitor", NOT_RUNNING))
    return since if not since or (is_stopped and result.status == "done") else "0"


def call_id(entry: Mapping[str, str]) -> int:
    return _number(entry, "call-id")


def changed_s(entry: Mapping[str, str]) -> int:
    """When the result became what it is, in Unix seconds; 0 if the entry does not tell."""
    return _number(entry, "last-rc-change")


def _number(entry: Mapping[str, str], name: str) -> int:
    text = entry.get(name, "")
    return int(text) if text.isdecimal() else 0


def entries(result: OperationResult, node: str, traits: AgentTraits | None = None) -> list[dict[str, str]]:
    """The `lrm_rsc_op` elements (as attributes, `id` first) that record a result; empty for what leaves no trace.

    A success replaces `R_last_0`, or `R_OP_INTERVAL` for a recurring one. A failure is kept as `R_last_failure_0`
    beside the last success of a recurring operation; a failed single one is the last operation as well.
    """
    name = result.resource.id
    if result.operation in ("notify", "meta-data", "validate-all") or result.status == "cancelled":
        return []
    if is_failure(result):
        ids = [name + LAST_FAILURE] + ([name + LAST] if result.interval_ms == INTERVAL_OF_ONCE else [])
    elif result.interval_ms > 0:
        ids = [operation_key(name, result.operation, result.interval_ms)]
    else:
        ids = [name + LAST]
    common = _attributes(result, node, traits)
    found = [{"id": each, **common} for each in ids]
    if ARRIVES_FROM in result.meta:
        found[-1]["crm-debug-origin"] = ARRIVAL
    return found


def pending_entry(order: RunOperation, node: str, number: int, now_s: int) -> dict[str, str]:
    """An operation that is or may be under way. One of a resource that is active does not take the place of what says
    so."""
    name = order.resource.id
    key = operation_key(name, order.operation, order.interval_ms)
    return {
        "id": key if order.interval_ms or order.operation in ("promote", "migrate_to") else name + LAST,
        "operation_key": key,
        "operation": order.operation,
        "crm-debug-origin": UNDER_WAY,
        "crm_feature_set": FEATURE_SET,
        "transition-key": order.user_data,
        "transition-magic": transition_magic(Execution.PENDING, UNKNOWN_RESULT, order.user_data),
        "exit-reason": "",
        "on_node": node,
        "call-id": str(number),
        "rc-code": str(UNKNOWN_RESULT),
        "op-status": "-1",
        "interval": str(order.interval_ms),
        "last-rc-change": str(now_s),
        "exec-time": "0",
        "queue-time": "0",
        "op-digest": operation_digest(
            digested_parameters(order.parameters, order.interval_ms, order.meta.get("timeout"))
        ),
        **_migration(order.operation, order.meta),
    }


def ending_entry(order: RunOperation, node: str, number: int, now_s: int) -> dict[str, str]:
    """A stop or demote that is under way. The resource may still be what the entry beside it says (P1), but nothing is
    to be built on that."""
    entry = pending_entry(order, node, number, now_s)
    return {**entry, "id": entry["operation_key"]}


def is_ending(entry: Mapping[str, str]) -> bool:
    return entry.get("op-status") == "-1" and entry.get("id", "").endswith(("_stop_0", "_demote_0"))


def recorded_task(result: OperationResult) -> str:
    """The policy engine knows no reload: one that went well is as good as a start with the new parameters, and after
    one that failed the resource is not what it should be, as after a monitor that failed. (Pacemaker's way.) But what
    was promoted is still: else another instance would be promoted beside it."""
    if result.operation not in RELOADS:
        return result.operation
    if result.promoted:
        return "promote"
    return "monitor" if is_failure(result) else "start"


def _attributes(result: OperationResult, node: str, traits: AgentTraits | None) -> dict[str, str]:
    status = STATUS_CODES[result.status]
    task = recorded_task(result)
    parameters = digested_parameters(result.parameters, result.interval_ms, result.meta.get("timeout"))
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
        **_traits_digests(parameters, traits, result.interval_ms),
    }


def _migration(operation: str, meta: Mapping[str, str]) -> dict[str, str]:
    if operation not in ("migrate_to", "migrate_from"):
        return {}
    ends = {name: meta[name] for name in ("migrate_source", "migrate_target") if name in meta}
    return {**ends, "crm-debug-origin": ANNOUNCED} if ANNOUNCED in meta else ends


def _traits_digests(parameters: Mapping[str, str], traits: AgentTraits | None, interval_ms: int) -> dict[str, str]:
    """op-restart-digest and op-secure-digest, which need the agent's meta-data.

    A recurring operation has no op-restart-digest: it is begun anew for any change, its timeout's included.
    """
    if traits is None:
        return {}
    found: dict[str, str] = {}
    if traits.reloads and traits.reloadable and not interval_ms:
        fixed = name_list(name for name in traits.parameters if name not in traits.reloadable)
        found["op-force-restart"] = fixed
        found["op-restart-digest"] = operation_digest(restart_parameters(parameters, fixed))
    if private := name_list(sorted({*traits.private, *(n for n in ALWAYS_SECRET if n in traits.parameters)})):
        found["op-secure-params"] = private
        found["op-secure-digest"] = operation_digest(public_parameters(parameters, private))
    return found

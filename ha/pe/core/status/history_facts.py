# SPDX-License-Identifier: GPL-2.0-or-later
"""Parses the operation history of a node, without interpreting it.

The result depends only on the status section's XML. The incremental scheduler therefore caches it, and parses again
only the parts that a diff has changed.
"""

from __future__ import annotations

from ha.cib.language.element import Element, children
from ha.cib.language.history import (
    INVALID_PARAMETER,
    LAST_FAILURE,
    MAX_EXIT_CODE,
    NOT_INSTALLED,
    NOT_RUNNING,
    Execution,
    parse_transition_key,
)
from ha.cib.language.values import integer
from ha.pe.core.configuration.operations import is_probe
from ha.pe.core.status.history_order import active_span, sorted_operations
from ha.pe.model.cluster import Cluster
from ha.pe.model.history import Recorded, ResourceHistory

STATE_TASKS = frozenset((
    "monitor", "start", "stop", "promote", "demote", "migrate_to", "migrate_from", "asyncmon",
))  # fmt: skip
"""The operations whose results affect the state of a resource."""
_EXECUTIONS = {int(execution): execution for execution in Execution if execution is not Execution.CANCELLED}


def histories_of(cluster: Cluster, state: Element) -> list[ResourceHistory]:
    """Return the parsed history of every resource in a node_state, in document order. The result is cached."""
    known = cluster.histories.get(state)
    if known is None:
        entries = state.find("lrm/lrm_resources")
        known = [] if entries is None else [read_history(entry) for entry in children(entries, "lrm_resource")]
        cluster.histories[state] = known
    return known


def span_of(history: ResourceHistory) -> tuple[int, int]:
    """Return the indexes of the operation that last started the resource and of its last stop, each -1 if there is
    none.
    """
    if history.span is None:
        history.span = active_span([recorded.element for recorded in history.operations])
    return history.span


def read_history(entry: Element) -> ResourceHistory:
    """Parse one lrm_resource element, and sort its operations from oldest to newest."""
    owner = entry.get("id") or ""
    operations = [_read_operation(operation, owner) for operation in sorted_operations(entry)]
    return ResourceHistory(entry, operations, len(operations) == 1 and _finds_nothing(operations[0]))


def _finds_nothing(recorded: Recorded) -> bool:
    return (
        recorded.execution is Execution.DONE
        and recorded.exit_code == NOT_RUNNING
        and is_probe(recorded.task, recorded.interval_ms)
        and not recorded.id.endswith(LAST_FAILURE)
    )


def _read_operation(operation: Element, owner: str) -> Recorded:
    """Parse one lrm_rsc_op element. The result's `execution` is None if the entry is unusable or irrelevant."""
    id = operation.get("id")
    task = operation.get("operation")
    interval_ms = integer(operation.get("interval")) or 0
    exit_code = integer(operation.get("rc-code"))
    status = integer(operation.get("op-status"))
    execution = None if status is None else _EXECUTIONS.get(status)
    if id is None or task not in STATE_TASKS or exit_code is None or not 0 <= exit_code <= MAX_EXIT_CODE:
        execution = None
    recorded = Recorded()
    recorded.element = operation
    recorded.owner = owner
    recorded.id = id or ""
    recorded.task = task or ""
    recorded.interval_ms = interval_ms
    recorded.exit_code = exit_code or 0
    recorded.execution = execution
    recorded.masks_failure = _cannot_work(exit_code, status) and is_probe(task, interval_ms)
    return recorded


def expected_exit_code(operation: Element) -> int:
    """Return the exit code that the transition expected of the operation, or -1 if its transition key is missing or
    invalid.
    """
    key = parse_transition_key(operation.get("transition-key"))
    return -1 if key is None else key.target_rc


def history_key(operation: Element) -> str:
    """Return the operation key of a history entry. Older entries have it as their id."""
    return operation.get("operation_key") or operation.get("id") or ""


def masks_probe_failure(operation: Element) -> bool:
    """Return True if the entry is a probe which found that the agent cannot work on the node.

    Such a result counts as "not running", and bans the resource from the node.
    """
    if not _cannot_work(integer(operation.get("rc-code")), integer(operation.get("op-status"))):
        return False
    return is_probe(operation.get("operation"), integer(operation.get("interval")) or 0)


def _cannot_work(exit_code: int | None, status: int | None) -> bool:
    return exit_code in (NOT_INSTALLED, INVALID_PARAMETER) or status == Execution.NOT_INSTALLED

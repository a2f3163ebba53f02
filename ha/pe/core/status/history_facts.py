# SPDX-License-Identifier: GPL-2.0-or-later
"""What the status section says of every resource on a node, before anybody asks what it means.

These facts depend on nothing but the text. A worker that decides again and again keeps them (`ha.pe.incremental`), and
works them out anew only where a diff has touched the text.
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
"""Operations whose results tell something about the state of a resource."""
_EXECUTIONS = {int(execution): execution for execution in Execution if execution is not Execution.CANCELLED}


def histories_of(cluster: Cluster, state: Element) -> list[ResourceHistory]:
    """The history of every resource on the node that a node_state is of, in document order."""
    known = cluster.histories.get(state)
    if known is None:
        entries = state.find("lrm/lrm_resources")
        known = [] if entries is None else [read_history(entry) for entry in children(entries, "lrm_resource")]
        cluster.histories[state] = known
    return known


def span_of(history: ResourceHistory) -> tuple[int, int]:
    """(index where the present run of the resource begins, index of the last stop); -1 for none."""
    if history.span is None:
        history.span = active_span([recorded.element for recorded in history.operations])
    return history.span


def read_history(entry: Element) -> ResourceHistory:
    """Of one lrm_resource."""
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
    """One operation; `execution` is None for an entry that cannot be used or tells nothing."""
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
    recorded.key = history_key(operation)
    recorded.task = task or ""
    recorded.interval_ms = interval_ms
    recorded.expected_exit_code = expected_exit_code(operation)
    recorded.exit_code = exit_code or 0
    recorded.execution = execution
    recorded.masks_failure = masks_probe_failure(operation)
    return recorded


def expected_exit_code(operation: Element) -> int:
    """The exit code the transition expected, from the entry's transition key; -1 where it does not say."""
    key = parse_transition_key(operation.get("transition-key"))
    return -1 if key is None else key.target_rc


def history_key(operation: Element) -> str:
    """The operation key of an entry (older entries have it as their id)."""
    return operation.get("operation_key") or operation.get("id") or ""


def masks_probe_failure(operation: Element) -> bool:
    """Whether a probe found that the agent cannot work on the node: as good as "not running", with a ban."""
    exit_code = integer(operation.get("rc-code"))
    status = integer(operation.get("op-status"))
    if exit_code not in (NOT_INSTALLED, INVALID_PARAMETER) and status != Execution.NOT_INSTALLED:
        return False
    return is_probe(operation.get("operation"), integer(operation.get("interval")) or 0)

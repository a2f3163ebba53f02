# SPDX-License-Identifier: GPL-2.0-or-later
"""The results that the CIB has for a resource. For each node, these are its last operation, failure and monitors."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from ha.cib.language import history
from ha.cib.language.element import Element, children
from ha.cib.language.history import Execution
from ha.cib.language.values import integer
from ha.client.source.operation_history import is_probe, resource_entries
from ha.pe.model.cluster import Resource
from ha.pe.view import MAX_SECONDS, RC_WORDS, agent_words, primitives

Outcome = Literal["ok", "failed", "pending"]

_EXECUTIONS = {each.value: each.name.lower().replace("_", " ") for each in Execution}
_PROBE_RESULTS = (history.OK, history.NOT_RUNNING, history.RUNNING_PROMOTED)


class PastOperation(Struct, frozen=True):
    resource: str
    operation: str
    """The action, or "probe"."""
    interval_ms: int
    node: str
    at_s: int | None
    """Unix time. For a recurring operation, this is when its result last changed."""
    duration_ms: int | None
    outcome: Outcome
    result: str
    """The agent's exit code in words, or why there is none, such as "timeout"."""
    reason: str
    """The agent's exit reason and logged error. One that an earlier release has recorded may contain a secret."""


def past_operations(resource: Resource) -> list[PastOperation]:
    """Return the recorded operations of a resource, or of the primitives in it, newest first."""
    parts = {each.xml_id for each in primitives([resource])}
    calls: dict[PastOperation, int] = {}  # a failure is recorded twice
    for state in resource.cluster.document.root.iterfind("status/node_state"):
        for entry in resource_entries(state):
            name = entry.get("id") or ""
            for done in children(entry, "lrm_rsc_op") if name.partition(":")[0] in parts else ():
                calls[_operation(name, state.get("uname") or "", done)] = integer(done.get("call-id")) or 0
    return sorted(calls, key=lambda each: (each.outcome == "pending", each.at_s or 0, calls[each]), reverse=True)


def _operation(resource: str, node: str, done: Element) -> PastOperation:
    rc, execution = integer(done.get("rc-code")) or 0, integer(done.get("op-status")) or 0
    at_s = integer(done.get("last-rc-change")) or 0
    return PastOperation(
        resource=resource,
        operation="probe" if is_probe(done) else done.get("operation") or "",
        interval_ms=integer(done.get("interval")) or 0,
        node=node,
        at_s=at_s if 0 < at_s <= MAX_SECONDS else None,
        duration_ms=None if execution == Execution.PENDING else integer(done.get("exec-time")),
        outcome=_outcome(done, history.WITHOUT_DEGRADATION.get(rc, rc), execution),
        result=_EXECUTIONS.get(execution, f"status {execution}") if execution else RC_WORDS.get(rc, f"exit code {rc}"),
        reason=agent_words(done),
    )


def _outcome(done: Element, rc: int, execution: int) -> Outcome:
    if execution == Execution.PENDING:
        return "pending"
    key = history.parse_transition_key(done.get("transition-key"))
    expected = _PROBE_RESULTS if is_probe(done) else (key.target_rc if key else history.OK,)
    return "ok" if execution == Execution.CANCELLED or (execution == Execution.DONE and rc in expected) else "failed"

# SPDX-License-Identifier: GPL-2.0-or-later
"""Records whether a resource has ever started with its present parameters, or has only failed to stop with them.

With a mistyped parameter, many agents fail their stop as well as their start, on every node. From this record,
`failed_stops` lets only the first of these stops get a node fenced. A stop has the parameters of its start, even if
they have been corrected since. That first stop counts until the resource starts, because a correction may be wrong too.

A resource without a mark counts as never started, for example one that has been stopped since an upgrade. That error
leaves one resource blocked, while the opposite one would fence every node.
"""

from __future__ import annotations

from collections.abc import Mapping

from ha.cib.language.digests import digested_parameters
from ha.cib.language.history import FIRST_STARTS, NOT_RUNNING
from ha.crm.core.dc.status_writer import StatusWriter
from ha.crm.core.member.configuration import KnownConfiguration
from ha.crm.model.first_starts import Mark, identity_of, marks_text, primitive_id, read_marks, short_digest, with_marks
from ha.crm.model.history import RELOADS, is_failure
from ha.lrm.msg import OperationResult

STARTING = frozenset({"start", "promote", "migrate_from", *RELOADS})


class FirstStarts:
    def __init__(self, configuration: KnownConfiguration, status: StatusWriter) -> None:
        self._configuration, self._status = configuration, status
        self._parsed: dict[str, tuple[str, dict[str, Mark]]] = {}
        """By node: the value of its attribute, and the marks in it."""
        self._pruned_for: Mapping[str, object] | None = None
        """The configured primitives when the marks of deleted ones were last removed."""

    def on_result(self, node: str, result: OperationResult) -> None:
        if _shows_start(result):
            self._on_started(node, result)

    def record_failed_stop(self, node: str, result: OperationResult) -> bool:
        """Return True if the resource has never started, and another stop has failed before. Record the first one."""
        name, failure = primitive_id(result), Mark(self._definition(result), identity_of(node, result))
        configuration = self._configuration.current
        has_lost_rules = result.started_as is not None and name in configuration.varying_definitions
        is_unknown = has_lost_rules or not configuration.has(name)  # the definition of its start cannot be compared
        known = self._marks_for(name).values()
        marks = [each for each in known if is_unknown or each.failed_stop or each.definition == failure.definition]
        if not marks:
            self._set(node, name, failure)
        return bool(marks) and all(each.failed_stop not in ("", failure.failed_stop) for each in marks)

    def _on_started(self, node: str, result: OperationResult) -> None:
        name, started = primitive_id(result), Mark(self._definition(result))
        marks = self._marks_for(name)
        known = [mark for mark in marks.values() if mark.definition == started.definition]
        # After a failed stop, a monitor may find what a failed start has left behind.
        if started in known or (known and result.operation == "monitor"):
            return
        for other in (other for other, mark in marks.items() if mark.failed_stop):
            self._set(other, name, None)
        self._set(node, name, started)

    def _definition(self, result: OperationResult) -> str:
        agent, given = result.started_as or (result.resource, result.parameters)
        parameters = sorted(digested_parameters(given).items())
        varying = self._configuration.current.varying_definitions.get(primitive_id(result))
        return varying or short_digest(agent.agent_class, agent.provider, agent.agent_type, parameters)

    # The marks -------------------------------------------------------------------------------------------------------

    def _marks_for(self, name: str) -> dict[str, Mark]:
        return {node: mark for node in self._status.copy.nodes if (mark := self._marks_on(node).get(name))}

    def _marks_on(self, node: str) -> dict[str, Mark]:
        text = self._status.copy.nodes[node].attributes.get(FIRST_STARTS, "")
        if node not in self._parsed or self._parsed[node][0] != text:
            self._parsed[node] = text, read_marks(text)
        return self._parsed[node][1]

    def _set(self, node: str, name: str, mark: Mark | None) -> None:
        self._drop_deleted()
        marks = self._marks_on(node)
        is_added = marks.pop(name, None) is None
        new = {} if mark is None else {name: mark}
        # Appending keeps the first start of thousands of resources from taking quadratic time.
        before = self._parsed[node][0]
        text = f"{before if is_added else with_marks(before, marks)} {marks_text(new)}".strip()
        marks.update(new)
        self._parsed[node] = text, marks
        self._status.copy.set_state(node, {FIRST_STARTS: text})

    def _drop_deleted(self) -> None:
        """Remove the marks of resources that have left the configuration and are not active."""
        configuration, status = self._configuration.current, self._status.copy
        if self._pruned_for is configuration.tied:
            return
        self._pruned_for = configuration.tied
        deleted = {name for node in status.nodes for name in self._marks_on(node) if not configuration.has(name)}
        for record in status.nodes.values() if deleted else ():
            deleted -= {name.partition(":")[0] for name in record.active_among(deleted)}
        for node in [node for node in status.nodes if not deleted.isdisjoint(self._marks_on(node))]:
            kept = {name: mark for name, mark in self._marks_on(node).items() if name not in deleted}
            status.set_state(node, {FIRST_STARTS: with_marks(self._parsed[node][0], kept)})


def _shows_start(result: OperationResult) -> bool:
    """Return True if the resource runs. A probe does not count: a mistake can make it find the resource everywhere."""
    is_running = result.status == "done" and result.rc != NOT_RUNNING and not is_failure(result)
    return is_running and (result.operation in STARTING or (result.operation == "monitor" and result.interval_ms > 0))

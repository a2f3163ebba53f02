# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the operations that the scheduler ignores, wholly or in part, although they look as if they applied."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from ha.cib.language import tolerance
from ha.cib.language.element import Element, attribute_values
from ha.cib.language.values import interval_ms
from ha.config.remote_nodes import REMOTE
from ha.config.validation.attributes import META, place_of
from ha.config.validation.finding import Finding
from ha.config.validation.parameters import PARAMETERS
from ha.config.validation.tree import Tree, label
from ha.pe.model.operation_rules import NEVER_RECURRING, STOP_ON_FAIL_REFUSED, is_enabled

_CALLED_ONCE = frozenset({"notify", "reload", "migrate"})
"""The scheduler would repeat these, but its own calls of them take no setting from an operation with an interval."""


def operation_findings(tree: Tree) -> Iterator[Finding]:
    """Yield a warning for each operation that cannot recur, is defined twice, or has a setting that it cannot have."""
    for resource in tree.resources:
        first: dict[tuple[str, int], Element] = {}
        for op in tree.operations(resource):
            name, interval = op.get("name", ""), interval_ms(op.get("interval"))
            earlier = first.setdefault((name, interval), op)
            if earlier is not op and (interval or _settings(tree, earlier) != _settings(tree, op)):
                yield _duplicate(resource, op, earlier, interval)
            elif interval and is_enabled(op) and name in NEVER_RECURRING | _CALLED_ONCE:
                yield _with_interval(resource, op, name)
            if name == "stop" and (word := op.get("on-fail", "")).lower() in STOP_ON_FAIL_REFUSED - {"demote"}:
                text = f"on-fail={word} has no effect on a stop: a failed one fences the node or blocks the resource"
                yield _finding(resource, op, "on-fail", text, "write block or fence, or remove it")
            yield from _tolerance_findings(tree, resource, op)


def has_recurring_monitor(operations: Iterable[Element]) -> bool:
    return any(op.get("name") == "monitor" and interval_ms(op.get("interval")) > 0 for op in operations)


def unmonitored_text(names: str) -> str:
    return f"no recurring monitor operation: {names}. Failures are not detected"


def _tolerance_findings(tree: Tree, resource: Element, op: Element) -> Iterator[Finding]:
    if not any(pair.name == tolerance.NAME for pair in tree.pairs(op, META)):
        return
    if not tolerance.applies_to(op.get("name", ""), interval_ms(op.get("interval"))):
        text = f"{tolerance.NAME} has no effect on {label(op)}: only a recurring monitor's timeout can be tolerated"
        yield _finding(resource, op, tolerance.NAME, text, "remove it, and raise that operation's timeout instead")
    elif tree.agent_of(resource) == REMOTE:
        text = f"{tolerance.NAME} has no effect: a timeout of this monitor ends the connection"
        yield _finding(resource, op, tolerance.NAME, text, "remove it, and raise the monitor's timeout instead")


def _settings(tree: Tree, op: Element) -> dict[str, str]:
    own = {name: value for name, value in attribute_values(op).items() if name not in ("id", "interval")}
    return {pair.name: pair.value for tag in (META, PARAMETERS) for pair in tree.pairs(op, tag)} | own


def _with_interval(resource: Element, op: Element, name: str) -> Finding:
    text = f"with interval={op.get('interval')}, the timeout and other settings of its {name} do not apply"
    reason = f"{name} cannot recur" if name in NEVER_RECURRING else f"the cluster calls {name} without an interval"
    return _finding(resource, op, "interval", f"{text}, because {reason}", "set the interval to 0")


def _duplicate(resource: Element, op: Element, first: Element, interval: int) -> Finding:
    name = op.get("name")
    if interval and name not in NEVER_RECURRING:
        text = f"it has two {name} operations with the interval {op.get('interval')}, so neither of them runs"
        return _finding(resource, op, "interval", text, "give them different intervals, also if their roles differ")
    text = f"it has two {name} operations, and only the first, {label(first)}, applies"
    return _finding(resource, op, "name", text, "remove one of them")


def _finding(resource: Element, op: Element, key: str, text: str, remedy: str) -> Finding:
    text = f"{place_of(resource)}: {text}"
    return Finding("warning", "no-effect", label(op), key, text, value=op.get(key, ""), remedy=remedy)

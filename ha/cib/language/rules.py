# SPDX-License-Identifier: GPL-2.0-or-later
"""Rules: conditions on node attributes, dates, resources and operations.

Source: Pacemaker Explained, "Rules".
"""

from __future__ import annotations

import re

from ha.cib.language.date_rules import passes
from ha.cib.language.element import Element, children
from ha.cib.language.rule_input import Resolve, RuleInput
from ha.cib.language.values import compare_versions, integer, interval_ms

__all__ = ["Resolve", "RuleInput", "evaluate", "is_within_lifetime", "with_submatches"]

_COMPARISONS = frozenset(("defined", "not_defined", "eq", "ne", "lt", "lte", "gt", "gte"))


def with_submatches(text: str, match: re.Match[str] | None) -> str:
    """Return `text` with %0 to %9 replaced by the groups that a resource pattern matched."""
    if match is None or not match.string:
        return text

    def part(found: re.Match[str]) -> str:
        number = int(found.group(1))
        if number > match.re.groups:
            return ""
        return match.group(number) or ""

    return re.sub(r"%(\d)", part, text)


def evaluate(rule: Element, given: RuleInput) -> bool:
    """Return True if a <rule> element passes for the given time, node, resource and operation."""
    resolved = given.resolve(rule)
    if resolved is None or not resolved.get("id"):
        return False
    combine = (resolved.get("boolean-op") or "and").lower()
    if combine not in ("and", "or"):
        return False
    empty = True
    for condition in resolved:
        empty = False
        passed = _condition(condition, given)
        if passed and combine == "or":
            return True
        if not passed and combine == "and":
            return False
    return empty or combine == "and"


def is_within_lifetime(constraint: Element, given: RuleInput) -> bool:
    """Return False if the constraint has a `lifetime` (the older form of a time limit) and none of its rules passes."""
    lifetime = constraint.find("lifetime")
    return lifetime is None or any(evaluate(rule, given) for rule in children(lifetime, "rule"))


def _condition(condition: Element, given: RuleInput) -> bool:
    tag = condition.tag
    if tag == "rule":
        return evaluate(condition, given)
    if tag == "expression":
        return _attribute(condition, given)
    if tag == "date_expression":
        return passes(condition, given)
    if tag == "rsc_expression":
        return _resource(condition, given)
    if tag == "op_expression":
        return _operation(condition, given)
    return False


def _attribute(expression: Element, given: RuleInput) -> bool:
    name = expression.get("attribute")
    comparison = (expression.get("operation") or "").lower()
    value = expression.get("value")
    if not expression.get("id") or name is None or comparison not in _COMPARISONS:
        return False
    name = with_submatches(name, given.match)
    actual = None if given.node_attributes is None else given.node_attributes.get(name)
    if comparison in ("defined", "not_defined"):
        return value is None and (actual is not None) == (comparison == "defined")
    if value is None:
        return False
    source = (expression.get("value-source") or "literal").lower()
    reference: str | None
    if source == "literal":
        reference = value
    elif source == "param":
        reference = None if given.resource_parameters is None else given.resource_parameters.get(value)
    elif source == "meta":
        reference = None if given.resource_meta is None else given.resource_meta.get(value)
    else:
        return False
    order = _compare(actual, reference, expression.get("type"), comparison)
    if order is None:
        return False
    if comparison == "eq":
        return order == 0
    if comparison == "ne":
        return order != 0
    if actual is None or reference is None:
        return False
    return {"lt": order < 0, "lte": order <= 0, "gt": order > 0, "gte": order >= 0}[comparison]


def _compare(actual: str | None, reference: str | None, kind: str | None, comparison: str) -> int | None:
    """Return -1, 0 or 1 for an attribute's value against the reference, compared as `kind`; None if the kind is
    invalid.
    """
    if kind is None:
        if comparison in ("eq", "ne"):
            kind = "string"
        else:
            kind = "number" if "." in (actual or "") + (reference or "") else "integer"
    kind = kind.lower()
    if kind not in ("string", "integer", "number", "version"):
        return None
    if reference is None:
        return 0 if actual is None else 1
    if actual is None:
        return -1
    if kind == "version":
        return compare_versions(actual, reference)
    if kind == "integer":
        left, right = integer(actual), integer(reference)
        if left is not None and right is not None:
            return (left > right) - (left < right)
    if kind == "number":
        first, second = _number(actual), _number(reference)
        if first is not None and second is not None:
            return (first > second) - (first < second)
    a, b = actual.lower(), reference.lower()
    return (a > b) - (a < b)


def _number(text: str) -> float | None:
    match = re.match(r"\s*[+-]?(\d+(\.\d*)?|\.\d+)([eE][+-]?\d+)?", text)
    return None if match is None else float(match.group())


def _resource(expression: Element, given: RuleInput) -> bool:
    if not expression.get("id"):
        return False
    return all(
        wanted is None or wanted == actual
        for wanted, actual in (
            (expression.get("class"), given.standard),
            (expression.get("provider"), given.provider),
            (expression.get("type"), given.agent),
        )
    )


def _operation(expression: Element, given: RuleInput) -> bool:
    name = expression.get("name")
    interval = expression.get("interval")
    if not expression.get("id") or name is None or name != given.op_name:
        return False
    return interval is None or interval_ms(interval) == given.op_interval_ms

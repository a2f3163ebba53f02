# SPDX-License-Identifier: GPL-2.0-or-later
"""Evaluates the date conditions of rules. Source: Pacemaker Explained, "Rules"."""

from __future__ import annotations

from ha.cib.language.dates import UNIT_S, add_components, calendar_parts, parse_date, parse_moment
from ha.cib.language.element import Element
from ha.cib.language.rule_input import RuleInput
from ha.cib.language.values import integer, integer_range


def passes(expression: Element, given: RuleInput) -> bool:
    """Return True if a <date_expression> holds at `given.now`, and record in `given` when its result will change."""
    operation = (expression.get("operation") or "in_range").lower()
    if not expression.get("id"):
        return False
    if operation == "in_range":
        return _in_range(expression, given)
    if operation == "date_spec":
        specification = expression.find("date_spec")
        return specification is not None and _date_specification(specification, given.now)
    if operation == "gt":
        start = parse_moment(expression.get("start"), given.now)
        if start is None:
            return False
        if given.now > start:
            return True
        given.changes_at(start + 1)
        return False
    if operation == "lt":
        end = parse_moment(expression.get("end"), given.now)
        if end is None or given.now >= end:
            return False
        given.changes_at(end)
        return True
    return False


def _in_range(expression: Element, given: RuleInput) -> bool:
    start = parse_moment(expression.get("start"), given.now)
    end = parse_moment(expression.get("end"), given.now)
    if (start is None and expression.get("start") is not None) or (end is None and expression.get("end") is not None):
        return False
    if start is None and end is None:
        return False
    duration = expression.find("duration")
    if end is None and duration is not None:
        end = end_of_duration(expression, given.now)
        if end is None:
            return False
    if start is not None and given.now < start:
        given.changes_at(start)
        return False
    if end is not None:
        if given.now > end:
            return False
        given.changes_at(end + 1)
    return True


def end_of_duration(expression: Element, now: int) -> int | None:
    """Return the start of a date_expression plus its duration, or None if either is absent or invalid."""
    start, duration = parse_date(expression.get("start"), now), expression.find("duration")
    if start is None or duration is None or not duration.get("id"):
        return None
    components: dict[str, int] = {}
    for part in UNIT_S:
        text = duration.get(part)
        if text is not None:
            value = integer(text)
            if value is None:
                return None
            components[part] = value
    end = add_components(start, components)
    return None if end is None else int(end.timestamp())


def _date_specification(specification: Element, now: int) -> bool:
    if not specification.get("id"):
        return False
    for part, value in calendar_parts(now).items():
        text = specification.get(part)
        if text is None:
            continue
        bounds = integer_range(text)
        if bounds is None:
            return False
        low, high = bounds
        if (low is not None and value < low) or (high is not None and value > high):
            return False
    return True

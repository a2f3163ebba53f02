# SPDX-License-Identifier: GPL-2.0-or-later
"""Scores and rules of a Heartbeat 2 CIB, rewritten so that today's scheduler evaluates them as the old one did."""

from __future__ import annotations

from lxml import etree

from ha.cib.language import scores
from ha.cib.model.upgrade import FreeIds
from ha.config.convert.cib_text import parent_of, remove, rename_attributes, take
from ha.config.convert.model import Remarks

ROLES = ("Started", "Stopped", "Master", "Slave")
_SETS = ("cluster_property_set", "instance_attributes", "meta_attributes")
_RULE_NAMES = {"boolean_op": "boolean-op", "score_attribute": "score-attribute"}
_ORDERINGS = ("lt", "lte", "gt", "gte")
_UNUSED_IN_A_DURATION = ("monthdays", "weekdays", "yeardays")
_LONG_AGO = "1970-01-02"


def rewrite(root: etree._Element, ids: FreeIds, remarks: Remarks) -> None:
    for element in root.iterfind("configuration//*[@score]"):
        _score(element, remarks)
    for expression in root.iter("expression"):
        _expression(expression, remarks)
    for expression in list(root.iter("date_expression")):
        _date_expression(expression, ids, remarks)
    for rule in list(root.iter("rule")):
        _rule(rule, ids, remarks)
    for holder in list(root.iter(*_SETS)):
        rules = holder.findall("rule")
        if len(rules) > 1:  # any of them sufficed; today only the first is read
            _combine(rules, "or", ids)


def _score(element: etree._Element, remarks: Remarks) -> None:
    text = element.get("score", "")
    score = scores.parse(text.strip().upper())
    written = scores.readable(score or 0).lstrip("+")
    if written != text.strip().upper().lstrip("+"):
        remarks.changed(element, f"replaced score={text!r} by {written}, the value that Heartbeat 2 used")
    element.set("score", written)


def _expression(expression: etree._Element, remarks: Remarks) -> None:
    operation = expression.get("operation")
    if operation in ("defined", "not_defined"):
        take(expression, "value")  # it was ignored; today it makes the expression fail
    elif operation in ("eq", "ne") and expression.get("value") is None:
        expression.set("operation", "not_defined" if operation == "eq" else "defined")
    elif operation in _ORDERINGS and expression.get("type") is None:
        expression.set("type", "string")
        remarks.changed(expression, "added type=string: by default, numbers are now compared numerically",
                        'set type="number" if 10 should be greater than 9')  # fmt: skip
    elif expression.get("type") == "number":
        expression.set("type", "integer")


def _date_expression(expression: etree._Element, ids: FreeIds, remarks: Remarks) -> None:
    for duration in expression.iterchildren("duration"):
        for name in _UNUSED_IN_A_DURATION:
            if take(duration, name) is not None:
                remarks.changed(duration, f"removed {name}, which had no effect in a duration", "use days")
    if expression.find("date_spec[@moon]") is not None:
        remarks.lost(expression, "the phase of the moon is not evaluated: the expression passes in any phase")
    operation = expression.get("operation", "in_range")
    has_range = "start" in expression.attrib or "end" in expression.attrib
    if operation == "date_spec" and expression.find("date_spec") is None:
        operation = "in_range"
        expression.set("operation", operation)
    if operation == "in_range" and not has_range:
        expression.set("start", _LONG_AGO)
        etree.strip_elements(expression, "duration")
    elif operation == "date_spec" and has_range:
        _split_range(expression, ids)
    elif operation == "lt" and "end" not in expression.attrib and expression.find("duration") is not None:
        remarks.lost(
            expression,
            "lt no longer computes its end from a start and a duration, so the expression never passes",
            "write out the end",
        )


def _split_range(expression: etree._Element, ids: FreeIds) -> None:
    """Give the start and end of a date_spec expression, which today's scheduler ignores, their own expression."""
    limits = etree.Element("date_expression", {"id": ids.claim(expression.get("id", ""), "range")})
    limits.set("operation", "in_range")
    for name in ("start", "end"):
        if (value := take(expression, name)) is not None:
            limits.set(name, value)
    limits.extend(expression.findall("duration"))
    _combine([expression, limits], "and", ids)


def _combine(conditions: list[etree._Element], operator: str, ids: FreeIds) -> None:
    """Replace the first condition by a rule that holds them all."""
    rule = etree.Element("rule", {"id": ids.claim(conditions[0].get("id", ""), operator), "score": "0"})
    rule.set("boolean-op", operator)
    conditions[0].addprevious(rule)
    rule.extend(conditions)


def _rule(rule: etree._Element, ids: FreeIds, remarks: Remarks) -> None:
    rename_attributes(rule, _RULE_NAMES)
    places_resource = parent_of(rule).tag == "rsc_location"
    if "score" in rule.attrib:
        take(rule, "score-attribute")
    elif "score-attribute" not in rule.attrib:
        rule.set("score", "0")
    role = rule.get("role")
    if role is not None and role.capitalize() in ROLES:
        rule.set("role", role.capitalize())
    elif role is not None and places_resource:
        remarks.changed(rule, f"removed: the rule had no effect because of its invalid role {role!r}")
        remove(rule)
        return
    else:
        take(rule, "role")
    is_or = rule.get("boolean-op") == "or"
    if rule.find("*") is None:  # the schema wants a condition: an empty `and` passed, an empty `or` failed
        limit = {"operation": "lt", "end": _LONG_AGO} if is_or else {"operation": "gt", "start": _LONG_AGO}
        etree.SubElement(rule, "date_expression", {"id": ids.claim(rule.get("id", ""), "constant"), **limit})
    elif is_or and places_resource and _may_add_up(rule):
        remarks.changed(
            rule,
            "the rule's score now counts once per node; it used to count once per matching expression",
            "write a rule for each expression to add the scores up",
        )


def _may_add_up(rule: etree._Element) -> bool:
    """Return True if the rule has a finite score, and two of its conditions may pass on one node."""
    conditions = rule.findall("*")
    if len(conditions) < 2 or rule.get("score") in ("0", "INFINITY", "-INFINITY"):
        return False
    kinds = {(each.get("attribute"), each.get("operation")) for each in conditions}
    return len(kinds) > 1 or conditions[0].get("operation") != "eq"

# SPDX-License-Identifier: GPL-2.0-or-later
"""Attribute sets: name/value pairs in sets that have scores and rules.

The set with the higher score is read first; among equal scores, the later set. A name keeps its first value.
Source: Pacemaker Explained, "Rules".
"""

from __future__ import annotations

from collections.abc import Iterator

from ha.cib.language.element import Element, children
from ha.cib.language.rules import Resolve, RuleInput, evaluate
from ha.cib.language.scores import parse_or


def ranked_sets(parent: Element | None, tag: str, resolve: Resolve, first_id: str | None = None) -> list[Element]:
    """Return the `tag` sets of `parent` in the order in which they are read. The set `first_id` precedes all others."""
    if parent is None:
        return []
    sets = [found for child in parent if child.tag == tag and (found := resolve(child)) is not None]
    if len(sets) > 1:
        sets.reverse()
        sets.sort(key=lambda each: (each.get("id") != first_id, -parse_or(each.get("score"))))
    return sets


def read_sets(
    parent: Element | None, tag: str, given: RuleInput, values: dict[str, str], first_id: str | None = None
) -> None:
    """Add to `values` the pairs of those `tag` sets of `parent` whose rules pass. Existing values are kept."""
    for each in ranked_sets(parent, tag, given.resolve, first_id):
        rule = each.find("rule")
        if rule is not None:
            given.was_asked = True
            if not evaluate(rule, given):
                continue
        add_pairs(each, given.resolve, values)


def unconditional_values(parent: Element | None, tag: str, resolve: Resolve) -> dict[str, str]:
    """Return the values of those `tag` sets of `parent` that have no rule."""
    values: dict[str, str] = {}
    for each in ranked_sets(parent, tag, resolve):
        if each.find("rule") is None:
            add_pairs(each, resolve, values)
    return values


def add_pairs(attribute_set: Element, resolve: Resolve, values: dict[str, str]) -> None:
    """Add the pairs of one set to `values`. Existing values are kept, except that `#default` removes one."""
    for name, value in pairs(attribute_set, resolve):
        if value.lower() == "#default":
            values.pop(name, None)
        elif name not in values:
            values[name] = value


def pairs(attribute_set: Element, resolve: Resolve) -> Iterator[tuple[str, str]]:
    """Yield the name and value of each pair in one set."""
    if len(attribute_set) and attribute_set[0].tag == "attributes":
        attribute_set = attribute_set[0]
    for pair in children(attribute_set, "nvpair"):
        resolved = resolve(pair)
        if resolved is None:
            continue
        # A reference may give the value of another pair a name of its own.
        name = pair.get("name") or resolved.get("name")
        value = resolved.get("value")
        if name is not None and value is not None:
            yield name, value

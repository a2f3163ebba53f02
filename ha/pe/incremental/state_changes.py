# SPDX-License-Identifier: GPL-2.0-or-later
"""Which resources a change of a node_state is about, apart from its operation history (`incremental.node_history`)."""

from __future__ import annotations

import copy
from typing import NamedTuple

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.parse import parse_own
from ha.pe.model import pledges
from ha.pe.model.heeded import PER_RESOURCE

STATES = ("crmd", "expected", "in_ccm", "join")
"""Attributes of a node_state that tell of the node, not of its resources; what they come to is compared elsewhere."""
PASSING = ("crm-debug-origin", *pledges.ATTRIBUTES)
"""Where pledges count nothing is kept."""
WISHES = frozenset(("maintenance", "shutdown", "standby", "terminate"))
"""Transient attributes by which a node is set aside."""


class Changes(NamedTuple):
    """`names` are of resources that fail counts and the like tell of, `attributes` the other ones that changed.

    With `of_node` it is likely that all is concerned to which the node matters: to know it at once saves a look.
    """

    names: set[str]
    attributes: set[str]
    of_node: bool


def attributes_of(element: Element) -> dict[str, str]:
    return {str(name): str(value) for name, value in element.attrib.items()}


def text_of(element: Element) -> bytes:
    return etree.tostring(element, with_tail=False)


def text_without_history(state: Element) -> bytes:
    """All that a node_state says but for what was done with resources."""
    return text_of(_without_entries(state))


def _without_entries(element: Element) -> Element:
    result = element.makeelement(element.tag, attributes_of(element))
    for child in element:
        if child.tag in ("lrm", "lrm_resources"):
            result.append(_without_entries(child))
        elif child.tag != "lrm_resource":
            result.append(copy.deepcopy(child))
    return result


def changes_between(before: bytes, after: bytes) -> Changes | None:
    """Of two such texts; None if it may be about all."""
    if before == after:
        return Changes(set(), set(), False)
    one, other = parse_own(before), parse_own(after)
    of_node = any(one.get(name) != other.get(name) for name in STATES)
    attributes = _changed_attributes(one, other)
    if attributes is None:
        return None
    names: set[str] = set()
    others: set[str] = set()
    for attribute in attributes:
        prefix = next((prefix for prefix in PER_RESOURCE if attribute.startswith(prefix)), None)
        if prefix is None:
            others.add(attribute)
        else:
            names.add(attribute[len(prefix) :].partition("#")[0])
    return Changes(names, others, of_node or not others.isdisjoint(WISHES))


def _changed_attributes(one: Element, other: Element) -> set[str] | None:
    """The transient attributes that differ; None if anything else does."""
    pairs, other_pairs = _take_pairs(one), _take_pairs(other)
    if pairs is None or other_pairs is None or etree.tostring(one) != etree.tostring(other):
        return None
    return {name for name in {**pairs, **other_pairs} if pairs.get(name) != other_pairs.get(name)}


def _take_pairs(state: Element) -> dict[str, str | None] | None:
    """The transient attributes, which are taken out; None where they are not simply pairs in one set."""
    for passing in (*PASSING, *STATES):
        state.attrib.pop(passing, "")
    pairs: dict[str, str | None] = {}
    for block in list(state.iterfind("transient_attributes/instance_attributes")):
        for pair in list(block):
            name = pair.get("name")
            if pair.tag != "nvpair" or name is None or name in pairs or len(pair):
                return None
            pairs[name] = pair.get("value")
            block.remove(pair)
    for owner in list(state.iterfind("transient_attributes")):
        if all(block.tag == "instance_attributes" and not len(block) for block in owner):
            state.remove(owner)
    return pairs

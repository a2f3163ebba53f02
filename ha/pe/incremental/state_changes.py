# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the resources and attributes that a change of a node_state affects. `node_history` covers its operation
history.
"""

from __future__ import annotations

import copy
from typing import NamedTuple

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.history import FIRST_STARTS
from ha.cib.language.parse import parse_own
from ha.cib.language.stop_bans import read_stop_bans
from ha.pe.model import commitments
from ha.pe.model.relevant_attributes import resource_of

MEMBERSHIP_ATTRIBUTES = ("crmd", "expected", "in_ccm", "join")
"""The attributes of a node_state that describe the node itself. Their effect is compared in `node_states`."""
IGNORED_ATTRIBUTES = ("crm-debug-origin", FIRST_STARTS, *commitments.ATTRIBUTES)
"""Stop commitments can be ignored here, because every run is a full one while they are in effect."""
NODE_MODE_ATTRIBUTES = frozenset(("maintenance", "shutdown", "standby", "terminate"))
"""The transient attributes that take a node out of service."""


class Changes(NamedTuple):
    """The differences between two versions of a node_state."""

    names: set[str]
    """The resources whose fail counts, stop bans or similar attributes have changed."""
    attributes: set[str]
    """The other transient attributes that have changed."""
    of_node: bool
    """The node's own state has probably changed. This is only a hint, which saves one repetition of the partial run."""


def attributes_of(element: Element) -> dict[str, str]:
    return {str(name): str(value) for name, value in element.attrib.items()}


def text_of(element: Element) -> bytes:
    return etree.tostring(element, with_tail=False)


def text_without_history(state: Element) -> bytes:
    """Return the text of a node_state without its lrm_resource entries."""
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
    """Return the differences between two results of `text_without_history`, or None if they may affect
    all resources.
    """
    if before == after:
        return Changes(set(), set(), False)
    one, other = parse_own(before), parse_own(after)
    of_node = any(one.get(name) != other.get(name) for name in MEMBERSHIP_ATTRIBUTES)
    bans, other_bans = (read_stop_bans(each.get(FIRST_STARTS)) for each in (one, other))
    attributes = _changed_attributes(one, other)
    if attributes is None:
        return None
    names = {name for name, _ in bans.items() ^ other_bans.items()}
    others: set[str] = set()
    for attribute in attributes:
        if (resource := resource_of(attribute)) is None:
            others.add(attribute)
        else:
            names.add(resource)
    return Changes(names, others, of_node or not others.isdisjoint(NODE_MODE_ATTRIBUTES))


def _changed_attributes(one: Element, other: Element) -> set[str] | None:
    """Return the names of the transient attributes that differ between two node_states, or None if anything else
    differs.
    """
    pairs, other_pairs = _take_pairs(one), _take_pairs(other)
    if pairs is None or other_pairs is None or etree.tostring(one) != etree.tostring(other):
        return None
    return {name for name in {**pairs, **other_pairs} if pairs.get(name) != other_pairs.get(name)}


def _take_pairs(state: Element) -> dict[str, str | None] | None:
    """Remove the transient attributes from a node_state and return them. Return None unless they are plain, unique
    nvpairs.
    """
    for ignored in (*IGNORED_ATTRIBUTES, *MEMBERSHIP_ATTRIBUTES):
        state.attrib.pop(ignored, "")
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

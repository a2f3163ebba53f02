# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps PostgreSQL's marks of the sole copy when a saved configuration replaces the present one.

A mark is stored in the configuration, but is a fact about the data now. Bringing an old one back, or removing a
current one, would let a server be promoted without the latest writes.
"""

from __future__ import annotations

import copy
from collections.abc import Callable

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.databases import is_sole_copy_mark, sole_copy_marks
from ha.cib.language.node_names import node_key
from ha.cib.model.document import attributes_of


def keep_marks(present: Element, wanted: Element) -> list[str]:
    """Give the <configuration> `wanted` the marks of `present`. Return a warning for each mark that this drops."""
    live, saved = sole_copy_marks(present), sole_copy_marks(wanted)
    if live == saved:
        return []
    nodes = {node_key(node.get("uname", "")): node for node in present.iterfind("nodes/node")}
    for node in wanted.iterfind("nodes/node"):
        now = nodes.get(node_key(node.get("uname", "")), etree.Element("node"))
        carry_over(now, node, "instance_attributes", is_sole_copy_mark)
        known = {each.get("id") for each in now}
        node[:] = [each for each in node if len(each) or each.get("id") in known or each.tag != "instance_attributes"]
    return [
        f"the mark {name} of {node} is not set, because it may be outdated, and could then lose writes; "
        f"to set it on purpose, run: crm_attribute --node {node} --name {name} --update true"
        for node, name in sorted(saved - live)
    ]


def doubtful_marks(configuration: Element) -> list[str]:
    """Return a warning for each mark in a saved <configuration> from which a cluster begins."""
    return [
        f"the saved configuration marks the server on {node} as the sole copy, so it is promoted without asking the "
        f"others; unless it has the latest data, run: crm_attribute --node {node} --name {name} --delete"
        for node, name in sorted(sole_copy_marks(configuration))
    ]


def carry_over(present: Element, wanted: Element, set_tag: str, is_kept: Callable[[str | None], bool]) -> None:
    """Replace the pairs whose names are kept in the sets of `wanted` by those of `present`."""
    sets = {each.get("id"): each for each in wanted.iterchildren(set_tag)}
    for each in sets.values():
        each[:] = [pair for pair in each if not is_kept(pair.get("name"))]
    for each in present.iterchildren(set_tag):
        for position, pair in enumerate(each):
            if is_kept(pair.get("name")):
                if each.get("id") not in sets:
                    sets[each.get("id")] = etree.SubElement(wanted, set_tag, attributes_of(each))
                    sets[each.get("id")].extend(map(copy.deepcopy, each.iterchildren("rule")))
                sets[each.get("id")].insert(position, copy.deepcopy(pair))

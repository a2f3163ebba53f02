# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks node attributes. Operators invent their names, so only one that is nearly `standby`, say, gets a warning."""

from __future__ import annotations

from collections.abc import Iterator

from lxml import etree

from ha.cib.language.value_types import NODE_ATTRIBUTES
from ha.config.spelling import nearest
from ha.config.validation.finding import Finding
from ha.config.validation.tree import Tree, label

_TYPO_SIMILARITY = 0.85


def misspelt_node_attributes(tree: Tree) -> Iterator[Finding]:
    """Yield the attributes that no rule reads and whose names resemble one that the cluster reads."""
    read = {each.get("attribute") for each in tree.configuration.iter("expression")}
    for node in tree.configuration.findall("nodes/node"):
        for pair in tree.pairs(node, "instance_attributes"):
            like = nearest(pair.name, NODE_ATTRIBUTES, _TYPO_SIMILARITY)
            if like and like != pair.name and pair.name not in read:
                text = f"node {node.get('uname')}: the attribute {pair.name!r} has no effect on the cluster"
                yield Finding("warning", "no-effect", label(node), pair.name, text, like, source_id=pair.id)


def configuration_with(node: str, name: str, value: str) -> etree._Element:
    """Return a <configuration> that has only this node attribute."""
    configuration = etree.Element("configuration")
    entry = etree.SubElement(etree.SubElement(configuration, "nodes"), "node", id=node, uname=node)
    etree.SubElement(etree.SubElement(entry, "instance_attributes"), "nvpair", name=name, value=value)
    return configuration

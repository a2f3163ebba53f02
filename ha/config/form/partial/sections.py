# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds what stays in each section that a partial form has."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator, Mapping

from ha.cib.language.node_names import node_key
from ha.cib.model.document import attributes_of
from ha.config.form.drafts import Draft
from ha.config.form.fields import Element
from ha.config.form.partial.attributes import kept_attributes
from ha.config.form.partial.constraints import kept_constraints
from ha.config.form.partial.resources import kept_resources


def kept_elements(tag: str, drafts: Mapping[str, Draft], old: Element) -> Iterable[Element]:
    """Return the elements of the old section `tag`, at any depth, that stay as they are.

    The section's drafts get the ids of the elements that they replace.
    """
    section, present = drafts[tag], old.find(tag)
    if present is None:
        return ()
    if tag == "resources":
        return kept_resources(section, old)
    for entry in section.children:
        entry.is_ordered = False
    if tag == "constraints":
        return kept_constraints(section, old, drafts.get("resources"))
    if tag in ("crm_config", "rsc_defaults", "op_defaults"):
        return kept_attributes(section, present)
    if tag == "nodes":
        return _kept_of_nodes(section, present)
    given = {name for each in section.children for name in _names(each.tag, each.attributes)}
    entries = present.iterchildren("*")
    return (each for each in entries if given.isdisjoint(_names(str(each.tag), attributes_of(each))))


def _kept_of_nodes(nodes: Draft, present: Element) -> Iterator[Element]:
    """Yield the nodes that the file lacks, and what it lacks of the others: agents keep their state in attributes."""
    drafts = {each.attributes["id"]: each for each in nodes.children}
    for node in present.iterchildren("*"):
        if draft := drafts.get(node.get("id", "")):
            draft.attributes = attributes_of(node) | draft.attributes
            yield from kept_attributes(draft, node)
        else:
            yield node


def _names(tag: str, values: Mapping[str, str]) -> Iterator[Hashable]:
    """Yield what identifies an entry: its id and, for a fencing level, its target and index."""
    if "id" in values:
        yield tag, values["id"]
    if tag == "fencing-level":
        others = ("target-pattern", "target-attribute", "target-value", "index")
        yield node_key(values.get("target", "")), *map(values.get, others)

# SPDX-License-Identifier: GPL-2.0-or-later
"""Moving options between attribute sets without changing which value applies.

Problem. Older releases read an option from several places in a fixed order, such as a resource's XML attributes, then
its meta attributes, then its instance attributes. Each set may have a score and a rule. Today there is one place.

Rule. The places are listed as layers, strongest first. A value that an unconditional stronger layer hides is dropped.
A moved value keeps the rule of its set. If several layers still have the same option, scores preserve their order.
"""

from __future__ import annotations

import copy
from collections import Counter
from collections.abc import Iterable, Mapping

from lxml import etree
from msgspec import Struct

from ha.cib.language.attribute_sets import ranked_sets
from ha.cib.language.option_sets import BOOTSTRAP_SET
from ha.cib.model.upgrade import FreeIds
from ha.config.convert.cib_text import add_pair, add_set

META_ATTRIBUTES = (
    "allow-migrate", "clone-max", "clone-node-max", "collocated", "failure-timeout", "globally-unique", "interleave",
    "is-managed", "master-max", "master-node-max", "migration-threshold", "multiple-active", "notify", "ordered",
    "priority", "resource-failure-stickiness", "resource-stickiness", "restart-type", "target-role",
)  # fmt: skip
"""The meta attributes that releases before Pacemaker 2.0 also read from a resource's instance attributes."""


class Layer(Struct, frozen=True):
    """Values that move into a set. They apply while `rule` passes, or always if there is no rule."""

    values: Mapping[str, str]
    rule: etree._Element | None = None


def ranked(parent: etree._Element, tag: str) -> list[etree._Element]:
    """Return the sets of `parent` in the order in which the scheduler reads them."""
    return ranked_sets(parent, tag, lambda holder: holder, BOOTSTRAP_SET)


def add_layers(
    parent: etree._Element, tag: str, ids: FreeIds, *, stronger: Iterable[Layer] = (), weaker: Iterable[Layer] = ()
) -> set[str]:
    """Add values to the sets `tag` of `parent`, above or below the values that it has. Return the names added."""
    above, below = [layer for layer in stronger if layer.values], [layer for layer in weaker if layer.values]
    if not above and not below:
        return set()
    stack: list[Layer | etree._Element] = [*above, *ranked(parent, tag), *below]
    stack = _without_hidden(stack, {name for layer in (*above, *below) for name in layer.values})
    added = {name for layer in stack if isinstance(layer, Layer) for name in layer.values}
    counts = Counter(name for layer in stack for name in _names(layer))
    needs_scores = any(counts[name] > 1 for name in counts if name in added)
    for rank, layer in enumerate(stack):
        holder = _write(parent, tag, layer, ids, may_share=not needs_scores) if isinstance(layer, Layer) else layer
        if needs_scores and holder.get("id-ref") is None:
            holder.set("score", str(len(stack) - rank))
    return added


def _names(layer: Layer | etree._Element) -> list[str]:
    return (
        list(layer.values) if isinstance(layer, Layer) else [pair.get("name", "") for pair in layer.findall("nvpair")]
    )


def _without_hidden(stack: list[Layer | etree._Element], moved: set[str]) -> list[Layer | etree._Element]:
    """Drop the values of `moved` options that an unconditional stronger layer hides, and new layers left empty."""
    decided: set[str] = set()
    kept: list[Layer | etree._Element] = []
    for layer in stack:
        if isinstance(layer, Layer):
            values = {name: value for name, value in layer.values.items() if name not in decided}
            kept += [Layer(values, layer.rule)] if values else []
            rule = layer.rule
        else:
            for pair in layer.findall("nvpair"):
                if pair.get("name") in decided:
                    layer.remove(pair)
            kept.append(layer)
            rule = layer.find("rule")
        if rule is None:
            decided |= moved.intersection(_names(layer))
    return kept


def _write(parent: etree._Element, tag: str, layer: Layer, ids: FreeIds, *, may_share: bool) -> etree._Element:
    """Write a layer into an unconditional set that exists, if it may share one, or else into a new set."""
    if may_share and layer.rule is None:
        for holder in parent.iterchildren(tag):
            if holder.get("id-ref") is None and holder.find("rule") is None:
                for name, value in layer.values.items():
                    add_pair(holder, name, value, ids)
                return holder
    holder = add_set(parent, tag, _set_name(parent), layer.values, ids)
    parent.insert(0, holder)
    if layer.rule is not None:
        holder.insert(0, copy_with_new_ids(layer.rule, ids))
    return holder


def _set_name(parent: etree._Element) -> str:
    if parent.tag == "crm_config":
        return "cluster-options"
    return f"{parent.get('id')}-meta" if parent.get("id") else f"{parent.tag}-options"


def copy_with_new_ids(element: etree._Element, ids: FreeIds) -> etree._Element:
    duplicate = copy.deepcopy(element)
    for part in duplicate.iter(etree.Element):
        if "id" in part.attrib:
            part.set("id", ids.claim(part.get("id", "")))
    return duplicate


def option_layers(parent: etree._Element, tag: str, names: Mapping[str, str]) -> list[Layer]:
    """Return a layer for each set `tag` of `parent`, with the options that `names` lists, under their new names."""
    layers = []
    for holder in ranked(parent, tag):
        values: dict[str, str] = {}
        for pair in holder.iterchildren("nvpair"):
            name, value = pair.get("name", ""), pair.get("value")
            if name in names and value is not None:
                values.setdefault(names[name], value)
        layers.append(Layer(values, holder.find("rule")))
    return layers


def with_underscores(names: Iterable[str]) -> dict[str, str]:
    """Map each name, and its older spelling with underscores, to the name."""
    return {spelling: name for name in names for spelling in (name, name.replace("-", "_"))}

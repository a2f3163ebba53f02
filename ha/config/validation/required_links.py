# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the resources on which requires-link has no effect."""

from __future__ import annotations

from collections.abc import Iterator

from ha.cib.language.element import Element
from ha.cib.language.required_links import AUTO, REQUIRES_LINK, target_of
from ha.cib.language.values import boolean
from ha.config.validation.attributes import META, place_of
from ha.config.validation.finding import Finding
from ha.config.validation.parameters import PARAMETERS
from ha.config.validation.tree import Pair, Tree, label


def link_findings(tree: Tree) -> Iterator[Finding]:
    for resource in (each for each in tree.resources if each.tag != "template"):
        for pair in tree.inherited_pairs(resource, META):
            if pair.name != REQUIRES_LINK or not pair.value or boolean(pair.value) is False:
                continue
            if resource.tag == "bundle" or next(resource.iterancestors("bundle"), None) is not None:
                yield _without_effect(resource, pair, "it is not supported in a bundle", "remove it")
            elif pair.value.lower() == AUTO and not any(_has_target(tree, each) for each in resource.iter("primitive")):
                reason = "auto needs an address in the parameter ip, or an interface in nic"
                yield _without_effect(resource, pair, reason, f"name the interface, as in {REQUIRES_LINK}=eth0")


def _has_target(tree: Tree, primitive: Element) -> bool:
    holders = (primitive, *primitive.iterancestors("group", "clone", "master"))
    pairs = (pair for holder in holders for pair in tree.inherited_pairs(holder, PARAMETERS))
    return any(target_of(AUTO, {pair.name: pair.value}) for pair in pairs)


def _without_effect(resource: Element, pair: Pair, reason: str, remedy: str) -> Finding:
    text = f"{place_of(resource)}: {pair.name} has no effect: {reason}"
    return Finding("warning", "no-effect", label(resource), pair.name, text, source_id=pair.id, remedy=remedy)

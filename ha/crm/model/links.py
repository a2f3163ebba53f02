# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the interfaces and addresses whose links the nodes must watch for requires-link."""

from __future__ import annotations

from lxml import etree

from ha.cib.language.required_links import MAX_TARGETS, REQUIRES_LINK, target_of
from ha.cib.model.resource_tree import CONTAINERS, meta_values, templates


def link_targets(configuration: etree._Element) -> tuple[str, ...]:
    """Return every target that a resource may have on any node, whatever rules decide. References must be inlined."""
    known, defaults = templates(configuration), configuration.find("rsc_defaults")
    targets: set[str] = set()
    for primitive in configuration.iterfind("resources//primitive"):
        template = known.get(primitive.get("template", ""), primitive)
        holders = (primitive, template, *primitive.iterancestors(*CONTAINERS))
        pairs = [pair for each in holders for pair in each.iterfind("instance_attributes/nvpair")]
        choices = [{}, *({pair.get("name", ""): pair.get("value", "")} for pair in pairs)]
        for values in meta_values(primitive, REQUIRES_LINK, known, defaults):
            targets.update(target_of(value, parameters) for value in values for parameters in choices)
    return tuple(sorted(targets - {""})[:MAX_TARGETS])

# SPDX-License-Identifier: GPL-2.0-or-later
"""Helpers for the tree of configured resources: outermost resources, templates, references and inherited
meta-attributes.
"""

from __future__ import annotations

import copy
from collections.abc import Iterator

from lxml import etree

CONTAINERS = ("group", "clone", "master", "bundle")
REFERRING = ("nvpair", "meta_attributes", "instance_attributes", "cluster_property_set", "operations", "resource_set")


def outermost(configuration: etree._Element) -> Iterator[etree._Element]:
    """Yield every resource that is not part of a group, clone or bundle, in the order of the configuration."""
    for element in configuration.iterfind("resources/*"):
        if element.tag in ("primitive", *CONTAINERS):
            yield element


def outermost_ids(configuration: etree._Element) -> dict[str, list[str]]:
    """Map each resource, template and tag id that a constraint may use to the ids of the outermost resources
    it covers.
    """
    found: dict[str, list[str]] = {}
    for top in outermost(configuration):
        for part in top.iter("primitive", *CONTAINERS):
            for name in filter(None, (part.get("id"), part.get("template"))):
                found.setdefault(name, []).append(top.get("id", ""))
    tags = {tag.get("id", ""): tag.findall("obj_ref") for tag in configuration.iterfind("tags/tag")}
    return found | {
        name: [home for member in members for home in found.get(member.get("id", ""), ())]
        for name, members in tags.items()
    }


def inline_references(configuration: etree._Element) -> None:
    """Replace each `id-ref` element of the configuration with a copy of its target, in place."""
    for kind in REFERRING:
        references = configuration.findall(f".//{kind}[@id-ref]")
        known = {element.get("id"): element for element in configuration.iter(kind)} if references else {}
        for reference in references:
            original = known.get(reference.get("id-ref"))
            if original is not None:
                reference.attrib.update({**dict(original.items()), **dict(reference.items())})
                reference.extend(list(copy.deepcopy(original)))


def meta_values(
    primitive: etree._Element, name: str, known: dict[str, etree._Element], defaults: etree._Element | None
) -> Iterator[list[str]]:
    """Yield the possible values of a meta-attribute in order of precedence: primitive, template, parents, defaults.

    A value that depends on a rule, or that a score may outrank, is yielded in one list with the next level's values.
    `known` has the templates by id.
    """
    values: list[str] = []
    template = known.get(primitive.get("template", ""))
    scored = f"meta_attributes[@score]/nvpair[@name='{name}']"
    says = template is not None and template.find(f"meta_attributes/nvpair[@name='{name}']") is not None
    is_ranked = says and any(each is not None and each.find(scored) is not None for each in (primitive, template))
    for source in (primitive, template, *primitive.iterancestors(*CONTAINERS), defaults):
        pairs = source.findall(f"meta_attributes/nvpair[@name='{name}']") if source is not None else []
        values += [pair.get("value", "") for pair in pairs]
        if any(not pair.xpath("../rule") for pair in pairs) and not (source is primitive and is_ranked):
            yield values
            values = []
    if values:
        yield values


def templates(configuration: etree._Element) -> dict[str, etree._Element]:
    """Return the resource templates by id."""
    return {template.get("id", ""): template for template in configuration.iterfind("resources/template")}

# SPDX-License-Identifier: GPL-2.0-or-later
"""The configured resources as a tree: the outermost ones, and which of them each part belongs to."""

from __future__ import annotations

import copy
from collections.abc import Iterator

from lxml import etree

CONTAINERS = ("group", "clone", "master", "bundle")
REFERRING = ("nvpair", "meta_attributes", "instance_attributes", "cluster_property_set", "operations", "resource_set")


def outermost(configuration: etree._Element) -> Iterator[etree._Element]:
    """Every resource that is in no other one, in the order of the configuration."""
    for element in configuration.iterfind("resources/*"):
        if element.tag in ("primitive", *CONTAINERS):
            yield element


def homes(configuration: etree._Element) -> dict[str, list[str]]:
    """Ids of outermost resources, by each name that a constraint may use: of a resource, a template or a tag."""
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


def spell_out(configuration: etree._Element) -> None:
    """Put a copy of what each `id-ref` refers to in its place, inner kinds first."""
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
    """What is said of a meta attribute, the nearest word first: the primitive's own, its template's, that of what it is
    part of, the default. What depends on a rule, or may be outranked by a score, comes together with the next word.
    `known` are the templates."""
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
    """By id."""
    return {template.get("id", ""): template for template in configuration.iterfind("resources/template")}

# SPDX-License-Identifier: GPL-2.0-or-later
"""The resources of a partial form. An entry is a resource together with its clone and its members."""

from __future__ import annotations

from collections.abc import Iterator

from ha.cib.model.document import attributes_of
from ha.config.form.drafts import Draft
from ha.config.form.fields import Element
from ha.config.form.mistakes import Mistake, Place, quoted
from ha.config.form.preserved import CLONE_TAGS, RESOURCE_TAGS


def place_resources(resources: Draft, old: Element) -> Iterator[Mistake]:
    """Give existing entries their present positions, and put new ones last. Yield the mistakes.

    An entry that names a member of a group or bundle, which the file does not have, goes into a draft of that parent.
    """
    named = _named(resources)
    for top in old.iterfind("resources/*"):
        parent = _content(top)
        if parent.get("id") in named:
            continue
        members = [named[name] for each in parent.iterchildren("primitive") if (name := each.get("id")) in named]
        misplaced = [each for each in members if each.tag != "primitive" or each not in resources.children]
        yield from (_misplaced(each, parent) for each in misplaced)
        if members and not misplaced:
            resources.children = [each for each in resources.children if each not in members]
            around = _around(parent, members)
            resources.children.append(around if parent is top else _around(top, [around]))
    positions = {_content(top).get("id"): index for index, top in enumerate(old.iterfind("resources/*"))}
    resources.children.sort(key=lambda each: positions.get(_content_id(each), len(positions)))
    resources.former_order = ()


def kept_resources(resources: Draft, old: Element) -> Iterator[Element]:
    """Yield the entries that the file does not name, and the rest of each parent from `place_resources`."""
    named = _named(resources)
    parents = {each.attributes["id"] for each in resources.walk() if each.is_stand_in}
    for top in old.iterfind("resources/*"):
        if _content(top).get("id") not in named:
            yield top
        for parent in (each for each in top.iter(*RESOURCE_TAGS) if each.get("id") in parents):
            others = (each for each in parent.iterchildren("*") if each.tag != "meta_attributes")
            yield from (each for each in others if each.get("id") not in named)


def _named(resources: Draft) -> dict[str | None, Draft]:
    drafts = (each for each in resources.walk() if each.tag in RESOURCE_TAGS and each.tag not in CLONE_TAGS)
    return {each.attributes["id"]: each for each in drafts}


def _content(top: Element) -> Element:
    return next(top.iterchildren("primitive", "group"), top) if top.tag in CLONE_TAGS else top


def _content_id(top: Draft) -> str:
    return (top.children[-1] if top.tag in CLONE_TAGS else top).attributes["id"]


def _around(parent: Element, members: list[Draft]) -> Draft:
    """Return a draft of `parent` around some of its members. It has the meta attributes, which decide their advice."""
    place = members[0].place
    meta = [_draft_of(each, place) for each in parent.iterchildren("meta_attributes")]
    return Draft(str(parent.tag), place, attributes_of(parent), [*meta, *members], is_stand_in=True)


def _draft_of(element: Element, place: Place) -> Draft:
    children = [_draft_of(each, place) for each in element.iterchildren("*")]
    return Draft(str(element.tag), place, attributes_of(element), children)


def _misplaced(member: Draft, parent: Element) -> Mistake:
    name, owner = quoted(member.attributes["id"]), f"{parent.tag!s} {parent.get('id')}"
    return Mistake(
        member.place,
        f"{name} is a member of the cluster's {owner}, which the file does not have",
        f"choose another name, or add the {owner} to the file, without that member",
    )

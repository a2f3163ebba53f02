# SPDX-License-Identifier: GPL-2.0-or-later
"""Delete elements of a configuration together with everything that refers to them."""

from __future__ import annotations

import copy
from collections.abc import Iterable

from lxml.etree import _Element as Element

_REFERRING_ATTRIBUTES = {
    "rsc_location": ("rsc",), "rsc_colocation": ("rsc", "with-rsc"), "rsc_order": ("first", "then"),
    "rsc_ticket": ("rsc",), "resource_ref": ("id",), "obj_ref": ("id",), "acl_permission": ("reference",),
}  # fmt: skip
_MEMBERS = {
    "group": ("primitive",), "clone": ("primitive", "group"), "master": ("primitive", "group"), "tag": ("obj_ref",),
    "resource_set": ("resource_ref",), "rsc_location": ("resource_set",), "rsc_colocation": ("resource_set",),
    "rsc_order": ("resource_set",), "rsc_ticket": ("resource_set",), "fencing-topology": ("fencing-level",),
}  # fmt: skip
"""Elements that are deleted with the last of these children."""


def delete_with_references(configuration: Element, section: str, ids: Iterable[str]) -> None:
    """Delete the elements of `section` that have these ids, what refers to them, and what that leaves empty.

    A fencing level goes as a whole: without one of its devices it might cut only one of two power supplies. A shared
    definition inside a deleted element moves to the first place that uses it by id-ref.
    """
    wanted = set(ids)
    doomed = [each for each in configuration.iterfind(f"{section}//*") if _defined_id(each) in wanted]
    while doomed:
        removed = [_remove(each) for each in doomed if configuration in each.iterancestors()]
        definitions = {name: each for top in removed for each in top.iter("*") if (name := _defined_id(each))}
        kept = _move_shared_definitions(configuration, definitions)
        gone = definitions.keys() - kept
        doomed = [each for each in configuration.iter("*") if not gone.isdisjoint(_referred_ids(each))]


def _defined_id(element: Element) -> str | None:
    return None if element.tag in ("resource_ref", "obj_ref") else element.get("id")


def _referred_ids(element: Element) -> list[str]:
    if element.tag == "fencing-level":
        return [name.strip() for name in element.get("devices", "").split(",")]
    return [element.get(name, "") for name in _REFERRING_ATTRIBUTES.get(str(element.tag), ())]


def _remove(element: Element) -> Element:
    """Remove the element, or the outermost one that would be empty without it. Return what was removed."""
    parent = element.getparent()
    assert parent is not None, element.tag
    members = [each for each in parent if each.tag in _MEMBERS.get(str(parent.tag), ())]
    if members == [element]:
        return _remove(parent)
    parent.remove(element)
    return element


def _move_shared_definitions(configuration: Element, definitions: dict[str, Element]) -> set[str]:
    """Move each deleted definition that an id-ref still uses to its first user. Return the ids that were saved."""
    kept: set[str] = set()
    while True:
        users = configuration.iterfind(".//*[@id-ref]")
        user = next((each for each in users if each.get("id-ref") in definitions.keys() - kept), None)
        if user is None:
            return kept
        moved, parent = copy.deepcopy(definitions[str(user.get("id-ref"))]), user.getparent()
        assert parent is not None, user.tag
        if name := user.get("name"):  # an nvpair can use another's value under its own name
            moved.set("name", name)
        parent.replace(user, moved)
        kept.update(str(each.get("id")) for each in moved.iter("*") if each.get("id"))

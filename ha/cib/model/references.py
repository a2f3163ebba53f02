# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks beyond the schema: ids are unique within the configuration, and every reference has a target.

A write may not add a duplicate id, nor a dangling reference unless it has `--force`. Violations that an older CIB
already has are reported but not refused, so that it can be repaired step by step.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import cast

from lxml import etree

from ha.cib.language.parse import describe, line_of
from ha.cib.language.refusal import Rc, Refusal

_POINTERS = ("resource_ref", "obj_ref", "role", "role_ref")
"""Elements whose `id` names another element."""
_RESOURCES = ("primitive", "group", "clone", "master", "bundle", "template")

_with_id = etree.XPath(
    "configuration/descendant::*[@id][" + " and ".join(f"not(self::{tag})" for tag in _POINTERS) + "]"
)
_pointing = [
    etree.XPath(f"configuration/{path}")
    for path in ("resources/descendant::primitive[@template]", "constraints/*", "constraints//resource_ref",
                 "descendant::*[@id-ref]", "acls//*[self::role or self::role_ref]")
]  # fmt: skip
"""The elements with references. libxml2 takes quadratic time for a union with `|`, and for `//` with a predicate."""
_RSC_ATTRIBUTES = ("rsc", "with-rsc", "first", "then")


def duplicates(root: etree._Element, line: Callable[[etree._Element], int] = line_of) -> list[Refusal]:
    """Return a refusal for each element of the configuration whose id an earlier element already has.

    Nodes and ACL users have a namespace each, because a remote node and its user have its connection resource's id.
    """
    seen: dict[tuple[str, str], etree._Element] = {}
    found: list[Refusal] = []
    for element in cast("list[etree._Element]", _with_id(root)):
        identity = (element.tag if element.tag in ("node", "acl_target") else "", str(element.get("id")))
        if identity in seen:
            rule = f"the id is already used by {describe(seen[identity])}"
            if line(seen[identity]):
                rule += f" on line {line(seen[identity])}"
            found.append(Refusal(Rc.CONFIG, rule, describe(element), line(element)))
        else:
            seen[identity] = element
    return found


def dangling(root: etree._Element, line: Callable[[etree._Element], int] = line_of) -> dict[tuple[str, str], Refusal]:
    """Return a refusal for each reference to a missing element, by (referring element, missing id)."""
    sections = root.iterfind("configuration/resources")
    resources = {resource.get("id") for section in sections for resource in section.iter(*_RESOURCES)}
    resources.update(tag.get("id") for tag in root.iterfind("configuration/tags/tag"))
    identities = {str(element.get("id")) for element in cast("list[etree._Element]", _with_id(root))}
    found: dict[tuple[str, str], Refusal] = {}
    for element in (each for find in _pointing for each in cast("list[etree._Element]", find(root))):
        for wanted, kind in _references(element):
            if wanted not in (resources if kind == "resource" else identities):
                rule = f"refers to {kind} {wanted!r}, which does not exist"
                found[describe(element), wanted] = Refusal(Rc.CONFIG, rule, describe(element), line(element))
    return found


def _references(element: etree._Element) -> list[tuple[str, str]]:
    wanted: list[tuple[str, str]] = []
    if element.tag == "resource_ref":
        return [(element.get("id", ""), "resource")]
    if element.tag in ("role", "role_ref"):
        return [(element.get("id", ""), "ACL role")]
    if str(element.tag).startswith("rsc_"):
        wanted += [(str(element.get(name)), "resource") for name in _RSC_ATTRIBUTES if element.get(name) is not None]
    if element.get("template") is not None:
        wanted.append((str(element.get("template")), "template"))
    if element.get("id-ref") is not None:
        wanted.append((str(element.get("id-ref")), "element"))
    return wanted

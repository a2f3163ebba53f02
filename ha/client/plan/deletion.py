# SPDX-License-Identifier: GPL-2.0-or-later
"""Deleting resources that are running.

Problem. A resource that is deleted while it runs becomes an orphan. The cluster stops an orphan without its ordering
and its timeouts, and with stop-orphan-resources=false not at all.

Rule. The write that makes the change keeps such resources, disabled. They are removed when they have stopped.
"""

from __future__ import annotations

import copy
import re
from collections.abc import Iterator

from lxml import etree
from lxml.etree import _Element as Element

from ha.pe import view

_CONTAINERS = ("group", "clone", "master", "bundle")
_INSTANCE = re.compile(r"(:|-(docker|podman|rkt)-)\d+$")
"""Matches the suffix that a clone instance or a bundle's container adds to the configured name."""


def names_of(instance: str) -> tuple[str, str]:
    """Return the names that the primitive or bundle of an instance may have in the configuration."""
    return instance, _INSTANCE.sub("", instance)


def deleted_but_running(before: Element, after: Element, now_s: int) -> dict[str, list[str]]:
    """Return the primitives and bundles that `after` lacks and that run on an online node, with those nodes."""
    deleted = _units(before) - _units(after)
    running: dict[str, list[str]] = {}
    if deleted:
        for instance in view.primitives(view.view_of(etree.tostring(before), now_s).resources):
            name = next((each for each in (instance.xml.get("id"), instance.outermost.id) if each in deleted), None)
            if name is not None and (nodes := [node.name for node in instance.active if view.is_there(node)]):
                running.setdefault(name, []).extend(nodes)
    return running


def keep_disabled(before: Element, after: Element, running: set[str]) -> tuple[str, ...]:
    """Copy the running resources into `after`, disabled and with their ordering. Return the ids of the additions."""
    resources, constraints = after.find("configuration/resources"), after.find("configuration/constraints")
    if resources is None or constraints is None:
        return ()
    taken, surviving = {each.get("id", "") for each in after.iterfind("configuration//*[@id]")}, _units(after)
    definitions = {each.get("id"): each for each in before.iterfind("configuration//*[@id]")}
    kept: list[Element] = []
    for original in before.iterfind("configuration/resources/*"):
        if any(unit.get("id") in running for unit in original.iter("primitive", "bundle")):
            kept.append(_disabled_copy(original, surviving, definitions))
    templates = {each.get("template") for resource in kept for each in resource.iter("primitive")} - taken - {None}
    kept[:0] = [copy.deepcopy(definitions[name]) for name in sorted(map(str, templates)) if name in definitions]
    for resource in kept:
        _make_ids_unique(resource, taken)
    names = {each.get("id") for resource in kept for each in resource.iter("primitive", *_CONTAINERS)}
    orders = [copy.deepcopy(order) for order in _orders_of(before, names, taken)]
    for order in orders:
        _make_ids_unique(order, taken)
    resources.extend(kept)
    constraints.extend(orders)
    return tuple(each.get("id", "") for each in (*kept, *orders))


def remove(cib: Element, ids: tuple[str, ...]) -> None:
    """Remove what `keep_disabled` added."""
    wanted = set(ids)
    for section in (*cib.iterfind("configuration/resources"), *cib.iterfind("configuration/constraints")):
        for element in [each for each in section if each.get("id") in wanted]:
            section.remove(element)


def _units(cib: Element) -> set[str]:
    sections = cib.iterfind("configuration/resources")
    return {each.get("id", "") for section in sections for each in section.iter("primitive", "bundle")}


def _disabled_copy(original: Element, surviving: set[str], definitions: dict[str | None, Element]) -> Element:
    """Return a self-contained copy of a resource, without its surviving members and with target-role=Stopped."""
    resource = copy.deepcopy(original)
    for reference in resource.findall(".//*[@id-ref]"):
        if (definition := definitions.get(reference.get("id-ref"))) is not None:
            reference.addnext(copy.deepcopy(definition))
            _detach(reference)
    for member in resource.findall(".//primitive"):
        if member.get("id") in surviving:
            _detach(member)
    for pair in resource.findall(".//meta_attributes/nvpair[@name='target-role']"):
        _detach(pair)
    name = f"{resource.get('id')}-deleted"
    meta = etree.Element("meta_attributes", id=name)
    etree.SubElement(meta, "nvpair", id=f"{name}-target-role", name="target-role", value="Stopped")
    resource.insert(0, meta)
    return resource


def _detach(element: Element) -> None:
    parent = element.getparent()
    assert parent is not None, "found below another element"
    parent.remove(element)


def _make_ids_unique(element: Element, taken: set[str]) -> None:
    for each in element.iter(etree.Element):
        if (name := each.get("id")) is not None and each.tag != "resource_ref":
            while name in taken:
                name += "-old"
            taken.add(name)
            each.set("id", name)


def _orders_of(cib: Element, kept: set[str | None], existing: set[str]) -> Iterator[Element]:
    """Yield the order constraints that can hold back only the kept resources."""
    for order in cib.iterfind("configuration/constraints/rsc_order"):
        members = {reference.get("id") for reference in order.iter("resource_ref")}
        if members <= kept if members else order.get("then") in kept and order.get("first") in existing:
            yield order

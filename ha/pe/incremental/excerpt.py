# SPDX-License-Identifier: GPL-2.0-or-later
"""A CIB with some families of resources only, and all else that a decision for them looks at."""

from __future__ import annotations

import copy
from collections.abc import Iterable, Mapping
from collections.abc import Set as AbstractSet

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.element import Element as AnyElement
from ha.pe.incremental.components import Families
from ha.pe.incremental.node_history import NodeHistory
from ha.pe.incremental.state_changes import attributes_of
from ha.pe.model.history import ResourceHistory

Histories = dict[AnyElement, list[ResourceHistory]]
"""What is known of node states; the elements in it are those of the whole CIB."""

Places = Mapping[Element, int]
"""Where each resource, template and constraint stands in its section."""


def places_in(root: Element) -> Places:
    return {
        element: place
        for name in ("resources", "constraints")
        for place, element in enumerate(root.iterfind(f"configuration/{name}/*"))
    }


def excerpt(
    root: Element,
    families: Families,
    wanted: Iterable[int],
    known: Mapping[Element, NodeHistory],
    nodes: AbstractSet[str] | None = None,
    *,
    constrained: bool = True,
    places: Places | None = None,
) -> tuple[Element, Histories]:
    """The CIB of `root` with the `wanted` families, everything in the order it has there; and the histories of its node
    states, which are not in it. With `nodes`, ids, it has these nodes alone; if not `constrained`, no constraints.

    Histories of no resource are left out: without operations they mean nothing. Who makes many excerpts of one tree
    gives the `places` in it.
    """
    numbers = sorted(wanted)
    chosen = [families.families[number] for number in numbers]
    named = [element for family in chosen for element in family.resources] + families.shared
    if constrained:
        named.extend(element for family in chosen for element in family.constraints)
    known_places = places_in(root) if places is None else places
    definitions: dict[Element | None, list[Element]] = {}
    for element in sorted(known_places.keys() & set(named), key=known_places.__getitem__):
        definitions.setdefault(element.getparent(), []).append(element)
    histories: Histories = {}
    cib = _bare(root)
    for child in root:
        if child.tag == "configuration":
            configuration = etree.SubElement(cib, "configuration")
            for section in child:
                if section.tag in ("resources", "constraints"):
                    configuration.append(_with(section, definitions.get(section, ())))
                elif section.tag == "nodes" and nodes is not None:
                    configuration.append(_with(section, [node for node in section if node.get("id") in nodes]))
                else:
                    configuration.append(copy.deepcopy(section))
        elif child.tag == "status":
            status = etree.SubElement(cib, "status")
            for part in child:
                if nodes is not None and part.tag == "node_state" and part.get("id") not in nodes:
                    continue
                status.append(_state(part) if part in known else copy.deepcopy(part))
                if part in known:
                    histories[status[-1]] = known[part].of(numbers)
    return cib, histories


def _bare(element: Element) -> Element:
    return etree.Element(element.tag, attributes_of(element))


def _with(section: Element, children: Iterable[Element]) -> Element:
    """A section with copies of these of its children."""
    result = _bare(section)
    for child in children:
        result.append(copy.deepcopy(child))
    return result


def _state(state: Element) -> Element:
    """All but the history."""
    result = _bare(state)
    for child in state:
        if child.tag != "lrm":
            result.append(copy.deepcopy(child))
    return result

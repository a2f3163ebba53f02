# SPDX-License-Identifier: GPL-2.0-or-later
"""Excerpts: copies of a CIB that contain only some connected components, and everything that they share with
the rest.
"""

from __future__ import annotations

import copy
from collections.abc import Iterable, Mapping
from collections.abc import Set as AbstractSet

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.element import Element as AnyElement
from ha.pe.incremental.components import Components
from ha.pe.incremental.node_history import NodeHistory
from ha.pe.incremental.state_changes import attributes_of
from ha.pe.model.history import ResourceHistory

Histories = dict[AnyElement, list[ResourceHistory]]
"""The parsed operation history of each node_state. Its entries refer to elements of the whole CIB, not of an excerpt.
"""

Places = Mapping[Element, int]
"""The position of each resource, template and constraint within its section."""


def places_in(root: Element) -> Places:
    return {
        element: place
        for name in ("resources", "constraints")
        for place, element in enumerate(root.iterfind(f"configuration/{name}/*"))
    }


def excerpt(
    root: Element,
    components: Components,
    wanted: Iterable[int],
    known: Mapping[Element, NodeHistory],
    nodes: AbstractSet[str] | None = None,
    *,
    constrained: bool = True,
    places: Places | None = None,
) -> tuple[Element, Histories]:
    """Return a copy of the CIB with only the `wanted` components, in the original order, and their operation histories.

    The histories are returned parsed, and are not part of the copy. Entries of unknown resources are left out, which is
    safe if they have no operations.

    `nodes` limits the copy to these node ids. Without `constrained`, the components' constraints are left out. Pass
    `places` to save time when making many excerpts of one tree.
    """
    numbers = sorted(wanted)
    chosen = [components.by_number[number] for number in numbers]
    named = [element for component in chosen for element in component.resources] + components.shared
    if constrained:
        named.extend(element for component in chosen for element in component.constraints)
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
                status.append(copy_without_history(part) if part in known else copy.deepcopy(part))
                if part in known:
                    histories[status[-1]] = known[part].of(numbers)
    return cib, histories


def _bare(element: Element) -> Element:
    return etree.Element(element.tag, attributes_of(element))


def _with(section: Element, children: Iterable[Element]) -> Element:
    """Return a copy of `section` that contains only copies of these children."""
    result = _bare(section)
    for child in children:
        result.append(copy.deepcopy(child))
    return result


def copy_without_history(state: Element) -> Element:
    """Return a copy of a node_state without its operation history."""
    result = _bare(state)
    for child in state:
        if child.tag != "lrm":
            result.append(copy.deepcopy(child))
    return result

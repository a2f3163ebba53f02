# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the connected components that a change of the resources or constraints affects."""

from __future__ import annotations

from collections.abc import Iterable
from collections.abc import Set as AbstractSet

from lxml.etree import _Element as Element

from ha.cib.language.parse import parse_own
from ha.pe.core.configuration.resources import configured_priority
from ha.pe.incremental.components import RESOURCE_REFERENCES, Component, Components, is_plain
from ha.pe.incremental.state_changes import text_of
from ha.pe.model.cluster import Cluster

SECTIONS = ("resources", "constraints")
_PARTS = ("primitive", "group", "clone", "master")
_CONTAINMENT = ("container", "remote-node")
"""The meta-attributes by which a resource depends on another one, or implies one."""


class Definitions:
    """The text of each resource and constraint of one CIB tree as of the last run, against which changes
    are compared.
    """

    def __init__(self, components: Components, cluster: Cluster, root: Element) -> None:
        """`cluster` is the scheduled cluster in which the components were found, and `root` is its tree."""
        self._components = components
        self._texts: dict[str, dict[Element, bytes]] = {}
        for name in SECTIONS:
            section = root.find(f"configuration/{name}")
            self._texts[name] = {} if section is None else _texts(section)
        self._priorities, self._removed = _priorities(cluster)

    def update(self, section: Element, changed: AbstractSet[Element]) -> set[int] | None:
        """Apply a change of the resources or constraints to the components, and return the numbers of those affected.

        Return None if the change may affect all components.
        """
        name = str(section.tag)
        before = self._texts[name]
        known = dict(before)
        for element in changed:
            known.pop(element, None)
        now = {element: known.get(element) or text_of(element) for element in section}
        self._texts[name] = now
        if [element for element in before if element in now] != [element for element in now if element in before]:
            return None  # The order of the elements influences the decision.
        if name == "resources":
            found = [self._remove_resource(text) for element, text in before.items() if element not in now]
            found += [self._add_resource(e, before.get(e)) for e, text in now.items() if before.get(e) != text]
        else:
            found = [self._remove_constraint(element) for element, text in before.items() if now.get(element) != text]
            found += [self._add_constraint(element) for element, text in now.items() if before.get(element) != text]
        return None if None in found else {number for number in found if number is not None}

    def update_priorities(self, cluster: Cluster) -> None:
        """Update the order of placement if the priorities of the resources in `cluster` have changed."""
        changed, removed = _priorities(cluster)
        if removed != self._removed or any(self._priorities.get(id) != value for id, value in changed.items()):
            self._priorities |= changed
            self._removed = removed
            ids = [element.get("id") or "" for element in self._texts["resources"]]
            self._components.update_ranks({id: self._priorities[id] for id in ids if id in self._priorities}, removed)

    # Resources -------------------------------------------------------------------------------------------------------

    def _add_resource(self, element: Element, before: bytes | None) -> int | None:
        """Return the number of the component that must be rescheduled for this new or changed resource.

        Return None if the change can affect other components, for example because it adds a fence device. The caller
        then schedules the whole cluster.
        """
        components = self._components
        versions = [element] if before is None else [element, parse_own(before)]
        if not all(map(_stands_alone, versions)):
            return None
        if _fence_devices(element) != (_fence_devices(versions[1]) if before else set()):
            return None  # Whether fence devices exist affects every resource.
        ids, *known = (_ids(version) for version in versions)
        fresh = ids - known[0] if known else ids
        if (known and not known[0] <= ids) or fresh & (components.number_of.keys() | components.unused):
            return None
        if known:
            number = components.number_of[element.get("id") or ""]
        else:
            number = len(components.by_number)
            components.by_number[number] = Component([element])
        components.number_of.update(dict.fromkeys(ids, number))
        components.index_attributes(number, element)
        return number

    def _remove_resource(self, text: bytes) -> int | None:
        """Remove a deleted resource from its component, which keeps the resource's history, and return that component's
        number.

        Return None if other components may depend on the resource.
        """
        element = parse_own(text)
        if not _stands_alone(element) or _fence_devices(element):
            return None
        id = element.get("id") or ""
        number = self._components.number_of[id]
        component = self._components.by_number[number]
        component.resources = [one for one in component.resources if one.get("id") != id]
        return number

    # Constraints -----------------------------------------------------------------------------------------------------

    def _remove_constraint(self, constraint: Element) -> int | None:
        """Remove a constraint from its component, and return that component's number, or None if it belongs to none."""
        for number, component in self._components.by_number.items():
            if constraint in component.constraints:
                component.constraints.remove(constraint)
                return number
        return None

    def _add_constraint(self, constraint: Element) -> int | None:
        """Connect the components that a new constraint names, and return the number of one of them.

        Return None if it names anything but known resources, or if its result cannot be cached.
        """
        if constraint.get("rsc-pattern") is not None or not is_plain(constraint):
            return None
        numbers = [self._components.number_of.get(name) for name in names_in(constraint)]
        if not numbers or None in numbers:
            return None
        connected = [number for number in numbers if number is not None]
        self._components.connect(connected)
        self._components.by_number[connected[0]].constraints.append(constraint)
        self._components.index_attributes(connected[0], constraint)
        return connected[0]


def names_in(constraint: Element) -> Iterable[str]:
    """Yield the ids of the resources, templates and tags that a constraint names."""
    for element in constraint.iter():
        keys = ("id",) if element.tag == "resource_ref" else RESOURCE_REFERENCES
        for key in keys:
            name = element.get(key)
            if name is not None:
                yield name


def _priorities(cluster: Cluster) -> tuple[dict[str, int], list[str]]:
    """Return the priority of each configured outermost resource, and the ids of the removed resources in
    their order.
    """
    configured = {one.id: configured_priority(one) for one in cluster.resources if not one.removed}
    return configured, [one.id for one in cluster.resources if one.removed]


def _texts(section: Element) -> dict[Element, bytes]:
    return {element: text_of(element) for element in section}


def _ids(definition: Element) -> set[str]:
    return {part.get("id") or "" for part in definition.iter(*_PARTS)}


def _fence_devices(definition: Element) -> set[str]:
    return {part.get("id") or "" for part in definition.iter("primitive") if part.get("class") == "stonith"}


def _stands_alone(definition: Element) -> bool:
    """Return True if this element alone defines the resource, without a template, and it has no container or guest
    node.
    """
    if definition.tag not in _PARTS or not is_plain(definition):
        return False
    if any(part.get("template") is not None for part in definition.iter(*_PARTS)):
        return False
    return all(pair.get("name") not in _CONTAINMENT for pair in definition.iter("nvpair"))

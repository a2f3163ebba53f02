# SPDX-License-Identifier: GPL-2.0-or-later
"""Resources and constraints as they were decided, and which families a change of them is about."""

from __future__ import annotations

from collections.abc import Iterable
from collections.abc import Set as AbstractSet

from lxml.etree import _Element as Element

from ha.cib.language.parse import parse_own
from ha.pe.core.configuration.resources import configured_priority
from ha.pe.incremental.components import CONSTRAINED, Families, Family, is_plain
from ha.pe.incremental.state_changes import text_of
from ha.pe.model.cluster import Cluster

SECTIONS = ("resources", "constraints")
_PARTS = ("primitive", "group", "clone", "master")
_CONTAINMENT = ("container", "remote-node")
"""Meta-attributes by which a definition makes something of another resource."""


class Definitions:
    """Of one tree."""

    def __init__(self, families: Families, cluster: Cluster, root: Element) -> None:
        """`cluster` is the one in which the families were found, `root` its tree."""
        self._families = families
        self._texts: dict[str, dict[Element, bytes]] = {}
        for name in SECTIONS:
            section = root.find(f"configuration/{name}")
            self._texts[name] = {} if section is None else _texts(section)
        self._priorities, self._removed = _priorities(cluster)

    def revise(self, section: Element, changed: AbstractSet[Element]) -> set[int] | None:
        """Takes over a section in which these elements have changed.

        Returns the families that is about, None if it may be about all.
        """
        name = str(section.tag)
        before = self._texts[name]
        known = dict(before)
        for element in changed:
            known.pop(element, None)
        now = {element: known.get(element) or text_of(element) for element in section}
        self._texts[name] = now
        if [element for element in before if element in now] != [element for element in now if element in before]:
            return None  # Their order counts.
        if name == "resources":
            found = [self._dismiss_resource(text) for element, text in before.items() if element not in now]
            found += [self._admit_resource(e, before.get(e)) for e, text in now.items() if before.get(e) != text]
        else:
            found = [self._withdraw(element) for element, text in before.items() if now.get(element) != text]
            found += [self._admit_constraint(element) for element, text in now.items() if before.get(element) != text]
        return None if None in found else {number for number in found if number is not None}

    def settle(self, cluster: Cluster) -> None:
        """Takes over the priorities of resources that were read anew: they are decided in that order."""
        changed, removed = _priorities(cluster)
        if removed != self._removed or any(self._priorities.get(id) != value for id, value in changed.items()):
            self._priorities |= changed
            self._removed = removed
            ids = [element.get("id") or "" for element in self._texts["resources"]]
            self._families.rank({id: self._priorities[id] for id in ids if id in self._priorities}, removed)

    # Resources -------------------------------------------------------------------------------------------------

    def _admit_resource(self, element: Element, before: bytes | None) -> int | None:
        """None for what others may depend on."""
        families = self._families
        versions = [element] if before is None else [element, parse_own(before)]
        if not all(map(_stands_alone, versions)):
            return None
        if _fence_devices(element) != (_fence_devices(versions[1]) if before else set()):
            return None  # Whether there are any decides for all.
        ids, *known = (_ids(version) for version in versions)
        fresh = ids - known[0] if known else ids
        if (known and not known[0] <= ids) or fresh & (families.number_of.keys() | families.unused):
            return None
        if known:
            number = families.number_of[element.get("id") or ""]
        else:
            number = len(families.families)
            families.families[number] = Family([element])
        families.number_of.update(dict.fromkeys(ids, number))
        families.ask(number, element)
        return number

    def _dismiss_resource(self, text: bytes) -> int | None:
        """Its histories stay with its family. None for what others may depend on."""
        element = parse_own(text)
        if not _stands_alone(element) or _fence_devices(element):
            return None
        id = element.get("id") or ""
        number = self._families.number_of[id]
        family = self._families.families[number]
        family.resources = [one for one in family.resources if one.get("id") != id]
        return number

    # Constraints -----------------------------------------------------------------------------------------------

    def _withdraw(self, constraint: Element) -> int | None:
        """None where it concerned more than some families."""
        for number, family in self._families.families.items():
            if constraint in family.constraints:
                family.constraints.remove(constraint)
                return number
        return None

    def _admit_constraint(self, constraint: Element) -> int | None:
        """Ties what it names; None where it names anything but resources."""
        if constraint.get("rsc-pattern") is not None or not is_plain(constraint):
            return None
        numbers = [self._families.number_of.get(name) for name in names_in(constraint)]
        if not numbers or None in numbers:
            return None
        tied = [number for number in numbers if number is not None]
        self._families.tie(tied)
        self._families.families[tied[0]].constraints.append(constraint)
        self._families.ask(tied[0], constraint)
        return tied[0]


def names_in(constraint: Element) -> Iterable[str]:
    """The ids of resources, templates and tags that a constraint names."""
    for element in constraint.iter():
        keys = ("id",) if element.tag == "resource_ref" else CONSTRAINED
        for key in keys:
            name = element.get(key)
            if name is not None:
                yield name


def _priorities(cluster: Cluster) -> tuple[dict[str, int], list[str]]:
    """Those of the outermost resources that are configured, and the ids of the removed ones in their order."""
    configured = {one.id: configured_priority(one) for one in cluster.resources if not one.removed}
    return configured, [one.id for one in cluster.resources if one.removed]


def _texts(section: Element) -> dict[Element, bytes]:
    return {element: text_of(element) for element in section}


def _ids(definition: Element) -> set[str]:
    return {part.get("id") or "" for part in definition.iter(*_PARTS)}


def _fence_devices(definition: Element) -> set[str]:
    return {part.get("id") or "" for part in definition.iter("primitive") if part.get("class") == "stonith"}


def _stands_alone(definition: Element) -> bool:
    """Whether a resource is defined by this element alone, and nothing else depends on what it is."""
    if definition.tag not in _PARTS or not is_plain(definition):
        return False
    if any(part.get("template") is not None for part in definition.iter(*_PARTS)):
        return False
    return all(pair.get("name") not in _CONTAINMENT for pair in definition.iter("nvpair"))

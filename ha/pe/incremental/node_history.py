# SPDX-License-Identifier: GPL-2.0-or-later
"""The operation history of one node, indexed by component.

An entry is parsed on first use, and again after it changes.
"""

from __future__ import annotations

from collections.abc import Iterable
from collections.abc import Set as AbstractSet

from lxml.etree import _Element as Element

from ha.cib.language.element import Element as AnyElement
from ha.pe.core.status.history_facts import read_history
from ha.pe.incremental.components import Components
from ha.pe.incremental.state_changes import text_of
from ha.pe.model.history import ResourceHistory


class NodeHistory:
    """The cached lrm_resource entries of one node_state."""

    __slots__ = ("_by_component", "_ids", "_known", "_section", "_state")

    def __init__(self, state: Element, components: Components, known: Iterable[ResourceHistory] = ()) -> None:
        """`known` are entries of this node_state that have been parsed already."""
        self._state = state
        self._known: dict[AnyElement, ResourceHistory] = {history.element: history for history in known}
        self._find(components)

    def _find(self, components: Components) -> None:
        self._section = self._state.find("lrm/lrm_resources")
        entries = () if self._section is None else self._section.iterchildren("lrm_resource")
        self._ids: dict[Element, str] = {entry: entry.get("id") or "" for entry in entries}
        self._by_component: dict[int | None, list[tuple[int, Element]]] = {}
        self.arrange(components)

    def arrange(self, components: Components) -> None:
        """Rebuild the index that assigns each entry to its component."""
        self._by_component.clear()
        for place, (entry, id) in enumerate(self._ids.items()):
            self._by_component.setdefault(components.number_for(id), []).append((place, entry))

    @property
    def has_unknown_resources(self) -> bool:
        """True if the history has an entry for a resource that belongs to no component."""
        return None in self._by_component

    @property
    def has_unknown_operations(self) -> bool:
        """True if the history has an operation of a resource that belongs to no component."""
        return any(len(entry) for _, entry in self._by_component.get(None, ()))

    def of(self, numbers: Iterable[int]) -> list[ResourceHistory]:
        """Return the parsed history of these components, in document order."""
        entries = [entry for number in numbers for entry in self._by_component.get(number, ())]
        return [self._read(entry) for _, entry in sorted(entries)]

    def of_one(self, number: int) -> list[ResourceHistory]:
        """Return the parsed history of one component."""
        return [self._read(entry) for _, entry in self._by_component.get(number, ())]

    def _read(self, entry: Element) -> ResourceHistory:
        known = self._known.get(entry)
        if known is None:
            known = self._known[entry] = read_history(entry)
        return known

    def update(self, changed: AbstractSet[Element], components: Components) -> set[str]:
        """Refresh the cache after a change of the node_state, and return the ids of the resources whose history has
        changed.

        `changed` are the elements whose attributes or children have changed, and all their ancestors.
        """
        section = self._state.find("lrm/lrm_resources")
        if section is self._section and section not in changed:
            return set()
        before = self._ids
        self._find(components)
        now = self._ids
        altered = {entry for entry in changed if entry in before or entry in now}
        for entry in [*altered, *(entry for entry in before if entry not in now)]:
            self._known.pop(entry, None)
        names = {ids[entry] for ids in (before, now) for entry in altered if entry in ids}
        gone, new = before.keys() - now.keys(), now.keys() - before.keys()
        if not gone or not new:
            return names | {before[entry] for entry in gone} | {now[entry] for entry in new}
        return names | {id for id, _ in _contents(before, gone) ^ _contents(now, new)}


def _contents(ids: dict[Element, str], entries: Iterable[Element]) -> set[tuple[str, bytes]]:
    """Return the id and text of each entry, so that an entry that was replaced by an identical one counts
    as unchanged.
    """
    return {(ids[entry], text_of(entry)) for entry in entries}

# SPDX-License-Identifier: GPL-2.0-or-later
"""The operation history of one node, by family: read when it is first asked for, and again where it has changed."""

from __future__ import annotations

from collections.abc import Iterable
from collections.abc import Set as AbstractSet

from lxml.etree import _Element as Element

from ha.cib.language.element import Element as AnyElement
from ha.pe.core.status.history_facts import read_history
from ha.pe.incremental.components import Families
from ha.pe.incremental.state_changes import text_of
from ha.pe.model.history import ResourceHistory


class NodeHistory:
    """What one node_state says of resources."""

    __slots__ = ("_by_family", "_ids", "_known", "_section", "_state")

    def __init__(self, state: Element, families: Families, known: Iterable[ResourceHistory] = ()) -> None:
        """`known` is what was read of it before."""
        self._state = state
        self._known: dict[AnyElement, ResourceHistory] = {history.element: history for history in known}
        self._find(families)

    def _find(self, families: Families) -> None:
        self._section = self._state.find("lrm/lrm_resources")
        entries = () if self._section is None else self._section.iterchildren("lrm_resource")
        self._ids: dict[Element, str] = {entry: entry.get("id") or "" for entry in entries}
        self._by_family: dict[int | None, list[tuple[int, Element]]] = {}
        self.arrange(families)

    def arrange(self, families: Families) -> None:
        """Finds out whose each entry is."""
        self._by_family.clear()
        for place, (entry, id) in enumerate(self._ids.items()):
            self._by_family.setdefault(families.of(id), []).append((place, entry))

    @property
    def has_others(self) -> bool:
        """Whether it tells of anything that is no family's."""
        return None in self._by_family

    @property
    def has_strangers(self) -> bool:
        """Whether anything was done with what is no family's."""
        return any(len(entry) for _, entry in self._by_family.get(None, ()))

    def of(self, numbers: Iterable[int]) -> list[ResourceHistory]:
        """That of some families, in the order it has there."""
        entries = [entry for number in numbers for entry in self._by_family.get(number, ())]
        return [self._read(entry) for _, entry in sorted(entries)]

    def of_one(self, number: int) -> list[ResourceHistory]:
        """That of one family."""
        return [self._read(entry) for _, entry in self._by_family.get(number, ())]

    def _read(self, entry: Element) -> ResourceHistory:
        known = self._known.get(entry)
        if known is None:
            known = self._known[entry] = read_history(entry)
        return known

    def revise(self, changed: AbstractSet[Element], families: Families) -> set[str]:
        """Takes over a change; the names of the resources that it is about.

        `changed` are the elements that have other attributes or children than before, and all above them.
        """
        section = self._state.find("lrm/lrm_resources")
        if section is self._section and section not in changed:
            return set()
        before = self._ids
        self._find(families)
        now = self._ids
        altered = {entry for entry in changed if entry in before or entry in now}
        for entry in [*altered, *(entry for entry in before if entry not in now)]:
            self._known.pop(entry, None)
        names = {ids[entry] for ids in (before, now) for entry in altered if entry in ids}
        gone, new = before.keys() - now.keys(), now.keys() - before.keys()
        if not gone or not new:
            return names | {before[entry] for entry in gone} | {now[entry] for entry in new}
        return names | {id for id, _ in _said(before, gone) ^ _said(now, new)}


def _said(ids: dict[Element, str], entries: Iterable[Element]) -> set[tuple[str, bytes]]:
    """What these entries say: the same may be written anew."""
    return {(ids[entry], text_of(entry)) for entry in entries}

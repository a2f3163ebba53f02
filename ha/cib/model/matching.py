# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the targets of a deletion: elements that have the tag and all attributes of an example."""

from __future__ import annotations

from collections.abc import Callable

from lxml import etree

from ha.cib.model.document import attributes_of

_Index = dict[tuple[object, ...], list[tuple[int, etree._Element]]]
"""Elements with their ranks in document order, the first one last, by the values that are compared."""


class Matcher:
    """Searches below `place`, which may lose elements meanwhile. One pass serves all examples of the same shape.

    An element that the user may not see matches by its id alone, so that a match reveals none of its values.
    """

    def __init__(self, place: etree._Element, may_see: Callable[[etree._Element], bool]) -> None:
        self._place = place
        self._may_see = may_see
        self._indices: dict[tuple[object, ...], _Index] = {}

    def first(self, example: etree._Element) -> etree._Element | None:
        """Return the first match in document order that is still there."""
        names = sorted(attributes_of(example))
        shape = (example.tag, *names)
        if shape not in self._indices:
            self._indices[shape] = self._index(example, names)
        found: list[tuple[int, etree._Element]] = []
        for is_visible in (True, False):
            matches = self._indices[shape].get(_key(example, names, is_visible), [])
            while matches and self._place not in matches[-1][1].iterancestors():
                matches.pop()
            found += matches[-1:]
        return min(found)[1] if found else None

    def _index(self, example: etree._Element, names: list[str]) -> _Index:
        index: _Index = {}
        for rank, element in reversed(list(enumerate(self._place.iterdescendants(example.tag)))):
            index.setdefault(_key(element, names, self._may_see(element)), []).append((rank, element))
        return index


def _key(element: etree._Element, names: list[str], is_visible: bool) -> tuple[object, ...]:
    if not isinstance(element.tag, str):
        return is_visible, element.text
    return is_visible, *map(element.get, names if is_visible else ["id"])

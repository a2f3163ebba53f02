# SPDX-License-Identifier: GPL-2.0-or-later
"""References: an element with an `id-ref` stands for the element of the same tag that has this id."""

from __future__ import annotations

from ha.cib.language.element import Element


class References:
    """Resolves the references within one tree, which must not change. The index is built at the first reference."""

    def __init__(self, root: Element) -> None:
        self._root = root
        self._by_id: dict[tuple[str, str], Element] | None = None

    def resolve(self, element: Element) -> Element | None:
        """Return the element that `element` refers to, or None if it is missing. Without an id-ref, return itself."""
        reference = element.get("id-ref")
        if reference is None:
            return element
        if self._by_id is None:
            self._by_id = {}
            for candidate in self._root.iter("*"):
                identity = candidate.get("id")
                if identity is not None:
                    self._by_id.setdefault((candidate.tag, identity), candidate)
        return self._by_id.get((element.tag, reference))

# SPDX-License-Identifier: GPL-2.0-or-later
"""A misfit is one kind of syntax that our grammar accepts and a schema of Pacemaker rejects."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from functools import cache
from typing import TypeAlias, cast

from lxml import etree
from msgspec import Struct

from ha.cib.language.element import Element
from ha.cib.model.upgrade import FreeIds

Rewrite: TypeAlias = Callable[[Element, FreeIds], None]


class Misfit(Struct, frozen=True):
    tags: str
    """The elements that can have it, separated by spaces."""
    test: str
    """An XPath predicate. It may depend on the element's attributes, its children, and the tags of its ancestors."""
    what: str
    """The syntax in words. {name} stands for the element's attribute `name`."""
    remedy: str
    rewrite: Rewrite | None = None
    """Replaces it by syntax with the same meaning for us. None if there is no such syntax."""
    is_spelling: bool = False
    """The rewrite only spells an attribute differently, so the YAML form applies it without a message."""

    def describe(self, element: Element) -> str:
        return self.what.format(name=element.get("name"))

    def find(self, top: Element, axis: str = "descendant-or-self") -> list[Element]:
        """Return the elements on an XPath axis of `top` that have this syntax."""
        tags = [tag for tag in self.tags.split() if next(top.iter(tag), None) is not None]
        return [each for tag in tags for each in cast("list[Element]", _compiled(f"{axis}::{tag}[{self.test}]")(top))]


def found_in(root: Element, misfits: Iterable[Misfit]) -> Iterator[tuple[Element, Misfit]]:
    """Yield the misfits in the attributes and the configuration of a <cib>. Pacemaker accepts any status.

    Each kind is searched when its turn comes, so the caller may rewrite what it gets.
    """
    for misfit in misfits:
        if misfit.tags == "cib":
            yield from ((each, misfit) for each in misfit.find(root, "self"))
        for configuration in root.findall("configuration"):
            yield from ((each, misfit) for each in misfit.find(configuration))


@cache
def _compiled(path: str) -> etree.XPath:
    return etree.XPath(path)

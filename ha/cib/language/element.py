# SPDX-License-Identifier: GPL-2.0-or-later
"""An element of a CIB, as far as the engine asks one: what lxml's and the standard library's have in common.

The pengine's tree is lxml's. A command that reads a small CIB once would spend more on loading lxml than on its whole
answer (`model.document`). So nothing here asks an element for its parent, or for what only one of them knows.
"""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from typing import Any, Protocol, overload

    class Element(Protocol):
        tag: Any
        """A text; in lxml's trees functions stand for comments, which a document of the engine has none of."""

        def __getitem__(self, index: int, /) -> Element: ...
        def __iter__(self) -> Iterator[Element]: ...
        def __len__(self) -> int: ...
        def append(self, child: Any, /) -> None: ...
        def find(self, path: str) -> Element | None: ...
        def findall(self, path: str) -> Sequence[Element]: ...
        @overload
        def get(self, name: str, /) -> str | None: ...
        @overload
        def get(self, name: str, default: str, /) -> str: ...
        def items(self) -> Any: ...
        def iter(self, tag: str, /) -> Iterator[Element]: ...
        def iterfind(self, path: str) -> Iterator[Element]: ...
        def makeelement(self, tag: str, attributes: dict[str, str], /) -> Element: ...
        def remove(self, child: Any, /) -> None: ...
        def set(self, name: str, value: str, /) -> None: ...

else:
    Element = object


def children(parent: Element, tag: str) -> list[Element]:
    """The children of that name."""
    return [child for child in parent if child.tag == tag]


def within(element: Element, *tags: str) -> Iterator[Element]:
    """The element itself and all that is in it, as far as they have one of these names."""
    return (one for one in element.iter("*") if one.tag in tags)


def add(parent: Element, tag: str, attributes: dict[str, str]) -> Element:
    """A new last child."""
    child = parent.makeelement(tag, attributes)
    parent.append(child)
    return child

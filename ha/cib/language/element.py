# SPDX-License-Identifier: GPL-2.0-or-later
"""The type of a CIB element, which is lxml's, and helpers for finding and adding elements."""

from __future__ import annotations

from collections.abc import Iterator
from typing import cast

from lxml.etree import SubElement
from lxml.etree import _Element as Element

__all__ = ["Element", "add", "attribute_values", "children", "within"]


def children(parent: Element, tag: str) -> list[Element]:
    """Return the direct children of `parent` that have this tag."""
    return [child for child in parent if child.tag == tag]


def within(element: Element, *tags: str) -> Iterator[Element]:
    """Iterate in document order over `element` and its descendants, keeping those that have one of these tags."""
    return element.iter(*tags)


def attribute_values(element: Element) -> dict[str, str]:
    """Return a copy of the element's XML attributes."""
    return cast("dict[str, str]", dict(element.items()))  # lxml's stubs allow bytes, which Python 3 never returns


def add(parent: Element, tag: str, attributes: dict[str, str]) -> Element:
    """Append a new child element to `parent`, and return the child."""
    return SubElement(parent, tag, attributes)

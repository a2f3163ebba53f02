# SPDX-License-Identifier: GPL-2.0-or-later
"""Flattens a small piece of XML into a list, for tools that need only a few attributes."""

from __future__ import annotations

from xml.parsers import expat


def elements(xml: str) -> list[tuple[str, dict[str, str]]]:
    """Return (tag, attributes) of each element in document order. `xml` must be well-formed, like a query result."""
    found: list[tuple[str, dict[str, str]]] = []
    parser = expat.ParserCreate()
    parser.StartElementHandler = lambda tag, attributes: found.append((tag, attributes))
    parser.Parse(xml, True)
    return found

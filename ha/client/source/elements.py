# SPDX-License-Identifier: GPL-2.0-or-later
"""A small piece of XML as a flat list, for tools that want an attribute or two: lxml takes longer to import than they
live."""

from __future__ import annotations

from xml.parsers import expat


def elements(xml: str) -> list[tuple[str, dict[str, str]]]:
    """Tag and attributes of each element, in the order of the text. The text is the cib's own, hence well-formed."""
    found: list[tuple[str, dict[str, str]]] = []
    parser = expat.ParserCreate()
    parser.StartElementHandler = lambda tag, attributes: found.append((tag, attributes))
    parser.Parse(xml, True)
    return found

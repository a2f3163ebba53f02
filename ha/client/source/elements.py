# SPDX-License-Identifier: GPL-2.0-or-later
"""Flattens a small piece of XML into a list, for tools that need only a few attributes."""

from __future__ import annotations

from ha.cib.language.parse import parse_own
from ha.cib.model.document import attributes_of


def elements(xml: str) -> list[tuple[str, dict[str, str]]]:
    """Return (tag, attributes) of each element in document order. `xml` must be well-formed, like a query result."""
    return [(str(each.tag), attributes_of(each)) for each in parse_own(xml).iter("*")]

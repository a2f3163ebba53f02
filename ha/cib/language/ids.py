# SPDX-License-Identifier: GPL-2.0-or-later
"""Element ids. The schema takes an XML name without a colon; attribute and resource names may hold more than that."""

from __future__ import annotations

import re
from functools import lru_cache

from lxml import etree

from ha.cib.language.parse import parse_own

_SUSPECT = re.compile(r"[^A-Za-z0-9_.-]")
_GRAMMAR = """<element name="e" xmlns="http://relaxng.org/ns/structure/1.0">
  <data type="NCName" datatypeLibrary="http://www.w3.org/2001/XMLSchema-datatypes"/></element>"""


def derive_id(*parts: str) -> str:
    """Join names with hyphens into a valid id.

    Each character that an id cannot hold becomes a dot, as in Pacemaker: `nodes-1-.health-site`. An id that would
    begin with a digit, a hyphen or a dot gets a leading underscore.
    """
    text = _SUSPECT.sub(lambda found: found[0] if _is_name(f"_{found[0]}_") else ".", "-".join(parts))
    return text if _is_name(text[:1]) else f"_{text}"


@lru_cache(maxsize=4_096)
def _is_name(text: str) -> bool:
    """Return True if the schema accepts `text` as an id.

    Beyond ASCII, libxml2 decides: its tables of letters are older than Python's.
    """
    if text.isascii():
        return text.isidentifier()
    if not text.isprintable():
        return False
    element = etree.Element("e")
    element.text = text
    return bool(etree.RelaxNG(parse_own(_GRAMMAR)).validate(element))

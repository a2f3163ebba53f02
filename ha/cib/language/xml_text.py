# SPDX-License-Identifier: GPL-2.0-or-later
"""Helpers for building XML as text."""

from __future__ import annotations

import re

from ha.cib.language.characters import NOT_XML

_REFERENCES = str.maketrans(
    {"&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;", "\n": "&#10;", "\r": "&#13;", "\t": "&#9;"}
)


def is_xml(text: str) -> bool:
    """Return True if the text has only characters that XML allows."""
    return re.search(NOT_XML, text) is None


def as_xml(text: str) -> str:
    """Return the text with each character that XML forbids replaced by a hexadecimal escape."""
    return re.sub(NOT_XML, lambda match: f"\\x{ord(match.group()):02x}", text)


def yes_no(value: bool) -> str:
    """Return "true" or "false", as in an XML attribute."""
    return "true" if value else "false"


def quoteattr(value: str) -> str:
    """Return a value escaped and in double quotes, for use as an XML attribute."""
    return f'"{value.translate(_REFERENCES)}"'

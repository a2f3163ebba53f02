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


def indented(xml: str) -> str | None:
    """One element a line, as lxml prints it: to import that takes longer than a small tool lives. For XML as the cib
    writes it: nothing between the tags, no pair of tags where one would do. Else None."""
    lines: list[str] = []
    indent = ""
    for tag in xml.replace("><", ">\n<").split("\n"):
        if tag[:1] != "<" or tag[-1] != ">" or tag[1] in "!?" or tag.count("<") > 1 or tag.count(">") > 1:
            return None
        if tag[1] == "/":
            indent = indent[2:]
            if not lines or not lines[-1].startswith(f"{indent} "):
                return None
        lines.append(f"{indent}{tag}\n")
        if tag[1] != "/" and tag[-2] != "/":
            indent += "  "
    return "".join(lines)

# SPDX-License-Identifier: GPL-2.0-or-later
"""Parses a CIB for the scheduler, and gives access to its sections and to references within it (id-ref)."""

from __future__ import annotations

from lxml import etree

from ha.cib.language.element import Element, children
from ha.cib.language.parse import parse
from ha.cib.language.references import References
from ha.cib.language.refusal import Refusal
from ha.cib.language.saved_xml import to_utf8


class CibError(ValueError):
    """Raised if the input is not a usable CIB. The message gives the cause and, if known, the position."""


class Document:
    """A parsed CIB, which the scheduler only reads."""

    __slots__ = ("resolve", "root")

    def __init__(self, root: Element) -> None:
        self.root = root
        self.resolve = References(root).resolve

    @classmethod
    def read(cls, cib: bytes | Element | Document) -> Document:
        """Return the Document for a whole CIB, given as text, tree or Document. Raise CibError if it is invalid."""
        if isinstance(cib, Document):
            return cib
        root = lxml_tree(cib) if isinstance(cib, bytes) else _without_comments(cib)
        if root.tag != "cib":
            raise CibError(f"invalid root element <{root.tag!s}>: expected <cib>")
        if root.find("configuration") is None:
            raise CibError("the CIB has no configuration")
        return cls(root)

    def section(self, name: str) -> Element | None:
        """Return the status or the named section of the configuration, or None if the CIB lacks it."""
        if name == "status":
            return self.root.find("status")
        return self.root.find(f"configuration/{name}")

    def children(self, parent: Element, tag: str) -> list[Element]:
        """Return the children of `parent` that have this tag, replacing each id-ref by its target."""
        found = []
        for child in children(parent, tag):
            resolved = self.resolve(child)
            if resolved is not None:
                found.append(resolved)
        return found


def lxml_tree(text: bytes) -> Element:
    """Parse a CIB into a tree without comments, which the caller may modify. Raise CibError if the XML is invalid."""
    try:
        return parse(to_utf8(text), is_own=True, comments=False)
    except Refusal as refusal:
        raise CibError(str(refusal)) from refusal


def _without_comments(root: Element) -> Element:
    """Return `root`, or a copy without comments and processing instructions if it has any."""
    if next(root.iter(etree.Comment, etree.PI), None) is None:
        return root
    return lxml_tree(etree.tostring(root))

# SPDX-License-Identifier: GPL-2.0-or-later
"""The CIB document: its sections, and references inside it (id-ref)."""

from __future__ import annotations

from lxml import etree

from ha.cib.language.element import Element, children
from ha.cib.language.parse import parse
from ha.cib.language.references import References
from ha.cib.language.refusal import Refusal
from ha.cib.language.saved_xml import to_utf8


class CibError(ValueError):
    """The input is no CIB that can be scheduled. The text says what is wrong with it, and where if known."""


class Document:
    """One CIB, read only."""

    __slots__ = ("resolve", "root")

    def __init__(self, root: Element) -> None:
        self.root = root
        self.resolve = References(root).resolve

    @classmethod
    def read(cls, cib: bytes | Element | Document) -> Document:
        """The document of a whole cib element, given as text or tree; or itself. Raises CibError."""
        if isinstance(cib, Document):
            return cib
        root = lxml_tree(cib) if isinstance(cib, bytes) else _without_comments(cib)
        if root.tag != "cib":
            raise CibError(f"invalid root element <{root.tag!s}>: expected <cib>")
        if root.find("configuration") is None:
            raise CibError("the CIB has no configuration")
        return cls(root)

    def section(self, name: str) -> Element | None:
        """A section of the configuration, or the status."""
        if name == "status":
            return self.root.find("status")
        return self.root.find(f"configuration/{name}")

    def children(self, parent: Element, tag: str) -> list[Element]:
        """The children with `tag`, references followed."""
        found = []
        for child in children(parent, tag):
            resolved = self.resolve(child)
            if resolved is not None:
                found.append(resolved)
        return found


def lxml_tree(text: bytes) -> Element:
    """What Document.read reads, for those who want to change it. Raises CibError."""
    try:
        return parse(to_utf8(text), is_own=True, comments=False)
    except Refusal as refusal:
        raise CibError(str(refusal)) from refusal


def _without_comments(root: Element) -> Element:
    """The tree itself, or a copy if there is anything but elements in it."""
    if next(root.iter(etree.Comment, etree.PI), None) is None:
        return root
    return lxml_tree(etree.tostring(root))

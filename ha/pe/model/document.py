# SPDX-License-Identifier: GPL-2.0-or-later
"""The CIB document: its sections, and references inside it (id-ref)."""

from __future__ import annotations

from ha.cib.language.element import Element, children

TYPE_CHECKING = False
if TYPE_CHECKING:
    from lxml.etree import _Element as LxmlElement

MAX_CIB_BYTES = 64 * 1024 * 1024
"""Largest CIB accepted as bytes: 32 nodes x 1000 resources are 16 MB. Elements nested deeper than 256, and texts over
10 MB, are refused by libxml2 as long as `huge_tree` is off."""
SMALL_BYTES = 256 * 1024
"""Up to here it pays not to load lxml, which reads a megabyte 40 ms faster and takes 20 ms to load."""


class CibError(ValueError):
    """The input is no CIB that can be scheduled. The text says what is wrong with it, and where if known."""


class Document:
    """One CIB, read only."""

    __slots__ = ("_by_id", "root")

    def __init__(self, root: Element) -> None:
        self.root = root
        self._by_id: dict[tuple[str, str], Element] | None = None

    @classmethod
    def read(cls, cib: bytes | LxmlElement | Document) -> Document:
        """The document of a whole cib element, given as text or tree; or itself. Raises CibError."""
        if isinstance(cib, Document):
            return cib
        root = _parse(cib) if isinstance(cib, bytes) else _without_comments(cib)
        if root.tag != "cib":
            raise CibError(f"the top element is {root.tag!s}, not cib")
        if root.find("configuration") is None:
            raise CibError("the cib has no configuration")
        return cls(root)

    def section(self, name: str) -> Element | None:
        """A section of the configuration, or the status."""
        if name == "status":
            return self.root.find("status")
        return self.root.find(f"configuration/{name}")

    def resolve(self, element: Element) -> Element | None:
        """The element that an id-ref names (the element itself without one); None if it names nothing."""
        reference = element.get("id-ref")
        if reference is None:
            return element
        if self._by_id is None:
            self._by_id = {}
            for candidate in self.root.iter("*"):
                identity = candidate.get("id")
                if identity is not None:
                    self._by_id.setdefault((candidate.tag, identity), candidate)
        return self._by_id.get((element.tag, reference))

    def children(self, parent: Element, tag: str) -> list[Element]:
        """The children with `tag`, references followed."""
        found = []
        for child in children(parent, tag):
            resolved = self.resolve(child)
            if resolved is not None:
                found.append(resolved)
        return found


def _parse(text: bytes) -> Element:
    if len(text) > MAX_CIB_BYTES:
        raise CibError(f"the CIB has {len(text)} bytes, more than {MAX_CIB_BYTES}")
    if len(text) <= SMALL_BYTES:
        from ha.pe.model import small_cib

        if (root := small_cib.parse(text)) is not None:
            return root
    return lxml_tree(text)


def lxml_tree(text: bytes) -> LxmlElement:
    """What Document.read reads, for those who want to change it. Raises CibError."""
    from lxml import etree

    parser = etree.XMLParser(
        remove_comments=True, remove_pis=True, resolve_entities=False, no_network=True, huge_tree=False
    )
    try:
        root = etree.fromstring(text, parser)
    except etree.XMLSyntaxError as error:
        raise CibError(f"not well-formed XML: {error}") from error
    if root.getroottree().docinfo.internalDTD is not None:
        raise CibError("a CIB has no document type declaration")
    return root


def _without_comments(root: LxmlElement) -> LxmlElement:
    """The tree itself, or a copy if there is anything but elements in it."""
    from lxml import etree

    if next(root.iter(etree.Comment, etree.PI), None) is None:
        return root
    return lxml_tree(etree.tostring(root))

# SPDX-License-Identifier: GPL-2.0-or-later
"""One CIB: its tree, and its canonical bytes and digest, which are updated incrementally.

The canonical bytes are the tree in UTF-8, without white space between elements and with attributes in document order.
They are split into parts: each section of the configuration, and each child of the status. A change serialises and
hashes only the parts that it touches. The digest is the checksum of the digests of the parts and of the start tags.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple, cast

from lxml import etree

from ha.cib.language.parse import describe, line_of, parse
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model.part_text import PartText, start_tag, text_of
from ha.cib.model.sections import CONTAINERS, SECTIONS
from ha.cib.model.version import numbers_of, version_of
from ha.cib.msg import Version
from ha.lib.crypto import checksum

FEATURE_SET = "3.16.2"
"""The crm_feature_set of a new CIB. Nodes check the schema instead, and `pacemaker_copy` lowers it for Pacemaker.

It is a part of the empty CIB, whose digest is therefore the same on nodes of all releases.
"""
SCHEMA_DEFAULT = "pacemaker-3.9"
_STATUS_TAG = re.compile(rb'<status( [^>]*")?>')


class Snapshot(NamedTuple):
    """One CIB version as immutable bytes, for publishing, storing and comparing.

    The concatenated `parts` are the document. A part is a start or end tag of <cib>, <configuration> or <status>, a
    whole section, or a child of the status.
    """

    version: Version
    digest: str
    parts: tuple[bytes, ...]

    def to_bytes(self) -> bytes:
        return b"".join(self.parts)

    def without_status(self) -> bytes:
        """Return the text of the document with an empty status section."""
        if b"</status>" not in self.parts:
            return self.to_bytes()
        end = self.parts.index(b"</status>")
        start = max(index for index in range(end) if _STATUS_TAG.fullmatch(self.parts[index]))
        return b"".join(self.parts[: start + 1] + self.parts[end:])

    def section_bytes(self, tag: str) -> bytes | None:
        """Return the text of a section, <configuration> or <status> without parsing, or None unless there is exactly
        one.
        """
        begins = re.compile(rb"<" + re.escape(tag.encode()) + rb"[ />]").match
        found = [index for index, part in enumerate(self.parts) if begins(part)]
        if len(found) != 1:
            return None
        start = found[0]
        if tag not in CONTAINERS or self.parts[start].endswith(b"/>"):
            return self.parts[start]
        return b"".join(self.parts[start : self.parts.index(f"</{tag}>".encode(), start) + 1])


def attributes_of(element: etree._Element) -> dict[str, str]:
    """Return an element's attributes as a dictionary of strings, in document order."""
    return dict(cast("list[tuple[str, str]]", element.items()))


class Document:
    """A mutable CIB.

    All changes must go through `ha.cib.model.edit.Transaction`, which keeps the cached bytes valid.
    """

    def __init__(self, root: etree._Element) -> None:
        if root.tag != "cib":
            raise Refusal(Rc.DATA, "invalid root element: expected <cib>", describe(root), line_of(root))
        numbers_of(root)
        self.root = root
        self._parts: dict[etree._Element, PartText] = {}
        self._outdated: dict[etree._Element, PartText] = {}
        """The previous text of the parts that have changed since the last snapshot."""
        self._snapshot: Snapshot | None = None

    @classmethod
    def from_bytes(cls, data: bytes | str) -> Document:
        """Parse a CIB. Raises Refusal: 65 for invalid XML, 78 for an invalid version."""
        return cls(parse(data))

    @classmethod
    def empty(cls) -> Document:
        """Return a valid, empty CIB of version 0.0.0, as a new cluster has."""
        root = etree.Element(
            "cib",
            {
                "crm_feature_set": FEATURE_SET,
                "validate-with": SCHEMA_DEFAULT,
                "admin_epoch": "0",
                "epoch": "0",
                "num_updates": "0",
            },
        )
        configuration = etree.SubElement(root, "configuration")
        for section in SECTIONS[:4]:
            etree.SubElement(configuration, section)
        etree.SubElement(root, "status")
        return cls(root)

    @property
    def version(self) -> Version:
        return version_of(self.root)

    def part_of(self, element: etree._Element) -> etree._Element | None:
        """Return the section or status child that contains `element`, or None for the root, <configuration> and
        <status>.
        """
        node = element
        while True:
            parent = node.getparent()
            if parent is None:
                return None
            if parent is self.root:
                return None if node.tag in CONTAINERS else node
            if parent.tag in CONTAINERS and parent.getparent() is self.root:
                return node
            node = parent

    def touch(self, element: etree._Element) -> etree._Element | None:
        """Invalidate the cached bytes of the part that contains a changed element, and return that part."""
        self._snapshot = None
        part = self.part_of(element)
        if part is None:
            return None
        if part in self._parts:
            self._outdated[part] = self._parts.pop(part)
        if part in self._outdated and (resources := self._outdated[part].resources):
            for changed in (element, *element.iterancestors()):
                resources.pop(changed, None)
        return part

    def forget(self, parts: Iterable[etree._Element]) -> None:
        """Invalidate the cached bytes of these parts."""
        self._snapshot = None
        for part in parts:
            self._parts.pop(part, None)
            self._outdated.pop(part, None)

    def section_of(self, element: etree._Element) -> str:
        """Return the name of the section that contains `element`, such as "crm_config" or "status".

        The root gives "cib". The two containers themselves and unknown sections give "configuration".
        """
        node = element
        while True:
            parent = node.getparent()
            if parent is None:
                return "cib"
            if parent is self.root:
                return "status" if node.tag == "status" and node is not element else "configuration"
            if parent.tag == "configuration" and parent.getparent() is self.root:
                return str(node.tag) if node.tag in SECTIONS else "configuration"
            node = parent

    def _part(self, element: etree._Element) -> PartText:
        part = self._parts.get(element)
        if part is None:
            part = self._parts[element] = text_of(element, self._outdated.get(element))
        return part

    def snapshot(self) -> Snapshot:
        """Return the canonical bytes, digest and version of the current state."""
        if self._snapshot is None:
            parts: list[bytes] = []
            digest = checksum.new()
            self._emit_container(self.root, parts, digest)
            self._outdated.clear()
            self._snapshot = Snapshot(self.version, digest.digest().hex(), tuple(parts))
        return self._snapshot

    def _emit_container(self, element: etree._Element, parts: list[bytes], digest: checksum.Checksum) -> None:
        start = start_tag(element)
        if len(element) == 0:
            start = start[:-1] + b"/>"
        parts.append(start)
        digest.update(checksum.new(start).digest())
        for child in element:
            if child.tag in CONTAINERS and element is self.root:
                self._emit_container(child, parts, digest)
                continue
            part = self._part(child)
            parts.append(part.data)
            digest.update(part.digest)
        if len(element):
            parts.append(f"</{element.tag}>".encode())

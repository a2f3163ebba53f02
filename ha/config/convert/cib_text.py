# SPDX-License-Identifier: GPL-2.0-or-later
"""Reading, editing and printing a CIB."""

from __future__ import annotations

import re
from collections.abc import Mapping

from lxml import etree

from ha.cib.language.parse import describe, line_of, parse
from ha.cib.language.refusal import Refusal
from ha.cib.language.saved_xml import to_utf8
from ha.cib.model.document import Document, attributes_of
from ha.cib.model.references import dangling, duplicates
from ha.cib.model.upgrade import FreeIds
from ha.cib.model.version import COUNTERS
from ha.cib.schema import load as load_schema
from ha.config.convert.model import ConversionError, Remarks

_DOCTYPE = re.compile(rb"<!DOCTYPE\s[^\[<>]{0,1000}(?:\[.{0,200000}?\]\s{0,100})?>", re.DOTALL)
_REQUIRED_SECTIONS = ("crm_config", "nodes", "resources", "constraints")
_COUNTER = re.compile(r"[0-9]{1,9}")


def new_cib() -> etree._Element:
    """Return an empty, valid CIB of the current schema."""
    root = Document.empty().root
    configuration = root.find("configuration")
    assert configuration is not None
    etree.SubElement(configuration, "rsc_defaults")
    return root


def read(cib: tuple[str, bytes]) -> etree._Element:
    """Return the root of a CIB that is given as (name, bytes). Raises ConversionError.

    Missing sections are added empty: a cib.xml on disk has no status. A document type declaration is skipped.
    """
    filename, data = cib
    try:
        root = parse(_without_doctype(to_utf8(data)))
    except Refusal as refusal:
        raise ConversionError((_problem(filename, refusal),)) from refusal
    if root.tag != "cib":
        raise ConversionError((f"{filename}:{line_of(root)}: expected <cib>, found {describe(root)}",))
    if root.find("configuration") is None:
        raise ConversionError((f"{filename}:{line_of(root)}: <cib> has no <configuration>",))
    if root.find("status") is None:
        etree.SubElement(root, "status")
    for tag in _REQUIRED_SECTIONS:
        section(root, tag)
    return root


def _without_doctype(data: bytes) -> bytes:
    """Replace the document type declaration by a comment of as many lines."""
    found = _DOCTYPE.match(data, max(0, data.find(b"<!DOCTYPE")))
    if found is None:
        return data
    return b"".join((data[: found.start()], b"<!--", b"\n" * found[0].count(b"\n"), b"-->", data[found.end() :]))


def _problem(filename: str, refusal: Refusal) -> str:
    place = f"{filename}:{refusal.line}" if refusal.line else filename
    return f"{place}: {Refusal(refusal.rc, refusal.rule, refusal.element)}"


def section(root: etree._Element, tag: str) -> etree._Element:
    """Return a section of the configuration, and create it if it is missing."""
    configuration = root.find("configuration")
    assert configuration is not None
    found = configuration.find(tag)
    return found if found is not None else etree.SubElement(configuration, tag)


def add_set(
    parent: etree._Element, tag: str, name: str, pairs: Mapping[str, str], ids: FreeIds
) -> etree._Element:  # fmt: skip
    """Append an attribute set whose id is made of `name`, and return it."""
    holder = etree.SubElement(parent, tag, {"id": ids.claim(name)})
    for key, value in pairs.items():
        add_pair(holder, key, value, ids)
    return holder


def add_pair(holder: etree._Element, name: str, value: str, ids: FreeIds) -> None:
    etree.SubElement(holder, "nvpair", {"id": ids.claim(holder.get("id", ""), name), "name": name, "value": value})


def parent_of(element: etree._Element) -> etree._Element:
    parent = element.getparent()
    assert parent is not None, "the element is part of a document"
    return parent


def remove(element: etree._Element) -> None:
    parent_of(element).remove(element)


def rename_attributes(element: etree._Element, names: Mapping[str, str]) -> None:
    """Give XML attributes new names, and keep their order."""
    renamed = {names.get(name, name): value for name, value in attributes_of(element).items()}
    element.attrib.clear()
    for name, value in renamed.items():
        element.set(name, value)


def take(element: etree._Element, name: str) -> str | None:
    """Remove an attribute from the element, and return its value or None."""
    value = element.get(name)
    if value is not None:
        del element.attrib[name]
    return value


def supersede(root: etree._Element, remarks: Remarks) -> None:
    """Raise admin_epoch, so that a cluster that already has a CIB accepts this one. An invalid counter becomes 0."""
    for name in COUNTERS:
        value = root.get(name, "0").strip()
        if not _COUNTER.fullmatch(value):
            remarks.changed(root, f"invalid version number {name}={value!r}: replaced by 0")
            value = "0"
        root.set(name, str(int(value) + (name == "admin_epoch")))


def text_of(root: etree._Element) -> str:
    etree.indent(root)
    return etree.tostring(root, encoding="unicode", pretty_print=True)


def check_valid(root: etree._Element, filename: str) -> None:
    """Check a CIB against the schema, with its ids and references. Raises ConversionError.

    Elements keep the line that they had in the user's file, so the messages point there.
    """
    try:
        refusal = load_schema().check(Document(root))
    except Refusal as invalid_version:
        refusal = invalid_version
    problems = [refusal] if refusal is not None else []
    problems += [*duplicates(root), *dangling(root).values()]
    if problems:
        raise ConversionError(_problem(filename, problem) for problem in problems)

# SPDX-License-Identifier: GPL-2.0-or-later
"""Corrupts a CIB: drops, repeats or changes bytes, or builds trees that are well-formed but invalid."""

from __future__ import annotations

import random
from collections.abc import Callable
from copy import deepcopy

from lxml import etree
from lxml.etree import _Element as Element

WRONG_VALUES = (
    "", " ", "-1", "0", "INFINITY", "-INFINITY", "+INFINITY", "9" * 40, "1e9", "P1D", "P99999999999Y", "true",
    "Stopped", "Promoted", "\u00e9\u4e2d", "%s%n", "../../etc/passwd", "a" * 70_000, "0x10", "NaN", "2026-02-30", "/",
    "#uname", "10s", "-5min", "\t\n",
)  # fmt: skip
"""Replacement attribute values: empty, out of range, of the wrong type, very long, or in another script."""
BOMB = (
    b'<!DOCTYPE cib [<!ENTITY a "ha">'
    + b"".join(b'<!ENTITY %c "%s">' % (98 + i, b"&%c;" % (97 + i) * 10) for i in range(9))
    + b"]>"
)
"""Entities that would grow to 10^9 letters."""


def mutated(cib: bytes, chance: random.Random) -> bytes:
    """`cib` with one to three kinds of damage."""
    for _ in range(chance.randint(1, 3)):
        if chance.random() < 0.7:
            cib = _in_tree(cib, chance)
        else:
            cib = chance.choice(_OF_BYTES)(cib, chance)
    return cib


# Bytes -------------------------------------------------------------------------------------------------------------


def _span(cib: bytes, chance: random.Random) -> tuple[int, int]:
    start = chance.randrange(len(cib) + 1)
    return start, min(len(cib), start + chance.randint(1, 200))


def _truncate(cib: bytes, chance: random.Random) -> bytes:
    return cib[: chance.randrange(len(cib) + 1)]


def _cut(cib: bytes, chance: random.Random) -> bytes:
    start, end = _span(cib, chance)
    return cib[:start] + cib[end:]


def _double(cib: bytes, chance: random.Random) -> bytes:
    start, end = _span(cib, chance)
    return cib[:end] + cib[start:end] + cib[end:]


def _flip(cib: bytes, chance: random.Random) -> bytes:
    found = bytearray(cib)
    for _ in range(chance.randint(1, 8) if found else 0):
        found[chance.randrange(len(found))] = chance.randrange(256)
    return bytes(found)


def _bomb(cib: bytes, chance: random.Random) -> bytes:
    return BOMB + cib.replace(b'value="', b'value="&j;', chance.randint(1, 3))


_OF_BYTES: tuple[Callable[[bytes, random.Random], bytes], ...] = (_truncate, _cut, _double, _flip, _flip, _bomb)


# Trees -------------------------------------------------------------------------------------------------------------


def _in_tree(cib: bytes, chance: random.Random) -> bytes:
    """Apply a change to the tree. Input that is no longer well-formed is left unchanged."""
    try:
        root = etree.fromstring(cib, etree.XMLParser(resolve_entities=False, no_network=True))
    except etree.XMLSyntaxError:
        return cib
    for _ in range(chance.randint(1, 4)):
        elements = list(root.iter(etree.Element))
        chance.choice(_OF_TREES)(chance.choice(elements), elements, chance)
    return etree.tostring(root)


def _set_wrong(element: Element, elements: list[Element], chance: random.Random) -> None:
    if element.attrib:
        element.set(chance.choice(sorted(element.attrib)), chance.choice(WRONG_VALUES))


def _drop_attribute(element: Element, elements: list[Element], chance: random.Random) -> None:
    if element.attrib:
        del element.attrib[chance.choice(sorted(element.attrib))]


def _borrow(element: Element, elements: list[Element], chance: random.Random) -> None:
    """Copy a value from another element, to duplicate an id, create a reference cycle or contradict a constraint."""
    other = chance.choice(elements)
    if element.attrib and other.attrib:
        element.set(chance.choice(sorted(element.attrib)), other.attrib[chance.choice(sorted(other.attrib))])


def _refer(element: Element, elements: list[Element], chance: random.Random) -> None:
    """Turn the element into a reference to itself, its parent or any other element."""
    target = chance.choice((element, element.getparent(), chance.choice(elements)))
    if target is not None:
        element.set(chance.choice(("id-ref", "template", "rsc", "with-rsc", "first", "then")), target.get("id", "none"))


def _remove(element: Element, elements: list[Element], chance: random.Random) -> None:
    parent = element.getparent()
    if parent is not None:
        parent.remove(element)


def _copy(element: Element, elements: list[Element], chance: random.Random) -> None:
    """Copy the element into any other element."""
    if sum(1 for _ in element.iter()) < 200:
        chance.choice(elements).append(deepcopy(element))


def _rename(element: Element, elements: list[Element], chance: random.Random) -> None:
    if element.getparent() is not None:
        element.tag = str(chance.choice(elements).tag)


def _nest(element: Element, elements: list[Element], chance: random.Random) -> None:
    """Nest the element in itself, many levels deep."""
    tag = str(element.tag)
    for level in range(chance.choice((3, 50, 240))):
        element = etree.SubElement(element, tag, {"id": f"nested-{level}"})


_OF_TREES: tuple[Callable[[Element, list[Element], random.Random], None], ...] = (
    _set_wrong, _set_wrong, _set_wrong, _drop_attribute, _borrow, _borrow, _refer, _remove, _copy, _rename, _nest,
)  # fmt: skip

# SPDX-License-Identifier: GPL-2.0-or-later
"""Queries on a CIB: sections by name, and XPath expressions of limited cost."""

from __future__ import annotations

import copy
import re
from typing import Any, cast

from lxml import etree

from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model.sections import SECTIONS

MAX_XPATH_LENGTH = 4096
MAX_XPATH_STEPS = 64
"""The most predicates, unions and axes in one expression. Each can multiply the cost of a search."""
MAX_XPATH_HITS = 100_000

TEXT = r"""(?:'[^']*'|"[^"]*")"""
_TEST = rf"(?:@[\w.-]+={TEXT}|(?:starts-with|contains)\(@[\w.-]+, ?{TEXT}\))"
_TESTED = rf"(?:\[{_TEST}(?: and {_TEST})*\])?"
_STEP = rf"/(?:\*|[A-Za-z_][\w.-]*){_TESTED}"
_DOWN = rf"(?:{_STEP}|(?:/cib/configuration/\w+)?/{_STEP})(?:{_STEP})*"
_DOWN_AND_UP = rf"/cib(?:/[\w-]+)+(?:\[{_TEST}\](?:/[\w-]+)*)*/\.\."
_DIRECT = f"{_DOWN}|{_DOWN_AND_UP}"
"""These patterns take long to compile, and most commands need none, so `re` compiles them at their first use."""

_PLACES = {"cib": "", "all": "", "configuration": "configuration", "status": "status"} | {
    section: f"configuration/{section}" for section in SECTIONS
}


def section(root: etree._Element, scope: str) -> etree._Element | None:
    """Return the section named `scope`, or None if the CIB lacks it. "", "cib" and "all" give the root.

    Raises Refusal (105) if `scope` is not the name of a section.
    """
    if not scope:
        return root
    place = _PLACES.get(scope)
    if place is None:
        raise Refusal(Rc.NO_SUCH, f"invalid CIB section {scope!r}: expected one of {', '.join(_PLACES)}")
    return root.find(place) if place else root


def container_of(root: etree._Element, scope: str) -> etree._Element | None:
    """Return the element in which the section `scope` must be created if it is missing."""
    return root.find("configuration") if scope in SECTIONS else root


def select(root: etree._Element, xpath: str, *, owners: bool = False) -> list[etree._Element]:
    """Return the elements that an XPath matches, in document order. Raises Refusal (64) if it is invalid or too costly.

    With `owners`, a matched attribute is returned as its element. Only XPath 1.0 without extension functions is
    allowed, so an expression cannot reach outside the document.
    """
    if len(xpath) > MAX_XPATH_LENGTH or _steps(xpath) > MAX_XPATH_STEPS:
        raise Refusal(
            Rc.USAGE,
            f"XPath longer than {MAX_XPATH_LENGTH} characters or with more than {MAX_XPATH_STEPS} predicates and axes",
        )
    if "document(" in xpath:
        raise Refusal(Rc.USAGE, "XPath may not open documents")
    goes_up = re.fullmatch(_DOWN_AND_UP, xpath) is not None  # libxml2 would compare each parent with all before it
    try:
        way = xpath.removesuffix("/..") if goes_up else xpath
        found = etree.XPath(way, regexp=False, smart_strings=owners)(root.getroottree())
    except (etree.XPathError, ValueError) as error:
        raise Refusal(Rc.USAGE, f"XPath {xpath[:200]!r}: {error}") from error
    if not isinstance(found, list):
        raise Refusal(Rc.USAGE, f"XPath {xpath[:200]!r} returns a value, not elements")
    if len(found) > MAX_XPATH_HITS:
        raise Refusal(Rc.USAGE, f"XPath has more than {MAX_XPATH_HITS} matches")
    if owners:
        found = list(dict.fromkeys(cast("Any", hit).getparent() if _is_attribute(hit) else hit for hit in found))
    hits = [hit for hit in found if isinstance(hit, etree._Element) and isinstance(hit.tag, str)]
    return list(dict.fromkeys(above for hit in hits if (above := hit.getparent()) is not None)) if goes_up else hits


def _is_attribute(hit: object) -> bool:
    return bool(getattr(hit, "is_attribute", False))


def _steps(xpath: str) -> int:
    """Return the number of predicates, unions and axes in an XPath, ignoring string literals."""
    bare = re.sub(TEXT, "''", xpath)
    return sum(bare.count(mark) for mark in ("[", "//", "|", "::"))


def is_direct(xpath: str) -> bool:
    """Return True if an XPath only descends and compares attributes, so that its cost is linear in the size of the CIB.

    Other XPaths have no evident bound: `//*//*` takes a minute on 30,000 elements, and `//*|//*` five seconds on
    60,000. The cib rejects them, and client programs evaluate them on their own copy.
    """
    return len(xpath) <= MAX_XPATH_LENGTH and re.fullmatch(_DIRECT, xpath) is not None


def answer(root: etree._Element, scope: str = "", xpath: str = "", no_children: bool = False) -> etree._Element:
    """Return the result of a query: one element, or several wrapped in <xpath-query>. Raises Refusal (105) for no
    match.

    A single element with its children is part of the document, and must not be modified.
    """
    if not xpath:
        found = section(root, scope)
        if found is None:
            raise Refusal(Rc.NO_SUCH, f"the CIB has no section {scope!r}")
        return _bare(found) if no_children else found
    return answer_of(select(root, xpath, owners=True), xpath, no_children)


def answer_of(hits: list[etree._Element], xpath: str, no_children: bool) -> etree._Element:
    """Return the result of a query whose XPath has these matches, as `answer` describes."""
    if not hits:
        raise Refusal(Rc.NO_SUCH, f"no element matches {xpath}")
    if len(hits) == 1:
        return _bare(hits[0]) if no_children else hits[0]
    wrapper = etree.Element("xpath-query")
    wrapper.extend(_bare(hit) if no_children else copy.deepcopy(hit) for hit in hits)
    return wrapper


def address_of(element: etree._Element) -> str:
    """Return an absolute XPath of an element. Each step selects by id, by id-ref, or else by the tag alone."""
    steps = []
    for each in (element, *element.iterancestors()):
        name = next((name for name in ("id", "id-ref") if each.get(name) is not None), "")
        steps.append(f"/{each.tag}[@{name}='{each.get(name)}']" if name else f"/{each.tag}")
    return "".join(reversed(steps))


def _bare(element: etree._Element) -> etree._Element:
    return etree.Element(element.tag, {str(name): str(value) for name, value in element.attrib.items()})

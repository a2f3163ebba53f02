# SPDX-License-Identifier: GPL-2.0-or-later
"""Evaluates the XPaths of ACLs in time linear in the size of the CIB, because they run for each request of a user.

The queries of remote hosts are evaluated here too.

Problem. libxml2 takes quadratic time wherever it merges two node sets: after a second `//`, at `..` and at `|`.

Rule. An XPath is split at those points into legs. libxml2 evaluates each leg, and the sets are merged here. XPaths
without such a bound are rejected: those with other axes, or with predicates that look beyond an element, its nearby
descendants and the attributes of its ancestors.
"""

from __future__ import annotations

import re
from typing import cast

from lxml import etree

from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model.query import MAX_XPATH_LENGTH, MAX_XPATH_STEPS, TEXT

MAX_LEGS = 32
"""The most legs in one XPath. Each leg may visit the whole CIB."""

# Groups repeat as (?>(?:...)*): in Python 3.11.2 a possessive (?:...)*+ keeps what its failed last round has matched.
_NAME = r"(?:\*|[A-Za-z_][\w.-]*+)"
_CHECKED = "\0"
"""Replaces a predicate that has been found to be cheap. The character cannot occur in XML."""
_STEP = rf"(?:self::|child::)?{_NAME}{_CHECKED}*+"
_NEAR = (
    rf"(?:(?:name|local-name|position|last)\(\)|(?>(?:\.\./)+)@{_NAME}"
    rf"|(?:\./)?(?>(?:{_STEP}/)*)(?:@{_NAME}|{_STEP}))"
)
_LITERAL = rf"(?:{TEXT}|\d++)"
_ALPHABET = r"""(?:'[^']{0,64}'|"[^"]{0,64}")"""
_TRANSLATED = rf"translate *+\( *+@{_NAME} *+, *+{_ALPHABET} *+, *+{_ALPHABET} *+\)"
"""How Pacemaker's tools compare names without case."""
_TERM = (
    rf"(?:(?:starts-with|contains) *+\( *+{_NEAR} *+, *+{TEXT} *+\)"
    rf"|(?:count\({_NEAR}\)|{_TRANSLATED}|{_NEAR})(?: *+(?:!=|[<>]=?|=) *+{_LITERAL})?|\d++)"
)
_NEGATED = rf"(?>(?:not *+\(|[( ])*){_TERM}[) ]*+"
_TEST = rf" *+\[{_NEGATED}(?>(?:(?:and|or){_NEGATED})*)\]"
_LEG = rf"(?P<how>//|/|(?<![^|])|(?<= ))(?P<steps>\.\.|\.|@{_NAME}$|{_STEP}(?>(?:/{_STEP})*))"
"""These patterns take long to compile, and only ACLs need them, so `re` compiles them at their first use."""

Leg = tuple[str, str]
"""A separator ("/", "//", or "" at the start of a relative path) and the steps that follow it."""
Place = etree._Element | None
"""A context node. None stands for the document node, the parent of <cib>."""


def ways_of(xpath: str, purpose: str = "an ACL") -> list[list[Leg]]:
    """Split an XPath into the legs of each member of its union.

    Raises Refusal (78) if it is invalid or too expensive.
    """
    if len(xpath) > MAX_XPATH_LENGTH:
        raise Refusal(Rc.CONFIG, f"the XPath is longer than {MAX_XPATH_LENGTH} characters")
    try:
        etree.XPath(xpath)
    except (etree.XPathError, ValueError) as error:
        raise Refusal(Rc.CONFIG, f"XPath {xpath[:200]!r}: {error}") from error
    outline = _outline(xpath)
    members = re.finditer(r"[^| ](?:[^|]*[^| ])?", outline)
    ways = [_legs(xpath, outline, member.start(), member.end(), purpose) for member in members]
    if sum(map(len, ways)) > MAX_LEGS:
        raise Refusal(Rc.CONFIG, f"the XPath uses //, .. and | more than {MAX_LEGS} times: split it")
    return ways


def _outline(xpath: str) -> str:
    """Return the XPath with its string literals and cheap predicates masked. The result has the same length."""
    outline = re.sub(r"\s", " ", re.sub(TEXT, lambda text: f"'{'_' * (len(text[0]) - 2)}'", xpath))
    if outline.count("[") > MAX_XPATH_STEPS:
        raise Refusal(Rc.CONFIG, f"the XPath has more than {MAX_XPATH_STEPS} predicates")
    found = 1
    while found:
        outline, found = re.subn(_TEST, lambda test: _CHECKED * len(test[0]), outline)
    return outline


def _legs(xpath: str, outline: str, at: int, end: int, purpose: str) -> list[Leg]:
    legs: list[Leg] = []
    while at < end:
        leg = re.compile(_LEG).match(outline, at, end)
        if leg is None or (leg["how"] == "//" and leg["steps"].startswith(".")):
            raise Refusal(
                Rc.CONFIG,
                f"XPath {xpath[:200]!r} is too expensive for {purpose}, starting at {xpath[at : at + 40]!r}: ",
                remedy="use only /, //, .. and |, and predicates that compare attributes or children with literals",
            )
        legs.append((leg["how"], xpath[leg.start("steps") : leg.end()]))
        at = leg.end()
    return legs


def selected(root: etree._Element, xpath: str, purpose: str = "an ACL") -> set[etree._Element]:
    """Return the elements that an XPath matches. Raises Refusal if it is invalid or too expensive."""
    found: set[Place] = set()
    for legs in ways_of(xpath, purpose):
        places: set[Place] = {None if legs[0][0] else root}
        for how, steps in legs:
            if steps == "..":
                places = {place.getparent() for place in places if place is not None}
            elif steps != ".":
                places = _walk(root, _outermost(places) if how == "//" else places, (how or "/") + steps)
        found |= places
    return {place for place in found if place is not None}


def _walk(root: etree._Element, places: set[Place], way: str) -> set[Place]:
    from_the_top, from_here = (etree.XPath(text, regexp=False, smart_strings=False) for text in (way, f".{way}"))
    try:
        found = [from_the_top(root) if place is None else from_here(place) for place in places]
    except etree.XPathError as error:
        raise Refusal(Rc.CONFIG, f"XPath {way[:200]!r}: {error}") from error
    return {hit for hits in cast("list[list[object]]", found) for hit in hits if isinstance(hit, etree._Element)}


def _outermost(places: set[Place]) -> set[Place]:
    """Return the nodes that have no ancestor in the set. A descendant search needs to start only from these."""
    if None in places:
        return {None}
    return {place for place in places if place is not None and places.isdisjoint(place.iterancestors())}

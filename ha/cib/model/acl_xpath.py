# SPDX-License-Identifier: GPL-2.0-or-later
"""The XPaths of ACLs, at a cost that grows with the CIB and no faster: they are evaluated for each request of a user.

libxml2 compares every hit with all before it wherever two sets of nodes meet: after a second `//`, at `..`, at `|`. So
an XPath is cut there, libxml2 walks the legs between, and the sets are joined here. What has no such bound is not
evaluated: other axes, and tests that look elsewhere than at an element, its children's children, and the attributes of
those that hold it.
"""

from __future__ import annotations

import re
from typing import cast

from lxml import etree

from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model.query import MAX_XPATH_LENGTH, MAX_XPATH_STEPS, TEXT

MAX_LEGS = 32
"""Of one XPath: each may visit the whole CIB."""

# Groups repeat as (?>(?:...)*): in Python 3.11.2 a possessive (?:...)*+ keeps what its failed last round has matched.
_NAME = r"(?:\*|[A-Za-z_][\w.-]*+)"
_JUDGED = "\0"
"""Takes the place of a test that was found cheap. No XML holds it."""
_STEP = rf"(?:self::|child::)?{_NAME}{_JUDGED}*+"
_NEAR = (
    rf"(?:(?:name|local-name|position|last)\(\)|(?>(?:\.\./)+)@{_NAME}"
    rf"|(?:\./)?(?>(?:{_STEP}/)*)(?:@{_NAME}|{_STEP}))"
)
_LITERAL = rf"(?:{TEXT}|\d++)"
_TERM = (
    rf"(?:(?:starts-with|contains) *+\( *+{_NEAR} *+, *+{TEXT} *+\)"
    rf"|(?:count\({_NEAR}\)|{_NEAR})(?: *+(?:!=|[<>]=?|=) *+{_LITERAL})?|\d++)"
)
_NEGATED = rf"(?>(?:not *+\(|[( ])*){_TERM}[) ]*+"
_TEST = re.compile(rf" *+\[{_NEGATED}(?>(?:(?:and|or){_NEGATED})*)\]")
_LEG = re.compile(rf"(?P<how>//|/|(?<![^|])|(?<= ))(?P<steps>\.\.|\.|@{_NAME}$|{_STEP}(?>(?:/{_STEP})*))")

Leg = tuple[str, str]
"""("/", "//", or "" at the beginning of a relative path; the steps that follow)."""
Place = etree._Element | None
"""None is the document, which holds <cib>."""


def ways_of(xpath: str) -> list[list[Leg]]:
    """The legs of each member of the union. Raises Refusal (78) for an XPath that is none, or whose cost is open."""
    if len(xpath) > MAX_XPATH_LENGTH:
        raise Refusal(Rc.CONFIG, f"the XPath is longer than {MAX_XPATH_LENGTH} characters")
    try:
        etree.XPath(xpath)
    except (etree.XPathError, ValueError) as error:
        raise Refusal(Rc.CONFIG, f"XPath {xpath[:200]!r}: {error}") from error
    outline = _outline(xpath)
    ways = [_legs(xpath, outline, *member.span()) for member in re.finditer(r"[^| ](?:[^|]*[^| ])?", outline)]
    if sum(map(len, ways)) > MAX_LEGS:
        raise Refusal(Rc.CONFIG, f"the XPath uses //, .. and | more than {MAX_LEGS} times: split the permission")
    return ways


def _outline(xpath: str) -> str:
    """As long as the XPath, with texts and cheap tests blotted out, the innermost first."""
    outline = re.sub(r"\s", " ", re.sub(TEXT, lambda text: f"'{'_' * (len(text[0]) - 2)}'", xpath))
    if outline.count("[") > MAX_XPATH_STEPS:
        raise Refusal(Rc.CONFIG, f"the XPath has more than {MAX_XPATH_STEPS} predicates")
    found = 1
    while found:
        outline, found = _TEST.subn(lambda test: _JUDGED * len(test[0]), outline)
    return outline


def _legs(xpath: str, outline: str, at: int, end: int) -> list[Leg]:
    legs: list[Leg] = []
    while at < end:
        leg = _LEG.match(outline, at, end)
        if leg is None or (leg["how"] == "//" and leg["steps"].startswith(".")):
            raise Refusal(
                Rc.CONFIG,
                f"XPath {xpath[:200]!r} is too expensive for an ACL, starting at {xpath[at : at + 40]!r}: use only /, "
                "//, .. and |, and predicates that compare attributes or children with literals",
            )
        legs.append((leg["how"], xpath[leg.start("steps") : leg.end()]))
        at = leg.end()
    return legs


def selected(root: etree._Element, xpath: str) -> set[etree._Element]:
    """The elements that it finds. Raises Refusal as `ways_of`."""
    found: set[Place] = set()
    for legs in ways_of(xpath):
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
    """What lies below the others lies below these, too."""
    if None in places:
        return {None}
    return {place for place in places if place is not None and places.isdisjoint(place.iterancestors())}

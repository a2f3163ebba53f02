# SPDX-License-Identifier: GPL-2.0-or-later
"""Name-value pairs that a resource, a node or a section takes from elsewhere by `id-ref`.

Before such a pair is changed or deleted, `make_own` replaces the reference by a pair with the same value. That write
changes no value in effect, and the other users of the pair keep it.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from typing import NamedTuple

from lxml import etree

from ha.cib.language.element import Element, attribute_values, children
from ha.cib.language.ids import derive_id
from ha.cib.language.parse import parse_own
from ha.cib.language.references import References
from ha.cib.model.query import address_of, select
from ha.client.source.cib import CibSource, write_or_fail


class SharedPair(NamedTuple):
    """A pair that comes by id-ref."""

    place: Element
    """The owner's set that has the reference, or that is a reference itself."""
    block: Element
    """The definition of that set."""
    definition: Element
    name: str


def shared_pairs(owner: Element, tag: str) -> Iterator[SharedPair]:
    """Yield the pairs that the owner's sets with this tag take by id-ref. `owner` is part of a whole CIB."""
    references = References(owner.getroottree().getroot())
    for place in children(owner, tag):
        block = references.resolve(place)
        if block is None or (block is not place and block.getparent() is owner):
            continue
        for pair in children(block, "nvpair"):
            definition = references.resolve(pair)
            if definition is not None and (block is not place or definition is not pair):
                yield SharedPair(place, block, definition, pair.get("name") or definition.get("name", ""))


def make_own(cib: CibSource, owner_xpath: str, tag: str, name: str) -> list[tuple[str, str]]:
    """Give the owner its own copy of each shared pair of this name. Raises SourceError.

    A set that is a reference is replaced by a set that refers to the other pairs, and to the rule, one by one.
    Return the ids of the set and of the pair for each copy.
    """
    root = parse_own(cib.read(), comments=True)
    taken = {str(each.get("id")) for each in root.iterfind(".//*[@id]")}
    shared = [each for owner in select(root, owner_xpath) for each in shared_pairs(owner, tag) if each.name == name]
    made = []
    for place, block in dict.fromkeys((each.place, each.block) for each in shared):
        own = _equivalent_set(place, block, taken)
        for pair in children(own, "nvpair"):
            if (definition := _definition_of(pair, shared)) is not None:
                identity = _new_id(taken, str(own.get("id")), name)
                pair.attrib.clear()
                pair.attrib.update({"id": identity, "name": name, "value": definition.get("value", "")})
                made.append((str(own.get("id")), identity))
        xml = etree.tostring(own, encoding="unicode", with_tail=False)
        write_or_fail(cib, "replace", xpath=address_of(place), xml=xml)
    return made


def detach_users(cib: CibSource, set_id: str, pair_id: str, name: str) -> None:
    """Give a copy of a pair to all others that refer to it or to its set. Raises SourceError.

    A change of the pair then concerns only the owner of the set.
    """
    users: dict[tuple[str, str, str], None] = {}
    for reference in parse_own(cib.read()).iterfind("configuration//*[@id-ref]"):
        if reference.get("id-ref") in (set_id, pair_id):
            place = next(reference.iterancestors()) if reference.tag == "nvpair" else reference
            users[address_of(next(place.iterancestors())), str(place.tag), reference.get("name", name)] = None
    for user in users:
        make_own(cib, *user)


def _definition_of(pair: Element, shared: list[SharedPair]) -> Element | None:
    """Return the definition if `pair` refers to one of the shared pairs, under the name that they have."""
    found = (each for each in shared if each.definition.get("id") == pair.get("id-ref"))
    return next((each.definition for each in found if pair.get("name", each.definition.get("name")) == each.name), None)


def _equivalent_set(place: Element, block: Element, taken: set[str]) -> Element:
    """Return a set that the owner may change: `place`, or for a reference a new set that refers to its contents."""
    if place is block:
        return place
    owner = next(place.iterancestors())
    own = etree.Element(place.tag, id=_new_id(taken, owner.get("id") or str(owner.tag), str(place.tag)))
    if (score := block.get("score")) is not None:
        own.set("score", score)
    for child in block.iterchildren("rule", "nvpair"):
        is_reference = child.get("id-ref") is not None
        etree.SubElement(own, child.tag, attribute_values(child) if is_reference else {"id-ref": str(child.get("id"))})
    return own


def _new_id(taken: set[str], *parts: str) -> str:
    """Derive an id that is not taken, and take it."""
    base = derive_id(*parts)
    candidates = itertools.chain([base], (f"{base}-{number}" for number in itertools.count(1)))
    identity = next(each for each in candidates if each not in taken)
    taken.add(identity)
    return identity

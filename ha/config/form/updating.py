# SPDX-License-Identifier: GPL-2.0-or-later
"""Builds elements from drafts, as close to the existing elements as the drafts allow.

An existing element keeps its id, the order of its attributes and children, its comments, its empty attribute sets and
its temporary state. So whatever the file does not change comes out byte for byte as it was.
"""

from __future__ import annotations

import copy
from collections.abc import Collection, Iterable, Iterator, Sequence

from lxml import etree

from ha.cib.language.characters import unusual_character_note
from ha.cib.model.document import attributes_of
from ha.cib.model.upgrade import FreeIds
from ha.cib.schema.attribute_types import attribute_type
from ha.config.days import duration_remedy, stored_meta, stored_option
from ha.config.form.drafts import Draft
from ha.config.form.fields import Element
from ha.config.form.matching import SET_TAGS, is_unexported, match, meaning
from ha.config.form.mistakes import Mistake, quoted, suggestion
from ha.config.form.preserved import RESOURCE_TAGS, is_preserved_pair
from ha.config.form.remote_nodes import is_connection_draft
from ha.config.form.resources import is_fence_device
from ha.config.remote_nodes import is_connection

_ONE_SEQUENCE = ("resources", "constraints", "rule", "select")
"""Elements in which order matters across tags. Elsewhere it matters only among children with one tag."""
_EXPECTED = {
    "interval": ("duration", "a time such as 10s, 2min or PT5M"),
    "score": ("score", "an integer, INFINITY or -INFINITY"),
    "boolean": ("value", "true or false"),
    "counter": ("number", "an integer from 0 up"),
    "port": ("port", "a number, or a range such as 80-89"),
    "id": ("name", "a letter or '_', followed by letters, digits, '_', '-' and '.'"),
    "index": ("index", "a number from 1 to 9"),
    "devices": ("devices", "a list of names of fence devices"),
}

_Entry = Draft | Element
"""A child of the new element: one to build, or an existing one that stays."""


class Updater:
    """Builds the sections of one configuration. Afterwards, `origins` has the draft of each element that it built.

    The elements `kept`, at any depth of the old configuration, stay as they are wherever their parent does.
    """

    def __init__(self, old: Element, sections: Iterable[Draft], kept: Collection[Element]) -> None:
        self._kept = kept
        self.origins: dict[Element, Draft] = {}
        self.mistakes: list[Mistake] = []
        drafts = [draft for section in sections for draft in section.walk()]
        self._given_ids = {(draft.tag, draft.attributes["id"]) for draft in drafts if "id" in draft.attributes}
        self._resources = {(each.tag, each.get("id")): each for each in old.iter(*RESOURCE_TAGS)}
        taken = etree.Element("ids")
        for identity in {*(each.get("id", "") for each in old.iter("*")), *(each for _, each in self._given_ids)}:
            etree.SubElement(taken, "id", id=identity)
        self._ids = FreeIds(taken)

    def section(self, draft: Draft, old: Element | None) -> Element:
        """Return the section that replaces `old`."""
        section = etree.Element(draft.tag, {} if old is None else attributes_of(old))
        self._add_children(section, draft, old, "", ())
        return section

    def _build(self, parent: Element, draft: Draft, old: Element | None, stem: str, kept: Collection[Element]) -> None:
        """Append the element for `draft` to `parent`. `stem` is what a derived id begins with."""
        if old is None and draft.tag in RESOURCE_TAGS:  # it may have moved into or out of a group
            old = self._resources.get((draft.tag, draft.attributes.get("id")))
        values = self._attributes(draft, old)
        if draft.tag == "nvpair" and "value" in values and (old is None or old.get("value") != values["value"]):
            values["value"] = _stored(parent, values.get("name", ""), values["value"])
        if old is None and "id" not in values and draft.id_words is not None:
            prefix = (stem,) if stem and not draft.is_id_absolute else ()
            values = {"id": self._ids.claim(*prefix, *draft.id_words), **values}
        element = etree.SubElement(parent, draft.tag, values)
        self.origins[element] = draft
        if draft.children or (old is not None and len(old)):
            self._add_children(element, draft, old, values.get("uname") or values.get("id") or stem, kept)

    def _attributes(self, draft: Draft, old: Element | None) -> dict[str, str]:
        before = {} if old is None else attributes_of(old)
        values: dict[str, str] = {"id": draft.attributes["id"]} if old is None and "id" in draft.attributes else {}
        for name in before | draft.attributes:
            was, value = before.get(name), draft.attributes.get(name)
            if was is not None and (was == value or name == "id" or meaning(draft.tag, name, was) == value):
                values[name] = was
            elif value is not None:
                values[name] = value
                self._check(draft, name, value)
        return values

    def _check(self, draft: Draft, name: str, value: str) -> None:
        allowed = attribute_type(draft.tag, name)
        if allowed.allows(value):
            return
        remedy = ""
        if allowed.words:
            text, remedy = f"invalid value {quoted(value)}", suggestion(value, allowed.words)
        else:
            noun, expected = _EXPECTED[allowed.name or name]
            text = f"invalid {noun} {quoted(value)}: expected {expected}{unusual_character_note(value)}"
            remedy = duration_remedy(value) if noun == "duration" else ""
        self.mistakes.append(Mistake(draft.places.get(name, draft.place), text, remedy))

    def _add_children(
        self, element: Element, draft: Draft, old: Element | None, stem: str, kept: Collection[Element]
    ) -> None:
        if old is None:
            for child in draft.children:
                self._build(element, child, None, stem, ())
            return
        kept = {each for each in old if each in kept or each in self._kept}
        pairs = match(draft.children, [each for each in old.iterchildren("*") if each not in kept], self._given_ids)
        drafts = {each: matched for matched, each in pairs.items()}
        preserved = set(_preserved_pairs(draft, old))
        entries: list[_Entry] = []
        for each in old:
            if each in drafts:
                entries.append(drafts[each])
            elif each in kept or not isinstance(each.tag, str) or is_unexported(each):
                entries.append(each)
            elif preserved and not preserved.isdisjoint(each):
                entries.append(_reduced(each, preserved))
        for entry in _arranged(draft, entries, pairs):
            if isinstance(entry, Draft):
                self._build(element, entry, pairs.get(entry), stem, preserved)
            else:
                element.append(copy.deepcopy(entry))


def _stored(attribute_set: Element, name: str, value: str) -> str:
    """Return a new value of a pair in this set as the CIB must have it."""
    if attribute_set.tag == "cluster_property_set":
        return stored_option(name, value)
    return stored_meta(name, value) if attribute_set.tag == "meta_attributes" else value


def _preserved_pairs(draft: Draft, old: Element) -> Iterator[Element]:
    """Yield the pairs in the sets of `old` that are temporary state and that the file does not set."""
    for attribute_set in old.iterchildren(*SET_TAGS):
        for pair in attribute_set.iterchildren("nvpair"):
            name = pair.get("name", "")
            if is_preserved_pair(old.tag, attribute_set.tag, name) and attribute_set.find("rule") is None:
                sets = (each for each in draft.children if each.tag == attribute_set.tag)
                if not any(given.attributes.get("name") == name for each in sets for given in each.children):
                    yield pair


def _reduced(attribute_set: Element, pairs: Collection[Element]) -> Element:
    reduced = etree.Element(attribute_set.tag, attributes_of(attribute_set))
    reduced.extend(copy.deepcopy(pair) for pair in attribute_set if pair in pairs)
    return reduced


def _arranged(parent: Draft, entries: list[_Entry], existing: Collection[Draft]) -> list[_Entry]:
    """Return `entries`, which are in their old order, with the new drafts among them and in the order of the file."""
    sequences: dict[tuple[str, bool, int], list[Draft]] = {}
    for draft in parent.children:
        rank = _rank(draft) if parent.tag == "resources" else 0
        sequences.setdefault((_sequence_of(parent, draft), draft.is_ordered, rank), []).append(draft)
    for (_, is_ordered, _), drafts in sequences.items():
        runs: list[list[Draft]] = [[]]  # each existing draft, with the new ones before it
        for draft in drafts:
            if draft not in existing or is_ordered:
                runs[-1].append(draft)
            if draft in existing and is_ordered:
                runs.append([])
        rest, members, ahead = runs.pop(), set(drafts), iter(runs)
        if runs:
            entries = [each for entry in entries for each in (next(ahead) if entry in members else (entry,))]
        if rest:
            position = _position(parent, entries, rest[0])
            entries[position:position] = rest
    return entries


def _sequence_of(parent: Draft, entry: _Entry) -> str:
    if parent.tag in _ONE_SEQUENCE:
        return ""
    return "read" if entry.tag in ("write", "deny") else entry.tag


def _rank(resource: _Entry) -> int:
    """Return the order in which new resources are placed: fence devices, then connections, then all others."""
    if isinstance(resource, Draft):
        return 2 if resource.is_ordered else 1 if is_connection_draft(resource) else 0
    return 0 if is_fence_device(resource) else 1 if is_connection(resource) else 2


def _position(parent: Draft, entries: Sequence[_Entry], draft: Draft) -> int:
    """Return the index for a new draft that no existing one of its sequence follows."""
    if parent.tag == "resources" and not draft.is_ordered:
        return next((index for index, each in enumerate(entries) if _rank(each) > _rank(draft)), len(entries))
    sequence = _sequence_of(parent, draft)
    earlier = set(parent.children[: parent.children.index(draft)])
    same = [index for index, entry in enumerate(entries) if _sequence_of(parent, entry) == sequence]
    return max(same or [index for index, entry in enumerate(entries) if entry in earlier], default=-1) + 1

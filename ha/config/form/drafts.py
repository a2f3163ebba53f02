# SPDX-License-Identifier: GPL-2.0-or-later
"""Elements as a file describes them, and the cursor with which the vocabulary reads the file."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping

from lxml import etree
from msgspec import Struct, field

from ha.cib.language.characters import unusual_character_note
from ha.config.form.mistakes import (
    MAX_MISTAKES,
    FormError,
    Mistake,
    Place,
    mistyped_pair_name,
    quoted,
    shortened,
    suggestion,
    without_value,
)
from ha.config.form.tree import Node

PAIR_REMEDY = "write each pair as 'key: value', with a space after the colon"


class Secret(Struct, frozen=True):
    """A parameter whose value is kept out of the CIB. Exactly one of `file` and `env` is set."""

    resource: str
    parameter: str
    file: str | None
    env: str | None
    place: Place


class Draft(Struct, eq=False):
    """A CIB element that the file describes. It has an `id` attribute only if the file gives one."""

    tag: str
    place: Place
    attributes: dict[str, str] = field(default_factory=dict)
    children: list[Draft] = field(default_factory=list)
    places: dict[str, Place] = field(default_factory=dict)
    """Where each attribute is set."""
    id_words: tuple[str, ...] | None = None
    """What follows the parent's id in a derived id. None if no id is ever derived."""
    is_id_absolute: bool = False
    """A derived id consists of `id_words` alone."""
    is_ordered: bool = True
    """An existing element moves to where the file has it."""
    is_exact: bool = False
    """For a constraint: the name of a cloned resource does not stand for its clone."""
    wants_advice: bool = False
    """For a primitive or template: the file has no list of its operations, so all come from the agent's metadata."""
    is_interval_advised: bool = False
    """For an operation: the file does not give its interval."""
    is_only_a_connection: bool = False
    """For a node: it has only the key `remote`, so it needs no entry in <nodes>."""
    name: str | None = None
    """For a resource: its key in the file."""
    secret: Secret | None = None
    former_order: tuple[str, ...] = ()
    """For a group or <resources> whose mapping has `<<`: the names of its members as releases up to 0.2.0 read them."""
    is_order_by_keys: bool = False
    """For a group: its members are the keys of a mapping, which a tool may have sorted."""
    is_stand_in: bool = False
    """For a group, clone or bundle: a partial form does not have it, but replaces one of its members."""
    warnings: list[Mistake] = field(default_factory=list)

    def set(self, attribute: str, value: str, place: Place) -> None:
        self.attributes[attribute] = value
        self.places[attribute] = place

    def walk(self) -> Iterator[Draft]:
        yield self
        for child in self.children:
            yield from child.walk()

    def as_element(self) -> etree._Element:
        """Return the draft as it is, without derived ids, for comparisons with existing elements."""
        element = etree.Element(self.tag, self.attributes)
        element.extend(child.as_element() for child in self.children)
        return element


class Remarks(Struct):
    """What reading a file has found so far."""

    mistakes: list[Mistake] = field(default_factory=list)
    blanks: dict[Place, str] = field(default_factory=dict)
    """The keys and list items that have no value, where they mean nothing by themselves, each with its `Node.dropped`.

    Null counts as a value.
    """


def _shown_keys(nodes: Mapping[str, Node]) -> Iterator[str]:
    """Yield the keys for messages. In `{password=a,b}`, both `a` and the key `b` are parts of the password."""
    follows_pair = False
    for key, node in nodes.items():
        if follows_pair and node.blank == "cut":
            yield "..."
        else:
            follows_pair = node.value is None and bool(mistyped_pair_name(key))
            yield without_value(key) if follows_pair else key


class Item:
    """A value of the file with its place. Asking for the wrong shape records a mistake and returns an empty value."""

    __slots__ = ("_remarks", "blank", "dropped", "former_order", "place", "value")

    def __init__(self, node: Node, place: Place, remarks: Remarks) -> None:
        self.value = node.value
        self.blank = node.blank if node.value is None else None
        self.dropped = node.dropped
        self.former_order = node.former_order
        self.place = place
        self._remarks = remarks

    def complain(self, text: str, remedy: str = "") -> None:
        self._remarks.mistakes.append(Mistake(self.place, text, remedy))
        if self.mistake_count >= MAX_MISTAKES:
            raise FormError(*self._remarks.mistakes)

    @property
    def is_absent(self) -> bool:
        """True for null and for a key without a value. Where text is expected, both mean that the key is not there."""
        return self.blank in ("null", "empty")

    def text(self) -> str:
        if isinstance(self.value, str):
            return self.value
        if self.value is None:
            self.complain("the value is missing", 'write "" for empty text, and quote text that has a comma or #')
        else:
            self.complain(f"expected one value, found {self._found()}", "quote text that begins with '[' or '{'")
        return ""

    def entries(
        self,
        known: Collection[str] | None = None,
        *,
        with_nulls: bool = False,
        misplaced: Mapping[str, str] | None = None,
    ) -> dict[str, Item]:
        """Return the entries of a mapping. If `known` is given, any other key is a mistake and is left out.

        A key whose value is null is left out too. `with_nulls` keeps it, for keys that mean something by themselves.
        `misplaced` has the remedies for keys that belong elsewhere.
        """
        if not isinstance(self.value, dict):
            if self.value is not None:
                remedy = PAIR_REMEDY if isinstance(self.value, str) and mistyped_pair_name(self.value) else ""
                self.complain(f"expected 'key: value' pairs, found {self._found()}", remedy)
            return {}
        prefix = f"{self.place.key}." if self.place.key else ""
        entries = {}
        for (key, node), shown in zip(self.value.items(), _shown_keys(self.value), strict=True):
            item = Item(node, Place(self.place.source, node.line, prefix + shortened(shown)), self._remarks)
            if known is not None and key not in known:
                remedy = PAIR_REMEDY if shown != key else (misplaced or {}).get(key) or suggestion(key, known)
                item.complain(f"unknown key {quoted(shown)}{unusual_character_note(key)}", remedy)
            elif with_nulls or item.blank != "null":
                entries[key] = item
                if item.blank and not with_nulls:
                    self._remarks.blanks[item.place] = item.dropped
        return entries

    def ordered_entries(self) -> dict[str, Item]:
        """Return the entries of a mapping, or of a list of single pairs, which keeps its order in any tool."""
        if not isinstance(self.value, list):
            return self.entries()
        entries: dict[str, Item] = {}
        for item in self.items():
            if not isinstance(item.value, dict) or len(item.value) != 1:
                item.complain("expected one name with its settings indented below, as in '- vip: {agent: IPaddr2}'")
                continue
            for key, entry in Item(Node(item.value), self.place, self._remarks).entries().items():
                if entries.setdefault(key, entry) is not entry:
                    entry.complain(f"duplicate name {quoted(key)}, first used on line {entries[key].place.line}")
        return entries

    def given_keys(self, text_keys: Collection[str] = ()) -> list[str]:
        """Return the keys that `entries` would return, and record no mistake. `text_keys` also need a value."""
        nodes = self.value if isinstance(self.value, dict) else {}
        blank = {key: node.blank for key, node in nodes.items() if node.value is None}
        return [key for key in nodes if blank.get(key) != "null" and not (key in blank and key in text_keys)]

    def items(self) -> list[Item]:
        """Return the items of a list, without those that are null or empty. Any other value counts as a list of one."""
        if not isinstance(self.value, list):
            return [] if self.value is None else [self]
        items = [
            Item(node, Place(self.place.source, node.line, f"{self.place.key}[{index}]"), self._remarks)
            for index, node in enumerate(self.value)
        ]
        self._remarks.blanks.update({each.place: each.dropped for each in items if each.blank == "empty"})
        return [each for each in items if each.value is not None]

    def as_key(self) -> Item:
        """Return the text `word` as the mapping `word:`."""
        return Item(Node({self.text(): Node(None, self.place.line)}), self.place, self._remarks)

    @property
    def mistake_count(self) -> int:
        """The number of mistakes so far, in the whole file."""
        return len(self._remarks.mistakes)

    def _found(self) -> str:
        if isinstance(self.value, str):
            return quoted(without_value(self.value)) + unusual_character_note(self.value)
        return "a list" if isinstance(self.value, list) else "'key: value' pairs"

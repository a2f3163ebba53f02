# SPDX-License-Identifier: GPL-2.0-or-later
"""The building blocks of the vocabulary.

A `Kind` maps one CIB element to a YAML mapping, and consists of `Field`s, each of which handles a few keys. Both can
read (YAML to draft), export (element to plain data) and describe themselves (JSON Schema), so the three cannot diverge.
"""

from __future__ import annotations

import re
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

from lxml import etree
from msgspec import Struct

from ha.cib.language.parse import describe
from ha.cib.language.values import boolean, exact_milliseconds
from ha.cib.schema.attribute_types import attribute_type
from ha.config.form.drafts import Draft, Item
from ha.config.form.mistakes import FormError, Mistake, Place, quoted
from ha.config.misplaced import ON_AN_OPERATION

Element = etree._Element
Data = dict[str, Any]
JsonSchema = dict[str, Any]

TEXT: JsonSchema = {"type": ["string", "number", "boolean", "null"]}
"""The JSON Schema of a text value. It allows numbers too, because an editor parses an unquoted 24 as one."""
POINTERS = ("resource_ref", "obj_ref", "role", "role_ref")
"""Elements whose `id` names another element."""


def one_or_many(schema: JsonSchema) -> JsonSchema:
    return {"anyOf": [schema, {"type": "array", "items": schema}]}


def mapping_of(schema: JsonSchema) -> JsonSchema:
    return {"type": ["object", "null"], "additionalProperties": schema}


def ordered_mapping_of(schema: JsonSchema) -> JsonSchema:
    pair = {**mapping_of(schema), "minProperties": 1, "maxProperties": 1}
    return {"anyOf": [{"type": "array", "items": pair}, mapping_of(schema)]}


def record_of(properties: JsonSchema) -> JsonSchema:
    return {"type": ["object", "null"], "properties": properties, "additionalProperties": False}


def cannot_export(element: Element, reason: str) -> FormError:
    return FormError(
        Mistake(Place(""), f"cannot write {describe(element)} as YAML: {reason}", "correct it with cibadmin")
    )


def read_flag(item: Item) -> bool:
    count, text = item.mistake_count, item.text()
    if boolean(text) is None and item.mistake_count == count:
        item.complain(f"invalid value {quoted(text)}: expected true or false")
    return bool(boolean(text))


class Usage(Struct, frozen=True):
    """What an export must know about the whole configuration."""

    referenced: frozenset[str]
    """Ids that other elements refer to. They are exported even where ids are otherwise left out."""
    cloned: frozenset[str]
    """Ids of the resources that clones contain directly."""

    @classmethod
    def of(cls, configuration: Element) -> Usage:
        referenced: set[str] = set()
        for element in configuration.iter("*"):
            referenced.update(filter(None, map(element.get, ("id-ref", "reference", "ref"))))
            referenced.update(re.findall(r"""(?<=['"])[^'"]+(?=['"])""", element.get("xpath", "")))
            if element.tag in POINTERS:
                referenced.add(element.get("id", ""))
        clones = configuration.iter("clone", "master")
        cloned = (child.get("id", "") for clone in clones for child in clone.iterchildren("primitive", "group"))
        return cls(frozenset(referenced), frozenset(cloned))


class Field(ABC):
    """Some keys of a mapping, and the attributes and children of an element that they stand for."""

    keys: tuple[str, ...] = ()
    attributes: tuple[str, ...] = ()
    tags: tuple[str, ...] = ()
    holds_text = False
    """A key without a value is absent. For other fields it is an empty mapping or list."""

    @abstractmethod
    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        """Add to `draft` what the keys of this field in `entries` describe."""

    @abstractmethod
    def export(self, element: Element, usage: Usage, data: Data) -> None:
        """Add the keys of this field to `data`."""

    def describe(self, tag: str, definitions: JsonSchema) -> JsonSchema:
        """Return the JSON Schema of each key, by default that of text. Kinds in use are added to `definitions`."""
        return dict.fromkeys(self.keys, TEXT)


class Kind:
    """One kind of element.

    `needs` lists required keys; "a|b" needs one of the two. `id_words` gives the end of a derived id, in which "@name"
    stands for that attribute. `short` is the key whose value alone may replace the mapping.
    """

    def __init__(
        self, tag: str, *fields: Field, needs: Sequence[str] = (), id_words: Sequence[str] | None = None,
        short: str | None = None, is_ordered: bool = True, title: str | None = None,
    ) -> None:  # fmt: skip
        self.tag = tag
        self.title = title or tag
        self._needs = [need.split("|") for need in needs]
        self._id_words = id_words
        self._short = short
        self._is_ordered = is_ordered
        self.fields: list[Field] = []
        self.keys: dict[str, None] = {}
        self._text_keys: set[str] = set()
        self._attributes: set[str] = set()
        self._tags: set[str] = set()
        self.extend(*fields)

    def extend(self, *fields: Field) -> None:
        """Add fields. A kind that contains itself gets them after it has been created."""
        for field in fields:
            self.fields.append(field)
            self.keys.update(dict.fromkeys(field.keys))
            self._text_keys.update(field.keys if field.holds_text else ())
            self._attributes.update(field.attributes)
            self._tags.update(field.tags)

    def read(self, item: Item) -> Draft:
        if self._short and isinstance(item.value, str | list):
            return self.read_entries({self._short: item}, item)
        count = item.mistake_count
        entries = item.entries(self.keys, misplaced=ON_AN_OPERATION if self.tag == "op" else None)
        return self.read_entries(entries, item, check_needs=item.mistake_count == count)

    def read_entries(self, entries: Mapping[str, Item], item: Item, *, check_needs: bool = True) -> Draft:
        draft = Draft(self.tag, item.place, is_ordered=self._is_ordered)
        entries = {key: each for key, each in entries.items() if not (each.is_absent and key in self._text_keys)}
        for field in self.fields:
            field.read(entries, draft)
        if "id-ref" in draft.attributes:
            return draft
        for keys in self._needs if check_needs else ():
            if not any(key in entries for key in keys):
                item.complain(f"missing key {' or '.join(map(quoted, keys))}")
        if self._id_words is not None:
            words = (draft.attributes.get(word[1:]) if word[0] == "@" else word for word in self._id_words)
            draft.id_words = tuple(filter(None, words))
        return draft

    def export(self, element: Element, usage: Usage) -> Any:
        for name in element.attrib:
            if name not in self._attributes:
                raise cannot_export(element, f"the attribute {name!s} is not part of the CIB language")
        for child in element.iterchildren("*"):
            if child.tag not in self._tags:
                raise cannot_export(element, f"it cannot contain {describe(child)}")
        data: Data = {}
        for field in self.fields:
            field.export(element, usage, data)
        return data[self._short] if self._short and list(data) == [self._short] else data

    def properties(self, definitions: JsonSchema) -> JsonSchema:
        return {key: schema for field in self.fields for key, schema in field.describe(self.tag, definitions).items()}

    def describe(self, definitions: JsonSchema) -> JsonSchema:
        if self.title not in definitions:
            definitions[self.title] = {}  # ends the recursion of a kind that contains itself
            properties = self.properties(definitions)
            record = record_of(properties)
            definitions[self.title] = {"anyOf": [properties[self._short], record]} if self._short else record
        return {"$ref": f"#/$defs/{self.title}"}


class Attribute(Field):
    """One attribute. `key` is its name in YAML, if that differs."""

    holds_text = True

    def __init__(self, name: str, key: str | None = None) -> None:
        self.name = name
        self.key = key or name
        self.attributes, self.keys = (name,), (self.key,)

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        if item := entries.get(self.key):
            draft.set(self.name, item.text(), item.place)

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        if (value := element.get(self.name)) is not None:
            data[self.key] = value

    def describe(self, tag: str, definitions: JsonSchema) -> JsonSchema:
        words = attribute_type(tag, self.name).words
        return {self.key: {"enum": [*words, None]} if words else TEXT}


def attributes(names: str) -> list[Field]:
    return [Attribute(name) for name in names.split()]


class Id(Attribute):
    """An id that can be derived. It is exported only if it is referred to, or if `matters` returns True."""

    def __init__(self, matters: Callable[[Element], bool] = lambda _element: False) -> None:
        super().__init__("id")
        self._matters = matters

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        if element.get("id") in usage.referenced or self._matters(element):
            super().export(element, usage, data)


def is_zero(interval: str | None) -> bool:
    return interval is not None and exact_milliseconds(interval) == 0


class Interval(Attribute):
    """The interval of an operation, which is 0 unless it is given or the operation is a monitor."""

    def __init__(self) -> None:
        super().__init__("interval")

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        if "id-ref" not in entries:
            draft.attributes["interval"] = "0s"
        super().read(entries, draft)

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        if element.get("name") == "monitor" or not is_zero(element.get("interval")):
            super().export(element, usage, data)


class CommaList(Attribute):
    """An attribute that holds names with commas between them, as a list."""

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        if item := entries.get(self.key):
            draft.set(self.name, ",".join(each.text() for each in item.items()), item.place)

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        if (value := element.get(self.name)) is not None:
            data[self.key] = value.split(",")

    def describe(self, tag: str, definitions: JsonSchema) -> JsonSchema:
        return {self.key: one_or_many(TEXT)}


class Children(Field):
    """The children of one kind, as a list. With `is_usually_one`, a single child is exported without a list."""

    def __init__(self, key: str, kind: Kind, *, is_usually_one: bool = False) -> None:
        self.key, self.kind, self._is_usually_one = key, kind, is_usually_one
        self.keys, self.tags = (key,), (kind.tag,)

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        if item := entries.get(self.key):
            draft.children.extend(map(self.kind.read, item.items()))

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        if children := [self.kind.export(child, usage) for child in element.iterchildren(self.kind.tag)]:
            data[self.key] = children[0] if self._is_usually_one and len(children) == 1 else children

    def describe(self, tag: str, definitions: JsonSchema) -> JsonSchema:
        return {self.key: one_or_many(self.kind.describe(definitions))}


def child(key: str, kind: Kind) -> Field:
    return Children(key, kind, is_usually_one=True)


def names(key: str, tag: str) -> Field:
    """Children that only point to other elements, as a list of their names."""
    return Children(key, Kind(tag, Attribute("id"), needs=["id"], short="id"))


class Wrapped(Field):
    """A field whose children stand inside one more element, such as <storage>, that YAML does not show."""

    def __init__(self, tag: str, inner: Field) -> None:
        self._kind = Kind(tag, inner)
        self.keys, self.tags = inner.keys, (tag,)

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        if item := entries.get(self.keys[0]):
            draft.children.append(self._kind.read_entries(entries, item))

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        key = self.keys[0]
        for number, wrapper in enumerate(element.iterchildren(self._kind.tag)):
            if number:
                raise cannot_export(element, f"it has more than one <{wrapper.tag}>")
            data[key] = self._kind.export(wrapper, usage).get(key, [])

    def describe(self, tag: str, definitions: JsonSchema) -> JsonSchema:
        return self._kind.properties(definitions)


class Named(Field):
    """The children of one kind, as a mapping. The key in the mapping is the attribute `by`.

    With `with_nulls`, a name whose value is null stands for a child without settings. Otherwise it is absent.
    """

    def __init__(self, key: str, kind: Kind, by: str = "id", *, with_nulls: bool = False) -> None:
        self._key, self._kind, self._by, self._with_nulls = key, kind, by, with_nulls
        self.keys, self.tags = (key,), (kind.tag,)
        kind.extend(_ImpliedAttribute(by))

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        children = entries[self._key].entries(with_nulls=self._with_nulls) if self._key in entries else {}
        for name, item in children.items():
            named = self._kind.read(item)
            if self._by not in named.attributes:
                named.attributes = {self._by: name, **named.attributes}
            draft.children.append(named)

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        if named := by_name(element.iterchildren(self._kind.tag), self._by):
            data[self._key] = {name: self._kind.export(each, usage) for name, each in named.items()}

    def describe(self, tag: str, definitions: JsonSchema) -> JsonSchema:
        return {self._key: mapping_of(self._kind.describe(definitions))}


def by_name(elements: Iterable[Element], attribute: str = "id") -> dict[str, Element]:
    named: dict[str, Element] = {}
    for element in elements:
        name = element.get(attribute)
        if name is None or name in named:
            raise cannot_export(element, f"its {attribute} is missing or not unique")
        named[name] = element
    return named


class _ImpliedAttribute(Attribute):
    """The attribute that the key of a mapping sets. It is never exported; an id may be given all the same."""

    def __init__(self, name: str) -> None:
        super().__init__(name)
        self.keys = ("id",) if name == "id" else ()

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        """Export nothing, because the caller uses the attribute as the mapping's key."""

    def describe(self, tag: str, definitions: JsonSchema) -> JsonSchema:
        return dict.fromkeys(self.keys, TEXT)


def implied_id() -> Field:
    return _ImpliedAttribute("id")


class Tagged(Field):
    """Children of several kinds in one list. Each item has one key, which names its kind: `- order: {...}`.

    An item without content is the key alone. An item that has a key of one of the `untagged` kinds is of that kind.
    """

    def __init__(self, key: str, kinds: Mapping[str, Kind], untagged: Sequence[Kind] = ()) -> None:
        self.key, self._kinds, self._untagged = key, kinds, untagged
        self._words = {kind.tag: word for word, kind in kinds.items()}
        self._by_tag = {kind.tag: kind for kind in (*kinds.values(), *untagged)}
        self.keys, self.tags = (key,), tuple(self._by_tag)

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        if self.key in entries:
            draft.children.extend(filter(None, map(self._read_item, entries[self.key].items())))

    def _read_item(self, item: Item) -> Draft | None:
        if isinstance(item.value, str):
            item = item.as_key()
        is_single = isinstance(item.value, dict) and len(item.value) == 1
        present = list(item.entries(with_nulls=True)) if is_single else item.given_keys()
        if self._untagged and not any(word in present for word in self._kinds):
            return max(self._untagged, key=lambda kind: sum(key in kind.keys for key in present)).read(item)
        count = item.mistake_count
        entries = item.entries(self._kinds if len(present) <= 1 else None, with_nulls=is_single)
        if len(entries) == 1:
            [(word, content)] = entries.items()
            return self._kinds[word].read(content)
        if item.mistake_count == count:
            words = ", ".join(self._kinds)
            item.complain(
                f"each item of this list needs exactly one of the keys {words}, with its settings indented below"
            )
        return None

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        for each in element.iterchildren(*self.tags):
            content, word = self._by_tag[each.tag].export(each, usage), self._words.get(each.tag)
            data.setdefault(self.key, []).append(content if word is None else {word: content} if content else word)

    def describe(self, tag: str, definitions: JsonSchema) -> JsonSchema:
        tagged = record_of({word: kind.describe(definitions) for word, kind in self._kinds.items()})
        choices = [{**tagged, "minProperties": 1, "maxProperties": 1}, {"enum": list(self._kinds)}]
        return {self.key: one_or_many({"anyOf": [*choices, *(kind.describe(definitions) for kind in self._untagged)]})}

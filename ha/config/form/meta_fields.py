# SPDX-License-Identifier: GPL-2.0-or-later
"""Short forms of meta attributes: `check`, `preflight`, and those that the table marks with `is_yaml_key`."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Mapping

from ha.cib.language import checks, preflight
from ha.cib.language.meta_attributes import (
    OPERATION_META,
    RESOURCE_META,
)
from ha.cib.language.value_types import ValueType
from ha.config.form.attribute_sets import add_meta_pairs, text_pair
from ha.config.form.drafts import Draft, Item
from ha.config.form.fields import TEXT, Data, Element, Field, JsonSchema, Usage, one_or_many, record_of
from ha.config.form.mistakes import quoted


class _MetaField(Field):
    """A mapping whose keys stand for meta attributes. It must follow the field `meta`, whose attribute set it shares.

    `names` has the meta attribute for each key, and `parse` rejects invalid values.
    """

    holds_text = True

    def __init__(self, key: str, names: Mapping[str, str], parse: Callable[[Mapping[str, str]], object]) -> None:
        self.keys, self._key, self._names, self._parse = (key,), key, names, parse

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        item = entries.get(self._key)
        if item is None:
            return
        count, given = item.mistake_count, item.entries(self._names)
        values = {key: text for key, each in given.items() if (text := self._text(key, each)) is not None}
        if item.mistake_count == count and (mistake := self._mistake(values)):
            (given[mistake.key] if mistake.key in values else item).complain(str(mistake))
        if item.mistake_count == count:
            pairs = [text_pair(name, values[key], given[key]) for key, name in self._names.items() if key in values]
            add_meta_pairs(entries, self._key, self._names.values(), pairs, draft)

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        """Move the values out of `meta`. They stay there if they are invalid, or have rules or references."""
        meta = data.get("meta")
        if not isinstance(meta, dict):
            return
        values = {key: meta[name] for key, name in self._names.items() if name in meta}
        if not all(isinstance(value, str) for value in values.values()) or self._mistake(values):
            return
        if (short := self._short_form(values)) is None:
            return
        data[self._key] = short
        for key in values:
            del meta[self._names[key]]
        if not meta:
            del data["meta"]

    def _text(self, key: str, item: Item) -> str | None:
        """Return the value of the meta attribute for an entry, or None if the entry counts as absent."""
        return None if item.is_absent else item.text()

    def _short_form(self, values: Mapping[str, str]) -> Data | None:
        """Return the mapping for valid values, or None if applying it would give other values."""
        return dict(values)

    def _mistake(self, values: Mapping[str, str]) -> checks.CheckError | preflight.PreflightError | None:
        try:
            self._parse(values)
        except (checks.CheckError, preflight.PreflightError) as error:
            return error
        return None


class CheckField(_MetaField):
    """The key `status` takes a list."""

    def __init__(self) -> None:
        super().__init__("check", checks.ATTRIBUTES, checks.check_from)

    def describe(self, tag: str, definitions: JsonSchema) -> JsonSchema:
        kinds = [
            {"type": "object", "required": [kind], "properties": {kind: {"not": {"type": "null"}}}}
            for kind in checks.KINDS
        ]
        keys = {**dict.fromkeys(self._names, TEXT), "status": one_or_many(TEXT)}
        return {"check": record_of(keys) | {"oneOf": [*kinds, {"type": "null"}]}}

    def _text(self, key: str, item: Item) -> str | None:
        if key == "status" and isinstance(item.value, list):
            return ",".join(each.text() for each in item.items())
        return super()._text(key, item)

    def _short_form(self, values: Mapping[str, str]) -> Data | None:
        words = checks.status_words(values.get("status", ""))
        return {**values, "status": words} if words and ",".join(words) == values["status"] else dict(values)


class PreflightField(_MetaField):
    """The key `same` takes a list of paths."""

    def __init__(self) -> None:
        super().__init__("preflight", preflight.ATTRIBUTES, preflight.preflight_from)

    def describe(self, tag: str, definitions: JsonSchema) -> JsonSchema:
        return {"preflight": record_of({**dict.fromkeys(self._names, TEXT), "same": one_or_many(TEXT)})}

    def _text(self, key: str, item: Item) -> str | None:
        if item.is_absent or item.value == []:
            return None
        return shlex.join(each.text() for each in item.items()) if key == "same" else item.text()

    def _short_form(self, values: Mapping[str, str]) -> Data | None:
        paths = list(preflight.preflight_from(values).same)
        if shlex.join(paths) != values.get("same", ""):
            return None
        return {**values, "same": paths} if paths else dict(values)


class _SingleMetaField(Field):
    """A key that stands for the meta attribute of its name. It must follow the field `meta`.

    With `valid`, an invalid value is a mistake in the file. Otherwise it is left to the validation of meta attributes.
    """

    holds_text = True

    def __init__(self, name: str, valid: ValueType | None = None) -> None:
        self.keys, self._name, self._valid = (name,), name, valid

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        if item := entries.get(self._name):
            add_meta_pairs(entries, self._name, self.keys, [text_pair(self._name, self._text(item), item)], draft)

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        """Move the value out of `meta`. It stays there if it does not fit the key, or has a rule or a reference."""
        meta = data.get("meta")
        if isinstance(meta, dict) and isinstance(meta.get(self._name), str) and self._fits(meta[self._name]):
            data[self._name] = meta.pop(self._name)
            if not meta:
                del data["meta"]

    def _text(self, item: Item) -> str:
        count, text = item.mistake_count, item.text()
        if item.mistake_count == count and self._valid is not None and not self._valid.accepts(text):
            item.complain(f"invalid value {quoted(text)}: expected {self._valid.expected}")
        return text

    def _fits(self, text: str) -> bool:
        return bool(text) if self._valid is None else self._valid.accepts(text)


RESOURCE_META_FIELDS = tuple(_SingleMetaField(name) for name, row in RESOURCE_META.items() if row.is_yaml_key)
OPERATION_META_FIELDS = tuple(
    _SingleMetaField(name, row.type.valid) for name, row in OPERATION_META.items() if row.is_yaml_key
)

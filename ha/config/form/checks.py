# SPDX-License-Identifier: GPL-2.0-or-later
"""The key `check` of a resource, which is a short form of its meta attributes `check-*`."""

from __future__ import annotations

from collections.abc import Mapping

from ha.cib.language.checks import ATTRIBUTES, KINDS, CheckError, check_from
from ha.config.form.attribute_sets import add_meta_pairs, pair_draft
from ha.config.form.drafts import Draft, Item
from ha.config.form.fields import TEXT, Data, Element, Field, JsonSchema, Usage, record_of


class CheckField(Field):
    """Must follow the field `meta`, whose attribute set it shares."""

    keys = ("check",)
    holds_text = True

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        item = entries.get("check")
        if item is None or not (given := _valid_entries(item)):
            return
        pairs = [pair_draft(ATTRIBUTES[key], given[key]) for key in ATTRIBUTES if key in given]
        add_meta_pairs(entries, "check", ATTRIBUTES.values(), pairs, draft)

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        """Move the check out of `meta`. It stays there if it is invalid, or if rules or references are involved."""
        meta = data.get("meta")
        if not isinstance(meta, dict):
            return
        values = {key: meta[name] for key, name in ATTRIBUTES.items() if name in meta}
        if not all(isinstance(value, str) for value in values.values()) or _mistake(values):
            return
        data["check"] = {key: meta.pop(ATTRIBUTES[key]) for key in values}
        if not meta:
            del data["meta"]

    def describe(self, tag: str, definitions: JsonSchema) -> JsonSchema:
        kinds = [
            {"type": "object", "required": [kind], "properties": {kind: {"not": {"type": "null"}}}} for kind in KINDS
        ]
        return {"check": record_of(dict.fromkeys(ATTRIBUTES, TEXT)) | {"oneOf": [*kinds, {"type": "null"}]}}


def _valid_entries(item: Item) -> dict[str, Item]:
    """Return the entries of a check. If it has a mistake, record that and return none."""
    count = item.mistake_count
    given = {key: each for key, each in item.entries(ATTRIBUTES).items() if not each.is_absent}
    values = {key: each.text() for key, each in given.items()}
    if item.mistake_count == count and (mistake := _mistake(values)):
        given.get(mistake.key, item).complain(str(mistake))
    return given if item.mistake_count == count else {}


def _mistake(values: Mapping[str, str]) -> CheckError | None:
    try:
        check_from(values)
    except CheckError as error:
        return error
    return None

# SPDX-License-Identifier: GPL-2.0-or-later
"""The key `preflight` of a resource, which is a short form of its meta attributes `preflight-*`."""

from __future__ import annotations

import shlex
from collections.abc import Mapping

from ha.cib.language.preflight import ATTRIBUTES, PreflightError, preflight_from
from ha.config.form.attribute_sets import add_meta_pairs, text_pair
from ha.config.form.drafts import Draft, Item
from ha.config.form.fields import TEXT, Data, Element, Field, JsonSchema, Usage, one_or_many, record_of


class PreflightField(Field):
    """Must follow the field `meta`, whose attribute set it shares."""

    keys = ("preflight",)
    holds_text = True

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        item = entries.get("preflight")
        if item is None:
            return
        count = item.mistake_count
        given = {key: each for key, each in item.entries(ATTRIBUTES).items() if not each.is_absent and each.value != []}
        values = {key: _text(key, each) for key, each in given.items()}
        if item.mistake_count == count and (mistake := _mistake(values)):
            given.get(mistake.key, item).complain(str(mistake))
        if item.mistake_count == count:
            pairs = [text_pair(ATTRIBUTES[key], values[key], given[key]) for key in ATTRIBUTES if key in given]
            add_meta_pairs(entries, "preflight", ATTRIBUTES.values(), pairs, draft)

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        """Move the preflight out of `meta`. It stays there unless applying the short form gives the same values."""
        meta = data.get("meta")
        if not isinstance(meta, dict):
            return
        values = {key: meta[name] for key, name in ATTRIBUTES.items() if name in meta}
        if not all(isinstance(value, str) for value in values.values()) or _mistake(values):
            return
        paths = list(preflight_from(values).same)
        if shlex.join(paths) != values.get("same", ""):
            return
        data["preflight"] = {key: meta.pop(ATTRIBUTES[key]) for key in values} | ({"same": paths} if paths else {})
        if not meta:
            del data["meta"]

    def describe(self, tag: str, definitions: JsonSchema) -> JsonSchema:
        return {"preflight": record_of({**dict.fromkeys(ATTRIBUTES, TEXT), "same": one_or_many(TEXT)})}


def _text(key: str, item: Item) -> str:
    return shlex.join(each.text() for each in item.items()) if key == "same" else item.text()


def _mistake(values: Mapping[str, str]) -> PreflightError | None:
    try:
        preflight_from(values)
    except PreflightError as error:
        return error
    return None

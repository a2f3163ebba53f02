# SPDX-License-Identifier: GPL-2.0-or-later
"""Rules, and sets of name-value pairs such as `params` and `meta`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from ha.cib.language.option_sets import BOOTSTRAP_SET
from ha.config.form.drafts import PAIR_REMEDY, Draft, Item, Secret
from ha.config.form.fields import (
    TEXT,
    Attribute,
    Data,
    Element,
    Field,
    Id,
    JsonSchema,
    Kind,
    Tagged,
    Usage,
    attributes,
    child,
    mapping_of,
)
from ha.config.form.mistakes import Mistake, mistyped_pair_name, quoted
from ha.config.form.preserved import is_record
from ha.lib.masking.names import is_secret_name
from ha.runner.secrets import MAGIC

_DATE_UNITS = "years months weeks days hours minutes seconds monthdays weekdays yearsdays weekyears moon"
_DURATION = Kind("duration", Id(), *attributes(_DATE_UNITS), id_words=["duration"])
_DATE_SPEC = Kind("date_spec", Id(), *attributes(f"{_DATE_UNITS} yeardays"), id_words=["spec"])
_EXPRESSION = Kind(
    "expression", Id(), *attributes("attribute operation value type value-source"),
    needs=["attribute", "operation"], id_words=["@attribute"],
)  # fmt: skip
_OTHER_EXPRESSIONS = {
    "date": Kind(
        "date_expression", Id(), *attributes("operation start end"), child("duration", _DURATION),
        child("date-spec", _DATE_SPEC), id_words=["date"],
    ),
    "resource": Kind("rsc_expression", Id(), *attributes("class provider type"), id_words=["resource"]),
    "op": Kind("op_expression", Id(), *attributes("name interval"), needs=["name"], id_words=["op"]),
}  # fmt: skip


class _Conditions(Field):
    """The conditions of a rule, under `all` or `any`."""

    keys = ("all", "any")
    attributes = ("boolean-op",)

    def __init__(self, rule: Kind) -> None:
        self._all, self._any = (Tagged(key, _OTHER_EXPRESSIONS, [_EXPRESSION, rule]) for key in self.keys)
        self.tags = self._all.tags

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        for item in (entries[key] for key in self.keys if key in entries and not entries[key].value):
            item.complain("expected at least one condition")
        self._all.read(entries, draft)
        if "any" in entries:
            if "all" in entries:
                entries["any"].complain("a rule has either 'all' or 'any'; put one inside the other")
            draft.attributes["boolean-op"] = "or"
            self._any.read(entries, draft)

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        (self._any if element.get("boolean-op") == "or" else self._all).export(element, usage, data)

    def describe(self, tag: str, definitions: JsonSchema) -> JsonSchema:
        return self._all.describe(tag, definitions) | self._any.describe(tag, definitions)


RULE = Kind("rule", Id(), *attributes("id-ref score score-attribute role"), needs=["all|any"], id_words=["rule"])
RULE.extend(_Conditions(RULE))


class SecretSource(Field):
    """`file` or `env` in place of a value."""

    keys = ("file", "env")
    holds_text = True

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        if "file" not in entries and "env" not in entries:
            return
        given = [entries[key] for key in ("value", "id-ref", *self.keys) if key in entries]
        if len(given) > 1:
            given[-1].complain("only one of 'value', 'id-ref', 'file' and 'env' can be given")
        file, env = (entries[key].text() if key in entries else None for key in self.keys)
        draft.attributes["value"] = MAGIC
        draft.secret = Secret("", "", file, env, draft.place)  # merging knows the resource

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        """Export nothing, because the CIB does not record where a secret came from."""


_PAIR = Kind(
    "nvpair", Id(), *attributes("id-ref name value"), SecretSource(),
    needs=["name"], id_words=["@name"], is_ordered=False,
)  # fmt: skip


def pair_draft(name: str, item: Item) -> Draft:
    """Return the pair for `name: item`."""
    if item.blank == "cut" and mistyped_pair_name(name):
        item.complain("the key and its value are one text", PAIR_REMEDY)
        return text_pair(name, "", item)
    if not isinstance(item.value, dict):
        pair = text_pair(name, item.text(), item)
        if item.dropped and is_secret_name(name):
            text = "YAML leaves the first word out of this value"
            pair.warnings.append(Mistake(item.place, text, f"quote text that begins with {quoted(item.dropped)}"))
        return pair
    known = [key for key in _PAIR.keys if key != "name"]
    unknown = [node for key, node in item.value.items() if key not in known]
    # An unquoted password in braces is a mapping, and the message for an unknown key would print it.
    if any(node.value is None or is_secret_name(name) for node in unknown):
        item.complain(f"expected text, or some of the keys {', '.join(known)}", "quote text that begins with '{'")
        return text_pair(name, "", item)
    entries = item.entries(known)
    draft = _PAIR.read_entries(entries, item, check_needs=False)
    draft.attributes["name"] = name
    draft.id_words = None if "id-ref" in entries else (name,)
    return draft


def text_pair(name: str, value: str, item: Item) -> Draft:
    """Return a pair at the place of `item`."""
    return Draft("nvpair", item.place, {"name": name, "value": value}, id_words=(name,), is_ordered=False)


def add_meta_pairs(
    entries: Mapping[str, Item], key: str, names: Iterable[str], pairs: list[Draft], resource: Draft
) -> None:
    """Add the pairs of the short form `key` to the meta attributes, which must have none of its `names`."""
    sets = [child for child in resource.children if child.tag == "meta_attributes"]
    present = {pair.attributes.get("name") for each in sets for pair in each.children}
    if twice := [name for name in names if name in present]:
        holder = "an operation" if resource.tag == "op" else "a resource"
        entries[key].complain(f"{holder} has either '{key}' or the meta attribute {twice[0]}")
    if sets and not ("meta" in entries and isinstance(entries["meta"].value, list)):
        sets[0].children += pairs
    else:
        resource.children.append(Draft("meta_attributes", entries[key].place, children=pairs, id_words=("meta",)))


def pair_drafts(entries: Mapping[str, Item]) -> list[Draft]:
    """Return the pairs of a mapping, without those whose value is absent, as in `nic: null` or `{file: null}`."""
    pairs = ((pair_draft(name, item), item) for name, item in _without_cut_secrets(entries) if not item.is_absent)
    return [pair for pair, item in pairs if len(pair.attributes) > 1 or not item.value]


def _without_cut_secrets(entries: Mapping[str, Item]) -> Iterator[tuple[str, Item]]:
    """Yield the entries. In `{password: a,b}` the key b is the rest of the password, so no mistake may name it."""
    secret: Item | None = None
    for name, item in entries.items():
        if secret is not None and item.blank == "cut":
            secret.complain("a key without a value follows this one", "quote text that has a comma or #")
        else:
            secret = item if is_secret_name(name) else None
            yield name, item


class _Values(Field):
    """The pairs of a set: a mapping, or a list if a name is missing or occurs twice."""

    keys = ("values",)
    tags = ("nvpair",)

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        if item := entries.get("values"):
            if isinstance(item.value, list):
                draft.children.extend(map(_PAIR.read, item.items()))
            else:
                draft.children.extend(pair_drafts(item.entries()))

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        pairs = [_PAIR.export(pair, usage) for pair in element.iterchildren("nvpair")]
        if element.tag == "cluster_property_set":
            pairs = [pair for pair in pairs if not is_record(pair.get("name")) or "id" in pair]
        named = {pair.get("name"): pair for pair in pairs}
        if None in named or len(named) < len(pairs):
            data["values"] = pairs
        elif pairs:
            data["values"] = {pair.pop("name"): pair["value"] if list(pair) == ["value"] else pair for pair in pairs}

    def describe(self, tag: str, definitions: JsonSchema) -> JsonSchema:
        return {
            "values": {
                "anyOf": [plain_set_schema(definitions), {"type": "array", "items": _PAIR.describe(definitions)}]
            }
        }


def plain_set_schema(definitions: JsonSchema) -> JsonSchema:
    return mapping_of({"anyOf": [TEXT, _PAIR.describe(definitions)]})


class Sets(Field):
    """The attribute sets with one tag: a mapping of names to values, or a list of sets with `values`.

    `word` goes into derived ids.
    """

    def __init__(self, key: str, tag: str, word: str | None = None) -> None:
        self._key = key
        self.keys, self.tags = (key,), (tag,)
        self._kind = Kind(
            tag, Id(_wins_by_its_id), Attribute("id-ref"), Attribute("score"), child("rule", RULE), _Values(),
            id_words=[word or key], title="attribute_set",
        )  # fmt: skip

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        item = entries.get(self._key)
        if item is None:
            return
        if isinstance(item.value, list):
            draft.children.extend(map(self._kind.read, item.items()))
        elif (plain := self._kind.read_entries({"values": item}, item)).children:
            if plain.tag == "cluster_property_set":
                plain.id_words, plain.is_id_absolute = (BOOTSTRAP_SET,), True
            draft.children.append(plain)

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        sets: list[Any] = [each for one in element.iterchildren(*self.tags) if (each := self._kind.export(one, usage))]
        if len(sets) == 1 and list(sets[0]) == ["values"] and isinstance(sets[0]["values"], dict):
            data[self._key] = sets[0]["values"]
        elif sets:
            data[self._key] = sets

    def describe(self, tag: str, definitions: JsonSchema) -> JsonSchema:
        listed = {"type": "array", "items": self._kind.describe(definitions)}
        definitions["attributes"] = {"anyOf": [plain_set_schema(definitions), listed]}
        return {self._key: {"$ref": "#/$defs/attributes"}}


def _wins_by_its_id(attribute_set: Element) -> bool:
    """Return True for `cib-bootstrap-options`, unless the plain mapping will stand for it."""
    if attribute_set.get("id") != BOOTSTRAP_SET:
        return False
    parent = attribute_set.getparent()
    assert parent is not None
    names = [pair.get("name") for pair in attribute_set.iterchildren("*")]
    is_plain = len(set(names) - {None}) == len(names) and attribute_set.get("score") is None
    return not is_plain or len(parent.findall(attribute_set.tag)) > 1


PARAMS = Sets("params", "instance_attributes")
META = Sets("meta", "meta_attributes")
UTILIZATION = Sets("utilization", "utilization")

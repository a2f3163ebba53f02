# SPDX-License-Identifier: GPL-2.0-or-later
"""Resources: primitives, templates, groups and bundles, and the clones around them.

A key in the file names a primitive or a group. `clone:` or `promotable:` inside it wraps it in a clone, NAME-clone.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

from ha.cib.language.ids import derive_id
from ha.cib.language.values import boolean
from ha.config.form.attribute_sets import META, PARAMS, UTILIZATION, pair_drafts, plain_set_schema
from ha.config.form.drafts import Draft, Item
from ha.config.form.fields import (
    TEXT,
    Attribute,
    Children,
    Data,
    Element,
    Field,
    Id,
    Interval,
    JsonSchema,
    Kind,
    Usage,
    Wrapped,
    attributes,
    by_name,
    cannot_export,
    child,
    implied_id,
    is_zero,
    mapping_of,
    one_or_many,
    ordered_mapping_of,
    read_flag,
    record_of,
)
from ha.config.form.meta_fields import OPERATION_META_FIELDS, RESOURCE_META_FIELDS, CheckField, PreflightField
from ha.config.form.mistakes import Mistake, Place, quoted
from ha.config.misplaced import outside_meta
from ha.config.spelling import nearest

FENCE_CLASS = "stonith"
_AGENT_PARTS = ("class", "provider", "type")
_WRAPPERS = ("clone", "promotable", "master")
_MISSPELT_KEY = 0.7
"""A key that is less similar to a known one is more likely a parameter: `state` is no misspelling of `template`."""


def _split_agent(text: str) -> dict[str, str]:
    """Return the parts of `TYPE`, `CLASS:TYPE` or `ocf:PROVIDER:TYPE`. Merging completes a short name."""
    standard, colon, rest = text.partition(":")
    if not colon:
        return {"type": text}
    provider, colon, name = rest.partition(":")
    if standard == "ocf" and colon:
        return {"class": standard, "provider": provider, "type": name}
    return {"class": standard, "type": rest}


class _Agent(Field):
    keys = ("agent",)
    attributes = _AGENT_PARTS
    holds_text = True

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        item = entries.get("agent")
        if item is None:
            return
        count = item.mistake_count
        if isinstance(item.value, dict):
            parts = {key: part.text() for key, part in item.entries(_AGENT_PARTS).items() if not part.is_absent}
            is_valid = "type" in parts
        else:
            parts = _split_agent(item.text())
            is_valid = all(parts.values()) and (parts.get("class") != "ocf" or "provider" in parts)
        if not is_valid and item.mistake_count == count:
            item.complain("invalid agent: expected a name such as IPaddr2, ocf:heartbeat:IPaddr2 or systemd:nginx")
        if "template" in entries:
            item.complain("a resource has either 'agent' or 'template'")
        for name, value in parts.items():
            draft.set(name, value, item.place)

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        if parts := {name: value for name in _AGENT_PARTS if (value := element.get(name)) is not None}:
            text = ":".join(parts.values())
            is_complete = all(parts.values()) and (parts.get("class") != "ocf" or "provider" in parts)
            data["agent"] = text if is_complete and _split_agent(text) == parts else parts

    def describe(self, tag: str, definitions: JsonSchema) -> JsonSchema:
        return {"agent": {"anyOf": [{"type": "string"}, record_of(dict.fromkeys(_AGENT_PARTS, TEXT))]}}


_OP = Kind(
    "op", Id(), *attributes("id-ref name"), Interval(),
    *attributes("timeout role on-fail start-delay interval-origin enabled record-pending requires prereq description"),
    PARAMS, META, *OPERATION_META_FIELDS, is_ordered=False,
)  # fmt: skip
_BLOCK = Kind("operations", Id(), Attribute("id-ref"), Children("operations", _OP))


def op_draft(place: Place, values: Mapping[str, str]) -> Draft:
    return name_op(Draft("op", place, dict(values), is_ordered=False))


def name_op(op: Draft) -> Draft:
    """Set the words of an operation's derived id."""
    if "id-ref" not in op.attributes:
        interval = op.attributes["interval"]
        op.id_words = (op.attributes.get("name", ""), *([] if is_zero(interval) else [interval]))
    return op


class _Operations(Field):
    """`operations` lists operations, and `advice` supplies the others. `monitor` sets one monitor.

    `operation-sets` is for <operations> elements that have an id or refer to one.
    """

    keys = ("monitor", "operations", "operation-sets")
    tags = ("operations",)

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        draft.wants_advice = "operations" not in entries and "operation-sets" not in entries
        ops = [self._read_op(item, "monitor") for item in entries["monitor"].items()] if "monitor" in entries else []
        if listed := entries.get("operations"):
            if isinstance(listed.value, dict):
                ops += [
                    self._read_op(item, name)
                    for name, each in listed.entries(with_nulls=True).items()
                    for item in each.items() or [each]
                ]
            else:
                ops += [self._read_op(item, None) for item in listed.items()]
        if ops:
            draft.children.append(Draft("operations", draft.place, children=ops))
        for item in entries["operation-sets"].items() if "operation-sets" in entries else ():
            draft.children.append(_BLOCK.read(item))
            draft.children[-1].children = list(map(name_op, draft.children[-1].children))

    def _read_op(self, item: Item, name: str | None) -> Draft:
        is_short = name == "monitor" and isinstance(item.value, str)
        count = item.mistake_count
        op = _OP.read_entries({"interval": item}, item) if is_short else _OP.read(item)
        if name is not None:
            op.attributes = {"name": name, **op.attributes}
        if op.attributes.get("name") == "monitor":
            if "interval" not in op.places or (is_short and op.attributes["interval"] == "true"):
                op.attributes["interval"] = ""  # `advice` fills it in
            elif is_short and boolean(op.attributes["interval"]) is False:
                op.attributes["interval"] = "0s"
        if "name" not in op.attributes and "id-ref" not in op.attributes and item.mistake_count == count:
            item.complain("missing key 'name'")
        return name_op(op)

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        blocks = [each for block in element.iterchildren("operations") if (each := _BLOCK.export(block, usage))]
        if len(blocks) > 1 or (blocks and list(blocks[0]) != ["operations"]):
            data["operation-sets"] = blocks
        elif blocks or element.get("template") is None:
            data["operations"] = blocks[0]["operations"] if blocks else []

    def describe(self, tag: str, definitions: JsonSchema) -> JsonSchema:
        op = _OP.describe(definitions)
        monitors = one_or_many({"anyOf": [TEXT, op]})
        return {
            "monitor": monitors,
            "operations": {"anyOf": [{"type": "array", "items": op}, mapping_of(monitors)]},
            "operation-sets": one_or_many(_BLOCK.describe(definitions)),
        }


class _Members(Field):
    """The primitives in a group or a bundle: a list of single pairs, or a mapping. `export` gives the mapping."""

    tags = ("primitive",)

    def __init__(self, key: str) -> None:
        self.keys = (key,)

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        if item := entries.get(self.keys[0]):
            count = item.mistake_count
            members = item.ordered_entries()
            draft.children.extend(_read_member(name, each) for name, each in members.items())
            draft.former_order, draft.is_order_by_keys = item.former_order, isinstance(item.value, dict)
            if not members and item.mistake_count == count:
                item.complain("expected at least one resource")

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        if members := by_name(element.iterchildren("primitive")):
            data[self.keys[0]] = {name: _PRIMITIVE.export(member, usage) for name, member in members.items()}
        elif element.tag == "group":
            raise cannot_export(element, "it has no members")

    def describe(self, tag: str, definitions: JsonSchema) -> JsonSchema:
        return {self.keys[0]: ordered_mapping_of(_PRIMITIVE.describe(definitions))}


def _read_member(name: str, item: Item) -> Draft:
    count = item.mistake_count
    for key in (each for each in item.given_keys() if each in _WRAPPERS):
        item.complain(f"a member of a group or bundle cannot have {quoted(key)}; clone the whole group instead")
    entries = _resource_entries(item, [*_PRIMITIVE.keys]) if item.mistake_count == count else {}
    return _named(_PRIMITIVE.read_entries(entries, item, check_needs=item.mistake_count == count), name)


def _resource_entries(item: Item, known: list[str]) -> dict[str, Item]:
    """Return the entries of a resource. A key of another kind of resource is allowed if it is null."""
    nulls = set(item.value).difference(item.given_keys()) if isinstance(item.value, dict) else ()
    return item.entries([*known, *(key for key in _ANY_KEY if key in nulls)], misplaced=_misplaced(item, known))


def _misplaced(item: Item, known: Collection[str]) -> dict[str, str]:
    """Return the remedies for the keys of a resource that belong elsewhere, without the agent's metadata."""
    remedies = {}
    for key in (each for each in item.given_keys() if each not in known):
        if remedy := outside_meta(key):
            remedies[key] = remedy
        elif "agent" in known and not nearest(key, known, _MISSPELT_KEY):
            remedies[key] = f"move a parameter of the agent to `params`; the keys here are: {', '.join(known)}"
    return remedies


class _Inline(Field):
    """The fields of `kind` under one key, although they belong to the same element."""

    def __init__(self, key: str, kind: Kind) -> None:
        self._kind = kind
        self.keys, self.tags = (key,), tuple(tag for field in kind.fields for tag in field.tags)

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        draft.children.extend(self._kind.read(entries[self.keys[0]]).children)

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        data[self.keys[0]] = {}
        for field in self._kind.fields:
            field.export(element, usage, data[self.keys[0]])

    def describe(self, tag: str, definitions: JsonSchema) -> JsonSchema:
        return {self.keys[0]: self._kind.describe(definitions)}


class _Content(Field):
    """The resource in a clone, which is read and exported around the clone."""

    tags = ("primitive", "group")

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        """Do nothing, because `_read_clone` reads the cloned resource."""

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        """Do nothing, because `_export_clone` exports the cloned resource."""


_DESCRIPTION = Attribute("description")
SETTINGS = (PARAMS, META, UTILIZATION, _Operations())
_SHORT_FORMS = (CheckField(), PreflightField(), *RESOURCE_META_FIELDS)
_PRIMITIVE = Kind(
    "primitive", implied_id(), _DESCRIPTION, _Agent(), Attribute("template"), *SETTINGS, *_SHORT_FORMS,
    needs=["agent|template"],
)  # fmt: skip
_TEMPLATE = Kind("template", implied_id(), _DESCRIPTION, _Agent(), *SETTINGS, *_SHORT_FORMS, needs=["agent"])
_GROUP = Kind("group", implied_id(), _DESCRIPTION, PARAMS, META, *RESOURCE_META_FIELDS, _Members("group"))

_CONTAINER = attributes("image replicas replicas-per-host promoted-max masters run-command network options")
_PORT = Kind("port-mapping", Id(), *attributes("port internal-port range"), id_words=["port", "@port", "@range"])
_NETWORK = Kind(
    "network", *attributes("ip-range-start control-port host-interface host-netmask add-host"), Children("ports", _PORT)
)
_MOUNT = Kind(
    "storage-mapping", Id(), *attributes("source-dir source-dir-root target-dir options"),
    needs=["target-dir"], id_words=["storage"],
)  # fmt: skip
_BUNDLE_PARTS = Kind(
    "bundle", *(child(tag, Kind(tag, *_CONTAINER, needs=["image"])) for tag in ("docker", "podman", "rkt")),
    child("network", _NETWORK), Wrapped("storage", Children("storage", _MOUNT)), _Members("resource"),
    needs=["docker|podman|rkt"], title="bundle_parts",
)  # fmt: skip
_BUNDLE = Kind("bundle", implied_id(), _DESCRIPTION, _Inline("bundle", _BUNDLE_PARTS), PARAMS, META)

_KINDS = {kind.tag: kind for kind in (_PRIMITIVE, _TEMPLATE, _GROUP, _BUNDLE)}
_MARKERS = {"group": _GROUP, "bundle": _BUNDLE, "is-template": _TEMPLATE}
"""The key that makes a resource something other than a primitive."""
_ANY_KEY = (*_PRIMITIVE.keys, *_MARKERS, *_WRAPPERS)
_CLONE = Kind("clone", Attribute("id"), _DESCRIPTION, PARAMS, META, _Content())


def _named(draft: Draft, name: str) -> Draft:
    draft.name = name
    draft.attributes = {"id": name, **draft.attributes}
    return draft


def read_resource(name: str, item: Item) -> Draft:
    """Return the outermost element for `name: item`."""
    present = item.given_keys(text_keys=["is-template"])
    kind = next((kind for key, kind in _MARKERS.items() if key in present), _PRIMITIVE)
    extra = {_PRIMITIVE: (*_WRAPPERS, *_MARKERS), _GROUP: _WRAPPERS, _TEMPLATE: ("is-template",), _BUNDLE: ()}[kind]
    count = item.mistake_count
    entries = _resource_entries(item, [*kind.keys, *extra])
    draft = _named(kind.read_entries(entries, item, check_needs=item.mistake_count == count), name)
    if kind is _TEMPLATE and not read_flag(entries["is-template"]):
        draft.tag = "primitive"
    wrappers = [key for key in _WRAPPERS if key in entries and _is_wanted(entries[key])]
    if len(wrappers) > 1:
        entries[wrappers[1]].complain(f"a resource has either {quoted(wrappers[0])} or {quoted(wrappers[1])}")
    return _read_clone(wrappers[0], entries[wrappers[0]], draft) if wrappers else draft


def _is_wanted(wrapper: Item) -> bool:
    return not isinstance(wrapper.value, str) or read_flag(wrapper)


def bare_key_warnings(key: str, item: Item, value: str) -> list[Mistake]:
    """Return a warning if a key that creates something has no value, because tools rewrite that as null."""
    text = f"this key has no value and still counts, but not once a tool rewrites it as null. Write '{key}: {value}'"
    return [Mistake(item.place, text)] if item.value is None else []


def _read_clone(word: str, item: Item, content: Draft) -> Draft:
    """Return the clone around `content`. Keys other than those of `_CLONE` are its meta attributes."""
    entries = {} if isinstance(item.value, str) else item.entries()
    clone = _CLONE.read_entries(entries, item)
    clone.tag = "master" if word == "master" else "clone"
    clone.warnings += bare_key_warnings(word, item, "true")
    pairs = pair_drafts({name: value for name, value in entries.items() if name not in _CLONE.keys})
    if word == "promotable":
        if "promotable" not in entries or entries["promotable"].is_absent:
            values = {"name": "promotable", "value": "true"}
            pairs.insert(0, Draft("nvpair", item.place, values, id_words=("promotable",), is_ordered=False))
        elif not boolean(entries["promotable"].text()):
            entries["promotable"].complain("a promotable clone cannot turn 'promotable' off", "use 'clone'")
    if pairs:
        clone.children.append(Draft("meta_attributes", item.place, children=pairs, id_words=("meta",)))
    clone.children.append(content)
    return clone


def export_resource(element: Element, usage: Usage) -> tuple[str, Data]:
    """Return the key and the mapping of a resource."""
    if element.tag in ("clone", "master"):
        return _export_clone(element, usage)
    if element.tag not in _KINDS:
        raise cannot_export(element, "it is not a resource")
    marker = {"is-template": "true"} if element.tag == "template" else {}
    return element.get("id", ""), marker | _KINDS[element.tag].export(element, usage)


def _export_clone(clone: Element, usage: Usage) -> tuple[str, Data]:
    contents = list(clone.iterchildren("primitive", "group"))
    if len(contents) != 1:
        raise cannot_export(clone, "it must contain exactly one primitive or group")
    name, data = export_resource(contents[0], usage)
    word, settings = clone.tag, _CLONE.export(clone, usage)
    if settings.get("id") == derive_id(name, clone.tag):
        del settings["id"]
    if isinstance(settings.get("meta"), dict) and _CLONE.keys.keys().isdisjoint(settings["meta"]):
        settings |= settings.pop("meta")
        if word == "clone" and settings.get("promotable") == "true":
            word = "promotable"
            del settings["promotable"]
    return name, {word: settings or "true", **data}


def export_resources(elements: Iterable[Element], usage: Usage) -> Data:
    exported: Data = {}
    for element in elements:
        name, data = export_resource(element, usage)
        if name in exported:
            raise cannot_export(element, f"the id {name} is not unique")
        exported[name] = data
    return exported


def read_fence_device(name: str, item: Item) -> Draft:
    count = item.mistake_count
    entries = item.entries(_PRIMITIVE.keys, misplaced=_misplaced(item, _PRIMITIVE.keys))
    draft = _named(_PRIMITIVE.read_entries(entries, item, check_needs=item.mistake_count == count), name)
    if "type" in draft.attributes and draft.attributes.setdefault("class", FENCE_CLASS) != FENCE_CLASS:
        item.complain(
            "a fence device needs a fence agent, such as fence_ipmilan; other agents belong under 'resources'"
        )
    draft.is_ordered = False
    return draft


def export_fence_device(element: Element, usage: Usage) -> Data:
    data: Data = _PRIMITIVE.export(element, usage)
    if isinstance(data["agent"], str) and data["agent"].count(":") == 1:
        data["agent"] = element.get("type")
    return data


def is_fence_device(element: Element) -> bool:
    """Return True for a resource that can stand under `fencing.devices`."""
    return element.tag == "primitive" and element.get("class") == FENCE_CLASS


def describe_primitive(definitions: JsonSchema) -> JsonSchema:
    return _PRIMITIVE.describe(definitions)


def describe_resource(definitions: JsonSchema) -> JsonSchema:
    definitions["clone"] = {
        "anyOf": [TEXT, plain_set_schema(definitions) | {"properties": _CLONE.properties(definitions)}]
    }
    properties: JsonSchema = {"is-template": TEXT, **{key: {"$ref": "#/$defs/clone"} for key in _WRAPPERS}}
    for kind in _KINDS.values():
        properties |= kind.properties(definitions)
    return record_of(properties)

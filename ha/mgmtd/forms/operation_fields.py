# SPDX-License-Identifier: GPL-2.0-or-later
"""The fields for a primitive's operations. A key is `op.` and a setting of `ha resource set --op`."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from lxml.etree import _Element as Element
from msgspec.structs import replace

from ha.cib.language import tolerance
from ha.cib.model.document import attributes_of
from ha.cib.schema.attribute_types import attribute_type
from ha.client.editing import fence_guard
from ha.client.editing.operation_elements import Operations, interval_of, pairs_named, role_of
from ha.client.editing.values import META
from ha.client.errors import ClientError
from ha.config.agents import Action, Metadata
from ha.config.form.advice import DEFAULT_MONITOR_INTERVAL, advice_for
from ha.mgmtd.forms.entries import under
from ha.mgmtd.forms.model import Entries, FormField, FormSection

_USUAL = ("monitor", "start", "stop")
_IF_OFFERED = ("promote", "demote", "notify", "migrate_to", "migrate_from")
_FOLD = "Advanced operation settings"


def new_section(metadata: Metadata) -> FormSection:
    """Return the operations of a new resource."""
    fields: list[FormField] = []
    for name in _actions(metadata):
        advice = advice_for(metadata.actions, name)
        fields += _fields(name, name, replace(advice, interval=advice.interval or DEFAULT_MONITOR_INTERVAL), {})
    about = "An empty field takes the agent's advice. A check shortens the interval."
    return FormSection("Operations", fields, about, folded=True)


def stored_section(configuration: Element, primitive: Element, metadata: Metadata) -> FormSection:
    """Return the operations of a resource. Its fence guard is first removed, so `configuration` must be a copy."""
    fence_guard.release(configuration, primitive)
    try:
        operations = Operations(configuration, primitive)
    except ClientError as error:
        return FormSection("Operations", [], str(error))
    stored = [*operations.own(), *operations.inherited()]
    fields: list[FormField] = []
    for name in dict.fromkeys((*_actions(metadata), *(each.get("name", "") for each in stored))):
        named = [each for each in stored if each.get("name") == name]
        for each in named:
            fields += _fields(*_selector_and_label(each, named), Action(name), _stored(each))
        if not named:
            fields += _fields(name, name, Action(name), {})
    about = "Emptying a timeout restores the default or the agent's advice. Emptying an interval removes that monitor."
    return FormSection("Operations", fields, about, folded=True)


def settings_of(entries: Entries) -> dict[str, str | None]:
    """Return the entries as settings for `ha.client.editing.operations.change`.

    Those that select by interval come first, before another operation can take that interval.
    """
    given = under("op.", entries)
    settings: dict[str, str | None] = {}
    for key in sorted(given, key=lambda key: not key.partition(":")[2][:1].isdigit()):
        selector = key.partition(".")[0]
        settings |= {selector: None} if given.get(f"{selector}.interval") == "" else {key: given[key] or None}
    return settings


def _stored(operation: Element) -> Entries:
    pairs = pairs_named(operation, META, tolerance.NAME)
    return attributes_of(operation) | ({tolerance.NAME: pairs[0].get("value", "")} if pairs else {})


def _actions(metadata: Metadata) -> list[str]:
    offered = {each.name for each in metadata.actions}
    return [*_USUAL, *(name for name in _IF_OFFERED if name in offered)]


def _selector_and_label(operation: Element, named: Sequence[Element]) -> tuple[str, str]:
    name, role = operation.get("name", ""), role_of(operation)
    if len(named) == 1:
        return name, f"{name} ({role})" if operation.get("role") else name
    if [role_of(each) for each in named].count(role) == 1:
        return f"{name}:{role}", f"{name} ({role})"
    return f"{name}:{interval_of(operation)}ms", f"{name} ({operation.get('interval')})"


def _fields(selector: str, label: str, advice: Action, stored: Entries) -> Iterator[FormField]:
    kinds = {"interval": "interval"} if advice.name == "monitor" else {}
    for key, kind in (kinds | {"timeout": "timeout", "on-fail": "select"}).items():
        is_usual = key in stored or (advice.name in _USUAL and key != "on-fail")
        yield FormField(
            f"op.{selector}.{key}", f"{label} {key}", type=kind, value=stored.get(key, ""),
            default=getattr(advice, key, ""), choices=attribute_type("op", key).words, fold="" if is_usual else _FOLD,
        )  # fmt: skip
    if advice.name == "monitor":
        key = tolerance.NAME
        yield FormField(
            f"op.{selector}.{key}", f"{label} {key}", type="integer", value=stored.get(key, ""), default="0",
            fold="" if key in stored else _FOLD,
        )  # fmt: skip

# SPDX-License-Identifier: GPL-2.0-or-later
"""Changes single settings of a primitive's operations, which are named ACTION.KEY, such as `stop.timeout`.

`monitor:Promoted` or `monitor:30s` selects one of several operations by its role or interval. The YAML form checks the
keys and values.
"""

from __future__ import annotations

import copy
import re
from collections.abc import Collection, Mapping, Sequence

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.meta_attributes import OPERATION_META
from ha.cib.language.values import interval_ms
from ha.client.editing.definitions import with_added
from ha.client.editing.given_values import Value, as_text
from ha.client.editing.operation_elements import (
    Operations,
    interval_of,
    pairs_named,
    remove,
    role_of,
)
from ha.client.editing.values import META, PARAMETERS
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.config.agents import Catalog
from ha.pe.core.configuration.operations import DEFAULT_TIMEOUT_MS

_SETS = {"params": PARAMETERS, "meta": META}
_IDENTIFYING_KEYS = ("id", "id-ref", "name")


def sets_interval(settings: Collection[str]) -> bool:
    """Return True if one of these settings gives a monitor its interval, or removes a monitor."""
    return any(re.fullmatch(r"monitor(:[^.]+)?(\.interval)?", word) for word in settings)


def change(operations: Operations, settings: Mapping[str, Value | None], monitor: str | None, catalog: Catalog) -> None:
    """Apply the `monitor` interval, then the settings. None removes a key, or with a bare ACTION the operation."""
    if monitor is not None:
        _set_monitor(operations, monitor, catalog)
    by_selector: dict[str, dict[str, str | None]] = {}
    for word, value in settings.items():
        selector, dot, key = word.partition(".")
        if not all(selector.split(":")) or (not key and (dot or value is not None)):
            raise ClientError(Exit.USAGE, f"invalid setting {word!r}: expected ACTION.KEY, such as stop.timeout")
        if key in _IDENTIFYING_KEYS:
            raise ClientError(Exit.USAGE, f"invalid setting {word!r}: an operation's {key} cannot be changed")
        by_selector.setdefault(selector, {})[key] = None if value is None else as_text(value)
    for selector in sorted(by_selector, key=lambda each: ":" in each):  # the more specific setting wins
        _change_selected(operations, selector, by_selector[selector], catalog)
    for action in {each.partition(":")[0] for each in by_selector} | ({"monitor"} if monitor else set()):
        intervals = [interval_of(each) for each in operations.own() if each.get("name") == action]
        if len(set(intervals)) < len(intervals):
            text = f"two {action} operations of {operations.name} would have the same interval; each needs its own"
            raise ClientError(Exit.CONFIGURATION, text)


def _set_monitor(operations: Operations, interval: str, catalog: Catalog) -> None:
    """Set the interval as the YAML key `monitor` does, where it can also be true or false."""
    model = _read(operations, "monitor", interval, catalog)
    monitors = operations.named("monitor")
    recurring = [each for each in monitors if interval_of(each)]
    if not interval_of(model):
        for each in recurring:
            remove(each)
        if len(recurring) == len(monitors):
            operations.add(model)
    elif any(role_of(each) == "unpromoted" for each in recurring):
        _ordinary(operations, recurring, "interval").set("interval", model.get("interval", ""))
    else:
        operations.add(model)


def _change_selected(operations: Operations, selector: str, values: Mapping[str, str | None], catalog: Catalog) -> None:
    action, _, which = selector.partition(":")
    selecting = {} if not which else {"role": which.capitalize()} if which.isalpha() else {"interval": which}
    wanted = _read(operations, action, selecting, catalog)
    model = _read(operations, action, {**selecting, **_as_form(values)}, catalog)
    selected = operations.named(action)
    if "interval" in selecting:
        selected = [each for each in selected if interval_of(each) == interval_of(wanted)]
    elif "role" in selecting:
        selected = [each for each in selected if role_of(each) == role_of(wanted)]
    selected = [each for each in selected if interval_of(each)] or selected
    if not selected and None in values.values():
        raise ClientError(Exit.NO_SUCH_OBJECT, f"{operations.name} has no operation {selector}")
    if "" in values and len(values) > 1:
        raise ClientError(Exit.USAGE, f"the operation {selector} cannot be both removed and changed")
    selected = selected or [operations.add(model)]
    for key, value in values.items():
        kind, name = _place_of(key)
        if value is None:
            if not sum(_unset(each, key) for each in selected):
                raise ClientError(Exit.NO_SUCH_OBJECT, f"{selector}.{key} of {operations.name} is not set")
            continue
        for each in [_ordinary(operations, selected, key)] if key in ("interval", "role") else selected:
            if kind in _SETS:
                operations.set_pair(each, _SETS[kind], name, value)
            else:
                each.set(key, model.get(key, value))
    if None in (values.get("timeout", ""), values.get("", "")):
        _restore_advice(operations, selected, model)


def _restore_advice(operations: Operations, selected: Sequence[Element], model: Element) -> None:
    """Replace a removed timeout by the agent's advice, where the built-in default would be shorter."""
    action, timeout = model.get("name"), model.get("timeout", "")
    if interval_ms(timeout) <= DEFAULT_TIMEOUT_MS:
        return
    remaining = [*operations.own(), *operations.inherited()]
    for each in selected:
        if each in remaining and not pairs_named(each, META, "timeout"):
            each.set("timeout", timeout)
    if action != "monitor" and not interval_of(model) and all(each.get("name") != action for each in remaining):
        operations.add(model)


def _place_of(key: str) -> tuple[str, str]:
    """Return "params" or "meta" and the name in that set, for a key that is stored in one."""
    kind, _, name = key.partition(".")
    return ("meta", key) if key in OPERATION_META and OPERATION_META[key].is_yaml_key else (kind, name)


def _unset(operation: Element, key: str) -> bool:
    """Remove a key, or for the key "" the operation. Return False if there is no such key."""
    kind, name = _place_of(key)
    if key == "interval":
        raise ClientError(
            Exit.USAGE, "an operation needs an interval", "to remove the operation, name it without a key"
        )
    if key in operation.keys():  # noqa: SIM118 - `in` on an element looks at its children
        del operation.attrib[key]
        return True
    found = [operation] if not key else pairs_named(operation, _SETS[kind], name) if kind in _SETS else []
    for each in found:
        remove(each)
    return bool(found)


def _ordinary(operations: Operations, selected: Sequence[Element], key: str) -> Element:
    """Return the operation that is meant by a key which several cannot share."""
    ordinary = [each for each in selected if role_of(each) == "unpromoted"] or selected
    if len(ordinary) > 1:
        choices = " or ".join(f"{each.get('name')}:{each.get('interval')}.{key}" for each in ordinary)
        raise ClientError(Exit.USAGE, f"{operations.name} has several such operations", f"set {choices}")
    return ordinary[0]


def _as_form(values: Mapping[str, str | None]) -> dict[str, object]:
    plain: dict[str, object] = {}
    nested: dict[str, dict[str, str]] = {}
    for key, value in values.items():
        kind, _, name = key.partition(".")
        if kind in _SETS and not name:
            raise ClientError(Exit.USAGE, f"invalid key {key!r}: expected {kind}.NAME")
        if value is not None and kind in _SETS:
            nested.setdefault(kind, {})[name] = value
        elif value is not None:
            plain[key] = value
    return {**plain, **nested}


def _read(operations: Operations, action: str, form: object, catalog: Catalog) -> Element:
    """Return the <op> that the YAML form makes of one operation. Raises ClientError (78) with its mistakes."""
    defining = operations.primitive if operations.template is None else operations.template
    agent = {key: value for key in ("class", "provider", "type") if (value := defining.get(key))}
    empty = etree.Element("cib", {"validate-with": "none"})
    if operations.defaults is not None:
        etree.SubElement(empty, "configuration").append(copy.deepcopy(operations.defaults))
    resource = {"agent": agent, "operations": {action: form}}
    return next(with_added(empty, {"resources": {operations.name: resource}}, catalog).iter("op"))

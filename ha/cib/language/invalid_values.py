# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the values in a CIB that cannot be read as their type, for `crm_verify` and `ha config check`.

The schema allows any text in a name/value pair, and the cluster reads an invalid one as 0, false or the default. Every
set is checked, including one that is overridden or whose rule does not pass now: it may take effect later.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

from ha.cib.language import value_types as types
from ha.cib.language.attribute_sets import pairs
from ha.cib.language.element import Element, attribute_values
from ha.cib.language.meta_attributes import (
    ALERT_META,
    OPERATION_META,
    RESOURCE_META,
    Table,
)
from ha.cib.language.options import BY_NAME
from ha.cib.language.references import References
from ha.cib.language.value_types import ValueType

MAX_SHOWN_CHARACTERS = 80


def _value_types(table: Table) -> Mapping[str, ValueType]:
    return {name: row.type.valid for name, row in table.items() if row.type.valid is not None}


_SETS = ("cluster_property_set", "meta_attributes", "instance_attributes", "utilization")
_RESOURCES = ("primitive", "template", "group", "clone", "master", "bundle")
_CLUSTER_OPTIONS = {name: option.kind.valid for name, option in BY_NAME.items()}
_RESOURCE_TYPES = _value_types(RESOURCE_META)
_OPERATION_TYPES = _value_types(OPERATION_META)
_ALERT_TYPES = _value_types(ALERT_META)
_XML_ATTRIBUTES = {"op": _OPERATION_TYPES, **types.XML_ATTRIBUTES}
_TYPED_TAGS = frozenset(("expression", *_XML_ATTRIBUTES))
_COMPARED_AS = {"integer": types.INTEGER, "number": types.NUMBER, "version": types.VERSION}


class InvalidValue(NamedTuple):
    place: str
    """The tag and id of the element that the value belongs to, such as "primitive web"."""
    name: str
    value: str
    expected: str
    element: str = ""
    """The id of that element, or the tag of a section."""
    tag: str = ""
    words: tuple[str, ...] = ()
    """The valid values, if they are a list of words."""

    def __str__(self) -> str:
        shown = self.value if len(self.value) <= MAX_SHOWN_CHARACTERS else self.value[:MAX_SHOWN_CHARACTERS] + "..."
        return f"invalid {self.name} {shown!r} in {self.place}: expected {self.expected}"


def invalid_values(cib: Element) -> list[InvalidValue]:
    """Return the invalid values of the configuration and of the transient node attributes, in document order."""
    checker = _Checker(cib)
    found = [each for section in cib.findall("configuration/*") for each in checker.check(section)]
    for state in cib.findall("status/node_state"):
        for holder in state.findall("transient_attributes"):
            found += checker.check_sets(holder, f"the status of node {state.get('uname') or state.get('id')}")
    return list(dict.fromkeys(found))


def invalid_configuration_values(configuration: Element) -> list[InvalidValue]:
    """Return the invalid values of a `<configuration>` element, in document order."""
    checker = _Checker(configuration)
    return list(dict.fromkeys(each for section in configuration.findall("*") for each in checker.check(section)))


class _Checker:
    def __init__(self, cib: Element) -> None:
        self._resolve = References(cib).resolve
        self._templates = {each.get("id"): each for each in cib.iter("template")}
        self._score_attributes = {rule.get("score-attribute") for rule in cib.iter("rule")}
        self._score_attributes.update(f"master-{each.get('id')}" for each in cib.iter("primitive"))

    def check(self, section: Element) -> Iterator[InvalidValue]:
        holders = {each.getparent() for each in section.iter(*_SETS)}
        for element in section.iter("*"):
            tag = element.tag
            if tag == "nvpair":
                continue
            if tag in _TYPED_TAGS or element.get("score") is not None:
                attribute_types = _attribute_types(element)
                for name, value in attribute_values(element).items():
                    if name in attribute_types:
                        yield from _check(element, "", name, value, attribute_types[name])
            if element in holders:
                yield from self.check_sets(element)

    def check_sets(self, holder: Element, place: str = "") -> Iterator[InvalidValue]:
        for child in holder:
            attribute_set = self._resolve(child) if child.tag in _SETS else None
            if attribute_set is None:
                continue
            type_of = self._pair_types(holder, child.tag)
            for name, value in pairs(attribute_set, self._resolve):
                if value.lower() != "#default":
                    yield from _check(holder, place, name, value, type_of(name))

    def _pair_types(self, holder: Element, set_tag: str) -> Callable[[str], ValueType | None]:
        """Return the function that gives the type of a name in such a set, or None for free text."""
        if set_tag == "utilization":
            return lambda _name: types.INTEGER
        if holder.tag in ("node", "transient_attributes"):
            return self._node_attribute_type
        table: Mapping[str, ValueType] = {}
        if set_tag == "cluster_property_set":
            table = _CLUSTER_OPTIONS
        elif set_tag == "instance_attributes":
            table = self._parameter_types(holder)
        elif holder.tag in ("op", "op_defaults"):
            table = _OPERATION_TYPES
        elif holder.tag in ("alert", "recipient"):
            table = _ALERT_TYPES
        elif holder.tag in (*_RESOURCES, "rsc_defaults"):
            table = _RESOURCE_TYPES
        return table.get

    def _parameter_types(self, resource: Element) -> Mapping[str, ValueType]:
        """Return the types of the parameters that the cluster reads itself. All others belong to the agent."""
        agent = self._templates.get(resource.get("template", ""), resource)
        if agent.get("class") == "stonith":
            return types.FENCE_DEVICE
        if (agent.get("provider"), agent.get("type")) == ("pacemaker", "remote"):
            return types.REMOTE_CONNECTION
        return {"kill-if-stop-fails": types.BOOLEAN}

    def _node_attribute_type(self, name: str) -> ValueType | None:
        if name.startswith("#health"):
            return types.HEALTH
        if name in self._score_attributes or name.partition(":")[0] in self._score_attributes:
            return types.SCORE
        return types.SCORE if name.startswith("fail-count-") else types.NODE_ATTRIBUTES.get(name)


def _attribute_types(element: Element) -> Mapping[str, ValueType]:
    if element.tag == "expression" and element.get("value-source", "literal") == "literal":
        compared_as = _COMPARED_AS.get(element.get("type", ""))
        return {} if compared_as is None else {"value": compared_as}
    return {"score": types.SCORE, **_XML_ATTRIBUTES.get(element.tag, {})}


def _check(holder: Element, place: str, name: str, value: str, value_type: ValueType | None) -> Iterator[InvalidValue]:
    """Yield the value if it is invalid. An empty `place` stands for the holder's own name."""
    if value_type is not None and not value_type.accepts(value):
        label = holder.get("uname") or holder.get("id")
        place = place or (f"{holder.tag} {label}" if label else holder.tag)
        identity = holder.get("id") or holder.tag
        yield InvalidValue(place, name, value, value_type.expected, identity, holder.tag, value_type.words)

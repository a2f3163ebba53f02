# SPDX-License-Identifier: GPL-2.0-or-later
"""Lists the settings that apply to a resource: its own, and those of its template, its parents and the defaults."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from lxml.etree import _Element as Element
from msgspec import Struct

from ha.cib.model.document import attributes_of
from ha.client.constraints import rule_text
from ha.config.form.preserved import RESOURCE_TAGS

_SETS = ("instance_attributes", "meta_attributes")


class Setting(Struct, frozen=True):
    """A parameter or a meta attribute. A name is listed once for each place that sets it, the resource's own first."""

    name: str
    value: str
    source: str = ""
    """Where it is inherited from, such as "group web" or "the defaults". Empty for the resource's own."""
    condition: str = ""
    """The rule under which it applies."""


class ConfiguredOperation(Struct, frozen=True):
    name: str
    settings: tuple[Setting, ...]
    source: str = ""


class ResourceSettings(Struct, frozen=True):
    parameters: tuple[Setting, ...]
    meta: tuple[Setting, ...]
    operations: tuple[ConfiguredOperation, ...]
    operation_defaults: tuple[Setting, ...]


def resource_settings(cib: Element, resource_id: str) -> ResourceSettings | None:
    """Return the settings in a <cib>. Return None if it does not define the resource, as for a bundle's container."""
    defined = {each.get("id"): each for each in cib.iterfind("configuration/resources//*") if each.tag in RESOURCE_TAGS}
    own = defined.get(resource_id)
    if own is None:
        return None
    inherited = (defined.get(own.get("template")), *own.iterancestors(*RESOURCE_TAGS))
    holders = [(own, ""), *((each, f"{each.tag!s} {each.get('id')}") for each in inherited if each is not None)]
    holders += [(each, "the defaults") for each in cib.iterfind("configuration/rsc_defaults")]
    return ResourceSettings(
        parameters=(*_of_container(own), *_pairs(holders, "instance_attributes")),
        meta=tuple(_pairs(holders, "meta_attributes")),
        operations=tuple(
            _operation(op, source)
            for holder, source in holders
            for listed in _children(holder, "operations")
            for op in _children(listed, "op")
        ),
        operation_defaults=tuple(_pairs(((each, "") for each in cib.iterfind("configuration/op_defaults")), *_SETS)),
    )


def _pairs(holders: Iterable[tuple[Element, str]], *tags: str) -> Iterator[Setting]:
    for holder, source in holders:
        for block in _children(holder, *tags):
            condition = "; ".join(rule_text(rule, with_score=False) for rule in _children(block, "rule"))
            for pair in block.iterchildren("nvpair"):
                target = _resolved(pair)
                yield Setting(pair.get("name") or target.get("name", ""), target.get("value", ""), source, condition)


def _operation(op: Element, source: str) -> ConfiguredOperation:
    own = (Setting(name, value) for name, value in attributes_of(op).items() if name not in ("id", "name"))
    return ConfiguredOperation(op.get("name", ""), (*own, *_pairs([(op, "")], *_SETS)), source)


def _of_container(resource: Element) -> Iterator[Setting]:
    """Yield the container, network and storage settings of a bundle."""
    for part in resource.iterchildren("docker", "podman", "rkt", "network", "storage"):
        for each in part.iter("*"):
            yield from (
                Setting(f"{each.tag!s} {key}", text) for key, text in attributes_of(each).items() if key != "id"
            )


def _children(parent: Element, *tags: str) -> Iterator[Element]:
    return map(_resolved, parent.iterchildren(*tags))


def _resolved(element: Element) -> Element:
    """Return the element that an id-ref names, or else the element itself."""
    wanted = element.get("id-ref")
    candidates = element.getroottree().iterfind(f"configuration//{element.tag!s}") if wanted else ()
    return next((each for each in candidates if each.get("id") == wanted), element)

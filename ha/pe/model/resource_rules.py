# SPDX-License-Identifier: GPL-2.0-or-later
"""How a resource inherits from its template, its ancestors and rsc_defaults, and whether it is managed.

These functions take XML and no cluster, so that a scheduler run and `blocking` share them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from copy import deepcopy

from ha.cib.language.element import Element, attribute_values, children
from ha.cib.language.rules import Resolve
from ha.cib.language.values import is_true

INSTANCE_NUMBER = "clone"
"""The XML attribute that a clone sets on each copy of its child to give it an instance number."""

MANAGEMENT_ATTRIBUTES = ("is-managed", "maintenance")
"""The meta-attributes that `is_managed` reads. Each of them alone can make a resource unmanaged."""

MetaReader = Callable[[Element | None, dict[str, str]], None]
"""Adds the <meta_attributes> of an element to a dictionary, and decides which of their rules pass."""


def merge_template(element: Element, template: Element) -> Element:
    """Return a new element that defines the primitive `element` with all that it takes from `template`."""
    merged = deepcopy(template)
    merged.tag = element.tag
    merged.set("id", element.get("id") or "")
    number = element.get(INSTANCE_NUMBER)
    if number is not None:
        merged.set(INSTANCE_NUMBER, number)
    from_template = merged.find("operations")
    own: Element | None = None
    for child in element:
        added = deepcopy(child)
        merged.append(added)
        if own is None and added.tag == "operations":
            own = added
    if from_template is not None and own is not None:
        known = {_operation_identity(operation) for operation in own}
        for operation in from_template:
            if _operation_identity(operation) not in known:
                own.append(deepcopy(operation))
        merged.remove(from_template)
    return merged


def _operation_identity(operation: Element) -> tuple[str | None, str]:
    role = operation.get("role")
    if role is None or role.lower() in ("started", "unpromoted", "slave"):
        role = "Unknown"
    return operation.get("name"), role


def operations_of(xml: Element, resolve: Resolve) -> list[Element]:
    """Return the <op> elements of a resource whose template is merged already."""
    operations = xml.find("operations")
    resolved = None if operations is None else resolve(operations)
    return [] if resolved is None else children(resolved, "op")


def inherit_meta(
    meta: dict[str, str],
    xml: Element,
    ancestors: Iterable[Element],
    defaults: Element | None,
    parent_meta: Mapping[str, str],
    read: MetaReader,
) -> None:
    """Add a resource's meta-attributes to `meta`, in order of precedence. `ancestors` starts with the parent."""
    _fill(meta, attribute_values(xml))
    read(xml, meta)
    inherited: dict[str, str] = {}
    for ancestor in ancestors:
        read(ancestor, inherited)
    _fill(meta, inherited)
    read(defaults, meta)
    _fill(meta, parent_meta)


def _fill(meta: dict[str, str], more: Mapping[str, str]) -> None:
    for name, value in more.items():
        if value.lower() != "#default" and name not in meta:
            meta[name] = value


def is_in_maintenance(meta: Mapping[str, str]) -> bool:
    return is_true(meta.get("maintenance"))


def is_managed(meta: Mapping[str, str]) -> bool:
    """Return True if these meta-attributes let the cluster manage the resource. An invalid is-managed is false."""
    value = meta.get("is-managed", "default")
    return (value.lower() == "default" or is_true(value)) and not is_in_maintenance(meta)

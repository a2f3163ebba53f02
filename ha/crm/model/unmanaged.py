# SPDX-License-Identifier: GPL-2.0-or-later
"""The resources that a partitioned node may leave running, because they are unmanaged or a failure blocks them.

No takeover grace covers such a resource. It also keeps every resource running that is connected to it by a group, an
ordering or a colocation, because one stop may wait for the other.

The scheduler's model cannot answer this, because it evaluates rules for one node and one moment, and the partitioned
node may evaluate them differently. Here a setting counts if any rule could make it apply.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from lxml import etree

from ha.cib.language.values import is_true
from ha.cib.model.resource_tree import homes, meta_values, outermost, templates

LINKS = ("rsc_order", "rsc_colocation")
STOP = "operations/op[@name='stop']"
ENDS = ("first", "then", "rsc", "with-rsc")


def left_running(configuration: etree._Element, tied: Mapping[str, frozenset[str]]) -> frozenset[str]:
    """Return the ids of the primitives that may be unmanaged, together with those connected to them."""
    known, defaults = templates(configuration), configuration.find("rsc_defaults")
    found = [part.get("id", "") for part in _primitives(configuration) if _is_unmanaged(part, known, defaults)]
    return frozenset[str]().union(*{tied[name] for name in found})


def blocking_operations(configuration: etree._Element) -> frozenset[tuple[str, str]]:
    """Return the primitive id and name of each operation with on-fail=block. The name "" stands for all operations."""
    known = templates(configuration)
    by_default = [""] if any(map(_blocks, configuration.iterfind("op_defaults"))) else []
    return frozenset(
        (part.get("id", ""), task)
        for part in _primitives(configuration)
        for source in (part, known.get(part.get("template", "")))
        if source is not None
        for task in by_default or [task for op in source.iter("op") if _blocks(op) for task in _tasks(op)]
    )


def stops_that_may_fail(configuration: etree._Element) -> frozenset[str]:
    """Return the primitives whose stop has on-fail=ignore. Without fencing, any other failed stop blocks."""
    known, found = templates(configuration), set()
    for part in _primitives(configuration):
        stop = part.find(STOP)
        if stop is None and (template := known.get(part.get("template", ""))) is not None:
            stop = template.find(STOP)
        if stop is not None and stop.get("on-fail") == "ignore" and is_true(stop.get("enabled", "true")):
            found.add(part.get("id", ""))
    return frozenset(found)


def _tasks(operation: etree._Element) -> list[str]:
    """Return the operations to which the on-fail of this <op> applies.

    A demote inherits it from the monitor of the promoted role, and "migrate" stands for both halves of a migration.
    """
    name = operation.get("name", "")
    if name == "monitor" and operation.get("role", "").lower() in ("promoted", "master"):
        return [name, "demote"]
    return ["migrate_to", "migrate_from"] if name == "migrate" else [name]


def _primitives(configuration: etree._Element) -> Iterator[etree._Element]:
    return (part for top in outermost(configuration) for part in top.iter("primitive"))


def ties(configuration: etree._Element) -> dict[str, frozenset[str]]:
    """Return for each primitive its connected component: itself, and all primitives linked to it by groups or
    constraints.
    """
    tops, home = {top.get("id", ""): top for top in outermost(configuration)}, homes(configuration)
    together = {name: [name] for name in tops}
    for ends in _links(configuration):
        named = [name for end in ends for name in home.get(end, ())]
        largest = max((together[name] for name in named), key=len, default=[])
        for name in named:
            if (smaller := together[name]) is not largest:
                largest += smaller
                together.update(dict.fromkeys(smaller, largest))
    tied: dict[str, frozenset[str]] = {}
    for names in (names for name, names in together.items() if name == names[0]):
        parts = frozenset(part.get("id", "") for name in names for part in tops[name].iter("primitive"))
        tied.update(dict.fromkeys(sorted(parts), parts))
    return tied


def _blocks(holder: etree._Element) -> bool:
    words = [pair.get("value", "") for pair in holder.iter("nvpair") if pair.get("name") == "on-fail"]
    return "block" in map(str.lower, (holder.get("on-fail", ""), *words))


def _is_unmanaged(primitive: etree._Element, known: dict[str, etree._Element], defaults: etree._Element | None) -> bool:
    """Return True if the primitive may be unmanaged or in maintenance. An invalid is-managed counts as false."""
    managed = _nearest(meta_values(primitive, "is-managed", known, defaults))
    in_maintenance = _nearest(meta_values(primitive, "maintenance", known, defaults))
    return not all(is_true(word) or word.lower() == "default" for word in managed) or any(map(is_true, in_maintenance))


def _nearest(levels: Iterator[list[str]]) -> list[str]:
    """Return the values from the first level of inheritance that sets any."""
    known = ([word for word in words if word.lower() != "#default"] for words in levels)
    return next(filter(None, known), [])


def _links(configuration: etree._Element) -> Iterator[set[str]]:
    for kind in LINKS:
        for constraint in configuration.iterfind(f"constraints/{kind}"):
            ends = {constraint.get(end, "") for end in ENDS}
            yield ends | {reference.get("id", "") for reference in constraint.iter("resource_ref")}

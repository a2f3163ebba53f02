# SPDX-License-Identifier: GPL-2.0-or-later
"""What a node that is cut off would leave running, because it is not to be managed, or has failed and blocks.

Promise P1: no takeover grace covers that. Beside the unmanaged resources it is all that hangs together with one by a
group, an order or a colocation: the stop of one may wait for that of the other. Read generously, as the chain of stops.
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
    """Ids of primitives."""
    known, defaults = templates(configuration), configuration.find("rsc_defaults")
    found = [part.get("id", "") for part in _primitives(configuration) if _is_unmanaged(part, known, defaults)]
    return frozenset[str]().union(*{tied[name] for name in found})


def blocking_operations(configuration: etree._Element) -> frozenset[tuple[str, str]]:
    """Those with on-fail=block, by their primitive and their name; "" for any."""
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
    """Ids of primitives whose stop has on-fail=ignore. Without fencing any other one that fails blocks."""
    known, found = templates(configuration), set()
    for part in _primitives(configuration):
        stop = part.find(STOP)
        if stop is None and (template := known.get(part.get("template", ""))) is not None:
            stop = template.find(STOP)
        if stop is not None and stop.get("on-fail") == "ignore" and is_true(stop.get("enabled", "true")):
            found.add(part.get("id", ""))
    return frozenset(found)


def _tasks(operation: etree._Element) -> list[str]:
    """Whose reaction it sets: a demotion takes that of the promoted role's monitor, and "migrate" is both ends."""
    name = operation.get("name", "")
    if name == "monitor" and operation.get("role", "").lower() in ("promoted", "master"):
        return [name, "demote"]
    return ["migrate_to", "migrate_from"] if name == "migrate" else [name]


def _primitives(configuration: etree._Element) -> Iterator[etree._Element]:
    return (part for top in outermost(configuration) for part in top.iter("primitive"))


def ties(configuration: etree._Element) -> dict[str, frozenset[str]]:
    """For each primitive: itself, and all primitives that hang together with it."""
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
    """For the scheduler whatever is not true is false."""
    managed = _nearest(meta_values(primitive, "is-managed", known, defaults))
    in_maintenance = _nearest(meta_values(primitive, "maintenance", known, defaults))
    return not all(is_true(word) or word.lower() == "default" for word in managed) or any(map(is_true, in_maintenance))


def _nearest(told: Iterator[list[str]]) -> list[str]:
    """The words of the first who tells any."""
    known = ([word for word in words if word.lower() != "#default"] for words in told)
    return next(filter(None, known), [])


def _links(configuration: etree._Element) -> Iterator[set[str]]:
    for kind in LINKS:
        for constraint in configuration.iterfind(f"constraints/{kind}"):
            ends = {constraint.get(end, "") for end in ENDS}
            yield ends | {reference.get("id", "") for reference in constraint.iter("resource_ref")}

# SPDX-License-Identifier: GPL-2.0-or-later
"""How long a partitioned node may need to stop all its resources: the longest chain of ordered stops, by their
timeouts.

Without fencing, an unreachable node's resources are recovered only after this time. Too long an estimate delays the
failover, but too short a one causes split brain, so it errs on the long side. Every ordering constraint counts except
those of kind Serialize, a group stops its members one by one, promotable clones demote first, and notifications are
awaited.
"""

from __future__ import annotations

from itertools import pairwise

from lxml import etree
from msgspec import Struct

from ha.cib.language.parse import parse
from ha.cib.language.values import boolean, integer, interval_ms
from ha.cib.model.resource_tree import CONTAINERS, inline_references, outermost, outermost_ids, templates

DEFAULT_STOP_TIMEOUT_MS = 20_000  # Pacemaker's default-action-timeout


class StopOrder(Struct, frozen=True, kw_only=True):
    """The order and timeouts with which a node stops all its resources on its own."""

    waits_for: dict[str, list[str]] = {}
    """An acyclic graph of what must stop before each primitive. Groups and constraints appear as intermediate vertices.
    """
    timeouts_ms: dict[str, dict[str, int]] = {}
    """The timeouts of each primitive's stop and demote."""


def longest_stop_chain_ms(configuration: etree._Element, cut_off: int = 1) -> int:
    """Return the duration of the longest chain of ordered stops, or 0 without resources.

    The configuration's id-refs must have been resolved. `cut_off` is how many nodes may be partitioned together.
    """
    timeouts = _Timeouts(configuration)
    weights = {
        top.get("id", ""): _weight_ms(top, timeouts) * _sequential_instances(top, cut_off)
        for top in outermost(configuration)
    }
    return max(_longest_paths(weights, _orders(configuration, outermost_ids(configuration))).values(), default=0)


def largest_minority(configuration: etree._Element) -> int:
    """Return how many nodes may be partitioned together from those with quorum."""
    return max(1, len(configuration.findall("nodes/node")) // 2)


def stop_order(cib: bytes) -> StopOrder:
    """Return the stop order and timeouts of a published CIB, for an LRM that must stop all resources without a DC."""
    configuration = parse(cib, is_own=True).find("configuration")
    assert configuration is not None, "the schema asks for it"
    inline_references(configuration)
    timeouts = _Timeouts(configuration)
    edges = _orders(configuration, outermost_ids(configuration))
    timeouts_ms: dict[str, dict[str, int]] = {}
    for top in outermost(configuration):
        parts = {part.get("id", ""): part for part in top.iter("primitive")}
        for name, part in parts.items():
            timeouts_ms[name] = {task: timeouts.of_ms(part, task) for task in ("stop", "demote")}
        chain = list(dict.fromkeys([top.get("id", ""), *parts]))
        edges[chain[-1]] = edges.get(chain[0], [])
        edges.update((waits, [stops]) for waits, stops in pairwise(chain))
    tops = {top.get("id", ""): 0 for top in outermost(configuration)}
    place = {name: number for number, name in enumerate(_longest_paths(tops, edges))}
    waits_for = {name: [other for other in edges.get(name, ()) if place[other] < place[name]] for name in place}
    return StopOrder(waits_for=waits_for, timeouts_ms=timeouts_ms)


def longest_probe_ms(configuration: etree._Element) -> int:
    """Return the longest monitor timeout, which bounds the probes that a node may have to run before it can stop
    resources.
    """
    timeouts = _Timeouts(configuration)
    return max((timeouts.of_ms(each, "monitor") for each in configuration.iter("primitive")), default=0)


class _Timeouts:
    """Looks up the timeouts of operations, taking templates and defaults into account."""

    def __init__(self, configuration: etree._Element) -> None:
        defaults = configuration.find("op_defaults")
        self.default_ms = _longest_ms(defaults, "timeout", DEFAULT_STOP_TIMEOUT_MS)
        self._default_delay_ms = _longest_ms(defaults, "start-delay", 0)
        self._templates = templates(configuration)
        self._operations: dict[tuple[etree._Element | None, str], list[etree._Element]] = {}
        """By primitive or template, and task."""
        for holder in configuration.iter("operations"):
            for op in holder.iterchildren("op"):
                self._operations.setdefault((holder.getparent(), op.get("name", "")), []).append(op)

    def of_ms(self, primitive: etree._Element, task: str) -> int:
        return self._setting_ms(primitive, task, "timeout", self.default_ms)

    def with_delay_ms(self, primitive: etree._Element, task: str) -> int:
        """Return the timeout plus the start-delay, which may have begun just before the node was partitioned."""
        return self.of_ms(primitive, task) + self._setting_ms(primitive, task, "start-delay", self._default_delay_ms)

    def _setting_ms(self, primitive: etree._Element, task: str, name: str, default_ms: int) -> int:
        """Return the longest value that a time setting can have for a task, which may have one operation for
        each role.
        """
        for source in (primitive, self._templates.get(primitive.get("template", ""))):
            if operations := self._operations.get((source, task)):
                return max(interval_ms(op.get(name)) or _longest_ms(op, name, default_ms) for op in operations)
        return default_ms


def _longest_ms(holder: etree._Element | None, name: str, otherwise_ms: int) -> int:
    """Return the longest value that `holder`'s attribute sets can give, including the default if all of them have
    rules.
    """
    pairs = holder.findall(f"*/nvpair[@name='{name}']") if holder is not None else []
    found = [interval_ms(pair.get("value")) or otherwise_ms for pair in pairs]
    if all(pair.xpath("../rule") for pair in pairs):
        found.append(otherwise_ms)
    return max(found)


def _weight_ms(resource: etree._Element, timeouts: _Timeouts) -> int:
    """Return the longest time that stopping a resource can take, including its members, demotion and notifications."""
    if resource.tag == "primitive":
        return timeouts.with_delay_ms(resource, "stop")
    if resource.tag == "bundle":  # its container and, inside, its primitive
        return timeouts.default_ms + sum(_weight_ms(p, timeouts) for p in resource.iterfind("primitive"))
    total = sum(_weight_ms(p, timeouts) for p in resource if p.tag in ("primitive", *CONTAINERS))
    demotes = resource.tag == "master" or _may_be_on(resource, "promotable")
    tasks = ["demote"] if demotes else []
    if _may_be_on(resource, "notify"):
        tasks += ["notify"] * (4 if demotes else 2)  # before and after each step
    total += sum(timeouts.with_delay_ms(p, task) for p in resource.iter("primitive") for task in tasks)
    return total


def _sequential_instances(resource: etree._Element, cut_off: int) -> int:
    """Return how many instances of a resource may have to stop one after another. It is 1 except for ordered clones."""
    if resource.tag not in ("clone", "master") or not _may_be_on(resource, "ordered"):
        return 1
    return cut_off * max([1, *(integer(value) or 1 for value in _meta_values(resource, "clone-node-max"))])


def _may_be_on(clone: etree._Element, name: str) -> bool:
    return clone.tag != "group" and any(map(boolean, _meta_values(clone, name)))


def _meta_values(clone: etree._Element, name: str) -> list[str]:
    """Return the values of a meta-attribute in a clone and its members, or else those in the resource defaults."""
    path = f"meta_attributes/nvpair[@name='{name}']"
    pairs = clone.findall(f".//{path}") or clone.findall(f"../../rsc_defaults/{path}")
    return [pair.get("value", "") for pair in pairs]


def _orders(configuration: etree._Element, outermost_ids: dict[str, list[str]]) -> dict[str, list[str]]:
    """Return, for each outermost resource, what must stop before it according to the ordering constraints.

    The constraint itself is an intermediate vertex that takes no time. Otherwise two tags of 1,000 resources each would
    need a million edges.
    """
    edges: dict[str, list[str]] = {}
    for order in configuration.iterfind("constraints/rsc_order"):
        if order.get("kind") == "Serialize":
            continue
        name = order.get("id", "")
        pairs = [(first, name) for first in outermost_ids.get(order.get("first", ""), ())]
        pairs += [(name, then) for then in outermost_ids.get(order.get("then", ""), ())]
        pairs += pairwise(top for ref in order.iter("resource_ref") for top in outermost_ids.get(ref.get("id", ""), ()))
        actions = {order.get("first-action"), *(each.get("action") for each in order.iterfind("resource_set"))}
        is_of_stops = not actions.isdisjoint(("stop", "demote"))  # else stops run in reverse order
        for first, then in pairs:
            waits, stops = (then, first) if is_of_stops else (first, then)
            edges.setdefault(waits, []).append(stops)
    return edges


def _longest_paths(weights: dict[str, int], edges: dict[str, list[str]]) -> dict[str, int]:
    """Return the weight of the longest path from each vertex, with every vertex listed after those it waits for.

    The search is depth-first, without recursion. An edge that closes a cycle is ignored.
    """
    longest: dict[str, int] = {}
    for start in weights:
        stack = {} if start in longest else {start: iter(edges.get(start, []))}
        while stack:
            name, targets = stack.popitem()
            waiting = next((t for t in targets if t != name and t not in longest and t not in stack), None)
            if waiting is None:
                longest[name] = weights.get(name, 0) + max((longest.get(t, 0) for t in edges.get(name, [])), default=0)
            else:
                stack[name] = targets
                stack[waiting] = iter(edges.get(waiting, []))
    return longest

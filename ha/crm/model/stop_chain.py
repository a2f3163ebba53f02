# SPDX-License-Identifier: GPL-2.0-or-later
"""How long a node that is cut off may need to stop everything: the longest ordered chain of stops, by timeouts.

Promise P1: without fencing, a lost node's resources are taken over only after it had this time. The chain is read
generously: every order constraint counts whatever its kind but Serialize, a group stops one member after another,
promotable clones demote first, notifications are waited for. Too long a grace delays a takeover,
too short a one runs a resource twice.
"""

from __future__ import annotations

from itertools import pairwise

from lxml import etree

from ha.crm.model.resource_tree import CONTAINERS, homes, outermost, templates
from ha.pe.model.values import boolean, milliseconds

DEFAULT_STOP_TIMEOUT_MS = 20_000  # Pacemaker's default-action-timeout


def longest_stop_chain_ms(configuration: etree._Element) -> int:
    """Milliseconds; 0 when nothing is configured."""
    default_ms = _default_timeout_ms(configuration)
    known = templates(configuration)
    weights = {top.get("id", ""): _weight_ms(top, known, default_ms) for top in outermost(configuration)}
    return _longest_path(weights, _orders(configuration, homes(configuration)))


def _default_timeout_ms(configuration: etree._Element) -> int:
    """The longest that may hold: a set with a rule may be for other operations or resources."""
    pairs = configuration.findall("op_defaults/meta_attributes/nvpair[@name='timeout']")
    found = [milliseconds(pair.get("value")) or DEFAULT_STOP_TIMEOUT_MS for pair in pairs]
    if all(pair.xpath("../rule") for pair in pairs):
        found.append(DEFAULT_STOP_TIMEOUT_MS)
    return max(found)


def _weight_ms(resource: etree._Element, known: dict[str, etree._Element], default_ms: int) -> int:
    if resource.tag == "primitive":
        return _timeout_ms(resource, "stop", known, default_ms)
    if resource.tag == "bundle":  # its container and, inside, its primitive
        return default_ms + sum(_weight_ms(p, known, default_ms) for p in resource.iterfind("primitive"))
    total = sum(_weight_ms(p, known, default_ms) for p in resource if p.tag in ("primitive", *CONTAINERS))
    demotes = resource.tag == "master" or _is_promotable(resource)
    tasks = ["demote"] if demotes else []
    if resource.tag != "group" and _notifies(resource):
        tasks += ["notify"] * (4 if demotes else 2)  # before and after each step
    return total + sum(_timeout_ms(p, task, known, default_ms) for p in resource.iter("primitive") for task in tasks)


def _notifies(clone: etree._Element) -> bool:
    path = "meta_attributes/nvpair[@name='notify']"
    pairs = clone.findall(f".//{path}") or clone.findall(f"../../rsc_defaults/{path}")
    return any(boolean(pair.get("value")) for pair in pairs)


def _is_promotable(clone: etree._Element) -> bool:
    pairs = clone.iterfind("meta_attributes/nvpair")
    return any(p.get("name") == "promotable" and boolean(p.get("value")) for p in pairs)


def _timeout_ms(primitive: etree._Element, task: str, known: dict[str, etree._Element], default_ms: int) -> int:
    for source in (primitive, known.get(primitive.get("template", ""))):
        if source is None:
            continue
        for op in source.iterfind("operations/op"):
            if op.get("name") == task:
                value = op.get("timeout") or next(
                    (p.get("value") for p in op.iterfind("meta_attributes/nvpair") if p.get("name") == "timeout"), None
                )
                parsed = milliseconds(value)
                if parsed is not None:
                    return parsed
    return default_ms


def _orders(configuration: etree._Element, home: dict[str, str]) -> dict[str, list[str]]:
    """first -> thens, between top-level resources, in document order."""
    edges: dict[str, list[str]] = {}

    def add(first: str | None, then: str | None) -> None:
        one, other = home.get(first or ""), home.get(then or "")
        if one is not None and other is not None and one != other and other not in edges.setdefault(one, []):
            edges[one].append(other)

    for order in configuration.iterfind("constraints/rsc_order"):
        if order.get("kind") == "Serialize":
            continue
        add(order.get("first"), order.get("then"))
        line = [ref.get("id") for each in order.iterfind("resource_set") for ref in each.iterfind("resource_ref")]
        for first, then in pairwise(line):
            add(first, then)
    return edges


def _longest_path(weights: dict[str, int], edges: dict[str, list[str]]) -> int:
    """By repeated depth-first descent without recursion. An edge that closes a circle is ignored."""
    longest: dict[str, int] = {}
    for start in weights:
        stack = [start]
        open_names: set[str] = set()
        while stack:
            name = stack[-1]
            if name in longest:
                stack.pop()
                continue
            open_names.add(name)
            waiting = [t for t in edges.get(name, []) if t not in longest and t not in open_names]
            if waiting:
                stack.append(waiting[0])
                continue
            longest[name] = weights[name] + max((longest.get(t, 0) for t in edges.get(name, [])), default=0)
            open_names.discard(name)
            stack.pop()
    return max(longest.values(), default=0)

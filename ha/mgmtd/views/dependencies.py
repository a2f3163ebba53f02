# SPDX-License-Identifier: GPL-2.0-or-later
"""What a resource depends on, and what depends on it, by constraints and by the order of groups."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator
from typing import Literal

from lxml.etree import _Element as Element
from msgspec import Struct, field

from ha.cib.language.values import is_true
from ha.client.source.names import unknown_name
from ha.lib.reachability import reachable

_KINDS = {"primitive": "primitive", "group": "group", "clone": "clone", "master": "clone", "bundle": "bundle"}


class Member(Struct, frozen=True):
    """A resource in the graph."""

    id: str
    kind: str
    """primitive, group, clone or bundle."""
    parent: str | None
    description: str
    agent: str


class Edge(Struct, frozen=True):
    """`dependent` is placed with, or starts after, `to`."""

    dependent: str = field(name="from")
    to: str
    kind: Literal["colocation", "order", "group"]
    constraint: str
    """The id of the constraint or group."""
    score: str
    """A colocation's score, or an order's kind."""


class Dependencies(Struct, frozen=True):
    """A part of the graph of all resources."""

    resources: tuple[Member, ...]
    edges: tuple[Edge, ...]


def dependencies(cib: Element, resource: str) -> Dependencies:
    """Return all that a resource depends on and all that depends on it, also indirectly.

    A group or clone is always included with all its members. Raises ClientError (105) for an unknown id.
    """
    sections = cib.iterfind("configuration/resources")
    elements = {each.get("id", ""): each for section in sections for each in section.iter(*_KINDS)}
    if resource not in elements:
        raise unknown_name("resource", resource, elements)
    members = {name: _member(element, cib) for name, element in elements.items()}
    outermost: dict[str, str] = {}
    for member in members.values():  # parents come first
        outermost[member.id] = outermost[member.parent] if member.parent else member.id
    edges = [edge for edge in _edges(cib, elements) if edge.dependent in members and edge.to in members]
    pairs = [(outermost[edge.dependent], outermost[edge.to]) for edge in edges]
    start = outermost[resource]
    shown = _reachable(start, pairs) | _reachable(start, ((to, dependent) for dependent, to in pairs))
    return Dependencies(
        tuple(member for member in members.values() if outermost[member.id] in shown),
        tuple(edge for edge, pair in zip(edges, pairs, strict=True) if shown.issuperset(pair)),
    )


def _member(element: Element, cib: Element) -> Member:
    parent = next(element.iterancestors(*_KINDS), None)
    definition = element
    if template := element.get("template"):
        templates = cib.iterfind("configuration/resources/template")
        definition = next((each for each in templates if each.get("id") == template), element)
    agent = ":".join(value for name in ("class", "provider", "type") if (value := definition.get(name)))
    parent_id = None if parent is None else parent.get("id")
    return Member(element.get("id", ""), _KINDS[str(element.tag)], parent_id, element.get("description", ""), agent)


def _reachable(start: str, pairs: Iterable[tuple[str, str]]) -> set[str]:
    following: dict[str, set[str]] = {}
    for source, target in pairs:
        following.setdefault(source, set()).add(target)
    return set(reachable([start], following))


def _edges(cib: Element, elements: dict[str, Element]) -> Iterator[Edge]:
    aliases = {
        tag.get("id", ""): [each.get("id", "") for each in tag.iterfind("obj_ref")]
        for tag in cib.iterfind("configuration/tags/tag")
    }
    for name, element in elements.items():
        if template := element.get("template"):
            aliases.setdefault(template, []).append(name)
        if element.tag == "group":
            for first, then in itertools.pairwise(each.get("id", "") for each in element.iterfind("primitive")):
                yield Edge(then, first, "group", name, "INFINITY")
    for section in cib.iterfind("configuration/constraints"):
        for constraint in section.iterchildren("rsc_colocation", "rsc_order"):
            name, is_order = constraint.get("id", ""), constraint.tag == "rsc_order"
            score = constraint.get("kind") or constraint.get("score") or ("Mandatory" if is_order else "0")
            for dependent, to in _pairs(constraint, is_order):
                for pair in itertools.product(aliases.get(dependent, [dependent]), aliases.get(to, [to])):
                    yield Edge(pair[0], pair[1], "order" if is_order else "colocation", name, score)


def _pairs(constraint: Element, is_order: bool) -> Iterator[tuple[str, str]]:
    """Yield each dependent with what it depends on.

    Within a sequential set, a member depends on the one before. Between sets, the later one is ordered after the
    earlier one, but the earlier one is colocated with the later one.
    """
    ends: list[tuple[list[str], list[str]]] = []
    for each in constraint.iterfind("resource_set"):
        names = [reference.get("id", "") for reference in each.iterfind("resource_ref")]
        is_sequential = is_true(each.get("sequential", "true"))
        ends.append((names[:1], names[-1:]) if is_sequential else (names, names))
        if is_sequential:
            yield from ((later, earlier) for earlier, later in itertools.pairwise(names))
    for (earlier_first, earlier_last), (later_first, later_last) in itertools.pairwise(ends):
        yield from itertools.product(*((later_first, earlier_last) if is_order else (earlier_first, later_last)))
    if not ends:
        dependent, to = ("then", "first") if is_order else ("rsc", "with-rsc")
        yield constraint.get(dependent, ""), constraint.get(to, "")

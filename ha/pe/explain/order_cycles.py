# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds order constraints that contradict each other, such as "a then b" and "b then a".

Problem. The scheduler notices a cycle only when all of its actions are due, and then leaves them out. Until then the
cluster looks healthy, although the resources can no longer be started, stopped or moved.

Rule. Each task of a resource has a beginning and an end. The orderings that the scheduler reads from the constraints
connect them, and so do the rules of groups, clones and roles. An optional ordering of two resources does not count,
because the scheduler drops it if it closes a cycle. Neither does "stop before start", because a resource need not do
both in one transition.
"""

from __future__ import annotations

import copy
from collections.abc import Hashable, Iterator
from graphlib import CycleError, TopologicalSorter
from itertools import pairwise
from typing import NamedTuple

from lxml import etree
from msgspec import Struct

from ha.cib.language.element import Element
from ha.pe.core.constraints.ordering import unpack_ordering
from ha.pe.core.kinds.group import Group
from ha.pe.core.reading import read
from ha.pe.model.action import ORDERED
from ha.pe.model.cluster import Action, Cluster, Resource

MAX_CYCLES = 20
_TASKS = ("start", "promote", "demote", "stop")
_IMPLIED = ""
"""Stands for the constraint's id on an edge that no constraint makes."""


class OrderCycle(Struct, frozen=True):
    """Order constraints that cannot all be satisfied."""

    resources: tuple[str, ...]
    """The ids of the resources in the cycle, sorted."""
    constraints: tuple[str, ...]
    """The ids of its constraints, in the order of the configuration. Deleting any of them opens the cycle."""

    @property
    def text(self) -> str:
        """The finding, as a sentence for the operator."""
        names, constraints = ", ".join(self.resources), ", ".join(self.constraints)
        if len(self.constraints) == 1:
            subject = f"the order constraint {constraints} forms a cycle"
        else:
            subject = f"the order constraints {constraints} form a cycle"
        return f"{subject}: the actions of {names} wait for each other, so a start, stop or move may never happen"

    @property
    def remedy(self) -> str:
        """What the operator can do, with the command."""
        which = "it" if len(self.constraints) == 1 else "one of them"
        return f"correct or delete {which}: ha constraint delete {self.constraints[-1]}"


class _Moment(NamedTuple):
    resource: Resource
    task: str
    is_end: bool


_Edge = tuple[Hashable, Hashable]


def order_cycles(configuration: Element) -> list[OrderCycle]:
    """Return up to MAX_CYCLES cycles among the order constraints of a `<configuration>`. May raise CibError.

    A constraint with a lifetime is left out, since it may never apply together with the others.
    """
    orders = [each for each in configuration.findall("constraints/rsc_order") if each.find("lifetime") is None]
    if not orders:
        return []
    cluster = _without_nodes(configuration)
    edges = {order.get("id", ""): list(_edges_of(cluster, order)) for order in orders}
    moments = (each for own in edges.values() for edge in own for each in edge if isinstance(each, _Moment))
    tops = dict.fromkeys(moment.resource.outermost for moment in moments)
    edges[_IMPLIED] = [edge for top in tops for edge in _implied_edges(top)]
    cycles: list[OrderCycle] = []
    while len(cycles) < MAX_CYCLES and (cycle := _first_cycle(edges)) is not None:
        cycles.append(cycle)
        del edges[cycle.constraints[-1]]
    return cycles


def _without_nodes(configuration: Element) -> Cluster:
    """Read the resources alone. Without nodes a clone has one instance, which stands for all."""
    cib = etree.Element("cib")
    cib.append(part := copy.deepcopy(configuration))
    for nodes in part.findall("nodes"):
        del nodes[:]
    return read(cib, 0)


def _edges_of(cluster: Cluster, order: Element) -> Iterator[_Edge]:
    cluster.orderings.clear()
    unpack_ordering(cluster, order)
    for each in cluster.orderings:
        outer, inner = each.first_resource, each.then_resource
        is_of_own_member = outer is not None and inner is not None and inner.is_within(outer)
        first = _vertex(each.first_resource, each.first_key, each.first_action, is_end=not is_of_own_member)
        then = _vertex(each.then_resource, each.then_key, each.then_action, is_end=False)
        may_be_dropped = each.flags == ORDERED and outer is not inner
        if not may_be_dropped and first is not None and then is not None:
            yield first, then


def _vertex(resource: Resource | None, key: str | None, action: Action | None, *, is_end: bool) -> Hashable | None:
    """Return one end of an ordering, or None for the orderings of live migrations, which only repeat the others."""
    if resource is None:
        return action  # the pseudo-action of require-all=false or clone-min
    task = next((task for task in _TASKS if key == resource.key(task)), None)
    return None if task is None else _Moment(resource, task, is_end)


def _implied_edges(resource: Resource) -> Iterator[_Edge]:
    if resource.top.promotable:
        yield _Moment(resource, "start", True), _Moment(resource, "promote", False)
        yield _Moment(resource, "demote", True), _Moment(resource, "stop", False)
    for task in _TASKS:
        begin, end = _Moment(resource, task, False), _Moment(resource, task, True)
        yield begin, end
        for child in resource.children:
            yield begin, _Moment(child, task, False)
            yield _Moment(child, task, True), end
        if isinstance(resource, Group) and resource.ordered:
            members = resource.children if task in ("start", "promote") else resource.children[::-1]
            yield from ((_Moment(first, task, True), _Moment(then, task, False)) for first, then in pairwise(members))
    for child in resource.children:
        yield from _implied_edges(child)


def _first_cycle(edges: dict[str, list[_Edge]]) -> OrderCycle | None:
    makers = {edge: name for name, own in edges.items() for edge in own}
    sorter: TopologicalSorter[Hashable] = TopologicalSorter()
    for first, then in makers:
        sorter.add(then, first)
    try:
        sorter.prepare()
    except CycleError as error:
        path = error.args[1]
        used = {makers[edge] for edge in pairwise(path)} - {_IMPLIED}
        assert used, "the implied orderings alone form no cycle"
        resources = {each.resource.xml_id for each in path if isinstance(each, _Moment)}
        return OrderCycle(tuple(sorted(resources)), tuple(name for name in edges if name in used))
    return None

# SPDX-License-Identifier: GPL-2.0-or-later
"""Base clones: clones that run on every node and that other resources depend on, such as a shared file system.

Problem. A base clone links all its dependents into one connected component, so that each of their failures would be
played on all of them.

Rule. The dependents affect each other only through the clone. As long as it has nothing to do and no resource changes
its node, they can be scheduled apart.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from lxml.etree import _Element as Element

from ha.pe.core.engine import schedule
from ha.pe.incremental.components import Components, find_components
from ha.pe.model.cluster import Cluster, Resource
from ha.pe.model.node import available

_ENDS = {"rsc_colocation": ("rsc", "with-rsc"), "rsc_order": ("then", "first")}
"""The attributes of a constraint that name the dependent and what it depends on."""


class Split(NamedTuple):
    """The components that remain if constraints on base clones link nothing. Such a constraint is the dependent's."""

    components: Components
    bases: dict[int, set[int]]
    """For each component that depends on base clones, the components of those."""


def split_at_base_clones(cluster: Cluster) -> Split | None:
    """Split a scheduled, idle cluster. Return None if it has no base clones, or if they depend on other resources."""
    section = cluster.document.section("constraints")
    clones = {each.id for each in cluster.resources if _runs_everywhere(each)}
    if section is None or not (links := dict(_links(cluster, section, clones))):
        return None
    constraints = list(section)
    section[:] = [each for each in constraints if each not in links]
    try:
        components = find_components(schedule(cluster.document.root, cluster.now).cluster)
    finally:
        section[:] = constraints
    if components is None:
        return None
    bases: dict[int, set[int]] = {}
    for constraint, (dependent, clone) in links.items():
        components.by_number[components.number_of[dependent]].constraints.append(constraint)
        bases.setdefault(components.number_of[dependent], set()).add(components.number_of[clone])
    needed = (components.by_number[number] for number in set[int]().union(*bases.values()))
    is_closed = all(each.get("id") in clones for component in needed for each in component.resources)
    return Split(components, bases) if is_closed else None


def _runs_everywhere(resource: Resource) -> bool:
    """Return True for a plain clone with one instance on each available node. It cannot affect a tie between them."""
    if not resource.is_anonymous_clone or resource.promotable:
        return False
    hosts = [place.node.id for instance in resource.children for place in instance.places(current=True)]
    return sorted(hosts) == sorted(node.id for node in resource.cluster.nodes if available(node))


def _links(cluster: Cluster, section: Element, clones: set[str]) -> Iterator[tuple[Element, tuple[str, str]]]:
    """Yield each constraint by which another resource depends on one of `clones`, with the ids of both."""
    for constraint in section.iterchildren(*_ENDS):
        name, clone = (constraint.get(end, "") for end in _ENDS[str(constraint.tag)])
        dependent = cluster.find(name)
        if clone in clones and dependent is not None and dependent.outermost.id not in clones:
            yield constraint, (dependent.outermost.id, clone)

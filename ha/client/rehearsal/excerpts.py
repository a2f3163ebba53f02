# SPDX-License-Identifier: GPL-2.0-or-later
"""Plays the failure of a resource on the part of the CIB that it can concern.

Most failures end in a restart on the same node. Scheduling all resources for each would make a rehearsal quadratic. So
a failure is first played on the resource's connected component, as `ha.pe.incremental` finds it, and on the whole CIB
only if a decision could change that for another component.
"""

from __future__ import annotations

import copy
from collections.abc import Callable, Iterator
from functools import partial
from typing import NamedTuple

from lxml import etree
from lxml.etree import _Element as Element

from ha.client.rehearsal.base_clones import split_at_base_clones
from ha.pe.core.status.failcounts import base_name
from ha.pe.incremental.components import busy_in, find_components
from ha.pe.model.cluster import Cluster, Resource
from ha.pe.model.relevant_attributes import resource_of
from ha.pe.simulate.edited_cib import EditedCib
from ha.pe.simulate.partial_runs import PartialRuns
from ha.pe.view import primitives


class ConcernsOthers(Exception):
    """The failure affects resources outside the excerpt, so it must be played on more of the CIB."""


class Excerpt(NamedTuple):
    """A part of the CIB on which to play one failure."""

    cib: EditedCib
    decide: Callable[[Cluster], bytes]
    """Returns the graph for a cluster that was read from `cib`. Raises ConcernsOthers."""


class Excerpts:
    """Cuts up the idle CIB for which `cluster` is the scheduler's result. That tree cannot be scheduled afterwards."""

    def __init__(self, cluster: Cluster) -> None:
        components = find_components(cluster)
        split = None if components is None else split_at_base_clones(cluster)
        self._runs = None if components is None else PartialRuns(cluster, components)
        self._split_runs = None if split is None else PartialRuns(cluster, split.components)
        self._bases = {} if split is None else split.bases
        self._hosts = {each.id: _hosts(each) for each in cluster.resources}
        self._attributes = _take_attributes(cluster)

    def around(self, resource: str) -> Iterator[Excerpt]:
        """Yield ever larger excerpts with this primitive, or none if the cluster cannot be split."""
        if (runs := self._split_runs) is not None and runs.components.number_of[resource] in self._bases:
            wanted = runs.around(resource)
            bases = {base for number in wanted for base in self._bases.get(number, ())}
            yield Excerpt(self._cut(runs, wanted | bases), partial(self._decide_in_place, runs, bases))
        if (runs := self._runs) is not None:
            wanted = runs.around(resource)
            yield Excerpt(self._cut(runs, wanted), partial(_decide, runs, wanted))
            if (more := runs.with_followers(wanted)) is not None and more != wanted:
                yield Excerpt(self._cut(runs, more), partial(_decide, runs, more))

    def _cut(self, runs: PartialRuns, wanted: set[int]) -> EditedCib:
        part, histories = runs.cut(wanted)
        for state in part.iterfind("status/node_state"):
            section = etree.SubElement(etree.SubElement(state, "lrm", id=state.get("id", "")), "lrm_resources")
            section.extend(copy.deepcopy(history.element) for history in histories[state])
        sets = _transient_sets(part)
        for primitive in part.iterfind("configuration/resources//primitive"):
            for position, pair in self._attributes.get(primitive.get("id", ""), ()):
                sets[position].append(copy.deepcopy(pair))
        return EditedCib(part)

    def _decide_in_place(self, runs: PartialRuns, bases: set[int], cluster: Cluster) -> bytes:
        """Return the graph, provided that the rule of `base_clones` holds."""
        decision = runs.decide(cluster)
        has_moved = any(_hosts(each) != self._hosts[each.id] for each in cluster.resources)
        if decision is None or has_moved or bases & busy_in(cluster, runs.components.number_of):
            raise ConcernsOthers
        return decision.graph_xml


def _decide(runs: PartialRuns, wanted: set[int], cluster: Cluster) -> bytes:
    decision, components = runs.decide(cluster), runs.components
    has_moved = any(given != components.given.get(id) for id, given in cluster.assignment_counts.given.items())
    if decision is None or (has_moved and not components.always_scheduled <= wanted):
        raise ConcernsOthers
    return decision.graph_xml


def _hosts(resource: Resource) -> list[str | None]:
    return [None if each.assigned is None else each.assigned.node.id for each in primitives([resource])]


def _transient_sets(cib: Element) -> list[Element]:
    return cib.findall("status/node_state/transient_attributes/instance_attributes")


def _take_attributes(cluster: Cluster) -> dict[str, list[tuple[int, Element]]]:
    """Remove the fail counts and promotion scores from the CIB, so that an excerpt need not copy them all.

    Return them by primitive, each with its position in `_transient_sets`.
    """
    found: dict[str, list[tuple[int, Element]]] = {
        each.xml_id: [] for each in primitives(cluster.resources) if not each.removed
    }
    for position, block in enumerate(_transient_sets(cluster.document.root)):
        for pair in list(block):
            owner = base_name(resource_of(pair.get("name", "")) or "")
            if owner in found:
                found[owner].append((position, pair))
                block.remove(pair)
    return found

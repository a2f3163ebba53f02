# SPDX-License-Identifier: GPL-2.0-or-later
"""Tries changes on copies of the CIB, and reports where resources would run.

Problem. A search tries dozens of changes, and a full scheduler run for each is slow in a large cluster.

Rule. The answers are those of a full run. Other connected components affect a resource only through the nodes' states,
and through the nodes' resource counts, which break ties. So a change is first tried on the resource's own component.
The others are scheduled only if there is a tie, or to list the side effects of a change that is suggested.
"""

from __future__ import annotations

import copy
import gc
from collections.abc import Iterator
from functools import cached_property
from typing import NamedTuple

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.element import attribute_values
from ha.pe.core.engine import decide_without_graph
from ha.pe.core.reading import read
from ha.pe.core.status.history_facts import histories_of
from ha.pe.explain.changes import Change, at
from ha.pe.explain.recorded_run import planned_nodes
from ha.pe.incremental.components import find_components
from ha.pe.incremental.excerpt import Histories, copy_without_history
from ha.pe.model.cluster import Cluster, Resource
from ha.pe.simulate.partial_runs import PartialRuns

MAX_UNCOLLECTED = 2
"""The number of trials of the whole cluster's size that may remain in memory."""


class Outcome(NamedTuple):
    """The nodes on which the resource would run, and a sentence for each other resource that would move."""

    nodes: list[str]
    elsewhere: list[str]


class Trials:
    """Tries changes for one resource of a scheduled cluster."""

    def __init__(self, resource: Resource) -> None:
        self._resource = resource
        self._whole = resource.cluster
        self._root = self._whole.document.root
        self._outcomes: dict[object, Outcome] = {}
        """The searches for different nodes try many of the same changes."""
        self._uncollected = 0

    def nodes(self, change: Change) -> list[str]:
        """Return the names of the nodes on which the resource would run after the change."""
        if self._is_default_stickiness(change) and not any(node.running for node in self._whole.nodes):
            return planned_nodes(self._whole, self._resource)
        runs = self._runs
        if runs is not None and (self._is_local(runs, change) or self._is_default_stickiness(change)):
            top, number_of = self._resource.outermost.id, runs.components.number_of
            after = self._run_partially(runs, runs.around(top), change)
            if after is not None and all(number_of[id] != number_of[top] for id in after.unsettled):
                return self._nodes_in(after)
        return self.outcome(change).nodes

    def outcome(self, change: Change) -> Outcome:
        """Return the effect of the change on all resources."""
        key = change if change.paths is None else (change.words, change.paths)
        if key not in self._outcomes:
            after = self._run(change)
            self._outcomes[key] = Outcome(self._nodes_in(after), list(self._elsewhere(after)))
        return self._outcomes[key]

    def related_cib(self) -> Element:
        """Return a CIB that defines at least the resource and all that constraints link to it."""
        runs = self._runs
        return self._root if runs is None else runs.cut(runs.around(self._resource.outermost.id))[0]

    def _nodes_in(self, after: Cluster) -> list[str]:
        resource = after.find(self._resource.id)
        return [] if resource is None else planned_nodes(after, resource)

    def _elsewhere(self, after: Cluster) -> Iterator[str]:
        for resource in self._whole.resources:
            changed = after.find(resource.id)
            if changed is None or resource is self._resource.outermost:
                continue
            one, other = planned_nodes(self._whole, resource), planned_nodes(after, changed)
            if one != other:
                yield f"{resource.id} goes from {', '.join(one) or 'nowhere'} to {', '.join(other) or 'nowhere'}"

    # The extent of a change ------------------------------------------------------------------------------------

    @cached_property
    def _runs(self) -> PartialRuns | None:
        """None if the cluster cannot be split, or if the resource is linked to most others."""
        whole = self._whole
        if whole.commitments or any(node.unclean for node in whole.nodes):
            return None
        components = find_components(whole)
        if components is None:
            return None
        own = components.by_number[components.number_of[self._resource.outermost.id]]
        return PartialRuns(whole, components) if 2 * len(own.resources) <= len(whole.resources) else None

    def _is_local(self, runs: PartialRuns, change: Change) -> bool:
        """Return True if the change edits only the definitions and constraints of the resource's component."""
        if change.paths is None or not all("[@id=" in path for path in change.paths):  # an excerpt has other positions
            return False
        component = runs.components.by_number[runs.components.number_of[self._resource.outermost.id]]
        own = {*component.resources, *component.constraints}
        edited = (at(self._root, path) for path in change.paths)
        return all(own.intersection((each, *each.iterancestors())) for each in edited)

    def _is_default_stickiness(self, change: Change) -> bool:
        """Return True for the one change of all components that cannot alter a node's state."""
        match change.paths:
            case (path,) if path.startswith("/cib/configuration/rsc_defaults/"):
                return at(self._root, path).get("name") == "resource-stickiness"
        return False

    # Scheduler runs --------------------------------------------------------------------------------------------

    def _run(self, change: Change) -> Cluster:
        """Schedule all resources that the change can affect."""
        runs = self._runs
        if runs is not None and self._is_local(runs, change):
            wanted = runs.with_followers(runs.around(self._resource.outermost.id))
            if wanted is not None and (after := self._run_partially(runs, wanted, change)) is not None:
                return after
        keeps_status = change.paths is not None and all(path.startswith("/cib/configuration/") for path in change.paths)
        root, histories = _without_histories(self._whole) if keeps_status else (copy.deepcopy(self._root), {})
        return decide_without_graph(self._read(root, histories, change))

    def _run_partially(self, runs: PartialRuns, wanted: set[int], change: Change) -> Cluster | None:
        decision = runs.decide(self._read(*runs.cut(wanted), change))
        return None if decision is None else decision.cluster

    def _read(self, root: Element, histories: Histories, change: Change) -> Cluster:
        if self._uncollected >= MAX_UNCOLLECTED * len(self._whole.resources):
            # Earlier trials are full of cycles, and hold copies of the CIB. With the collector paused they are still
            # young, and a full collection would cost as much as the calling program is large.
            gc.collect(1)
            self._uncollected = 0
        change.apply(root)
        cluster = read(root, self._whole.now, histories=histories)
        self._uncollected += len(cluster.resources)
        return cluster


def _without_histories(cluster: Cluster) -> tuple[Element, Histories]:
    """Return a copy of the cluster's CIB without the operation histories, and those histories already parsed."""
    root = cluster.document.root
    cib = etree.Element("cib", attribute_values(root))
    cib.extend(map(copy.deepcopy, root.iterfind("configuration")))
    status = etree.SubElement(cib, "status")
    histories: Histories = {}
    for part in root.iterfind("status/*"):
        copied = copy_without_history(part)
        status.append(copied)
        histories[copied] = histories_of(cluster, part)
    return cib, histories

# SPDX-License-Identifier: GPL-2.0-or-later
"""Probes for stable components on a node that has booted, without a scheduler run.

Problem. A node that boots must probe every resource, and each result changes the CIB. Scheduling all resources after
each batch of results would be slow.

Rule. A resource with a stable placement elsewhere (`stable_placements`) needs only a probe on that node, and nothing
once the probe has found it stopped. So its probes are generated once, and removed from the cached graph as their
results arrive. Any other result sends the component to the scheduler.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from lxml.etree import _Element as Element

from ha.pe.core.actions.probes import schedule_probes
from ha.pe.core.configuration.changes import handle_changes
from ha.pe.core.graph.text import Written
from ha.pe.core.graph.writer import write_graph
from ha.pe.core.reading import read
from ha.pe.incremental.components import Components, busy_in
from ha.pe.incremental.excerpt import excerpt
from ha.pe.incremental.node_history import NodeHistory
from ha.pe.incremental.stable_placements import unprobed_nodes_of


class ProbePlan(NamedTuple):
    """The probes that a set of components still needs."""

    synapses: list[Written]
    """The newly generated probes."""
    need_decision: set[int]
    """The components that need more than probes, and must be scheduled."""
    nodes: set[str]
    """The ids of the nodes that were examined."""
    unprobed: dict[int, set[str]]
    """For each component, the examined nodes on which its state is still unknown."""
    clean: set[str]
    """The examined nodes that need no fencing, as far as their own state shows."""
    remaining: dict[int, list[Written]]
    """The cached probes that are still unanswered, for the components that need no new ones."""


class ProbePlanner:
    """Works out the outstanding probes of one CIB tree. `known` has the history of each node_state."""

    def __init__(self, root: Element, components: Components, known: Mapping[Element, NodeHistory]) -> None:
        self._root = root
        self._components = components
        self._known = known

    def plan(self, wanted: set[int], written: Mapping[int, list[Written]], now_s: int) -> ProbePlan:
        """Return the probes that the `wanted` components still need.

        `written` has the cached probes of the components for which nothing but probe results has arrived since the last
        run.
        """
        components = self._components
        nodes = set[str]().union(*(components.unprobed[number] for number in wanted))
        reported = {id: history for state, history in self._known.items() if (id := state.get("id") or "") in nodes}
        need_decision = {number for number in wanted if _has_foreign_history(components, number, reported)}
        found = ProbePlan([], need_decision, nodes, {number: set() for number in wanted - need_decision}, set(), {})
        for number, unprobed in found.unprobed.items():
            pending = _unanswered(components, number, reported)
            if pending is not None and number in written and _covers_exactly(pending, written[number], components):
                found.remaining[number] = [probe for probe in written[number] if probe.probe in pending]
                unprobed.update(node for _, node in pending)
            elif pending == set():
                found.remaining[number] = []
        new = found.unprobed.keys() - found.remaining.keys()
        if new and not self._add_probes(new, found, now_s):
            return ProbePlan([], need_decision | found.unprobed.keys(), nodes, {}, set(), {})
        return found

    def _add_probes(self, wanted: set[int], found: ProbePlan, now_s: int) -> bool:
        """Add new probes for the `wanted` components to `found`.

        Return False if the CIB contains comments, because the cached histories cannot be matched to the excerpt then.
        """
        components = self._components
        part, histories = excerpt(self._root, components, wanted, self._known, found.nodes, constrained=False)
        cluster = read(part, now_s, histories=histories)
        if cluster.document.root is not part:
            return False
        found.clean.update(node.id for node in cluster.nodes if not node.unclean)
        handle_changes(cluster)
        schedule_probes(cluster)
        found.synapses.extend(write_graph(cluster)[1])
        found.need_decision.update(busy_in(cluster, components.number_of))
        for resource in cluster.resources:
            found.unprobed[components.number_of[resource.id]].update(unprobed_nodes_of(resource))
        return True


def _has_foreign_history(components: Components, number: int, reported: Mapping[str, NodeHistory]) -> bool:
    """Return True if a node that is not relevant to the component has recorded more than a probe that found
    it stopped.
    """
    relevant_nodes = components.relevant_nodes[number] or set()
    return any(
        id not in relevant_nodes and not all(entry.finds_nothing for entry in history.of_one(number))
        for id, history in reported.items()
    )


def _unanswered(
    components: Components, number: int, reported: Mapping[str, NodeHistory]
) -> set[tuple[str, str]] | None:
    """Return the (resource id, node id) pairs that a component still needs probed, or None if it has no primitives."""
    definitions = components.by_number[number].resources
    parts = {part.get("id") or "" for element in definitions for part in element.iter("primitive")}
    if not parts:
        return None
    pending = set()
    for node in components.unprobed[number]:
        absent = (
            {entry.id for entry in reported[node].of_one(number) if entry.finds_nothing} if node in reported else set()
        )
        pending |= {(part, node) for part in parts - absent}
    return pending


def _covers_exactly(pending: set[tuple[str, str]], written: list[Written], components: Components) -> bool:
    """Return True if `written` has only independent probes, and includes every `pending` probe on an online node."""
    asked = {probe.probe for probe in written if not probe.triggers}
    return (
        len(asked) == len(written)
        and None not in asked
        and all(pair in asked or not components.nodes[pair[1]].online for pair in pending)
    )

# SPDX-License-Identifier: GPL-2.0-or-later
"""Plays the failure of a resource on the part of the CIB that it can concern.

Most failures end in a restart on the same node. Scheduling all resources for each would make a rehearsal quadratic. So
a failure is first played on the resource's connected component, as `ha.pe.incremental` finds it, and on the whole CIB
only if a decision could change that for another component.
"""

from __future__ import annotations

import copy

from lxml import etree
from lxml.etree import _Element as Element

from ha.pe.core.engine import decide_on
from ha.pe.incremental.components import find_components
from ha.pe.incremental.excerpt import excerpt, places_in
from ha.pe.incremental.node_history import NodeHistory
from ha.pe.model.cluster import Cluster
from ha.pe.simulate.edited_cib import EditedCib


class ConcernsOthers(Exception):
    """The failure affects other components, so it must be played on the whole CIB."""


class Excerpts:
    """Cuts connected components out of the idle CIB `root`, for which `cluster` is the scheduler's result."""

    def __init__(self, root: Element, cluster: Cluster) -> None:
        self._root = root
        self._places = places_in(root)
        self._components = components = find_components(cluster)
        self._standby = _set_aside(cluster)
        self._histories: dict[Element, NodeHistory] = {}
        if components is not None:
            components.record_decision(cluster, set(components.by_number))
            self._histories = {state: NodeHistory(state, components) for state in root.iterfind("status/node_state")}

    def cut(self, resource: str) -> EditedCib | None:
        """Return a CIB with the resource's component and the fence devices, or None if there are no components."""
        if self._components is None:
            return None
        part, histories = excerpt(
            self._root, self._components, self._wanted(resource), self._histories, places=self._places
        )
        for state in part.iterfind("status/node_state"):
            section = etree.SubElement(etree.SubElement(state, "lrm", id=state.get("id", "")), "lrm_resources")
            elements = (history.element for history in histories[state])
            section.extend(copy.deepcopy(each) for each in elements if isinstance(each, Element))
        return EditedCib(etree.tostring(part))

    def decide(self, resource: str, cluster: Cluster) -> bytes:
        """Return the graph for a cluster that was read from `cut(resource)`. Raises ConcernsOthers."""
        components, wanted = self._components, self._wanted(resource)
        assert components is not None
        cluster.assignment_counts.set_skipped(components.skipped_counts(wanted), components.ranks)
        graph = decide_on(cluster).graph_xml
        has_moved = any(given != components.given.get(id) for id, given in cluster.assignment_counts.given.items())
        if _set_aside(cluster) != self._standby or (has_moved and not components.always_scheduled <= wanted):
            raise ConcernsOthers(resource)
        return graph

    def _wanted(self, resource: str) -> set[int]:
        assert self._components is not None
        return {self._components.number_of[resource], *self._components.with_fence_devices}


def _set_aside(cluster: Cluster) -> set[str]:
    return {node.id for node in cluster.nodes if node.standby or node.unclean}

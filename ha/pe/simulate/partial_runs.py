# SPDX-License-Identifier: GPL-2.0-or-later
"""Schedules a few connected components of a CIB, in a time that does not depend on the number of the others.

`ha explain` and `ha rehearse` try many small changes, each on the same unchanged CIB.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from lxml.etree import _Element as Element

from ha.pe.core.engine import Decision, decide_on
from ha.pe.incremental.components import Components
from ha.pe.incremental.excerpt import Histories, excerpt, places_in
from ha.pe.incremental.node_history import NodeHistory
from ha.pe.model.assignment_counts import CountChanges
from ha.pe.model.cluster import Cluster


class PartialRuns:
    """Cuts excerpts out of the CIB of `whole`, a scheduled cluster with these components, and schedules them."""

    def __init__(self, whole: Cluster, components: Components) -> None:
        components.record_decision(whole, set(components.by_number))
        self.components = components
        self._root = whole.document.root
        self._places = places_in(self._root)
        self._set_aside = _set_aside(whole)
        self._histories = {
            state: NodeHistory(state, components, whole.histories.get(state, ()))
            for state in self._root.iterfind("status/node_state")
        }
        counts: Counter[str] = Counter()
        self._counts_before = [dict(counts)]
        """For each rank, how many resources each node has received from all lower ranks."""
        for id in components.ranks:
            counts.update(dict(components.given[id]))
            self._counts_before.append(dict(counts))

    def around(self, resource: str) -> set[int]:
        """Return the resource's component, and that of one fence device, without which nothing would be managed."""
        return {self.components.number_of[resource], *sorted(self.components.with_fence_devices)[:1]}

    def with_followers(self, wanted: set[int]) -> set[int] | None:
        """Add the components that a move in `wanted` can affect through the nodes' resource counts.

        Return None if that makes most of the cluster, so that a full run is faster.
        """
        found = wanted | self.components.always_scheduled
        return found if 2 * len(found - self.components.with_fence_devices) <= len(self.components.by_number) else None

    def cut(self, wanted: set[int]) -> tuple[Element, Histories]:
        """Return a copy of the CIB with these components and, apart from it, their operation histories."""
        return excerpt(self._root, self.components, wanted, self._histories, places=self._places)

    def decide(self, part: Cluster) -> Decision | None:
        """Schedule a cluster that was read from an excerpt, as if all other resources kept their nodes.

        Return None if a node's state differs from that in the whole cluster, since that concerns every resource.
        """
        part.assignment_counts.set_skipped(self._skipped_counts(part), self.components.ranks)
        decision = decide_on(part)
        return decision if _set_aside(part) == self._set_aside else None

    def _skipped_counts(self, part: Cluster) -> Iterator[tuple[int, CountChanges]]:
        """Yield the first rank and the summed placements of each run of resources that `part` lacks."""
        ranks, first = self.components.ranks, 0
        for end in (*sorted(ranks[each.id] for each in part.resources), len(ranks)):
            if first < end:
                before = self._counts_before[first]
                yield first, [(id, count - before.get(id, 0)) for id, count in self._counts_before[end].items()]
            first = end + 1


def _set_aside(cluster: Cluster) -> set[str]:
    return {node.id for node in cluster.nodes if node.standby or node.unclean}

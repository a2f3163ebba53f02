# SPDX-License-Identifier: GPL-2.0-or-later
"""What is likely to be asked next, worked out while nothing is to be decided.

Two changes concern every resource and still leave most of them where they are: maintenance mode is switched
(`incremental.maintenance_switch`), and a node boots. With a thousand resources the answer takes half a
second; after this it is there. What is foreseen for a family holds until a decision has to look at the family.
"""

from __future__ import annotations

from collections.abc import Mapping
from collections.abc import Set as AbstractSet

from lxml.etree import _Element as Element

from ha.pe.incremental.components import Families
from ha.pe.incremental.maintenance_switch import Resting
from ha.pe.incremental.node_history import NodeHistory
from ha.pe.incremental.probe_templates import Newcomers
from ha.pe.incremental.synapses import Sorter
from ha.pe.model.cluster import Cluster


class Foresight:
    """For the families of one tree, of whose node states the history is `known`."""

    def __init__(self, root: Element, families: Families, known: Mapping[Element, NodeHistory], sorter: Sorter) -> None:
        self.resting = Resting(root, families, known, sorter)
        self.newcomers = Newcomers(root, families)
        self._grounds: tuple[bool, bool] | None = None

    def settle(self, cluster: Cluster, looked_at: AbstractSet[int]) -> None:
        """After a decision that looked at these families."""
        grounds = cluster.in_maintenance, cluster.have_fencing
        if grounds != self._grounds:
            self._grounds = grounds
            self.resting.begin(cluster.in_maintenance)
            self.newcomers.begin()
        self.resting.forget(looked_at)
        self.newcomers.forget(looked_at)

    def look_ahead(self, now_s: int) -> bool:
        """Works out a little, in tens of milliseconds. Returns whether there was anything left to do."""
        return self.resting.foresee(now_s) or self.newcomers.foresee(now_s)

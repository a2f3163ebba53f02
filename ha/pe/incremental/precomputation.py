# SPDX-License-Identifier: GPL-2.0-or-later
"""Precomputes likely decisions while the scheduler is idle.

Two events affect every resource but move hardly any: maintenance-mode is switched (`maintenance_switch`), and a node
boots (`probe_templates`). With 1,000 resources, each takes half a second to schedule without precomputation. A
component's precomputed result is valid until that component is scheduled again.
"""

from __future__ import annotations

from collections.abc import Mapping
from collections.abc import Set as AbstractSet

from lxml.etree import _Element as Element

from ha.pe.incremental.components import Components
from ha.pe.incremental.maintenance_switch import MaintenanceSwitch
from ha.pe.incremental.node_history import NodeHistory
from ha.pe.incremental.probe_templates import ProbeTemplates
from ha.pe.incremental.synapses import SynapseSorter
from ha.pe.model.cluster import Cluster


class Precomputation:
    """Holds the precomputed results for the components of one CIB tree. `known` has the history of each node_state."""

    def __init__(
        self, root: Element, components: Components, known: Mapping[Element, NodeHistory], sorter: SynapseSorter
    ) -> None:
        self.maintenance = MaintenanceSwitch(root, components, known, sorter)
        self.templates = ProbeTemplates(root, components)
        self._settings: tuple[bool, bool] | None = None

    def on_decision(self, cluster: Cluster, scheduled: AbstractSet[int]) -> None:
        """Discard the results of the components just `scheduled`, or all if maintenance-mode or the use of fencing has
        changed.
        """
        settings = cluster.in_maintenance, cluster.have_fencing
        if settings != self._settings:
            self._settings = settings
            self.maintenance.reset(cluster.in_maintenance)
            self.templates.reset()
        self.maintenance.forget(scheduled)
        self.templates.forget(scheduled)

    def look_ahead(self, now_s: int) -> bool:
        """Precompute one batch, which takes tens of milliseconds. Return False if nothing was left to do."""
        return self.maintenance.precompute(now_s) or self.templates.precompute(now_s)

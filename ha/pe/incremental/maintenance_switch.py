# SPDX-License-Identifier: GPL-2.0-or-later
"""The effect of switching maintenance-mode on idle components.

Problem. The option affects every resource, so a switch would need a full scheduler run.

Rule. A component with a stable placement is scheduled in a CIB that has only its relevant nodes, which with 32 nodes is
a thirtieth of the work. If the result shows that its placement is no longer stable, it is scheduled normally.

The result depends only on the component, its nodes and the shared inputs. So it can be precomputed before the option is
switched, a few components at a time.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from collections.abc import Set as AbstractSet
from typing import NamedTuple

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.options import ClusterOptions
from ha.pe.core.engine import decide_on
from ha.pe.core.reading import read
from ha.pe.incremental.components import Components
from ha.pe.incremental.excerpt import Places, excerpt, places_in
from ha.pe.incremental.node_history import NodeHistory
from ha.pe.incremental.synapses import ByComponent, SynapseSorter
from ha.pe.model.cluster import Cluster

MODE = ClusterOptions.maintenance_mode.name

BATCH_SIZE = 30
"""How many components are precomputed at once. A decision that is requested meanwhile waits for the batch to finish."""


class SwitchResult(NamedTuple):
    """The outcome of a switch of maintenance-mode for a set of idle components."""

    synapses: ByComponent
    """The actions of the components whose placement remains stable."""
    need_decision: set[int]
    """The other components, which must be scheduled with all nodes."""


class MaintenanceSwitch:
    """Schedules the idle components of one CIB tree for a switch of maintenance-mode, in advance or on demand."""

    def __init__(
        self, root: Element, components: Components, known: Mapping[Element, NodeHistory], sorter: SynapseSorter
    ) -> None:
        self._root = root
        self._components = components
        self._known = known
        self._sorter = sorter
        self._maintenance = False
        self._precomputed = SwitchResult({}, set())
        """The results for the opposite of the current mode."""

    def reset(self, maintenance: bool) -> None:
        """Discard all precomputed results, and record the current value of maintenance-mode."""
        self._maintenance = maintenance
        self._precomputed = SwitchResult({}, set())

    def forget(self, numbers: Iterable[int]) -> None:
        for number in numbers:
            self._precomputed.synapses.pop(number, None)
            self._precomputed.need_decision.discard(number)

    def decide(self, wanted: AbstractSet[int], cluster: Cluster, now_s: int) -> SwitchResult:
        """Return the actions of the `wanted` idle components in the mode that `cluster` has, from precomputed results
        if any.
        """
        precomputed = self._precomputed.synapses if cluster.in_maintenance != self._maintenance else {}
        found = SwitchResult({number: precomputed[number] for number in wanted if number in precomputed}, set())
        pending = wanted - precomputed.keys()
        fence_components = self._components.fence_devices(cluster)
        places = places_in(self._root) if pending else {}
        for numbers in self._group_by_node(pending):
            self._decide(numbers, fence_components, cluster.in_maintenance, places, now_s, found)
        return found

    def precompute(self, now_s: int) -> bool:
        """Compute the actions of one batch of components for the opposite mode.

        Return False if no component was left.
        """
        components = self._components
        online = {id for id, state in components.nodes.items() if state.online}
        pending = components.idle(online) - self._precomputed.synapses.keys() - self._precomputed.need_decision
        if not pending:
            return False
        some = set(sorted(next(self._group_by_node(pending)))[:BATCH_SIZE])
        self._decide(
            some, components.with_fence_devices, not self._maintenance, places_in(self._root), now_s, self._precomputed
        )
        return True

    def _group_by_node(self, wanted: AbstractSet[int]) -> Iterator[set[int]]:
        """Yield the `wanted` components in groups that share a relevant node."""
        groups: dict[str, set[int]] = {}
        for number in wanted:
            groups.setdefault(min(self._components.relevant_nodes[number] or ("",)), set()).add(number)
        yield from groups.values()

    def _decide(
        self,
        numbers: set[int],
        fence_components: set[int],
        maintenance: bool,
        places: Places,
        now_s: int,
        found: SwitchResult,
    ) -> None:
        """Schedule these components in a CIB that has only their relevant nodes, and add the results to `found`."""
        components = self._components
        nodes = set[str]().union(*(components.relevant_nodes[number] or () for number in numbers))
        if not nodes:
            found.synapses.update({number: [] for number in numbers})  # Disabled resources need no actions.
            return
        part, histories = excerpt(self._root, components, numbers | fence_components, self._known, nodes, places=places)
        _set_mode(part, maintenance)
        decision = decide_on(read(part, now_s, histories=histories))
        moved = numbers & components.unstable(decision.cluster)
        if any(written.top == "" for written in decision.synapses) or decision.cluster.in_maintenance != maintenance:
            moved = numbers  # A node action is needed, or a rule overrides the mode.
        found.need_decision.update(moved)
        found.synapses.update(self._sorter.by_component(components, decision.synapses, numbers - moved))


def _set_mode(cib: Element, maintenance: bool) -> None:
    """Set maintenance-mode in every property set that has it, or else in the first. A rule may still override the
    value.
    """
    value = "true" if maintenance else "false"
    blocks = cib.findall("configuration/crm_config/cluster_property_set")
    pairs = [pair for block in blocks for pair in block.iter("nvpair") if pair.get("name") == MODE]
    if not pairs and blocks:
        pairs.append(etree.SubElement(blocks[0], "nvpair", id=f"foreseen-{MODE}", name=MODE))
    for pair in pairs:
        pair.set("value", value)

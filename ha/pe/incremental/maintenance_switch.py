# SPDX-License-Identifier: GPL-2.0-or-later
"""What maintenance-mode, which concerns every resource, comes to for those that rest.

A resource that stays where it is, whatever becomes of other nodes, is decided as if there were only
the nodes that matter to it. With 32 nodes that is a thirtieth of the places to look at. Whether it stays under the new
option, too, is seen by the same rule afterwards.

Nothing but its own definition, its own nodes and what all have in common counts for that. So it can be worked out
before anybody switches the option: the pengine does that in quiet hours, a few families at a time.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from collections.abc import Set as AbstractSet
from typing import NamedTuple

from lxml import etree
from lxml.etree import _Element as Element

from ha.pe.core.engine import decide_on
from ha.pe.core.reading import read
from ha.pe.incremental.components import Families
from ha.pe.incremental.excerpt import Places, excerpt, places_in
from ha.pe.incremental.node_history import NodeHistory
from ha.pe.incremental.synapses import ByFamily, Sorter
from ha.pe.model.cluster import Cluster

MODE = "maintenance-mode"

AT_A_TIME = 30
"""How many families are looked at beforehand in one go: a decision that is wanted meanwhile waits that long."""


class Rested(NamedTuple):
    """What is to be done for the families that stay; `more` are those that do not."""

    synapses: ByFamily
    more: set[int]


class Resting:
    """The families that rest in one tree, as `families` and the history `known` of its node states tell."""

    def __init__(self, root: Element, families: Families, known: Mapping[Element, NodeHistory], sorter: Sorter) -> None:
        self._root = root
        self._families = families
        self._known = known
        self._sorter = sorter
        self._maintenance = False
        self._foreseen = Rested({}, set())
        """For the mode that is not in force."""

    def begin(self, maintenance: bool) -> None:
        """Anew: what all have in common has changed; this mode is in force."""
        self._maintenance = maintenance
        self._foreseen = Rested({}, set())

    def forget(self, numbers: Iterable[int]) -> None:
        for number in numbers:
            self._foreseen.synapses.pop(number, None)
            self._foreseen.more.discard(number)

    def look_at(self, wanted: AbstractSet[int], cluster: Cluster, now_s: int) -> Rested:
        """Decides for families that rest, in the mode that `cluster`, with others of them, has now."""
        foreseen = self._foreseen.synapses if cluster.in_maintenance != self._maintenance else {}
        found = Rested({number: foreseen[number] for number in wanted if number in foreseen}, set())
        open = wanted - foreseen.keys()
        fencers = self._families.fence_devices(cluster)
        places = places_in(self._root) if open else {}
        for numbers in self._by_home(open):
            self._decide(numbers, fencers, cluster.in_maintenance, places, now_s, found)
        return found

    def foresee(self, now_s: int) -> bool:
        """Works out for some families what the other mode will come to. Returns whether there were any left."""
        families = self._families
        online = {id for id, state in families.nodes.items() if state.online}
        open = families.resting(online) - self._foreseen.synapses.keys() - self._foreseen.more
        if not open:
            return False
        some = set(sorted(next(self._by_home(open)))[:AT_A_TIME])
        self._decide(some, families.fencers, not self._maintenance, places_in(self._root), now_s, self._foreseen)
        return True

    def _by_home(self, wanted: AbstractSet[int]) -> Iterator[set[int]]:
        """Families that share a node."""
        groups: dict[str, set[int]] = {}
        for number in wanted:
            groups.setdefault(min(self._families.homes[number] or ("",)), set()).add(number)
        yield from groups.values()

    def _decide(
        self, numbers: set[int], fencers: set[int], maintenance: bool, places: Places, now_s: int, found: Rested
    ) -> None:
        """Adds to `found` what is to be done with these families where their homes are the only nodes."""
        families = self._families
        nodes = set[str]().union(*(families.homes[number] or () for number in numbers))
        if not nodes:
            found.synapses.update({number: [] for number in numbers})  # Disabled: nobody has anything to do with them.
            return
        part, histories = excerpt(self._root, families, numbers | fencers, self._known, nodes, places=places)
        _set_mode(part, maintenance)
        decision = decide_on(read(part, now_s, histories=histories))
        moved = numbers & families.not_resting(decision.cluster)
        if any(written.top == "" for written in decision.synapses) or decision.cluster.in_maintenance != maintenance:
            moved = numbers  # Something is to be done with a node, or a rule has the last word on the mode.
        found.more.update(moved)
        found.synapses.update(self._sorter.by_family(families, decision.synapses, numbers - moved))


def _set_mode(cib: Element, maintenance: bool) -> None:
    """Wherever it is said; no more than said, where a rule has the last word."""
    value = "true" if maintenance else "false"
    blocks = cib.findall("configuration/crm_config/cluster_property_set")
    pairs = [pair for block in blocks for pair in block.iter("nvpair") if pair.get("name") == MODE]
    if not pairs and blocks:
        pairs.append(etree.SubElement(blocks[0], "nvpair", id=f"foreseen-{MODE}", name=MODE))
    for pair in pairs:
        pair.set("value", value)

# SPDX-License-Identifier: GPL-2.0-or-later
"""Reports the faults that are in effect in a playground, and creates network partitions."""

from __future__ import annotations

from collections.abc import Collection
from typing import Literal

import msgspec

from ha.cib.language.node_names import node_key
from ha.playground import control
from ha.playground.layout import Layout, PlaygroundError

Power = Literal["on", "off", "frozen"]


class NodeFaults(msgspec.Struct, frozen=True):
    """The power and network state of one node."""

    name: str
    power: Power
    cut_from: tuple[str, ...]
    """Nodes to or from which its packets are dropped."""
    partitioned: bool
    """True if this node and the nodes that it can reach are not a majority."""


def of_node(name: str, power: Power, nodes: Collection[str], cuts: Collection[tuple[str, str]]) -> NodeFaults:
    """Return a node's faults. `cuts` holds (sender, receiver)."""
    cut_from = tuple(other for other in nodes if (name, other) in cuts or (other, name) in cuts)
    return NodeFaults(name, power, cut_from, partitioned=2 * len(cut_from) >= len(nodes))


def read(place: Layout) -> list[NodeFaults]:
    """Return the faults of all nodes. Raises PlaygroundError."""
    return msgspec.json.decode(control.order(place, "faults"), type=list[NodeFaults])


def partition(place: Layout, nodes: Collection[str]) -> None:
    """Drop all traffic between these nodes and the others. Earlier cuts stay. Raises PlaygroundError."""
    for name in nodes:
        place.root(name)  # refuses an unknown node before anything is cut
    inside = set(map(node_key, nodes))
    outside = [name for name in place.nodes if name not in inside]
    if not inside or not outside:
        raise PlaygroundError(
            "a partition needs nodes on both sides: ", f"name some, not all, of {' '.join(place.nodes)}"
        )
    for a in sorted(inside):
        for b in outside:
            control.order(place, f"cut {a} {b}")

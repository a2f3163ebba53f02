# SPDX-License-Identifier: GPL-2.0-or-later
"""How many resources each node is given in the turn of each outermost resource.

Among equals the node with the fewest resources is chosen, so a choice depends on the turns before it. Where only some
resources are looked at, `others` tells what the turns of the rest came to.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Protocol


class CountedNode(Protocol):
    """A node, with the number of resources that have been assigned to it."""

    id: str
    assigned_count: int


Given = list[tuple[str, int]]
"""Node ids, with how many resources more (or less) each has after a turn."""


class Turns:
    """`given` has the outcome of each turn of this decision, by the id of the resource whose turn it was."""

    def __init__(self) -> None:
        self.given: dict[str, Given] = {}
        self._others: list[tuple[int, Given]] = []
        self._ranks: dict[str, int] = {}
        self._before: list[int] = []

    def follow(self, others: Iterable[tuple[int, Given]], ranks: dict[str, int]) -> None:
        """There are others, each with its rank in the order of turns; `ranks` has those of all resources."""
        self._others = sorted(((rank, given) for rank, given in others if given), reverse=True)
        self._ranks = ranks

    def begin(self, id: str, nodes: Sequence[CountedNode]) -> None:
        if self._others:
            self._let_others(self._ranks[id], nodes)
        self._before = [node.assigned_count for node in nodes]

    def end(self, id: str, nodes: Sequence[CountedNode]) -> None:
        changes = [(node.id, node.assigned_count - count) for node, count in zip(nodes, self._before, strict=True)]
        self.given[id] = [change for change in changes if change[1]]

    def finish(self, nodes: Sequence[CountedNode]) -> None:
        """All had their turn."""
        self._let_others(len(self._ranks), nodes)

    def _let_others(self, rank: int, nodes: Sequence[CountedNode]) -> None:
        """Those before `rank` have their turn."""
        by_id = {node.id: node for node in nodes}
        while self._others and self._others[-1][0] < rank:
            for id, more in self._others.pop()[1]:
                if id in by_id:
                    by_id[id].assigned_count += more

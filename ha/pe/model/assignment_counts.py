# SPDX-License-Identifier: GPL-2.0-or-later
"""Records how the assignment of each outermost resource changes the number of resources on each node.

Problem. Among nodes of equal score, the one with the fewest resources wins, so a choice depends on all earlier ones.
The incremental scheduler assigns only some resources, and would see wrong counts.

Rule. It passes in the changes that were recorded for the other resources, and each is replayed at its proper position.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Protocol


class CountedNode(Protocol):
    """A node, with the number of resources that have been assigned to it."""

    id: str
    assigned_count: int


CountChanges = list[tuple[str, int]]
"""The changes that one assignment caused: pairs of a node id and the number of resources that the node gained."""


class AssignmentCounts:
    """Records the count changes of the resources that are assigned, and replays those of the resources that are
    skipped.
    """

    def __init__(self) -> None:
        self.given: dict[str, CountChanges] = {}
        """The count changes that each outermost resource caused in this run, by resource id."""
        self._skipped: list[tuple[int, CountChanges]] = []
        self._ranks: dict[str, int] = {}
        self._before: list[int] = []

    def set_skipped(self, others: Iterable[tuple[int, CountChanges]], ranks: dict[str, int]) -> None:
        """Set the count changes of the skipped resources, each with its position in the order of assignment.

        `ranks` gives that position for every resource, by id.
        """
        self._skipped = sorted(((rank, given) for rank, given in others if given), reverse=True)
        self._ranks = ranks

    def begin(self, id: str, nodes: Sequence[CountedNode]) -> None:
        if self._skipped:
            self._replay_skipped(self._ranks[id], nodes)
        self._before = [node.assigned_count for node in nodes]

    def end(self, id: str, nodes: Sequence[CountedNode]) -> None:
        changes = [(node.id, node.assigned_count - count) for node, count in zip(nodes, self._before, strict=True)]
        self.given[id] = [change for change in changes if change[1]]

    def finish(self, nodes: Sequence[CountedNode]) -> None:
        """Replay the remaining changes of skipped resources, after the last assignment."""
        self._replay_skipped(len(self._ranks), nodes)

    def _replay_skipped(self, rank: int, nodes: Sequence[CountedNode]) -> None:
        """Replay the count changes of the skipped resources whose position is before `rank`."""
        by_id = {node.id: node for node in nodes}
        while self._skipped and self._skipped[-1][0] < rank:
            for id, more in self._skipped.pop()[1]:
                if id in by_id:
                    by_id[id].assigned_count += more

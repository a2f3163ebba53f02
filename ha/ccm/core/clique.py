# SPDX-License-Identifier: GPL-2.0-or-later
"""Finding the largest set of nodes that all receive from each other: the maximum clique problem.

Broken links are few, so the search removes the fewest nodes that leave no broken pair (a minimum vertex cover),
branching on the node with the most broken links. Past BRANCHES_LIMIT it takes only the greedy branch. The result is
then still fully connected and the same on every node, but may not be the largest.

Sets of nodes are bit masks, with the most senior node in the lowest bit, so that a search over 128 nodes does not delay
the worker's heartbeats to apphbd.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

BRANCHES_LIMIT = 500
"""The most branching points that are explored exactly. 10 nodes with arbitrary broken links stay far below it."""

Hearing = Mapping[str, frozenset[str]]
"""For each node, the nodes that it receives from. It may include itself or not."""


def fully_connected(nodes: Sequence[str], hears: Hearing) -> tuple[str, ...]:
    """Return the largest subset of `nodes` whose pairs all receive from each other.

    `nodes` and the result are in order of seniority. Of equally large subsets, the one with the most senior nodes wins.
    """
    broken = broken_links(nodes, hears)
    best = _Search(broken).best((1 << len(nodes)) - 1)
    return tuple(node for rank, node in enumerate(nodes) if best >> rank & 1)


def partition(nodes: Sequence[str], hears: Hearing, of: str) -> tuple[tuple[str, ...], ...]:
    """Repeatedly remove the largest fully connected set from `nodes`, and return the sets up to the one containing
    `of`.
    """
    rest = tuple(nodes)
    assert of in rest
    groups: list[tuple[str, ...]] = []
    while not groups or of not in groups[-1]:
        groups.append(fully_connected(rest, hears))
        rest = tuple(node for node in rest if node not in groups[-1])
    return tuple(groups)


def broken_links(nodes: Sequence[str], hears: Hearing) -> list[int]:
    """Return, for each node in order, a bit mask of the nodes to which its link is broken in either direction."""
    broken = [0] * len(nodes)
    present = frozenset(nodes)
    ranks = {node: rank for rank, node in enumerate(nodes)}
    for rank, node in enumerate(nodes):
        for missed in present - hears[node]:
            other = ranks[missed]
            if other != rank:
                broken[rank] |= 1 << other
                broken[other] |= 1 << rank
    return broken


def _bits(mask: int) -> Iterator[int]:
    while mask:
        low = mask & -mask
        yield low.bit_length() - 1
        mask ^= low


class _Search:
    def __init__(self, broken: list[int]) -> None:
        self._broken = broken
        self._branches = 0

    def best(self, nodes: int) -> int:
        """Return the largest fully connected subset of the bit mask `nodes`. Only real choices recurse."""
        while True:
            worst, degree = -1, 0
            for rank in _bits(nodes):
                count = (self._broken[rank] & nodes).bit_count()
                if count and count >= degree:
                    worst, degree = rank, count
            if not degree:
                return nodes
            without = nodes & ~(1 << worst)
            if degree == 1 or self._branches >= BRANCHES_LIMIT:
                # Only disjoint pairs are left, or the limit is reached: drop the junior node with the most breaks.
                nodes = without
                continue
            self._branches += 1
            one, hearing = self.best(without), nodes & ~self._broken[worst]
            if one.bit_count() > self._upper_bound(hearing):
                return one
            return self._better(one, self.best(hearing))

    def _upper_bound(self, nodes: int) -> int:
        """Return an upper bound on the size of a fully connected subset: each disjoint broken pair costs one node.

        The bound prunes nearly the whole search while only some nodes have detected a failure of many.
        """
        count, rest = nodes.bit_count(), nodes
        for rank in _bits(nodes):
            missed = self._broken[rank] & rest
            if rest >> rank & 1 and missed:
                rest &= ~(missed & -missed | 1 << rank)
                count -= 1
        return count

    @staticmethod
    def _better(one: int, other: int) -> int:
        if one.bit_count() != other.bit_count() or one == other:
            return one if one.bit_count() >= other.bit_count() else other
        # The set that has the most senior of the differing nodes wins.
        first = (one ^ other) & -(one ^ other)
        return one if one & first else other

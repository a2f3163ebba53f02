# SPDX-License-Identifier: GPL-2.0-or-later
"""What resources wish of the nodes, as those that share a place with them hear it."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Generic, TypeVar

from ha.cib.language import scores
from ha.cib.language.scores import INFINITY, MINUS_INFINITY

R = TypeVar("R")


Wishes = dict[str | None, int]
"""The best score among usable nodes by their value of an attribute (in lower case); a missing value is refused."""


class WishesOfAll(Generic[R]):
    """The wishes of a resource and all that follows it, by node name, added up.

    They may take the place of adding each to a table in turn where the order of the additions cannot matter: finite
    ones are too small to add up to an infinity, and there is a usable node that nobody refuses, so that no wish would
    be thrown away on the way. `parts_of` are the resources in whose sums this one is.
    """

    __slots__ = ("_least", "_reach", "_total", "parts_of")

    def __init__(self, own: Wishes) -> None:
        self._total = own
        self._least = dict(own)
        self._reach = _reach(own.values())
        self.parts_of: list[R] = []

    def add(self, other: WishesOfAll[R]) -> None:
        for name, score in self._total.items():
            self._total[name] = scores.add(score, other._total.get(name, MINUS_INFINITY))
            self._least[name] = min(self._least[name], other._least.get(name, MINUS_INFINITY))
        self._reach += other._reach

    def can_add_to(self, table_scores: Iterable[int]) -> bool:
        """Return True if adding the sum to these scores cannot reach an infinity through finite terms."""
        return self._reach + _reach(table_scores) < INFINITY

    def allows(self, node_name: str) -> bool:
        """Return True if no resource in the sum has a negative score on the node."""
        return self._least.get(node_name, -1) >= 0

    def score_on(self, node_name: str) -> int:
        return self._total.get(node_name, MINUS_INFINITY)


def _reach(found: Iterable[int]) -> int:
    """How far from 0 the finite ones can lead at most."""
    return max((abs(score) for score in found if abs(score) < INFINITY), default=0)

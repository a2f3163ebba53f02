# SPDX-License-Identifier: GPL-2.0-or-later
"""The cached sum of the node scores along a chain of colocations."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Generic, TypeVar

from ha.cib.language import scores
from ha.cib.language.scores import INFINITY, MINUS_INFINITY

R = TypeVar("R")


BestScores = dict[str | None, int]
"""A resource's best score among available nodes, for each lower-case value of a node attribute. Absent means banned."""


class ScoreSum(Generic[R]):
    """The sum of the scores of a resource and all its colocated dependents, by node name.

    Adding the sum to a score table replaces adding each resource's scores in turn, but only if the order of the
    additions cannot matter. That needs two conditions: the finite scores are too small to reach an infinity, and one
    available node has no negative score from any of the resources, so that no addition would be rolled back.
    """

    __slots__ = ("_least", "_reach", "_total", "parts_of")

    def __init__(self, own: BestScores) -> None:
        self._total = own
        self._least = dict(own)
        self._reach = _reach(own.values())
        self.parts_of: list[R] = []
        """The resources whose own sums include this one, and become invalid with it."""

    def add(self, other: ScoreSum[R]) -> None:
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
    """Return the largest absolute value among the finite scores, or 0 if there are none."""
    return max((abs(score) for score in found if abs(score) < INFINITY), default=0)

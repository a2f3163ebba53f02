# SPDX-License-Identifier: GPL-2.0-or-later
"""What resources wish of the nodes, as those that share a place with them hear it."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from ha.cib.language import scores
from ha.cib.language.scores import INFINITY, MINUS_INFINITY
from ha.pe.model.node import Candidate, CandidateTable, available

if TYPE_CHECKING:
    from ha.pe.model.resource import Resource

Wishes = dict[str | None, int]
"""The best score among usable nodes by their value of an attribute (in lower case); a missing value is refused."""


class WishesOfAll:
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
        self.parts_of: list[Resource] = []

    def add(self, other: WishesOfAll) -> None:
        for name, score in self._total.items():
            self._total[name] = scores.add(score, other._total.get(name, MINUS_INFINITY))
            self._least[name] = min(self._least[name], other._least.get(name, MINUS_INFINITY))
        self._reach += other._reach

    def added_to(self, table: CandidateTable) -> CandidateTable | None:
        """A new table; None where the order of the additions might matter."""
        if self._reach + _reach(entry.score for entry in table.values()) >= INFINITY:
            return None
        if not any(self._least.get(_name(entry), -1) >= 0 and available(entry, True) for entry in table.values()):
            return None
        result: CandidateTable = {}
        for id, entry in table.items():
            score = scores.add(entry.score, self._total.get(_name(entry), MINUS_INFINITY))
            result[id] = Candidate(entry.node, score, entry.discovery, entry.count)
        return result


def _name(entry: Candidate) -> str:
    return entry.node.attributes["#uname"].lower()


def _reach(found: Iterable[int]) -> int:
    """How far from 0 the finite ones can lead at most."""
    return max((abs(score) for score in found if abs(score) < INFINITY), default=0)

# SPDX-License-Identifier: GPL-2.0-or-later
"""Looks for the smallest change that brings a resource to a node, by trying each on a copy of the CIB."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import chain, combinations
from typing import NamedTuple

from ha.cib.language.scores import INFINITY
from ha.pe.explain.changes import Candidates, Change, Number
from ha.pe.explain.recorded_run import Judgement, subject
from ha.pe.explain.trials import Trials
from ha.pe.model.cluster import Node, Resource

LIMIT_S = 20.0
"""The time limit of the search for one node. In a large cluster, a trial can take seconds."""


class OutOfTime(Exception):
    """Raised when the search exceeds LIMIT_S."""


class Found(NamedTuple):
    """A change that gets the resource onto the node, with a sentence for each other resource that it moves."""

    change: Change
    elsewhere: list[str]


class Search:
    """Searches for a change that gets `resource` onto `node`. `clock` returns monotonic seconds."""

    def __init__(
        self, trials: Trials, judged: Judgement, resource: Resource, node: Node, clock: Callable[[], float]
    ) -> None:
        self.trials = trials
        self.judged = judged
        self.resource = resource
        self.node = node
        self.clock = clock
        self.ends = clock() + LIMIT_S
        self.candidates = Candidates(judged.cluster.document.root, judged, resource, node)

    def run(self) -> list[Found]:
        """Return the smallest change that works, plus a plain move if that works too. Return [] if no single change
        works.

        Raise OutOfTime if the search takes too long.
        """
        found = next(self._working(self.candidates.mild()), None) or self._smallest_number()
        move = next(self._working(iter([self.candidates.move()])), None)
        if found is None and move is None:
            found = next(self._working(self.candidates.harsh()), None)
        return [each for each in (found, move) if each is not None]

    def run_pairs(self) -> Found | None:
        """Return a pair of changes that works, or None. Use this when `run` finds nothing. May raise OutOfTime.

        A pair is either two enabling changes, or one change followed by a move.
        """
        move = self.candidates.move()
        enabling = list(self.candidates.enabling())
        both_enabling = (first.and_then(second) for first, second in combinations(enabling, 2))
        with_move = (first.and_then(move) for first in chain(enabling, self.candidates.harsh()))
        return next(self._working(chain(both_enabling, with_move)), None)

    def _working(self, changes: Iterator[Change]) -> Iterator[Found]:
        return (self._found(change) for change in changes if self.works(change))

    def works(self, change: Change) -> bool:
        """Return True if the resource would run on the node after the change."""
        if self.clock() > self.ends:
            raise OutOfTime
        return self.node.name in self.trials.nodes(change)

    def _found(self, change: Change) -> Found:
        return Found(change, self.trials.outcome(change).elsewhere)

    # One number ------------------------------------------------------------------------------------------------

    def _smallest_number(self) -> Found | None:
        best: tuple[int, bool, Change] | None = None
        for number in self.candidates.numbers():
            found = self._nearest(number)
            if found is not None and (best is None or found[:2] < best[:2]):
                best = found
        return None if best is None else self._found(best[2])

    def _nearest(self, number: Number) -> tuple[int, bool, Change] | None:
        """Find the smallest adjustment of one score that works. Return its size, whether it lowers the score, and the
        change.

        Return None if no value works.
        """
        down = number.value + (0 if number.value > 0 else INFINITY)
        for sign, farthest in ((1, INFINITY - number.value), (-1, down)):
            if self.works(number.changed(number.value + sign * farthest)):
                return self._bisect(number, sign, farthest)
        return None

    def _bisect(self, number: Number, sign: int, works: int) -> tuple[int, bool, Change]:
        fails = 0
        gap = self._gap()
        likely = (gap, gap - 1, gap + 1)  # the answer is usually the gap or one more, which takes two trials
        while works - fails > 1:
            middle = next((guess for guess in likely if fails < guess < works), (works + fails) // 2)
            if self.works(number.changed(number.value + sign * middle)):
                works = middle
            else:
                fails = middle
        return works, sign < 0, number.changed(number.value + sign * works)

    def _gap(self) -> int:
        """Return how far the wanted node's score is below the assigned node's, as a first guess. 0 means unknown."""
        one = subject(self.judged, self.resource, self.node)
        entry = one.allowed.get(self.node.id)
        best = None if one.assigned is None else one.allowed.get(one.assigned.node.id)
        if entry is None or best is None or best.score >= INFINITY or entry.score <= -INFINITY:
            return 0
        return best.score - entry.score

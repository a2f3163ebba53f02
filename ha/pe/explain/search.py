# SPDX-License-Identifier: GPL-2.0-or-later
"""Looks for the smallest change that brings a resource to a node, by trying each on a copy of the CIB."""

from __future__ import annotations

import copy
import gc
from collections.abc import Callable, Iterator
from itertools import chain, combinations
from typing import NamedTuple

from lxml.etree import _Element as Element

from ha.cib.language.scores import INFINITY
from ha.pe.core.engine import schedule
from ha.pe.explain.changes import Candidates, Change, Number
from ha.pe.explain.recorded_run import Judgement, planned_nodes, reaches, subject
from ha.pe.model.cluster import Cluster, Node, Resource

LIMIT_S = 20.0
"""The time limit of the search for one node. In a large cluster, each trial takes seconds."""


class OutOfTime(Exception):
    """Raised when the search exceeds LIMIT_S."""


class Found(NamedTuple):
    """A change that gets the resource onto the node, with a sentence for each other resource that it moves."""

    change: Change
    elsewhere: list[str]


class Search:
    """Searches for a change that gets `resource` onto `node`. `clock` returns monotonic seconds."""

    def __init__(
        self, root: Element, judged: Judgement, resource: Resource, node: Node, now_s: int, clock: Callable[[], float]
    ) -> None:
        self.root = root
        self.judged = judged
        self.resource = resource
        self.node = node
        self.now_s = now_s
        self.clock = clock
        self.ends = clock() + LIMIT_S
        self.candidates = Candidates(root, judged, resource, node)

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
        for change in changes:
            found = self.attempt(change)
            if found is not None:
                yield found

    def attempt(self, change: Change) -> Found | None:
        """Schedule a copy of the CIB with the change applied. Return None if the resource still would not run on the
        node.
        """
        if self.clock() > self.ends:
            raise OutOfTime
        # The previous trial is full of cycles, and holds a copy of the CIB. With the collector paused it is still
        # young, and a full collection would cost as much as the calling program is large.
        gc.collect(1)
        root = copy.deepcopy(self.root)
        change.apply(root)
        after = schedule(root, self.now_s).cluster
        resource, node = after.find(self.resource.id), after.node(self.node.name)
        if resource is None or node is None or not reaches(resource, node):
            return None
        return Found(change, list(self._elsewhere(after)))

    def _elsewhere(self, after: Cluster) -> Iterator[str]:
        for resource in self.judged.cluster.resources:
            changed = after.find(resource.id)
            if changed is None or resource is self.resource.outermost:
                continue
            one, other = planned_nodes(self.judged.cluster, resource), planned_nodes(after, changed)
            if one != other:
                yield f"{resource.id} goes from {', '.join(one) or 'nowhere'} to {', '.join(other) or 'nowhere'}"

    # One number ------------------------------------------------------------------------------------------------

    def _smallest_number(self) -> Found | None:
        best: tuple[int, bool, Found] | None = None
        for number in self.candidates.numbers():
            found = self._nearest(number)
            if found is not None and (best is None or found[:2] < best[:2]):
                best = found
        return None if best is None else best[2]

    def _nearest(self, number: Number) -> tuple[int, bool, Found] | None:
        """Find the smallest adjustment of one score that works. Return its size, whether it lowers the score, and the
        result.

        Return None if no value works.
        """
        down = number.value + (0 if number.value > 0 else INFINITY)
        for sign, farthest in ((1, INFINITY - number.value), (-1, down)):
            found = self.attempt(number.changed(number.value + sign * farthest))
            if found is not None:
                return self._bisect(number, sign, farthest, found)
        return None

    def _bisect(self, number: Number, sign: int, works: int, found: Found) -> tuple[int, bool, Found]:
        fails = 0
        gap = self._gap()
        likely = (gap, gap - 1, gap + 1)  # the answer is usually the gap or one more, which takes two trials
        while works - fails > 1:
            middle = next((guess for guess in likely if fails < guess < works), (works + fails) // 2)
            tried = self.attempt(number.changed(number.value + sign * middle))
            if tried is None:
                fails = middle
            else:
                works, found = middle, tried
        return works, sign < 0, found

    def _gap(self) -> int:
        """Return how far the wanted node's score is below the assigned node's, as a first guess. 0 means unknown."""
        one = subject(self.judged, self.resource, self.node)
        entry = one.allowed.get(self.node.id)
        best = None if one.assigned is None else one.allowed.get(one.assigned.node.id)
        if entry is None or best is None or best.score >= INFINITY or entry.score <= -INFINITY:
            return 0
        return best.score - entry.score

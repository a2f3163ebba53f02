# SPDX-License-Identifier: GPL-2.0-or-later
"""The quorum rules, which decide whether a set of nodes may act as the cluster.

The votes determine which rule applies.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Protocol

from msgspec import Struct


class Facts(Struct, frozen=True):
    """What a quorum rule may use besides the set of members."""

    complete: bool
    """All nodes were members together in this node's incarnation, and this node has had the cluster's CIB since."""
    last_man: bool
    """This node had quorum alone, with the whole CIB on its disk, and no other node has joined it since."""
    others_ended: bool
    """Every node that is not a member is certainly down: its fencing is confirmed, or it shut down cleanly."""
    needs_proof: bool = False
    """This node has not had quorum since it started, so `last_man` does not show that its peer is down."""


class Quorum(Protocol):
    """A quorum rule. `quorate` must never be True for two disjoint sets of members at the same time."""

    name: str
    votes: dict[str, int]

    def quorate(self, members: Collection[str], facts: Facts) -> bool: ...

    def tied(self, members: Collection[str]) -> bool:
        """Return True if the members have exactly half of the votes, so that a tie-breaker may decide."""
        ...


class Majority:
    """The rule that a set has quorum with more than half of all votes. A node has one vote unless it has a weight.

    Weights affect only quorum, not the choice of the coordinator or the members. They must be the same in every node's
    ha.cf.
    """

    name = "majority"

    def __init__(self, votes: Mapping[str, int]) -> None:
        """Accept votes that total zero, as on a node that waits to be added. No set has quorum then."""
        assert min(votes.values(), default=0) >= 0
        self.votes = dict(votes)
        self._total = sum(self.votes.values())

    def quorate(self, members: Collection[str], facts: Facts) -> bool:
        return 2 * sum(self.votes[node] for node in members) > self._total

    def tied(self, members: Collection[str]) -> bool:
        return 2 * sum(self.votes[node] for node in members) == self._total > 0


class TwoNode:
    """The rule for two nodes: both have quorum together, and one alone only if the other cannot be or become the
    cluster.

    Wait for all: after it starts, a node must once have been a member with its peer and have had its CIB. Otherwise the
    peer may be the last man standing, and return alone with newer changes. This also ends fencing loops, because a
    fenced node reboots without quorum.

    The last man standing has the newest CIB, so after a start it need not meet its peer. But the peer must be down,
    because an operator may have let it go on meanwhile. Without fencing, the crmd waives that proof.

    With a tie-breaker, any other node needs its grant instead of fencing. The peer that was fenced or left may have
    held the grant, and acknowledged changes alone. A grant does not replace the last man's proof, because an operator
    can let the peer go on without one.
    """

    name = "two-node"

    def __init__(self, votes: Mapping[str, int], *, has_tie_breaker: bool = False) -> None:
        self.votes = dict(votes)
        self._has_tie_breaker = has_tie_breaker

    def quorate(self, members: Collection[str], facts: Facts) -> bool:
        if len(members) == 2:
            return True
        if facts.last_man:
            return not facts.needs_proof or facts.others_ended
        return not self._has_tie_breaker and facts.complete and facts.others_ended

    def tied(self, members: Collection[str]) -> bool:
        return len(members) == 1


def votes_of(nodes: Collection[str], weights: Mapping[str, int]) -> dict[str, int]:
    """Return each node's votes: its weight in ha.cf, or one.

    Raises ValueError for a weight of an unknown node, a negative weight, or if no node has a vote.
    """
    unknown = sorted(set(weights) - set(nodes))
    if unknown:
        raise ValueError(f"weights are given for unknown nodes: {', '.join(unknown)}")
    votes = {node: weights.get(node, 1) for node in nodes}
    if votes and (min(votes.values()) < 0 or not any(votes.values())):
        raise ValueError("invalid weights: expected numbers from 0 up, at least one of them above 0")
    return votes


def choose(votes: Mapping[str, int], *, has_tie_breaker: bool = False) -> Quorum:
    """Return the quorum rule for these votes: TwoNode for two nodes with one vote each, otherwise Majority.

    So of two nodes with different weights, the heavier one has quorum alone, and the other never does.
    """
    if len(votes) == 2 and set(votes.values()) == {1}:
        return TwoNode(votes, has_tie_breaker=has_tie_breaker)
    return Majority(votes)

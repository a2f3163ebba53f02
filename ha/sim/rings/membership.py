# SPDX-License-Identifier: GPL-2.0-or-later
"""Rings, as Totem has them: one is whole while all its members reach each other, and only then carries multicasts, to
all at once. When it has not been whole for a deadtime it breaks, and who reach each other then form the next ones."""

from __future__ import annotations

from itertools import combinations

from msgspec import Struct
from msgspec.structs import replace

from ha.ccm.msg import Member, MembershipEvent, View, ViewId, lives
from ha.heartbeat.msg import Deliver
from ha.machine import Remote
from ha.sim.rings.sight import Sight

COORDINATOR = "rings"
"""Of every view: there is one counter for the whole world."""


class Ring(Struct):
    view: View
    whole_us: int


class Seat(Struct):
    """What the service has of one life of a node. `view`: as it was told last. `known`: the latest life of each node
    that was in a view with it. `is_complete`: its cib was synchronized in a view of all nodes."""

    view: View | None = None
    known: dict[str, str] = {}
    is_complete: bool = False
    unsent: list[Deliver] = []


def event_of(view: View) -> MembershipEvent:
    return MembershipEvent(event="NEW_MEMBERSHIP" if view.quorate else "INVALID", view=view)


class Membership:
    def __init__(self, sight: Sight, votes: dict[str, int]) -> None:
        self.sight = sight
        self._votes = votes
        self._rings: list[Ring] = []
        self._seats: dict[str, Seat] = {}
        self._instance = 0

    def _seat(self, node: str) -> Seat:
        return self._seats.setdefault(self.sight.life(node), Seat())

    # What the nodes say ----------------------------------------------------------------------------------------------

    def view_of(self, node: str) -> View | None:
        """None when its ring has broken, and it is in no other yet."""
        view = self._seat(node).view
        return view if view is not None and any(ring.view.id == view.id for ring in self._rings) else None

    def multicast(self, node: str, delivery: Deliver) -> None:
        self._seat(node).unsent.append(delivery)
        view = self.view_of(node)
        if view is not None and self._is_whole(view):
            self._carry(view)

    def synchronized(self, node: str, view_id: ViewId) -> None:
        seat = self._seat(node)
        if seat.view is not None and seat.view.id == view_id and len(seat.view.members) == len(self._votes):
            seat.is_complete = True

    def confirmed_down(self, node: str, target: str) -> None:
        """It names no life: the one that `node` knows is meant, unless that is in reach, and so began after it."""
        life = self._seat(node).known.get(target)
        if life is not None and not (life == self.sight.life(target) and self.sight.reach(node, target)):
            self.sight.end(target, life, "fenced")

    # Rings -----------------------------------------------------------------------------------------------------------

    def look(self) -> None:
        sight = self.sight
        whole, limping = [], []
        for ring in self._rings:
            has_ended = any(member.life in sight.ended for member in ring.view.members)
            if self._is_whole(ring.view):
                whole.append(ring.view)
            elif not has_ended and sight.now_us - ring.whole_us < sight.deadtime_us:
                limping.append(ring)
        bound = {node for ring in limping for node in ring.view.names()}
        standing = {(frozenset(view.names()), view.quorate): view for view in whole}
        self._rings = limping
        for group in self._groups([node for node in self._votes if node not in bound and sight.runs(node, "ccm")]):
            view = standing.get((frozenset(group), self._is_quorate(group))) or self._install(group)
            self._rings.append(Ring(view, sight.now_us))
            self._carry(view)

    def _is_whole(self, view: View) -> bool:
        sight = self.sight
        are_there = all(sight.life(m.node) == m.life and sight.runs(m.node, "ccm") for m in view.members)
        return are_there and all(sight.reach(*pair) for pair in combinations(view.names(), 2))

    def _groups(self, nodes: list[str]) -> list[list[str]]:
        """In each all reach each other. Who reaches most has the first choice."""
        reached = {node: {other for other in nodes if self.sight.reach(node, other)} for node in nodes}
        groups: list[list[str]] = []
        for node in sorted(nodes, key=lambda node: -len(reached[node])):
            fitting = next((group for group in groups if reached[node].issuperset(group)), None)
            if fitting is None:
                groups.append([node])
            else:
                fitting.append(node)
        return groups

    def _is_quorate(self, group: list[str]) -> bool:
        """A majority; or one of two that had the other's CIB in this life, and knows that the other's life is over."""
        ours, total = sum(self._votes[node] for node in group), sum(self._votes.values())
        if len(self._votes) == 2 and 2 * ours == total:
            seat = self._seat(group[0])
            others = [life for node, life in seat.known.items() if node not in group]
            return seat.is_complete and all(life in self.sight.ended for life in others)
        return 2 * ours > total

    def _carry(self, view: View) -> None:
        for sender in view.names():
            seat = self._seat(sender)
            for delivery in seat.unsent:
                for node in view.names():
                    self.sight.tell(node, "ccm", Remote(sender, delivery.from_module), delivery)
            seat.unsent.clear()

    # Views -----------------------------------------------------------------------------------------------------------

    def _install(self, group: list[str]) -> View:
        self._instance += 1
        view = View(ViewId(self._instance, COORDINATOR), self._members(group), self._is_quorate(group))
        for node in group:
            seat = self._seat(node)
            seat.view = self._as_seen(view, seat.view)
            seat.known.update(lives(view.members))
            self.sight.tell(node, "ccm", Remote(node, "ccm"), event_of(seat.view))
        return view

    def _members(self, group: list[str]) -> tuple[Member, ...]:
        """Those who come from the latest view, one with quorum if there is any, keep their ages."""
        before = {node: view for node in group if (view := self._seat(node).view) is not None}
        base = max(before.values(), key=lambda view: (view.quorate, view.id), default=None)
        kept = [m for m in base.members if m.node in before and before[m.node].id == base.id] if base else []
        born = [Member(node, self._instance, self.sight.life(node)) for node in sorted(group)]
        return (*kept, *(member for member in born if member.node not in lives(kept)))

    def _as_seen(self, view: View, before: View | None) -> View:
        """By a member that held `before`."""
        former, present = lives(before.members if before else ()), lives(view.members)
        gone = {node: life for node, life in former.items() if present.get(node) != life}
        away = set(before.lost) - set(before.left) if before and not before.quorate and not view.quorate else set()
        return replace(
            view,
            joined=tuple(node for node, life in present.items() if former.get(node) != life),
            lost=tuple(sorted(gone.keys() | (away - present.keys()))),
            left=tuple(node for node, life in gone.items() if self.sight.ended.get(life) == "left"),
            votes=self._votes,
        )

# SPDX-License-Identifier: GPL-2.0-or-later
"""Membership by rings, as in the Totem protocol.

A ring is intact while all its members reach each other. Only then does it deliver multicasts, to all members at once. A
ring that has not been intact for deadtime breaks up, and the nodes that reach each other form new rings.
"""

from __future__ import annotations

from itertools import combinations

from msgspec import Struct
from msgspec.structs import replace

from ha.ccm.msg import Member, MembershipEvent, View, ViewId, lives
from ha.heartbeat.msg import Deliver
from ha.machine import Remote
from ha.sim.rings.connectivity import Connectivity

COORDINATOR = "rings"
"""The coordinator in every view id. One counter numbers the views of the intact simulation."""


class Ring(Struct):
    view: View
    intact_us: int


class NodeState(Struct):
    """The membership state of one node incarnation."""

    view: View | None = None
    """The latest view that was reported to the node."""
    known: dict[str, str] = {}
    """The latest incarnation of each node that has shared a view with it."""
    is_complete: bool = False
    """Its CIB has been synchronized in a view of all nodes."""
    unsent: list[Deliver] = []


def event_of(view: View) -> MembershipEvent:
    return MembershipEvent(event="NEW_MEMBERSHIP" if view.quorate else "INVALID", view=view)


class Membership:
    def __init__(self, connectivity: Connectivity, votes: dict[str, int]) -> None:
        self.connectivity = connectivity
        self._votes = votes
        self._rings: list[Ring] = []
        self._states: dict[str, NodeState] = {}
        self._instance = 0

    def _state(self, node: str) -> NodeState:
        return self._states.setdefault(self.connectivity.incarnation(node), NodeState())

    # Requests of nodes -----------------------------------------------------------------------------------------------

    def view_of(self, node: str) -> View | None:
        """Return the node's current view, or None if its ring has broken up and it has not joined another yet."""
        view = self._state(node).view
        return view if view is not None and any(ring.view.id == view.id for ring in self._rings) else None

    def multicast(self, node: str, delivery: Deliver) -> None:
        self._state(node).unsent.append(delivery)
        view = self.view_of(node)
        if view is not None and self._is_intact(view):
            self._deliver_multicasts(view)

    def synchronized(self, node: str, view_id: ViewId) -> None:
        state = self._state(node)
        if state.view is not None and state.view.id == view_id and len(state.view.members) == len(self._votes):
            state.is_complete = True

    def confirmed_down(self, node: str, target: str) -> None:
        """Mark the incarnation of `target` that `node` last knew as fenced.

        The confirmation names no incarnation. If the known one is reachable, it began after the fencing, and is left
        alone.
        """
        life = self._state(node).known.get(target)
        if life is not None and not (
            life == self.connectivity.incarnation(target) and self.connectivity.reach(node, target)
        ):
            self.connectivity.end(target, life, "fenced")

    # Rings -----------------------------------------------------------------------------------------------------------

    def poll(self) -> None:
        connectivity = self.connectivity
        intact, damaged = [], []
        for ring in self._rings:
            has_ended = any(member.life in connectivity.ended for member in ring.view.members)
            if self._is_intact(ring.view):
                intact.append(ring.view)
            elif not has_ended and connectivity.now_us - ring.intact_us < connectivity.deadtime_us:
                damaged.append(ring)
        bound = {node for ring in damaged for node in ring.view.names()}
        standing = {(frozenset(view.names()), view.quorate): view for view in intact}
        self._rings = damaged
        for group in self._groups(
            [node for node in self._votes if node not in bound and connectivity.runs(node, "ccm")]
        ):
            view = standing.get((frozenset(group), self._is_quorate(group))) or self._install(group)
            self._rings.append(Ring(view, connectivity.now_us))
            self._deliver_multicasts(view)

    def _is_intact(self, view: View) -> bool:
        connectivity = self.connectivity
        are_there = all(
            connectivity.incarnation(m.node) == m.life and connectivity.runs(m.node, "ccm") for m in view.members
        )
        return are_there and all(connectivity.reach(*pair) for pair in combinations(view.names(), 2))

    def _groups(self, nodes: list[str]) -> list[list[str]]:
        """Split the nodes into fully connected groups, placing the best connected nodes first."""
        reached = {node: {other for other in nodes if self.connectivity.reach(node, other)} for node in nodes}
        groups: list[list[str]] = []
        for node in sorted(nodes, key=lambda node: -len(reached[node])):
            fitting = next((group for group in groups if reached[node].issuperset(group)), None)
            if fitting is None:
                groups.append([node])
            else:
                fitting.append(node)
        return groups

    def _is_quorate(self, group: list[str]) -> bool:
        """Return True if the group has a majority of the votes, or is the survivor of a two-node cluster.

        The survivor must have synchronized its CIB with its peer in this incarnation, and know that the peer has left
        or been fenced.
        """
        ours, total = sum(self._votes[node] for node in group), sum(self._votes.values())
        if len(self._votes) == 2 and 2 * ours == total:
            state = self._state(group[0])
            others = [life for node, life in state.known.items() if node not in group]
            return state.is_complete and all(life in self.connectivity.ended for life in others)
        return 2 * ours > total

    def _deliver_multicasts(self, view: View) -> None:
        for sender in view.names():
            state = self._state(sender)
            for delivery in state.unsent:
                for node in view.names():
                    self.connectivity.deliver(node, "ccm", Remote(sender, delivery.from_module), delivery)
            state.unsent.clear()

    # Views -----------------------------------------------------------------------------------------------------------

    def _install(self, group: list[str]) -> View:
        self._instance += 1
        view = View(ViewId(self._instance, COORDINATOR), self._members(group), self._is_quorate(group))
        for node in group:
            state = self._state(node)
            state.view = self._as_seen(view, state.view)
            state.known.update(lives(view.members))
            self.connectivity.deliver(node, "ccm", Remote(node, "ccm"), event_of(state.view))
        return view

    def _members(self, group: list[str]) -> tuple[Member, ...]:
        """Return the members of a new view, oldest first. Those of the latest view, preferably quorate, keep their
        ages.
        """
        before = {node: view for node in group if (view := self._state(node).view) is not None}
        base = max(before.values(), key=lambda view: (view.quorate, view.id), default=None)
        kept = [m for m in base.members if m.node in before and before[m.node].id == base.id] if base else []
        born = [Member(node, self._instance, self.connectivity.incarnation(node)) for node in sorted(group)]
        return (*kept, *(member for member in born if member.node not in lives(kept)))

    def _as_seen(self, view: View, before: View | None) -> View:
        """Return the view with `joined`, `lost` and `left` filled in for a member whose previous view was `before`."""
        former, present = lives(before.members if before else ()), lives(view.members)
        gone = {node: life for node, life in former.items() if present.get(node) != life}
        away = set(before.lost) - set(before.left) if before and not before.quorate and not view.quorate else set()
        return replace(
            view,
            joined=tuple(node for node, life in present.items() if former.get(node) != life),
            lost=tuple(sorted(gone.keys() | (away - present.keys()))),
            left=tuple(node for node, life in gone.items() if self.connectivity.ended.get(life) == "left"),
            votes=self._votes,
        )

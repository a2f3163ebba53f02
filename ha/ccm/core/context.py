# SPDX-License-Identifier: GPL-2.0-or-later
"""What the parts of the machine share: the durable state, who hears whom, the effects of this step."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from msgspec.structs import replace

from ha.ccm import model
from ha.ccm.core import quorum
from ha.ccm.core.connectivity import Connectivity, is_taken_back
from ha.ccm.core.quorum import Facts
from ha.ccm.model import State
from ha.ccm.msg import Change, Ended, EventName, MembershipEvent, NodeList, View, ViewId, lives
from ha.log_events import NodeFenced
from ha.machine import Instant, Local, Outbox, Persist

LOSSES = "losses"
"""Timer: armed while one node is lost and others are about to be. What follows from it is told and proposed for all of
them at once: any view with those others in it would wait for their word in vain."""


class Context(Outbox):
    """`state` changes by `save` only, so that it is durable before what follows. `told` is the modules' knowledge.

    `in_force`: the view held has been installed, or taken up after a restart, in this incarnation. `node_list` is what
    we count by; this node may not be in it.
    """

    def __init__(self, *, node: str, node_list: NodeList, has_tie_breaker: bool) -> None:
        super().__init__()
        self.node = node
        self.has_tie_breaker = has_tie_breaker
        self.links = Connectivity(node, (*node_list.votes, node))
        self.count_by(node_list)
        self.state = State()
        self.told: MembershipEvent | None = None
        self.in_force = False
        self.synchronized: ViewId | None = None
        """In this view our CIB has, durably, all that the cluster had acknowledged before."""
        self.incarnation = ""
        self.subscribers: list[Local] = []
        self.armed: dict[str, Instant] = {}

    def restore(self, state: State) -> None:
        """Adopt the state that the previous run of this worker saved."""
        self.state = state
        if state.nodes is not None:
            self.count_by(state.nodes)
        self.links.restore_ended(state.ended)

    def count_by(self, node_list: NodeList) -> None:
        self.node_list = node_list
        self.nodes = tuple(sorted(node_list.votes))
        self.quorum = quorum.choose(node_list.votes, has_tie_breaker=self.has_tie_breaker)
        self.links.only(node_list.votes)

    # Effects ---------------------------------------------------------------------------------------------------------

    def save(self, **changes: object) -> None:
        self.state = replace(self.state, **changes)
        self.links.hold(self.state.view)
        self.emit(Persist(model.STATE_NAME, model.encode(self.state)))

    def arm(self, timer: str, delay_ms: int, *, at_latest: bool = False) -> None:
        """One that is armed stays as it is, unless it has to fire `at_latest` then."""
        deadline = self.now + delay_ms
        if timer not in self.armed or (at_latest and deadline < self.armed[timer]):
            self.armed[timer] = deadline
            self.arm_at(timer, deadline)

    def disarm(self, timer: str) -> None:
        if timer in self.armed:
            del self.armed[timer]
            super().disarm(timer)

    def end_life(self, ended: Ended) -> None:
        """Another node's, for certain. It ends once: nodes that know different causes must not go on correcting each
        other."""
        known = self.links.ended.get(ended.node)
        if known is None or known.life != ended.life:
            self.links.end(ended)
            how = "has left" if ended.how == "left" else "is down: fencing confirmed"
            self.log("notice", f"node {ended.node} {how}", None if ended.how == "left" else NodeFenced(ended.node))
            self.save(ended=dict(self.links.ended))

    def tell_evicted(self) -> None:
        if self.told is None or self.told.event != "EVICTED":
            self.tell("EVICTED", None)

    def tell(self, event: EventName, view: View | None) -> None:
        self.told = MembershipEvent(event=event, view=view)
        for subscriber in self.subscribers:
            self.send(subscriber, self.told)

    # Small questions -------------------------------------------------------------------------------------------------

    def life(self, node: str) -> str:
        """The node's latest known life; after our restart that of the view we held."""
        held = {} if self.state.view is None else lives(self.state.view.members)
        return self.links.life(node) or held.get(node, "")

    def is_losing_more(self) -> bool:
        return LOSSES in self.armed

    def holds(self, view: ViewId) -> bool:
        return self.state.view is not None and self.state.view.id == view

    def lives_of(self, group: tuple[str, ...]) -> dict[str, str]:
        return {node: self.links.life(node) for node in group}

    def quorate_alone(self, group: tuple[str, ...]) -> bool:
        """By the node list in force, and by every one that may have been decided without our knowledge.

        So whoever counts by the old list and whoever counts by the new one have a node in common, whatever the votes.
        """
        facts = Facts(self.state.complete, self.state.last_man, self._others_ended(group, self.nodes))
        return (
            self.node in self.node_list.votes
            and self.quorum.quorate(self._voters(group, self.nodes), facts)
            and all(
                self.quorate_by(change.nodes, group) and not self._is_being_forced(change, group)
                for change in self.undecided(group)
            )
        )

    def _is_being_forced(self, change: Change, group: tuple[str, ...]) -> bool:
        """Put to these very nodes while they have no quorum: they get it when the list is in force, and not before."""
        reports = self.links.reports()
        return change.forced and all(reports[node].view == change.view and not reports[node].quorate for node in group)

    def quorate_by(self, node_list: NodeList, group: tuple[str, ...]) -> bool:
        """Whether the group would have quorum if that list came after ours. Who was the only node is the last man.

        All of the group must come to the same answer, also one that the list deletes.
        """
        is_last_man = self.state.last_man or self.nodes == (self.node,)
        facts = Facts(complete=False, last_man=is_last_man, others_ended=self._others_ended(group, node_list.votes))
        plug_in = quorum.choose(node_list.votes, has_tie_breaker=self.has_tie_breaker)
        return plug_in.quorate(self._voters(group, node_list.votes), facts)

    def may_follow(self, change: Change) -> bool:
        """Whether it may be the next one after the list in force."""
        after = change.nodes.version - self.node_list.version
        return after == 1 or (change.forced and after > 0)

    def undecided(self, group: Iterable[str]) -> Iterator[Change]:
        """What some of the group have accepted, and what may be decided already."""
        reports = self.links.reports()
        for node in group:
            change = reports[node].change if node in reports else None
            if change is None or not self.may_follow(change):
                continue
            if not is_taken_back(change, reports):
                yield change

    def _voters(self, group: Iterable[str], nodes: Iterable[str]) -> tuple[str, ...]:
        listed = frozenset(nodes)
        return tuple(node for node in group if node in listed)

    def _others_ended(self, group: tuple[str, ...], nodes: Iterable[str]) -> bool:
        return all(self.links.proved_down(node) for node in nodes if node not in group)

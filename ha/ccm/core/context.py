# SPDX-License-Identifier: GPL-2.0-or-later
"""The state that all parts of ccm share, and the outbox through which they act."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from msgspec.structs import replace

from ha.ccm import model
from ha.ccm.core.connectivity import Connectivity, is_withdrawn
from ha.ccm.model import State, quorum
from ha.ccm.model.quorum import Facts
from ha.ccm.msg import Change, Ended, EventName, MembershipEvent, NodeList, View, ViewId, lives
from ha.lib.log_events import NodeFenced
from ha.lib.machine import Instant, Local, Outbox, Persist

LOSSES = "losses"
"""Timer: armed while one node is dead and more are about to be declared dead.

Reports and proposals wait for it, because a view that still contained those nodes could never be accepted.
"""


class Context(Outbox):
    """ccm's outbox, with its durable state, the node list in effect and the connectivity of the nodes."""

    def __init__(self, *, node: str, node_list: NodeList, has_tie_breaker: bool) -> None:
        super().__init__()
        self.node = node
        self.has_tie_breaker = has_tie_breaker
        self.links = Connectivity(node, (*node_list.votes, node))
        self.use_node_list(node_list)
        self.state = State()
        """Changed only through `save`, so that it is durable before any later effect."""
        self.last_event: MembershipEvent | None = None
        """The latest membership event that was sent to this node's workers."""
        self.is_installed = False
        """This run of the worker has installed `state.view`, or resumed it after a restart."""
        self.synchronized: ViewId | None = None
        """The view in which this node's CIB durably has all changes that were acknowledged before that view."""
        self.incarnation = ""
        self.subscribers: list[Local] = []
        self.armed: dict[str, Instant] = {}

    def restore(self, state: State) -> None:
        """Adopt the state that the previous run of this worker saved."""
        self.state = state
        if state.nodes is not None:
            self.use_node_list(state.nodes)
        self.links.restore_ended(state.ended)

    def use_node_list(self, node_list: NodeList) -> None:
        """Count votes by `node_list` from now on. This node need not be in it."""
        self.node_list = node_list
        self.nodes = tuple(sorted(node_list.votes))
        self.quorum = quorum.choose(node_list.votes, has_tie_breaker=self.has_tie_breaker)
        self.links.set_nodes(node_list.votes)

    # Effects ---------------------------------------------------------------------------------------------------------

    def save(self, confirm: str = "", **changes: object) -> None:
        """Change fields of the durable state. For `confirm`, and for what later effects wait, see Persist."""
        self.state = replace(self.state, **changes)
        self.links.set_held_view(self.state.view)
        self.emit(Persist(model.STATE_NAME, model.encode(self.state), confirm=confirm))

    def arm(self, timer: str, delay_ms: int, *, at_latest: bool = False) -> None:
        """Arm a timer unless it is armed already. With `at_latest`, also move a later deadline forward."""
        deadline = self.now + delay_ms
        if timer not in self.armed or (at_latest and deadline < self.armed[timer]):
            self.armed[timer] = deadline
            self.arm_at(timer, deadline)

    def disarm(self, timer: str) -> None:
        if timer in self.armed:
            del self.armed[timer]
            super().disarm(timer)

    def end_incarnation(self, ended: Ended) -> None:
        """Record that another node's incarnation has left or was fenced.

        Only the first cause is recorded, so that nodes that know different causes do not correct each other for ever.
        """
        known = self.links.ended.get(ended.node)
        if known is None or known.life != ended.life:
            self.links.record_ended(ended)
            how = "has left" if ended.how == "left" else "is down: fencing confirmed"
            self.log("notice", f"node {ended.node} {how}", None if ended.how == "left" else NodeFenced(ended.node))
            self.save(ended=dict(self.links.ended))

    def send_evicted(self) -> None:
        if self.last_event is None or self.last_event.event != "EVICTED":
            self.send_event("EVICTED", None)

    def send_event(self, event: EventName, view: View | None) -> None:
        """Send a membership event to all connected workers, and keep it for those that connect later."""
        self.last_event = MembershipEvent(event=event, view=view)
        for subscriber in self.subscribers:
            self.send(subscriber, self.last_event)

    # Queries ---------------------------------------------------------------------------------------------------------

    def incarnation_of(self, node: str) -> str:
        """Return the node's latest known incarnation: from its report, or else from the view that this node holds."""
        held = {} if self.state.view is None else lives(self.state.view.members)
        return self.links.incarnation_of(node) or held.get(node, "")

    def may_join(self, group: tuple[str, ...]) -> bool:
        """Return False while the disk may allow this node to start alone, and the group has another (`last_man`)."""
        return len(group) == 1 or not self.state.last_man or self.state.claim == "this boot"

    def is_losing_more(self) -> bool:
        """Return True if heartbeat is about to declare more nodes dead."""
        return LOSSES in self.armed

    def holds(self, view: ViewId) -> bool:
        return self.state.view is not None and self.state.view.id == view

    def incarnations_of(self, group: tuple[str, ...]) -> dict[str, str]:
        """Return the reported incarnation of each node of the group."""
        return {node: self.links.incarnation_of(node) for node in group}

    def quorate_alone(self, group: tuple[str, ...]) -> bool:
        """Return True if the group has quorum without a tie-breaker, by the current node list and by every pending one.

        A pending list may have been decided without this node's knowledge. Requiring both ensures that a group that
        uses the old list and one that uses the new list share a node.
        """
        state = self.state
        facts = Facts(state.complete, state.last_man, self._others_ended(group, self.nodes), state.needs_proof)
        return (
            self.node in self.node_list.votes
            and self.quorum.quorate(self._voters(group, self.nodes), facts)
            and all(
                self.quorate_by(change.nodes, group) and not self._is_being_forced(change, group)
                for change in self.pending_changes(group)
            )
        )

    def is_survivor(self, group: tuple[str, ...]) -> bool:
        """Return True if this node is alone, and the fencing of its only peer would give it quorum."""
        facts = Facts(self.state.complete, last_man=False, others_ended=True)
        is_pair = isinstance(self.quorum, quorum.TwoNode) and not any(self.pending_changes(group))
        return is_pair and group == (self.node,) and self.quorum.quorate(group, facts) and not self.needs_proof(group)

    def needs_proof(self, group: tuple[str, ...]) -> bool:
        """Return True if this node ran last and has started alone, so that its quorum depends on its peer's fate."""
        is_pair = isinstance(self.quorum, quorum.TwoNode)
        return is_pair and group == (self.node,) and self.state.last_man and self.state.needs_proof

    def _is_being_forced(self, change: Change, group: tuple[str, ...]) -> bool:
        """Return True if the group is still agreeing on this forced change, which gives it no quorum until it is
        decided.
        """
        reports = self.links.reports()
        return change.forced and all(reports[node].view == change.view and not reports[node].quorate for node in group)

    def quorate_by(self, node_list: NodeList, group: tuple[str, ...]) -> bool:
        """Return True if the group would have quorum with `node_list` as the next node list.

        All nodes of the group must get the same answer, including one that the list deletes. The only node of a cluster
        counts as its last man standing.
        """
        is_last_man = self.state.last_man or self.nodes == (self.node,)
        facts = Facts(complete=False, last_man=is_last_man, others_ended=self._others_ended(group, node_list.votes))
        plug_in = quorum.choose(node_list.votes, has_tie_breaker=self.has_tie_breaker)
        return plug_in.quorate(self._voters(group, node_list.votes), facts)

    def may_follow(self, change: Change) -> bool:
        """Return True if the change's version can directly follow that of the current node list."""
        after = change.nodes.version - self.node_list.version
        return after == 1 or (change.forced and after > 0)

    def pending_changes(self, group: Iterable[str]) -> Iterator[Change]:
        """Yield the node list changes that nodes of the group have accepted, and that may already have been decided."""
        reports = self.links.reports()
        for node in group:
            change = reports[node].change if node in reports else None
            if change is None or not self.may_follow(change):
                continue
            if not is_withdrawn(change, reports):
                yield change

    def _voters(self, group: Iterable[str], nodes: Iterable[str]) -> tuple[str, ...]:
        listed = frozenset(nodes)
        return tuple(node for node in group if node in listed)

    def _others_ended(self, group: tuple[str, ...], nodes: Iterable[str]) -> bool:
        return all(self.links.proved_down(node) for node in nodes if node not in group)

# SPDX-License-Identifier: GPL-2.0-or-later
"""The membership view that ccm has reported, and which peer crmds heartbeat reports as up."""

from __future__ import annotations

from collections.abc import Collection

from ha.ccm.msg import View, ViewId
from ha.crm.core.member.context import Context
from ha.crm.core.member.view_proofs import ViewProofs
from ha.crm.model.two_nodes import is_pair
from ha.heartbeat.msg import GetNodes
from ha.lib.machine import Instant, Message
from ha.stonith.msg import RaceRole

ABSENT_MS = 2_000
"""An election does not wait for a crmd that has been down for this long. rmd replaces a frozen one within 1 s."""
HEARTBEAT_STALL_MS = 500
"""A heartbeat that takes longer to answer has been paused, and has yet to learn which crmds are up."""


class Membership:
    """The current view and the liveness of peer crmds."""

    def __init__(self, context: Context, proofs: ViewProofs) -> None:
        self._context, self._proofs = context, proofs
        self.view: View | None = None
        self.view_arrived_at: Instant = 0
        self.last_dc = ""
        """The winner of the last election that this crmd knows of, in any view."""
        self.race_role: RaceRole = "unsettled"
        """This node's part in the view from which it last lost a member."""
        self.has_lost_quorum_by_failure = False
        """The view has no quorum, and the change that ended it was not a clean shutdown of other nodes."""
        self.chosen_in: ViewId | None = None
        """The view without quorum in which the arbiter votes for this node (`dc.absent_peer`)."""
        self._misses_member = False
        """ccm has lost contact with a member, so a new view is likely to follow."""
        self._is_peer_up: dict[str, bool] = {}
        self._peer_down_since: dict[str, Instant] = {}
        self._heartbeat_asked_at: Instant | None = None
        self._heartbeat_works_at: Instant = 0

    @property
    def members(self) -> tuple[str, ...]:
        """The nodes of the view, the longest-standing member first."""
        return self.view.names() if self.view is not None else ()

    @property
    def other_members(self) -> list[str]:
        return [node for node in self.members if node != self._context.node]

    @property
    def nodes(self) -> tuple[str, ...]:
        """All configured nodes, whether or not they are members."""
        return tuple(self.view.votes) if self.view is not None and self.view.votes else self._context.settings.nodes

    @property
    def is_deleted(self) -> bool:
        """True if the node list lacks this node, so that the cluster neither counts nor fences it."""
        return self._context.node not in self.nodes

    @property
    def is_pair(self) -> bool:
        settings, votes = self._context.settings, self.required_view().votes
        return is_pair(votes, has_two_node_rule=settings.has_two_node_rule, has_tie_breaker=settings.has_tie_breaker)

    @property
    def view_id(self) -> ViewId | None:
        return self.view.id if self.view is not None else None

    @property
    def is_chosen_by_arbiter(self) -> bool:
        return self.view is not None and self.view.id == self.chosen_in

    @property
    def is_in_doubt(self) -> bool:
        """True while quorum may be about to be lost, so that no new action may begin.

        A partition that already lacks quorum is never in doubt, because it must continue to stop its resources.
        """
        return self._misses_member and (self.view is None or self.view.quorate)

    @property
    def may_be_partitioned(self) -> bool:
        """True if a silent member may be alive in another partition: ccm misses one, or the cluster layer is down."""
        return self._misses_member or not self._context.is_linked("ccm", "heartbeat")

    def required_view(self) -> View:
        """Return the view, for a caller that can run only while there is one."""
        assert self.view is not None, "this node is in no view"
        return self.view

    def is_absent(self, node: str) -> bool:
        """Return True if the crmd of a node has been down for at least ABSENT_MS."""
        if node == self._context.node or self._is_peer_up.get(node, False):
            return False
        since = self._peer_down_since.get(node)
        return since is not None and self._context.now - since >= ABSENT_MS

    def confirm_absence(self, nodes: Collection[str]) -> bool:
        """Return True if these absent crmds are down rather than partitioned. If that is not known yet, ask ccm.

        That ccm reports no partition is not enough, because ccm itself may be paused or mute. On corosync, ccm's proof
        does not pass through heartbeat, which reports the crmds. So heartbeat must answer too.
        """
        if self.may_be_partitioned:
            return False
        since = max(self._peer_down_since[node] for node in nodes) + ABSENT_MS
        if not (is_proven := self._proofs.covers(self.view_id, since)):
            self._proofs.request(since)
        if self._context.settings.layer == "corosync" and self._heartbeat_works_at < since:
            if self._heartbeat_asked_at is None:
                self._heartbeat_asked_at = self._context.now
                self.on_heartbeat_linked()
            return False
        return is_proven

    def on_heartbeat_linked(self) -> None:
        if self._heartbeat_asked_at is not None:
            self._context.send_to_worker("heartbeat", GetNodes())

    def on_heartbeat_answer(self) -> bool:
        """Return True if `confirm_absence` was waiting for the answer. After a late one, each absence begins again."""
        asked_at, self._heartbeat_asked_at = self._heartbeat_asked_at, None
        if asked_at is not None and self._context.now - asked_at > HEARTBEAT_STALL_MS:
            self._peer_down_since = dict.fromkeys(self._peer_down_since, self._context.now)
        elif asked_at is not None:
            self._heartbeat_works_at = asked_at
        return asked_at is not None

    def is_reported_down(self, node: str) -> bool:
        """Return True if heartbeat's latest report is that the crmd of the node is down."""
        return self._is_peer_up.get(node) is False

    def send_to_others(self, message: Message) -> None:
        """Send a message to the crmd of every other member."""
        for node in self.other_members:
            self._context.send_to_peer(node, message)

    def on_doubt(self) -> None:
        self._misses_member = True

    def on_agreement(self) -> None:
        self._misses_member = False

    def on_quorum_change(self, view: View) -> None:
        assert view.id == self.view_id, "only the quorum of the current view can change"
        self._note_quorum(view, is_failure=True)
        self.view = view

    def _note_quorum(self, view: View, *, is_failure: bool) -> None:
        if view.quorate or (self.view is not None and self.view.quorate):
            self.has_lost_quorum_by_failure = is_failure and not view.quorate

    def on_new_view(self, view: View, *, voters: Collection[str] | None) -> set[str]:
        """Enter a view. Return the members that were in the previous view with the same incarnation.

        `voters` are the nodes that had accepted this one as their DC, or None if it was not the DC.
        """
        assert self.view is None or view.id > self.view.id, "ccm went back to an older view"
        before = self.view.members if self.view is not None else ()
        self._note_quorum(view, is_failure=any(node not in view.left for node in view.lost))
        if lost := [node for node in self.members if node in view.lost]:
            self.race_role = self._role_towards(lost[0], voters)
        self.view, self.view_arrived_at = view, self._context.now
        stayed = {member.node for member in view.members if member in before}
        for node in view.names():
            if node not in stayed:
                self._peer_down_since.pop(node, None)  # that was an earlier incarnation; wait for the new one
            if node != self._context.node and not self._is_peer_up.get(node, False):
                self._peer_down_since.setdefault(node, self._context.now)
        return stayed

    def _role_towards(self, peer: str, voters: Collection[str] | None) -> RaceRole:
        """Two nodes that have only just met may both be a DC. The senior one counts, because it has the CIB."""
        if voters is None:
            return "follower" if self.last_dc == peer else "unsettled"
        return "dc" if peer in voters or self.members[0] == self._context.node else "unsettled"

    def on_eviction(self) -> None:
        self.view = None

    def on_peer_up(self, node: str) -> None:
        self._is_peer_up[node] = True
        self._peer_down_since.pop(node, None)

    def on_peer_down(self, node: str) -> None:
        self._is_peer_up[node] = False
        self._peer_down_since[node] = self._context.now

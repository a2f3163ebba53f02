# SPDX-License-Identifier: GPL-2.0-or-later
"""The election of the DC.

Problem. A view must have at most one DC (guarantee: single DC), even if crmds freeze, crash and restart. The election
is part of every failover, so it should take one round trip.

Rule. A member gives its vote in a view to one node only. The vote stands until that node releases it, or until a new
crmd on that node shows that the old one is dead. A node with the votes of more than half of the view is the DC. Two
majorities always share a member, so there is no second DC while the first one lives, even if it is frozen.

* All members compute the same favourite: the previous DC if it is still a member, otherwise the longest-standing
  member with a live crmd. Only the favourite stands. If it stays silent, the next member stands.
* If two nodes stand, as after a merge of partitions, the more recent member withdraws and releases its votes.
* A crmd that has just started does not know how its predecessor voted. It asks all other members before it takes part.
* During a rolling upgrade the node with the oldest feature set is the DC, because all nodes understand what it writes.
  A DC lets an older node join, and then hands over to it. A DC that cannot read the CIB steps aside for a newer node.
  In a cluster with remote nodes, release 0.1.0 ranks last (`FeatureSets.claim_precedence`).
* A DC that makes no progress gives way to another member (`dc.progress`). One whose crmd keeps restarting is passed
  over for the rest of the view.
* A crmd that has been down for ABSENT_MS is not counted, because the votes for it died with it. This needs ccm's
  proof that the view is still current, because in a partition that crmd may be alive and the DC on the other side.
* Each DC of a view has a higher term than its predecessors, so that the messages of a dead DC can be recognised.

Prior art: Raft's terms and votes (Ongaro 2014), here within a view that ccm has agreed on, and by seniority instead of
random timeouts.
"""

from __future__ import annotations

from collections.abc import Callable, Collection

from ha.ccm.msg import ViewId
from ha.crm.core.member.feature_sets import FeatureSets
from ha.crm.core.member.fsm import Fsm
from ha.crm.core.member.local_state import LocalState
from ha.crm.core.member.membership import ABSENT_MS
from ha.crm.core.member.ranking import Ranking
from ha.crm.core.member.role import Standing
from ha.crm.core.member.role_changes import DcLost, Deposed, Elected, Following, JoinRequested, RoleChange
from ha.crm.core.member.voter import Voter
from ha.crm.msg import AskLeader, FeatureSetIs, JoinOffer, JoinRefuse, JoinRelease, JoinRequest, LeaderIs
from ha.ipc.cluster_size import is_large
from ha.lib.machine import Instant

CANDIDATE_WAIT_MS = 500
"""How long members wait for the favourite to stand. It is longer than the restart of a crashed crmd."""
OFFER_RETRY_MS = 100
ASK_RETRY_MS = 50
"""The least delay before questions are repeated. In a large cluster each unanswered question adds this much, because
all members ask each other when it starts."""
MAX_EARLY_OFFERS = 64
"""Offers for a view that this node has not received yet are kept, one for each of at most this many senders."""


class Election:
    """Runs the election protocol and keeps `role` up to date.

    It reports each change of role to `on_change` at once, because later messages of the same step depend on it.
    """

    def __init__(
        self, local: LocalState, fsm: Fsm, feature_sets: FeatureSets, ranking: Ranking, voter: Voter,
        on_change: Callable[[RoleChange], None],
    ) -> None:  # fmt: skip
        self._context, self._membership, self._role = local.context, local.membership, local.role
        self._fsm, self._feature_sets, self._ranking = fsm, feature_sets, ranking
        self._voter, self._on_change = voter, on_change
        self._votes: dict[str, JoinRequest] = {}
        self._answers: dict[str, LeaderIs] = {}
        self._early_offers: dict[str, JoinOffer] = {}
        self._offered_at: Instant = 0
        self.handovers = 0
        """How often this node has given way in this view."""
        self._entered_view_at: Instant = 0

    def on_new_view(self) -> None:
        """Begin the election of a new view, or forget the last one if this node is in no view."""
        previous_dc = self._role.dc_node
        self._role.become(Standing.ASKING if self._is_asking else Standing.UNDECIDED, term=0)
        self._votes, self._entered_view_at = {}, self._context.now
        self.handovers = 0
        self._ranking.on_new_view()
        if not self._membership.members:
            return
        if self._is_asking:
            self._ask_members()
        else:
            self._stand_or_wait(previous_dc)
        view = self._membership.required_view().id
        for sender, offer in sorted(self._early_offers.items()):
            if offer.view <= view:
                del self._early_offers[sender]
            if offer.view == view:
                self.on_offer(sender, offer)

    # A crmd that has just started ------------------------------------------------------------------------------------

    @property
    def _is_asking(self) -> bool:
        return self._role.standing is Standing.ASKING

    def _unanswered(self) -> list[str]:
        others = self._membership.other_members
        return [node for node in others if node not in self._answers and not self._membership.is_absent(node)]

    def _ask_members(self, arrived: str = "") -> None:
        """Ask the members that have not answered. In a large cluster, a crmd that has just `arrived` is asked alone."""
        if not (waiting := self._unanswered()):
            self._adopt_answers()
            return
        view, incarnation = self._membership.required_view().id, self._context.incarnation
        question = AskLeader(view=view, incarnation=incarnation, feature_set=self._feature_sets.own)
        # A partition without quorum needs its DC at once, to stop its resources within the takeover grace.
        is_sparing = is_large(len(self._membership.members)) and self._membership.required_view().quorate
        for node in waiting:
            if not is_sparing or arrived in ("", node):
                self._context.send_to_peer(node, question)
        retry_ms = ASK_RETRY_MS * len(waiting) if is_sparing else ASK_RETRY_MS
        self._context.arm_retry("election/ask", retry_ms, self._entered_view_at)

    def on_question(self, sender: str, message: AskLeader) -> None:
        """Answer a crmd that has just started. Votes for its predecessor, and from it, no longer count."""
        self._feature_sets.exchange(sender, message.feature_set)
        if message.view != self._membership.view_id:
            return
        role = self._role
        if role.voted_for == sender:
            self._ranking.on_dc_restart(sender, self._context.now)
            self._withdraw_vote(f"the crmd of {sender} has restarted")
        self._votes.pop(sender, None)
        answer = LeaderIs(
            view=message.view, term=role.term, dc=role.voted_for, established=bool(role.dc_node),
            feature_set=self._feature_sets.own,
        )  # fmt: skip
        self._context.send_to_peer(sender, answer)
        if role.is_dc:
            self._offer_to(sender)

    def on_answer(self, sender: str, message: LeaderIs) -> None:
        self._feature_sets.record(sender, message.feature_set)
        if message.view == self._membership.view_id and self._is_asking:
            self._answers[sender] = message
            if not self._unanswered():
                self._adopt_answers()

    def _adopt_answers(self) -> None:
        """Assume that the predecessor voted for the node that the members name. If they name two, ask again later."""
        answers = [each for each in self._answers.values() if each.view == self._membership.view_id]
        self._answers = {}
        named = sorted({each.dc for each in answers} - {"", self._context.node})
        if len(named) > 1:
            self._context.arm_in("election/ask", ASK_RETRY_MS)
            return
        self._context.disarm("election/ask")
        term = max([self._role.term, *(each.term for each in answers)])
        self._role.become(Standing.VOTED if named else Standing.UNDECIDED, term=term, voted_for="".join(named))
        self._stand_or_wait()

    # The candidate and the DC ----------------------------------------------------------------------------------------

    def _stand_or_wait(self, previous_dc: str = "") -> None:
        if self._fsm.has_terminated or self._role.dc_node:
            return
        favourite = self._role.voted_for or self._ranking.favourite(previous_dc)
        if favourite == self._context.node:
            self._stand(self._role.term + 1)
            return
        self._fsm.become("S_PENDING", f"waiting for {favourite or 'a live crmd'} to become DC")
        self._context.arm_in("election/wait", CANDIDATE_WAIT_MS)

    def _stand(self, term: int) -> None:
        self._fsm.become("S_ELECTION", "standing for election")
        self._role.become(Standing.CANDIDATE, term=term, voted_for=self._context.node)
        self._votes = {self._context.node: self._voter.vote()}
        self._membership.send_to_others(self._offer())
        self._await_votes()
        self._count_votes()

    def _count_votes(self) -> None:
        """Become the DC if more than half of the members that count have voted for this candidate."""
        membership = self._membership
        if self._role.standing is not Standing.CANDIDATE:
            return
        members = membership.members
        if not self._has_most_votes_of(members):
            absent = [node for node in members if membership.is_absent(node)]
            if not self._has_most_votes_of(set(members) - set(absent)) or not membership.confirm_absence(absent):
                return
        self._role.become(Standing.DC, term=self._role.term, voted_for=self._context.node)
        self._context.disarm("election/wait")
        self._await_votes()
        self._on_change(Elected())
        for node in membership.members:
            if node != self._context.node:
                self._offer_to(node)
            if node in self._votes:
                self._on_change(JoinRequested(node, self._votes[node]))

    def _has_most_votes_of(self, nodes: Collection[str]) -> bool:
        return 2 * sum(node in self._votes for node in nodes) > len(nodes)

    def on_vote(self, sender: str, vote: JoinRequest) -> None:
        self._feature_sets.record(sender, vote.feature_set)
        if vote.view != self._membership.view_id:
            return
        if not self._role.is_contender:
            self._context.send_to_peer(sender, JoinRelease(view=vote.view))
            return
        if vote.term != self._role.term:
            return
        self._votes[sender] = vote
        if not self._role.is_dc:
            self._count_votes()
        else:
            self._on_change(JoinRequested(sender, vote))

    def on_refusal(self, sender: str, refusal: JoinRefuse) -> None:
        """Stand again with a higher term if an earlier DC had one. Between two rivals, the ranking decides."""
        is_current = refusal.view == self._membership.view_id and self._role.standing is Standing.CANDIDATE
        if is_current and refusal.term > self._role.term:
            self._stand(refusal.term + 1)

    def yield_to_older(self, joined: Collection[str]) -> bool:
        """Hand the DC role over if one of the `joined` members has an older release. Return True if it did.

        The DC calls this in place of scheduling, when its members have the CIB. Of two nodes, a DC that has only just
        started would win a fence race, and then lack quorum because it has not got its peer's CIB.
        """
        sets = self._feature_sets
        for node in joined:
            is_staying = node in self._votes and not self._votes[node].leaving
            if is_staying and sets.is_older(node, self._context.node) and self._ranking.is_eligible(node):
                self._hand_over(f"{node} has an older feature set ({sets.of(node)}, ours {sets.own})")
                return True
        return False

    def step_aside(self, reason: str) -> None:
        """Hand the DC role to a member of a newer release, if there is one.

        Otherwise this node stays the DC, because some node must accept the write that repairs the CIB.
        """
        if self._ranking.step_aside():
            self._hand_over(reason)

    def give_way(self, reason: str) -> None:
        """Hand the DC role to any other member, if there is one whose crmd runs."""
        if self._ranking.give_way():
            self.handovers += 1
            self._hand_over(reason)

    def _hand_over(self, reason: str) -> None:
        """Stop acting as the DC, and only then release the votes (guarantee: single DC)."""
        assert self._role.is_dc, "only the DC can hand over"
        self._on_change(Deposed(reason))
        self._role.become(Standing.UNDECIDED, term=self._role.term + 1)
        self._votes = {}
        self._context.disarm("election/offer")
        self._membership.send_to_others(JoinRelease(view=self._membership.required_view().id))
        self._on_change(DcLost(reason))
        self._stand_or_wait()

    def resign(self) -> None:
        """Leave the election because this crmd exits. Members that voted for it may vote again at once."""
        if self._role.is_contender and self._membership.view is not None:
            self._membership.send_to_others(JoinRelease(view=self._membership.view.id))
        self._role.become(Standing.UNDECIDED, term=self._role.term)
        self._votes = {}
        for timer in ("election/offer", "election/wait", "election/ask"):
            self._context.disarm(timer)

    def _offer(self) -> JoinOffer:
        return JoinOffer(
            view=self._membership.required_view().id, term=self._role.term, incarnation=self._context.incarnation,
            established=self._role.is_dc, feature_set=self._feature_sets.own, reads_batches=True,
            knows_remote_nodes=True,
        )  # fmt: skip

    def _offer_to(self, node: str) -> None:
        self._context.send_to_peer(node, self._offer())

    def _await_votes(self) -> None:
        self._offered_at = self._context.now
        self._context.arm_in("election/offer", OFFER_RETRY_MS)

    def _repeat_offer(self) -> None:
        """Resend the offer to members that have not voted, or have not yet learned that this node has won."""
        informed = {node for node, vote in self._votes.items() if vote.to_established or not self._role.is_dc}
        missing = [node for node in self._membership.other_members if node not in informed]
        for node in missing:
            self._offer_to(node)
        if missing:
            self._context.arm_retry("election/offer", OFFER_RETRY_MS, self._offered_at)
        self._count_votes()

    # The voter -------------------------------------------------------------------------------------------------------

    def on_offer(self, sender: str, offer: JoinOffer) -> None:
        self._feature_sets.exchange(sender, offer.feature_set)
        view = self._membership.view
        if view is None or offer.view != view.id:
            has_room = sender in self._early_offers or len(self._early_offers) < MAX_EARLY_OFFERS
            if has_room and (view is None or offer.view > view.id):
                self._early_offers[sender] = offer
            return
        if self._fsm.has_terminated or sender not in view.names():
            return
        if self._is_asking and not offer.established:
            return  # the candidate repeats its offer, and by then this crmd knows how its predecessor voted
        if self._may_vote_for(sender, offer):
            self._vote_for(sender, offer)
            return
        self._context.send_to_peer(sender, JoinRefuse(view=view.id, term=self._role.term, dc=self._role.voted_for))
        if self._role.is_dc:
            self._offer_to(sender)

    def _may_vote_for(self, sender: str, offer: JoinOffer) -> bool:
        role = self._role
        if role.is_dc:
            if offer.established:  # heartbeat wrongly reported one of the two as down; the higher term wins
                self._context.log("error", f"{sender} is also DC of this view (term {offer.term}, ours {role.term})")
            return offer.established and offer.term > role.term
        if offer.established:
            return True
        if offer.term < role.term:
            return False
        if role.voted_for in ("", sender):
            return True
        return role.standing is Standing.CANDIDATE and self._ranking.outranks(sender, self._context.node)

    def _vote_for(self, sender: str, offer: JoinOffer) -> None:
        previous_dc = self._role.dc_node
        if self._role.standing is Standing.CANDIDATE:
            self._membership.send_to_others(JoinRelease(view=offer.view))
        self._role.become(
            Standing.FOLLOWING if offer.established else Standing.VOTED, term=offer.term, voted_for=sender
        )
        self._votes = {}
        self._on_change(Deposed(f"{sender} is DC in term {offer.term}"))
        self._context.disarm("election/offer")
        self._context.disarm("election/ask")
        self._context.send_to_peer(sender, self._voter.vote())
        if not offer.established:
            self._context.arm_in("election/wait", CANDIDATE_WAIT_MS)
            return
        self._context.disarm("election/wait")
        if previous_dc != sender or self._fsm.state != "S_NOT_DC":
            self._on_change(Following(sender))

    def accept_join_ack(self, sender: str, view: ViewId, term: int) -> bool:
        """Return True if a JoinAck comes from the DC. One from the node that has our vote shows that it has won."""
        role = self._role
        if role.standing is Standing.VOTED and (sender, view, term) == (
            role.voted_for,
            self._membership.view_id,
            role.term,
        ):
            role.become(Standing.FOLLOWING, term=term, voted_for=sender)
            self._context.disarm("election/wait")
            self._on_change(Following(sender))
        return role.is_from_dc(sender, view, term)

    def on_release(self, sender: str, release: JoinRelease) -> None:
        """Take back the vote from a node that has withdrawn. Its rival repeats its offer soon."""
        if release.view == self._membership.view_id and sender == self._role.voted_for != self._context.node:
            self._ranking.skip(sender)
            self._withdraw_vote(f"{sender} is not the DC", may_have_won=bool(self._role.dc_node))

    def _withdraw_vote(self, reason: str, *, may_have_won: bool = True) -> None:
        """Cancel this node's vote. If the vote may have elected a DC, the next DC needs a higher term."""
        assert not self._role.is_contender, "a contender votes for itself"
        had_dc = bool(self._role.dc_node)
        self._role.become(Standing.UNDECIDED, term=self._role.term + may_have_won)
        if had_dc:
            self._on_change(DcLost(reason))
        self._stand_or_wait()

    # Peers and timers ------------------------------------------------------------------------------------------------

    def on_feature_set(self, sender: str, message: FeatureSetIs) -> None:
        if self._feature_sets.record(sender, message.feature_set):
            self._recompute_favourite()

    def claim_precedence(self) -> None:
        """Keep the DC role from nodes of release 0.1.0. A DC of that release hands over when it gets the new vote."""
        if not self._feature_sets.claim_precedence():
            return
        self._context.log("notice", "the cluster has remote nodes, so nodes of release 0.1.0 give way as DC")
        self._membership.send_to_others(FeatureSetIs(feature_set=self._feature_sets.own))
        if self._role.standing in (Standing.VOTED, Standing.FOLLOWING):
            self._context.send_to_peer(self._role.voted_for, self._voter.vote())

    def on_peer_up(self, node: str) -> None:
        self._ranking.readmit(node)
        if self._is_asking and node in self._membership.members:
            self._ask_members(arrived=node)
        elif self._role.is_contender and node in self._membership.members:
            self._votes.pop(node, None)
            self._offer_to(node)
            self._await_votes()

    def on_peer_down(self) -> None:
        """Start the ABSENT_MS wait. A vote for the peer stands for now, because only heartbeat may have restarted."""
        self._context.arm_in("election/absent", ABSENT_MS)
        self._recompute_favourite()

    def review_absences(self) -> None:
        """Take back the vote from a crmd that is confirmed to be down, and count the votes without such crmds."""
        chosen = self._role.voted_for
        if chosen and self._membership.is_absent(chosen) and self._membership.confirm_absence([chosen]):
            self._withdraw_vote(f"the crmd of {chosen} has been gone for {ABSENT_MS} ms")
        self._count_votes()

    def _recompute_favourite(self) -> None:
        if self._role.standing is Standing.UNDECIDED:
            self._stand_or_wait()

    def on_timer(self, timer: str) -> None:
        role = self._role
        if timer == "election/ask" and self._is_asking:
            self._ask_members()
        elif timer == "election/absent":
            if self._membership.may_be_partitioned:
                self._context.arm_in(timer, ABSENT_MS)
            self.review_absences()
        elif timer == "election/offer" and role.is_contender:
            self._repeat_offer()
        elif timer == "election/wait" and role.standing is Standing.VOTED:
            self._context.send_to_peer(role.voted_for, self._voter.vote())
            self._context.arm_in(timer, CANDIDATE_WAIT_MS)
        elif timer == "election/wait" and role.standing is Standing.UNDECIDED:
            silent = self._ranking.skip_silent_favourite() or "the candidate"
            self._context.log("notice", f"{silent} did not stand for election; the next oldest will")
            self._stand_or_wait()

# SPDX-License-Identifier: GPL-2.0-or-later
"""The agreement on views: proposing, accepting and installing them.

Problem. Nodes detect failures at different times, and any of them may crash halfway through a change. Yet all members
of a view must see the same view under its id.

Rule. A view is installed only after every member has promised it durably. `ha.ccm.core` gives the protocol and its
safety argument. Each step here inspects the whole state, acts if it is due, and returns True if it changed something.
`advance` runs the steps until none does.
"""

from __future__ import annotations

from collections.abc import Callable

from msgspec import Struct
from msgspec.structs import replace

from ha.ccm.core import next_view
from ha.ccm.core.connectivity import SETTLED, dropped
from ha.ccm.core.context import Context
from ha.ccm.core.multicast import Multicaster, lacking
from ha.ccm.core.reporter import Reporter
from ha.ccm.core.tie_breaker import TieBreaker
from ha.ccm.core.view_status import ViewStatus
from ha.ccm.msg import Accept, Delivered, Flush, Propose, ViewId, lives
from ha.lib.log_events import Evicted, ViewAgreed, ViewInDoubt, ViewProposed
from ha.lib.machine import Remote

STEPS_LIMIT = 20
"""The most changes that one event can cause. More means an endless loop, which is a broken invariant."""


class Proposal(Struct):
    """This node's pending proposal, with the members that accepted it and the multicasts that each delivered."""

    agreed: Propose
    accepted: dict[str, Delivered | None] = {}


class Agreement:
    """This node's part in agreeing on views, as coordinator or as member."""

    def __init__(
        self,
        context: Context,
        reporter: Reporter,
        multicaster: Multicaster,
        view_status: ViewStatus,
        tie_breaker: TieBreaker | None,
    ) -> None:
        self.context = context
        self.reporter = reporter
        self.multicaster = multicaster
        self.view_status = view_status
        self.tie_breaker = tie_breaker
        self.proposal: Proposal | None = None
        self.pending: dict[str, Propose] = {}
        """By proposer, the proposals that this node cannot accept yet."""
        self.is_awaiting_reports = True
        """Some node that this one hears has not reported since this worker started."""
        self.starting = True
        """Other nodes may still be booting together with this one."""
        self.progress = False
        """A view or node list was proposed, or a view installed, since the last review."""

    def advance(self) -> None:
        """Run the steps in order until none changes anything. After each change, start again from the first."""
        links = self.context.links
        steps = self._steps()
        for _ in range(STEPS_LIMIT):
            self.reporter.refresh()
            self.is_awaiting_reports = self.is_awaiting_reports and any(
                links.peers[node].report is None for node in links.heard()
            )
            if not any(step() for step in steps):
                return
        raise AssertionError(f"one event set off more than {STEPS_LIMIT} changes")

    def _steps(self) -> tuple[Callable[[], bool], ...]:
        return (
            self._install_agreed, self._evict_if_left_behind, self._resume, self._ask_tie_breaker, self._accept,
            self._propose, self._install_own_proposal,
        )  # fmt: skip

    def reset(self) -> None:
        """Drop this node's proposal and mark its view as not installed, after an eviction or for a new incarnation."""
        self.proposal = None
        self.context.is_installed = False

    def withdraw_proposal(self) -> None:
        self.proposal = None

    def record_progress(self) -> None:
        self.progress = True

    def reset_progress(self) -> None:
        self.progress = False

    def on_initdead(self) -> None:
        """Stop waiting for nodes that may be booting together with this one."""
        self.starting = False

    def on_proposal(self, peer: str, proposal: Propose) -> None:
        """Keep a peer's proposal until this node can accept it or it is outdated."""
        self.pending[peer] = proposal

    def on_accept(self, peer: str, accept: Accept) -> None:
        if self.proposal is not None and self.proposal.agreed.id == accept.id:
            self.proposal.accepted[peer] = accept.delivered
            self.context.links.record_promise(peer, accept.id)

    def _install_agreed(self) -> bool:
        """Install the promised view if any node reports that it holds it, which proves that all members accepted."""
        promise = self.context.state.promise
        if promise is None or self.context.holds(promise.id):
            return False
        if any(report.view == promise.id for report in self.context.links.reports().values()):
            self._become_member(promise)
            return True
        return False

    def _evict_if_left_behind(self) -> bool:
        """Evict this node if a member of its view has moved on to a later view without it."""
        view = self.context.state.view
        if view is None:
            return False
        for member in view.members:
            report = self.context.links.peers[member.node].report
            later = None if report is None else report.view
            if later is None or member.node == self.context.node or not self.context.links.hears(member.node):
                continue
            if later.instance > view.id.instance and self.context.state.promised < later.instance:
                self.become_evicted(f"{member.node} is in view {later.instance} without this node")
                return True
        return False

    def _resume(self) -> bool:
        """Resume the saved view after a restart of this worker, if all its members still hold it."""
        view = self.context.state.view
        if view is None or self.context.is_installed or self.context.state.promised > view.id.instance:
            return False
        if not self.view_status.is_settled_on(view):
            return False
        self.context.is_installed = True
        self.context.log("notice", f"resumed view {view.id.instance}: {', '.join(view.names())} still hold it")
        self.context.send_event(next_view.event_name(view), view)
        return True

    def _ask_tie_breaker(self) -> bool:
        tie_breaker = self.tie_breaker
        if tie_breaker is None or self.is_awaiting_reports or self.is_booting() or self._is_outranked():
            return False
        return tie_breaker.review()

    def _accept(self) -> bool:
        for peer in sorted(self.pending):
            proposal = self.pending[peer]
            if proposal.id.instance <= self.context.state.promised:
                del self.pending[peer]
                continue
            if self.is_acceptable(peer, proposal):
                del self.pending[peer]
                self._become_promised(proposal)
                self.send_acceptance(peer, proposal.id)
                return True
        return False

    def is_promised(self, view: ViewId) -> bool:
        """Return True if this node has accepted `view` but not yet installed it."""
        promise = self.context.state.promise
        return promise is not None and promise.id == view and not self.context.holds(view)

    def send_acceptance(self, peer: str, view: ViewId) -> None:
        accept = Accept(id=view, delivered=self.multicaster.delivered())
        self.context.send(Remote(peer, "ccm"), accept)

    def is_acceptable(self, peer: str, proposal: Propose) -> bool:
        """Return True if the proposal matches this node's own group, coordinator and quorum, and has a new instance."""
        if proposal.id.instance <= self.context.state.promised:
            return False
        group = self.context.links.group()
        return (
            group[0] == peer
            and self.context.may_join(group)
            and proposal.node_list == self.context.node_list.version
            and lives(proposal.members) == self.context.incarnations_of(group)
            and self._quorum_is_right(proposal, group)
        )

    def _quorum_is_right(self, proposal: Propose, group: tuple[str, ...]) -> bool:
        """Return True if this node agrees with the proposal's quorum flag.

        Only the coordinator asks the tie-breaker, so its claim to have won is trusted if it is plausible.
        """
        if proposal.quorate == self.context.quorate_alone(group):
            return True
        tie_breaker = self.tie_breaker
        if tie_breaker is None or any(self.context.pending_changes(group)):
            return False
        return proposal.quorate and tie_breaker.is_acceptable(proposal)

    def _propose(self) -> bool:
        if self.is_awaiting_reports or self.is_booting() or self.context.is_losing_more():
            return False
        group = self.context.links.group()
        if group[0] != self.context.node or not self.context.may_join(group) or not self._change_needed(group):
            return False
        reports = self.context.links.reports()
        instance = max(self.context.state.promised, *(report.promised for report in reports.values())) + 1
        tie_breaker, base = self.tie_breaker, None
        if tie_breaker is not None:
            if tie_breaker.is_pending(group):
                return False
            claimed = tie_breaker.instance(group, instance)
            if claimed is None:
                return True
            instance = claimed
            if tie_breaker.wins(group) and self.context.state.base is not None:
                base = self.context.state.base.id
        members = next_view.build_members(self.context.state.view, reports, group, instance)
        proposal = Propose(
            id=ViewId(instance, self.context.incarnation),
            members=members,
            quorate=self.view_status.has_quorum(group),
            evidence=next_view.evidence(self.context.state.view, self.context.links, members),
            early_ms=next_view.early_ms(self.context.state.view, self.context.links, group),
            base=base,
            node_list=self.context.node_list.version,
        )
        self.context.log("info", f"view {instance} proposed: {', '.join(group)}", ViewProposed(instance, tuple(group)))
        self.progress = True
        self._become_promised(proposal, own=True)
        self.reporter.refresh()
        self.reporter.publish()
        return True

    def _change_needed(self, group: tuple[str, ...]) -> bool:
        """Return True if this node, as coordinator of `group`, must propose a view or replace its pending proposal."""
        reports = self.context.links.reports()
        highest = max(reports[node].promised for node in group)
        proposal = self.proposal
        if proposal is not None and not any(dropped(reports[node], proposal.agreed.id) for node in group):
            same_members = lives(proposal.agreed.members) == self.context.incarnations_of(group)
            if same_members and proposal.agreed.quorate == self.view_status.has_quorum(group):
                return False
        if self._is_outranked():
            return False
        view = self.context.state.view
        if view is None:
            return True
        return (
            lives(view.members) != self.context.incarnations_of(group)
            or view.quorate != self.view_status.has_quorum(group)
            or view.node_list != self.context.node_list.version
            or highest > view.id.instance
            or any(dropped(reports[node], view.id) for node in group)
        )

    def is_booting(self) -> bool:
        """Return True if this node has just started without a view, and must wait for nodes that boot with it."""
        if self.context.is_installed or self.context.state.view is not None or not self.starting:
            return False
        links = self.context.links
        heard = links.heard()
        return any(peer.state not in SETTLED for node, peer in links.peers.items() if node not in heard) or not (
            all(links.peers[node].report is not None for node in heard) and links.is_fully_connected(heard)
        )

    def _is_outranked(self) -> bool:
        """Return True if this node must wait for a better group, some of whose nodes it hears, to agree on a view.

        A node cannot tell a dead peer from a broken link. If only the link broke, the others form a view without this
        node. If the peer died, they lose it too, and the groups become equal. A deleted node never waits, because
        nobody reports to it.
        """
        if self.context.node not in self.context.nodes:
            return False
        reports = self.context.links.expected_reports()
        held = None if self.context.state.view is None else self.context.state.view.id
        for group in self.context.links.groups()[:-1]:
            views = {reports[node].view for node in group}
            agreed = len(views) == 1 and not views & {None, held}
            later = any(view is not None and (held is None or view.instance > held.instance) for view in views)
            if not agreed and not later and any(self.context.links.hears(node) for node in group):
                return True
        return False

    def _install_own_proposal(self) -> bool:
        """Install this node's proposal once all members have accepted it and none lacks a multicast."""
        proposal = self.proposal
        if proposal is None or self.awaited():
            return False
        lacks = lacking({**proposal.accepted, self.context.node: self.multicaster.delivered()})
        self.multicaster.flush(lacks.pop(self.context.node, ()))
        for node, casts in lacks.items():
            del proposal.accepted[node]
            self.context.send(Remote(node, "ccm"), Flush(id=proposal.agreed.id, casts=casts))
        if lacks:
            return False
        self._become_member(proposal.agreed)
        return True

    def awaited(self) -> list[str]:
        """Return the members that have not yet accepted this node's proposal."""
        if self.proposal is None:
            return []
        return [m.node for m in self.proposal.agreed.members if m.node not in self.proposal.accepted]

    def send_proposal(self) -> None:
        for node in self.awaited():
            assert self.proposal is not None
            self.context.send(Remote(node, "ccm"), self.proposal.agreed)

    # Phases ----------------------------------------------------------------------------------------------------------

    def _become_promised(self, proposal: Propose, *, own: bool = False) -> None:
        assert proposal.id.instance > self.context.state.promised
        self.proposal = Proposal(proposal, {self.context.node: None}) if own else None
        self.send_proposal()  # before saving, so that all disks write in parallel; later effects wait for ours
        # A node that agrees to join its peer is no longer the last man standing: the coordinator may be by now.
        last_man = self.context.state.last_man and (own or len(proposal.members) == 1)
        complete = self.context.state.complete or (own and len(proposal.members) == 2 and self._is_current_last_man())
        change = self.context.state.change
        if change is not None and change.proposer == self.context.node and not self.context.state.is_change_final:
            change = None  # withdraw it: only this node could have decided it (see `node_changes`)
        self.context.save(
            promise=proposal, promised=proposal.id.instance, last_man=last_man, complete=complete, change=change
        )

    def _is_current_last_man(self) -> bool:
        """Return True if this node is the last man standing of two, and so already has the current CIB.

        The peer may be lost again before they synchronize. If an operator had forced the peer to continue alone later,
        it would have promised a higher instance.
        """
        state, reports = self.context.state, self.context.links.reports()
        others = [report.promised for node, report in reports.items() if node != self.context.node]
        return state.last_man and max(others, default=0) < state.promised

    def _become_member(self, agreed: Propose) -> None:
        assert self.context.state.promise == agreed
        assert self.context.state.promised == agreed.id.instance
        assert self.context.node_list.version == agreed.node_list
        assert lives(agreed.members)[self.context.node] == self.context.state.life
        before = self.context.state.view
        assert before is None or before.id.instance < agreed.id.instance
        view = next_view.build_view(
            before, agreed, self.context.node, self.context.links, votes=self.context.quorum.votes
        )
        if not view.quorate:
            names = view.names()
            view = replace(
                view, is_survivor=self.context.is_survivor(names), needs_proof=self.context.needs_proof(names)
            )
        self.proposal = None
        self.context.is_installed = True
        self.starting = False
        self.progress = True
        self.context.save(
            view=view,
            base=view if view.quorate else self.context.state.base,
            evicted=False,
            last_man=self.context.state.last_man and (view.quorate or view.needs_proof) and len(view.members) == 1,
            needs_proof=view.needs_proof,
        )
        self.context.log("notice", next_view.describe_change(before, view), ViewAgreed(view.id.instance, view.names()))
        if before is not None and self.context.last_event is None:
            # The previous worker may have died before delivering this view, to which `joined` and `lost` refer.
            self.context.send_event(next_view.event_name(before), before)
        self.context.send_event(next_view.event_name(view), view)

    def become_evicted(self, reason: str) -> None:
        self.context.log("warning", f"member => evicted: {reason}", Evicted())
        self.reset()
        self.starting = False
        self.context.save(view=None, promise=None, evicted=True)
        # Even after a restart of ccm, the workers still hold the view that its previous run sent.
        self.context.send_evicted()

    # Doubt -----------------------------------------------------------------------------------------------------------

    def review_doubt(self) -> None:
        """Send NOT_PRIMARY while a member of the installed view is missing, and confirm the view if all members return.

        Workers start nothing new while the view is in doubt.
        """
        view = self.context.state.view
        if view is None or not self.context.is_installed or self.context.last_event is None or self.is_awaiting_reports:
            return
        links = self.context.links
        # Without quorum, the group splits briefly whenever its members are merged into a better one.
        present = self.context.incarnations_of(links.group() if view.quorate else links.heard())
        missing = [member.node for member in view.members if present.get(member.node) != member.life]
        if missing and self.context.last_event.event != "NOT_PRIMARY":
            # `missing` also has survivors whose reports still differ from ours, so it must not be logged as lost.
            heard = self.context.incarnations_of(links.heard())
            gone = [member.node for member in view.members if heard.get(member.node) != member.life]
            cause = f"no contact with {', '.join(gone)}" if gone else "not all members reach each other"
            event = ViewInDoubt(view.id.instance, tuple(gone))
            self.context.log("notice", f"view {view.id.instance} is in doubt: {cause}", event)
            self.context.send_event("NOT_PRIMARY", view)
        elif missing or self.context.last_event.event != "NOT_PRIMARY":
            return
        elif self.context.state.promised == view.id.instance:
            self.context.log("notice", f"view {view.id.instance} is confirmed")
            self.context.send_event("PRIMARY_RESTORED" if view.quorate else "INVALID", view)

    def check_invariants(self) -> None:
        """Assert the invariants that must hold after every step of the machine."""
        state = self.context.state
        assert state.view is None or state.view.id.instance <= state.promised
        assert state.promise is None or state.promise.id.instance == state.promised
        assert not self.context.is_installed or state.view is not None
        assert state.base is None or (state.base.quorate and state.base.id.instance <= state.promised)
        assert state.view is None or not state.view.quorate or state.base == state.view
        assert self.proposal is None or self.proposal.agreed == state.promise
        assert not state.last_man or len(self.context.nodes) == 2
        assert state.change is None or state.change.nodes.version > self.context.node_list.version

# SPDX-License-Identifier: GPL-2.0-or-later
"""This node's view: promising, installing and losing it, and the events that its workers receive."""

from __future__ import annotations

from collections.abc import Callable

from ha.ccm.core.next_view import as_seen, describe_change, event_name
from ha.ccm.msg import EventName, Member, MembershipEvent, View, ViewId, ViewUsed, lives
from ha.corosync.core.membership.context import Context
from ha.corosync.core.membership.wire import Proposal
from ha.corosync.model.settings import Settings
from ha.corosync.model.standing import Standing
from ha.lib.log_events import Evicted, ViewAgreed, ViewInDoubt


class Views:
    def __init__(self, context: Context) -> None:
        self._context = context
        self.last_event: MembershipEvent | None = None
        """The latest event that was sent to this node's workers."""
        self.forced: tuple[str, ...] = ()
        """The nodes that an operator has declared to be off since the last view."""
        self._synchronized: ViewId | None = None
        self.is_current = False
        """See `Standing.is_current`. A restart may hide a gap, so only `continuity` restores it."""

    @property
    def announced(self) -> View | None:
        """Return the view that this run of the worker has installed or resumed."""
        return None if self.last_event is None else self.last_event.view

    @property
    def is_in_doubt(self) -> bool:
        return self.last_event is not None and self.last_event.event == "NOT_PRIMARY"

    def held(self) -> Proposal | None:
        state, view = self._context.state, self._context.state.view
        return None if view is None else Proposal(view.id, view.members, view.quorate, view.votes, state.without)

    def standing(self, settings: Settings, *, has_verdict: bool) -> Standing:
        """Return this node's part in the quorum decision. A leaving node must not become the one that goes on."""
        state = self._context.state
        return Standing(
            votes=settings.votes(),
            has_verdict=has_verdict,
            two_node=settings.two_node,
            is_current=self.is_current and not state.is_leaving,
            complete=state.complete and not state.is_leaving,
            last_quorum=state.last_quorum,
            down=tuple(sorted(node for node, ended in state.ended.items() if ended.life == state.known.get(node, ""))),
            without=tuple(sorted({*state.without, *self.forced})),
            needs_proof=state.needs_proof and state.last_quorum == (self._context.node,),
        )

    # The CIB ---------------------------------------------------------------------------------------------------------

    @property
    def is_synchronized(self) -> bool:
        """Return True if the view has quorum, and this node's disk has its CIB."""
        view = self.announced
        return view is not None and view.id == self._synchronized and view.quorate

    def on_synchronized(self, view: ViewId) -> None:
        self._synchronized = view
        self._apply_synchronized()

    def _apply_synchronized(self) -> None:
        view = self.announced
        if view is not None and self.is_synchronized:
            self.is_current = True
            if len(view.members) == len(view.votes) == 2:
                self._context.save(complete=True)

    def on_gap(self) -> None:
        """Record that the others may have gone on without this node."""
        self.is_current, self._synchronized = False, None

    # Changes ---------------------------------------------------------------------------------------------------------

    def promise(self, proposal: Proposal, *, is_newest: bool) -> None:
        """Save the promise of a view. `is_newest`: no other member has promised as much as this node."""
        context, state = self._context, self._context.state
        assert proposal.id.instance > state.promised
        was_last_man = state.last_quorum == (context.node,) and is_newest
        context.save(
            promised=proposal.id.instance,
            known=state.known | lives(proposal.members),
            last_quorum=state.last_quorum if set(proposal.names()) <= set(state.last_quorum) else (),
            complete=len(proposal.votes) == 2 and (state.complete or was_last_man),
        )

    def on_view_used(self, message: ViewUsed) -> None:
        if message.is_ahead_of(self._context.state.view, self._context.state.promised):
            self._context.log("warning", message.explanation())
            self._context.save(promised=message.view.instance + 1)

    def install(
        self, agreed: Proposal, why_lost: Callable[[str], str], withheld: str = "", *, is_survivor: bool = False,
        needs_proof: bool = False,
    ) -> None:  # fmt: skip
        """Save the view and send it to the workers. `withheld` is why it has no quorum."""
        context, state, before = self._context, self._context.state, self._context.state.view
        assert state.promised == agreed.id.instance
        assert lives(agreed.members)[context.node] == state.life
        assert before is None or before.id.instance < agreed.id.instance
        bare = View(
            agreed.id, agreed.members, agreed.quorate, votes=agreed.votes, is_survivor=is_survivor,
            needs_proof=needs_proof and not agreed.quorate,
        )  # fmt: skip
        view = as_seen(bare, before, context.node, state.ended, why_lost)
        last_quorum = tuple(sorted(view.names())) if view.quorate else state.last_quorum
        claim = state.claim if last_quorum == state.last_quorum else "this boot"
        context.save(view=view, evicted=False, without=agreed.without, last_quorum=last_quorum, claim=claim,
                     needs_proof=state.needs_proof and not view.quorate)  # fmt: skip
        if not view.quorate:
            self.on_gap()
        self.forced = ()
        text = describe_change(before, view) + (f"; {withheld}" if withheld else "")
        context.log("notice", text, ViewAgreed(view.id.instance, view.names()))
        if before is not None and self.last_event is None:
            # The previous worker may have died before delivering this view, to which `joined` and `lost` refer.
            self._send(event_name(before), before)
        self._send(event_name(view), view)

    def install_alone(self, votes: dict[str, int], reason: str) -> None:
        """Install a view of this node without quorum, in which its crmd applies no-quorum-policy."""
        context = self._context
        instance = context.state.promised + 1
        alone = Proposal(
            ViewId(instance, context.run), (Member(context.node, instance, context.state.life),), False, votes
        )
        self.promise(alone, is_newest=False)
        self.install(alone, lambda node: reason, reason)

    def confirm(self) -> None:
        """Resume the held view after a restart, or end the doubt about it."""
        view = self._context.state.view
        assert view is not None
        if self.announced is None:
            self._context.log("notice", f"resumed view {view.id.instance}: {', '.join(view.names())} still hold it")
            self._send(event_name(view), view)
            self._apply_synchronized()
        elif self.is_in_doubt:
            self._context.log("notice", f"view {view.id.instance} is confirmed")
            self._send("PRIMARY_RESTORED" if view.quorate else "INVALID", view)

    def doubt(self, cause: str, unreachable: tuple[str, ...] = ()) -> None:
        """Send NOT_PRIMARY, also for a view that only the previous run of this worker has announced."""
        view = self._context.state.view
        if view is not None and not self.is_in_doubt:
            event = ViewInDoubt(view.id.instance, unreachable)
            self._context.log("notice", f"view {view.id.instance} is in doubt: {cause}", event)
            self._send("NOT_PRIMARY", view)

    def evict(self, reason: str) -> None:
        self.on_gap()
        if self._context.state.view is not None:
            self._context.log("warning", f"member => evicted: {reason}", Evicted())
            self._context.save(view=None, evicted=True, without=())
        if self._context.state.evicted and (self.last_event is None or self.last_event.event != "EVICTED"):
            self._send("EVICTED", None)

    def start_incarnation(self, reason: str) -> None:
        self.evict(reason)
        self.forced = ()
        self._context.start_incarnation(reason, evicted=self._context.state.evicted)

    def _send(self, event: EventName, view: View | None) -> None:
        self.last_event = MembershipEvent(event=event, view=view)
        for subscriber in self._context.subscribers:
            self._context.send(subscriber, self.last_event)

# SPDX-License-Identifier: GPL-2.0-or-later
"""What ccm and heartbeat tell: views, doubts of them, and which crmds are there. On every crmd, DC or not."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ha.ccm.msg import MembershipEvent
from ha.crm.core.context import Context
from ha.heartbeat.msg import ModuleStatus

if TYPE_CHECKING:
    from ha.crm.core.crmd import Crmd


class Membership:
    def __init__(self, crmd: Crmd) -> None:
        self.crmd = crmd
        self.context: Context = crmd.context
        self.was_dc_before = False

    def told(self, event: MembershipEvent) -> None:
        self.crmd.lease.ccm_spoke()
        if event.event == "NOT_PRIMARY":
            self.context.misses_member = True
            self.crmd.timeline.on_doubt()
            return
        self._agreed(event)
        self.crmd.timeline.on_agreement()

    def _agreed(self, event: MembershipEvent) -> None:
        """A view, the same as before or a new one, or none for this node."""
        was_in_doubt, self.context.misses_member = self.context.in_doubt, False
        if event.view is None:
            self._evicted(event.event)
            return
        if self.context.view is not None and event.view.id == self.context.view.id:
            if event.view.quorate != self.context.view.quorate:
                self.context.view = event.view
                self._quorum_changed()
            if was_in_doubt:
                self.crmd.transition.new_view()
            return
        assert self.context.view is None or event.view.id > self.context.view.id, "ccm went back to an older view"
        self._new_view(event)

    def _new_view(self, event: MembershipEvent) -> None:
        view = event.view
        assert view is not None, "a new view has members"
        self.was_dc_before = self.crmd.in_charge
        lost = [node for node in view.lost if node not in view.left]
        if lost:
            self.crmd.timeline.on_nodes_lost(lost, view)
        before = self.context.view.members if self.context.view is not None else ()
        self.context.view = view
        self.crmd.timeline.on_status(self.crmd.status.copy.nodes)
        self.crmd.transition.abort("a new view")
        stayed = {member.node for member in view.members if member in before}
        self.crmd.transition.only_these_stayed(stayed)
        self.crmd.join.only_these_stayed(stayed)
        self.crmd.takeover_grace.saw(view)
        self.crmd.cold_start.saw(view)
        self.crmd.orders.new_view()
        self.crmd.shutdown.new_view()
        self.crmd.fencing.saw_members(view, are_all_known=stayed == set(view.names()))
        for node in view.names():
            if node not in stayed:
                self.context.peer_down_since.pop(node, None)  # that was in its former life: it is waited for
            if node != self.context.node and not self.context.peer_up.get(node, False):
                self.context.peer_down_since.setdefault(node, self.context.now)
        self.crmd.timeline.on_view(view)
        if self.context.node not in view.names():
            self._evicted("not a member")
            return
        if self.is_cut_off:
            self.crmd.relinquish("no quorum and no fencing: stopping resources without waiting for pending actions")
        elif self._is_frozen_unfenced and self.crmd.transition.busy:
            # A start waits for its record, which would now be committed without anybody else knowing of it (P1).
            self.crmd.relinquish("no quorum and no fencing: discarding the actions that were scheduled earlier")
        elif lost and self.crmd.transition.running is not None:
            self._recover_at_once()
        self.crmd.election.new_view()

    def _recover_at_once(self) -> None:
        """What is under way elsewhere may take minutes: it is taken into account instead. Where the status cannot tell
        all of it the nodes do, as after the loss of a DC."""
        if self.crmd.transition.may_run_on:
            self.crmd.transition.let_run_on()
        elif self.crmd.transition.awaits_agents:
            self.crmd.relinquish("restarting the election so that pending actions do not delay the recovery")

    @property
    def is_cut_off(self) -> bool:
        """Others will start what runs here when the takeover grace is over: it has to be stopped by then (P1)."""
        view, configuration = self.context.view, self.crmd.ground.configuration
        has_to_stop = configuration.stops_without_quorum and not configuration.stonith_enabled
        return view is not None and not view.quorate and has_to_stop

    @property
    def _is_frozen_unfenced(self) -> bool:
        view, configuration = self.context.view, self.crmd.ground.configuration
        return view is not None and not view.quorate and configuration.freezes and not configuration.stonith_enabled

    def _quorum_changed(self) -> None:
        """In the same view: a half of two has confirmed its fence, or a tie-breaker has spoken."""
        if self.crmd.election.is_dc and self.crmd.ground.loaded:
            self.crmd.pledges.review()
            self.crmd.status.write_cluster()
            self.crmd.fencing.review()

    def _evicted(self, why: str) -> None:
        self.crmd.relinquish(why)
        self.context.view = None
        self.crmd.election.new_view()
        if not self.crmd.fsm.ended and self.crmd.fsm.state != "S_STARTING":
            self.crmd.fsm.become("S_PENDING", f"no view: {why}")

    def module_status(self, message: ModuleStatus) -> None:
        if message.module != "crmd" or message.node == self.context.node:
            return
        was_up = self.context.peer_up.get(message.node)
        self.context.peer_up[message.node] = message.up
        if message.up:
            self.context.peer_down_since.pop(message.node, None)
            self.crmd.election.peer_up(message.node)
        elif was_up is not False:
            self.context.peer_down_since[message.node] = self.context.now
            self.crmd.election.peer_down(message.node)

# SPDX-License-Identifier: GPL-2.0-or-later
"""Ends the DC's stalls (see `stalls`), so that one member cannot hold up a recovery for ever.

Problem. A member may be alive and do nothing. That member may be the DC itself, to which all others then look silent.

Rule. The mildest remedy that works is used, and a node is fenced only if the evidence is against that node alone.

* The CIB primary goes on without a stalled member while a majority remains (`ha.cib.core.stragglers`).
* The DC hands over its role if its own node is stalled. It also does so instead of fencing if its own workers keep
  restarting, or if the members that answer would have no quorum. The next DC then judges this node like any member.
* A member that has held up the DC's work for twice the patience is fenced. Of two nodes, the DC must have every
  acknowledged change for that.
* With fencing disabled, the DC stops waiting for that member's actions when it has other work to schedule. Those that
  could make a resource active are in the CIB already, so the scheduler starts it nowhere else.
"""

from __future__ import annotations

from collections.abc import Collection

from ha.crm.core.dc.cleanups import Cleanups
from ha.crm.core.dc.dispatcher import Dispatcher
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.dc.stalls import TICK_MS, Hold, Stalls
from ha.crm.core.dc.triggers import Demand
from ha.crm.core.member.local_state import LocalState
from ha.crm.model import stalls as causes
from ha.lib.machine import Instant
from ha.stonith.msg import FenceNode

TIMER = "progress"
WITHOUT_REMEDY = (causes.MEMBERSHIP, causes.STORAGE)
"""Another DC would wait for the same, and fencing would not help."""
OWED = {
    causes.REPLICATION: "acknowledged a change of the CIB",
    causes.JOIN: "reported its resources",
    causes.ACTION: "answered an action",
}


class Progress:
    def __init__(
        self, local: LocalState, shared: SharedParts, stalls: Stalls, dispatcher: Dispatcher, cleanups: Cleanups
    ) -> None:
        self._context, self._membership, self._configuration = local.context, local.membership, local.configuration
        self._timeline = local.timeline
        self._cib, self._nodes, self._triggers = shared.cib, shared.nodes, shared.triggers
        self._actions = shared.actions
        self._stalls, self._dispatcher, self._cleanups = stalls, dispatcher, cleanups
        self._is_armed = False
        self._logged: set[tuple[str, str]] = set()
        self._fences_again_at: dict[str, Instant] = {}
        self._has_led_with_quorum = False
        """This DC has had the cluster's CIB, and quorum ever since."""
        self._has_asked_for_options = False

    def on_elected(self) -> None:
        self._stalls.reset()
        self._has_asked_for_options = False

    def finish_step(self, *, is_idle: bool) -> None:
        """Keep the timer running while the DC has work, or cib cannot commit. An idle DC has no timer."""
        has_cib = self._has_led_with_quorum or self._cib.is_loaded
        self._has_led_with_quorum = has_cib and self._membership.required_view().quorate
        if self._is_armed:
            return
        if is_idle and not self._cib.is_blocked:
            self._stalls.reset()
        else:
            self._is_armed = True
            self._context.arm_in(TIMER, TICK_MS)

    def close(self) -> None:
        if self._is_armed:
            self._context.disarm(TIMER)

    def on_timer(self, *, is_dc: bool, handovers: int) -> str:
        """Act on the stalls. Return the reason to hand over the DC role, or "".

        Each of this node's recent `handovers` adds the patience once more, in case every DC needs that long.
        """
        self._is_armed = False
        if not is_dc:
            return ""
        self._stalls.on_tick()
        self._log_new_stalls()
        own, patience_ms = self._context.node, self._stalls.patience_ms
        for hold in self._with_remedy(handovers * patience_ms):
            if hold.node == own:
                return f"it has made no progress for {hold.waited_ms} ms (waiting for: {hold.cause})"
        if not (holds := [hold for hold in self._with_remedy(patience_ms) if hold.node != own]):
            return ""
        suspects = {hold.node for hold in self._with_remedy(0)} - {own}
        keeps_quorum = self._keeps_quorum_without(suspects)
        may_be_cause = self._stalls.is_own_node_unstable or (len(suspects) > 1 and not keeps_quorum)
        if self._has_work() and self._knows_options():
            for hold in holds:
                self._end(hold, may_fence=keeps_quorum and not may_be_cause)
        if may_be_cause and self._with_remedy((1 + handovers) * patience_ms):
            return f"it gets no answer from {', '.join(sorted(suspects))}, and may be the cause"
        return ""

    def _with_remedy(self, extra_ms: int) -> list[Hold]:
        return [hold for hold in self._stalls.overdue(extra_ms) if hold.cause not in WITHOUT_REMEDY]

    def _log_new_stalls(self) -> None:
        stalls = {(each.cause, each.node): each for each in self._stalls.describe() if each.cause != causes.LAGGING}
        for key, stall in stalls.items():
            if key not in self._logged:
                text = f"the DC has made no progress for {stall.for_ms} ms, waiting for {stall.node} ({stall.cause})"
                self._context.log("error", f"{text}; recoveries are delayed. See: ha status")
        self._logged = set(stalls)

    def _has_work(self) -> bool:
        """Return False if only an operator's request waits, which is no reason to fence a node."""
        waiting = self._cib.waiting
        has_writes = bool(self._cib.pending_writes) or (waiting is not None and waiting.blocks_status)
        has_actions = self._dispatcher.is_busy or bool(self._actions.detached)
        return has_writes or has_actions or self._triggers.demand is not Demand.NONE

    def _knows_options(self) -> bool:
        """Return True if the configuration is known. A DC whose cib does not lead yet first reads this node's copy."""
        if not (self._cib.is_loaded or self._has_asked_for_options):
            self._has_asked_for_options = True
            self._cib.query("configuration")
        return not self._cib.pending_queries

    def _keeps_quorum_without(self, nodes: Collection[str]) -> bool:
        view, waiting = self._membership.required_view(), self._cib.waiting
        if not view.quorate or view.has_majority(set(view.names()).difference(nodes)):
            return view.quorate
        is_pair = len(view.votes) == len(view.members) == 2 and len(set(view.votes.values())) == 1
        return is_pair and (self._has_led_with_quorum or (waiting is not None and waiting.has_all_changes))

    def _end(self, hold: Hold, *, may_fence: bool) -> None:
        node, configuration = hold.node, self._configuration.current
        cause = f"it is a member, but has not {OWED[hold.cause]} in time"
        if not configuration.stonith_enabled:
            if hold.cause == causes.ACTION and self._triggers.demand is Demand.DUE:
                self._context.log("warning", f"scheduling without waiting for {node}: {cause}")
                self._dispatcher.stop_waiting_for(node)
                self._cleanups.on_node_lost(node)
        elif may_fence and not (configuration.maintenance_mode or self._nodes.is_in_maintenance(node)):
            self._fence(node, cause)

    def _fence(self, node: str, cause: str) -> None:
        """Request the fencing, unless an earlier request may still succeed. The result counts like an operator's."""
        context, configuration = self._context, self._configuration.current
        if self._membership.is_in_doubt or context.now < self._fences_again_at.get(node, context.now):
            return
        if not context.is_linked("stonithd"):
            return
        action, timeout_ms = configuration.options.fencing_action, configuration.fencing_timeout_ms
        self._fences_again_at[node] = context.now + timeout_ms
        self._timeline.on_fencing(node, action)
        context.log("warning", f"fencing {node} ({action}): {cause}")
        request = FenceNode(
            request_id=context.new_request_id(), target=node, action=action, timeout_ms=timeout_ms,
            view=self._membership.view_id, cause=cause,
        )  # fmt: skip
        context.send_to_worker("stonithd", request)

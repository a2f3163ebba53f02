# SPDX-License-Identifier: GPL-2.0-or-later
"""Requests scheduler runs from pengine, and starts the transitions that result.

    trigger --> wait until the DC is ready --> Schedule --> Scheduled --> transition --> idle

A graph without actions leads straight to idle. `triggers` decides whether a run is due and whether its result counts.
"""

from __future__ import annotations

from ha.crm.core.dc.fencing import Fencing
from ha.crm.core.dc.graph_actions import GraphActions
from ha.crm.core.dc.recovery import Recovery
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.dc.triggers import Demand, Run
from ha.crm.core.member.dc_memory import Counter
from ha.crm.core.member.fsm import Fsm
from ha.crm.core.member.local_state import LocalState
from ha.pe.msg import Schedule, Scheduled
from ha.te.msg import TransitionDone

RETRY_MS = 1_000
MAX_RETRY_MS = 60_000
ANSWER_TIMEOUT_MS = 120_000
"""After this time without an answer, the request is repeated. pengine's own limits are shorter."""
MAX_RECHECK_MS = 7 * 24 * 3_600_000


class Scheduler:
    def __init__(
        self, local: LocalState, shared: SharedParts, fsm: Fsm, runs: Counter, graph: GraphActions, fencing: Fencing,
        recovery: Recovery,
    ) -> None:  # fmt: skip
        self._context, self._membership, self._configuration = local.context, local.membership, local.configuration
        self._cold_start, self._timeline = local.cold_start, local.timeline
        self._status, self._triggers, self._transition = shared.status, shared.triggers, shared.transition
        self._fsm, self._runs, self._graph = fsm, runs, graph
        self._fencing, self._recovery = fencing, recovery
        self._consecutive_failures = 0
        self._has_logged_cold_start = False

    def on_elected(self) -> None:
        self._triggers.on_elected()
        self._consecutive_failures = 0

    def close(self) -> None:
        for timer in ("answer", "retry", "recheck", "cold-start", "batch"):
            self._context.disarm(f"schedule/{timer}")

    @property
    def is_run_due(self) -> bool:
        return self._triggers.demand is Demand.DUE and not self._triggers.must_use_result

    def run(self, generation: int) -> None:
        """Have pengine schedule this generation of the CIB, unless the run must wait for nodes or further events."""
        context = self._context
        if wait_ms := self._cold_start.remaining_ms(self._status.copy.cluster_nodes):
            if not self._has_logged_cold_start:
                context.log("info", f"waiting up to {wait_ms} ms for configured nodes that were not seen yet")
            self._has_logged_cold_start = True
            context.arm_in("schedule/cold-start", wait_ms)
            return
        self._has_logged_cold_start = False
        if delay_ms := max(self._triggers.batching_delay_ms(), self._transition_delay_ms()):
            context.arm_in("schedule/batch", delay_ms)
            return
        self._triggers.on_run_began()
        if self._fsm.state == "S_INTEGRATION":
            self._fsm.become("S_FINALIZE_JOIN", "all members have joined")
        self._fsm.become("S_POLICY_ENGINE", self._triggers.reason)
        context.disarm("schedule/recheck")
        request = Schedule(request_id=self._runs.advance(), generation=generation, now_s=context.unix_s())
        context.send_to_worker("pengine", request)
        context.arm_in("schedule/answer", ANSWER_TIMEOUT_MS)

    def _transition_delay_ms(self) -> int:
        """Return what remains of transition-delay.

        It does not apply without quorum, because the takeover grace and the watchdog leave no time for it.
        """
        delay_ms = self._configuration.current.options.transition_delay_ms
        return self._triggers.apply_delay(delay_ms if self._membership.required_view().quorate else 0)

    def is_current(self, message: Scheduled) -> bool:
        """Return True if the message answers the run that is awaited."""
        return self._triggers.run is not Run.NONE and message.request_id == self._runs.latest

    def on_scheduled(self, message: Scheduled, *, may_act: bool) -> bool:
        """Act on pengine's answer. Return True if it was current and reports a CIB of a newer release."""
        triggers = self._triggers
        if not self.is_current(message):
            return False
        self._context.disarm("schedule/answer")
        if not (may_act and triggers.accept_result()):
            triggers.repeat_run()
            return False
        if message.error:
            self._context.log("error", f"the scheduler failed: {message.error}")
            self._consecutive_failures += 1
            self._back_off("the last scheduler run failed")
            return message.is_too_new
        self._arm_recheck(message.recheck_at_s)
        has_actions = "<synapse" in message.graph
        saved = f", input saved in {message.saved_as}" if message.saved_as else ""
        detail = f"scheduled CIB generation {message.generation} in {message.took_ms} ms{saved}"
        self._timeline.on_decision(message.generation, detail, has_work=has_actions)
        if has_actions:
            self._start_transition(message)
        else:
            self._consecutive_failures = 0
            self._become_idle_unless_due("nothing to do")
        return False

    def _start_transition(self, message: Scheduled) -> None:
        self._fsm.become("S_TRANSITION_ENGINE", f"executing the transition for CIB generation {message.generation}")
        self._fencing.set_causes(message.fencings)
        self._graph.start(message.graph)
        if self._triggers.demand is not Demand.NONE:
            self._transition.abort(self._triggers.reason)

    def on_transition_done(self, message: TransitionDone) -> None:
        """Request the next run if one is needed. A first failure is retried at once, and further ones after a pause."""
        triggers = self._triggers
        if message.outcome == "failed" and not self._fencing.has_exhausted_attempts:
            self._consecutive_failures += 1
            reason = f"transition {message.transition_id} failed: {message.reason}"
            if triggers.demand is Demand.NONE and self._consecutive_failures > 1:
                self._back_off(reason)
            elif triggers.demand is Demand.NONE:
                triggers.request_run(reason)
        elif message.outcome == "complete":
            if triggers.follow_up:
                triggers.request_run(triggers.follow_up)
            self._consecutive_failures = 0
        self._become_idle_unless_due(f"transition {message.transition_id} is {message.outcome}")

    def _back_off(self, reason: str) -> None:
        delay_ms = min(MAX_RETRY_MS, RETRY_MS << min(self._consecutive_failures, 10))
        self._triggers.back_off(reason)
        self._context.arm_in("schedule/retry", delay_ms)
        self._context.log("notice", f"{reason}; trying again in {delay_ms} ms")

    def _become_idle_unless_due(self, reason: str) -> None:
        if self._triggers.demand is not Demand.NONE:
            return
        self._fsm.become("S_IDLE", reason)
        if not self._fencing.may_still_gain_quorum and not self._recovery.deadlines:  # otherwise starts will follow
            self._timeline.on_idle(reason, self._status.copy.nodes, self._configuration.current)

    def _arm_recheck(self, recheck_at_s: int) -> None:
        """Schedule again when time alone changes the result, and at the latest after cluster-recheck-interval."""
        delay_ms = self._configuration.current.recheck_interval_ms or MAX_RECHECK_MS
        if recheck_at_s:
            delay_ms = min(delay_ms, max(1_000, recheck_at_s * 1000 - self._context.unix_ms()))
        self._context.arm_in("schedule/recheck", min(delay_ms, MAX_RECHECK_MS))

    def on_timer(self, timer: str) -> None:
        """Handle a timer. The cold-start and batch timers only cause a step, at whose end a due run begins."""
        if timer == "schedule/recheck":
            self._triggers.request_run("the recheck timer has expired")
        elif timer == "schedule/retry":
            self._triggers.end_back_off()
        elif timer == "schedule/answer":
            self.on_pengine_lost()

    def on_pengine_lost(self) -> None:
        if self._triggers.run is not Run.NONE:
            self._triggers.repeat_run("the scheduler has restarted")

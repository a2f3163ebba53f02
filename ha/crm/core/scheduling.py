# SPDX-License-Identifier: GPL-2.0-or-later
"""When the policy engine is asked, and what is done with its decision. The DC only; driven by events alone.

news ──► wait until all is settled ──► Schedule ──► Scheduled ──► transition ──► idle
  ▲        (own writes, joins,            │ news meanwhile: the answer is void
  └──────── fail counts, old transition)  └── nothing to do ──────────────► idle
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from ha.crm.core.context import Context
from ha.machine import Instant
from ha.pe.msg import Schedule, Scheduled
from ha.te.msg import TransitionDone

if TYPE_CHECKING:
    from ha.crm.core.crmd import Crmd

RETRY_MS = 1_000
MAX_RETRY_MS = 60_000
ANSWER_WAIT_MS = 120_000
"""The policy engine has its own limits; past this the request is repeated."""
PATIENCE_MS = 200
"""So long answers may be void in a row, because somebody changes the CIB without a pause."""
PROMPT_CHANGES = 5
STREAM_PAUSE_MS = 100
JOIN_MS = 200
"""Each of the first changes of the CIB is decided at once. When more follow, none so long after the one before, one
decision in JOIN_MS serves all that came meanwhile."""
MAX_RECHECK_MS = 7 * 24 * 3_600_000


class Scheduling:
    def __init__(self, crmd: Crmd) -> None:
        self.crmd = crmd
        self.context: Context = crmd.context
        self.needed = False
        self.reason = ""
        self.request_id = 0
        self.asked = False
        self.holding = False
        self.failed_in_row = 0
        self.resting = False
        self.is_void = False
        """What was asked is answered on grounds that do not hold any more."""
        self.unheard_since: Instant | None = None
        """Since when there was always something newer than the decision under way."""
        self.changes_in_row = 0
        self.changed_at: Instant = 0
        self.asked_at: Instant = 0
        self.may_join = False
        """Only changes of the CIB are the reason to decide."""
        self.follow_up = ""
        """Why one more decision is due when the running transition is complete."""

    def begin(self) -> None:
        """A new term of ours."""
        self.needed, self.reason, self.asked = True, "a new DC", False
        self.may_join = False
        self.unheard_since = None
        self.failed_in_row, self.resting = 0, False

    def forget(self) -> None:
        self.needed = self.asked = self.resting = False
        for timer in ("schedule/answer", "schedule/retry", "schedule/recheck", "schedule/hold", "schedule/join"):
            self.context.disarm(timer)

    def news(self, reason: str, is_change: bool = False) -> None:
        """Something happened that the running transition did not foresee. `is_change`: somebody has changed the CIB."""
        if not self.crmd.election.is_dc:
            return
        if self.asked:
            self.is_void = self.is_void or not is_change
            if self.unheard_since is None:
                self.unheard_since = self.context.now
        if is_change:
            is_stream = self.context.now - self.changed_at < STREAM_PAUSE_MS
            self.changes_in_row = self.changes_in_row + 1 if is_stream else 1
            self.changed_at = self.context.now
        self.may_join = is_change and (self.may_join or not self.needed)
        if not self.needed:
            self.reason = reason
        self.needed = True
        self.resting = False
        self.crmd.transition.abort(reason)

    @property
    def idle(self) -> bool:
        at_rest = self.crmd.fsm.state == "S_IDLE" and not self.needed and not self.crmd.transition.running_on
        return at_rest and self.crmd.ground.settled() and not self.crmd.takeover_grace.waiting

    # Asking ----------------------------------------------------------------------------------------------------------

    def advance(self) -> None:
        """At the end of every step: ask, if there is need and everything has settled."""
        if not self.needed or self.resting or self._is_overdue or not self._ready():
            return
        hold_ms = self.crmd.cold_start.hold_until() - self.context.now
        if hold_ms > 0:
            if not self.holding:
                self.holding = True
                self.context.note("info", f"waiting up to {hold_ms} ms for configured nodes that were not seen yet")
            self.context.arm("schedule/hold", hold_ms)
            return
        self.holding = False
        join_ms = self.asked_at + JOIN_MS - self.context.now if self.may_join and self._is_streaming else 0
        if join_ms > 0:
            self.context.arm("schedule/join", join_ms)
            return
        self._ask()

    @property
    def _is_streaming(self) -> bool:
        return self.changes_in_row > PROMPT_CHANGES

    @property
    def _is_overdue(self) -> bool:
        """The answer to come will count, whatever is changed until then."""
        if not self.asked or self.is_void or self.unheard_since is None:
            return False
        return self._is_streaming or self.context.now - self.unheard_since >= PATIENCE_MS

    def _ready(self) -> bool:
        crmd = self.crmd
        return (
            crmd.election.is_dc
            and not self.context.in_doubt
            and "pengine" in self.context.linked
            and "tengine" in self.context.linked
            and crmd.ground.settled()
            and crmd.failures.settled()
            and crmd.join.settled()
            and not crmd.transition.busy
            and not crmd.clean_ups.busy
            and not crmd.fencing.deciding_quorum
            and not crmd.takeover_grace.waits_for_configuration
        )

    def _ask(self) -> None:
        self.needed = self.is_void = self.may_join = False
        self.asked, self.asked_at, self.follow_up = True, self.context.now, ""
        self.request_id += 1
        if self.crmd.fsm.state == "S_INTEGRATION":
            self.crmd.fsm.become("S_FINALIZE_JOIN", "all members have joined")
        self.crmd.fsm.become("S_POLICY_ENGINE", self.reason)
        self.context.disarm("schedule/recheck")
        self.context.send(
            "pengine",
            Schedule(request_id=self.request_id, generation=self.crmd.ground.generation, now_s=self.context.unix_s()),
        )
        self.context.arm("schedule/answer", ANSWER_WAIT_MS)

    # The decision ----------------------------------------------------------------------------------------------------

    def scheduled(self, message: Scheduled) -> None:
        if not self.asked or message.request_id != self.request_id:
            return
        self.context.disarm("schedule/answer")
        counts = self._is_overdue or not self.needed
        self.asked = False
        if not counts or self.context.in_doubt or not self.crmd.election.is_dc or "tengine" not in self.context.linked:
            self.needed = True
            return
        self.unheard_since = None
        if message.error:
            self.context.note("error", f"the scheduler failed: {message.error}")
            self.reason = "the last scheduler run failed"
            self.failed_in_row += 1
            self._rest()
            if message.is_too_new:
                self.crmd.election.stand_back(message.error)
            return
        self._arm_recheck(message.recheck_at_s)
        has_work = "<synapse" in message.graph
        saved = f", input saved in {message.saved_as}" if message.saved_as else ""
        detail = f"scheduled CIB generation {message.generation} in {message.took_ms} ms{saved}"
        self.crmd.timeline.on_decision(message.generation, detail, has_work=has_work)
        if not has_work:
            self.failed_in_row = 0
            if not self.needed:
                self._become_idle("nothing to do")
            return
        self.crmd.fsm.become("S_TRANSITION_ENGINE", f"executing the transition for CIB generation {message.generation}")
        self.crmd.fencing.causes = message.fencings
        self.crmd.transition.start(message.graph)
        if self.needed:
            self.crmd.transition.abort(self.reason)

    def transition_done(self, message: TransitionDone) -> None:
        if not self.crmd.election.is_dc:
            return  # an election is open; whoever wins decides anew
        if self.crmd.status.forgot_to_watch():
            self.news("a recurring operation has ended with a change of role")
        if message.outcome == "failed":
            self.failed_in_row += 1
            if not self.needed:
                self.reason = f"transition {message.transition_id} failed: {message.reason}"
                if self.failed_in_row > 1:
                    self._rest()
                else:
                    self.news(self.reason)
        elif message.outcome == "complete":
            if self.follow_up:
                self.news(self.follow_up)
            self.failed_in_row = 0
        if not self.needed:
            self._become_idle(f"transition {message.transition_id} is {message.outcome}")

    def _rest(self) -> None:
        """Fail again, but not at once: 1 s, 2 s, 4 s ... News end the rest."""
        delay_ms = min(MAX_RETRY_MS, RETRY_MS << min(self.failed_in_row, 10))
        self.needed = self.resting = True
        self.context.arm("schedule/retry", delay_ms)
        self.context.note("notice", f"{self.reason}; trying again in {delay_ms} ms")

    def _become_idle(self, why: str) -> None:
        self.crmd.fsm.become("S_IDLE", why)
        if not self.crmd.fencing.quorum_is_open and not self.crmd.takeover_grace.waiting:  # else starts are to come
            self.crmd.timeline.on_idle(why, self.crmd.status.copy.nodes, self.crmd.ground.configuration)

    def _arm_recheck(self, recheck_at_s: int) -> None:
        """When the policy engine said that time alone changes its decision, at the latest after the interval."""
        delay_ms = self.crmd.ground.configuration.recheck_interval_ms or MAX_RECHECK_MS
        if recheck_at_s:
            delay_ms = min(delay_ms, max(1_000, recheck_at_s * 1000 - self.context.unix_ms()))
        self.context.arm("schedule/recheck", min(delay_ms, MAX_RECHECK_MS))

    # Time and links --------------------------------------------------------------------------------------------------

    def fired(self, timer: str) -> None:
        if not self.crmd.election.is_dc:
            return
        if timer == "schedule/recheck":
            self.news("the recheck timer has expired")
        elif timer == "schedule/retry":
            self.resting = False
        elif timer == "schedule/answer" and self.asked:
            self.engine_lost()

    def engine_lost(self) -> None:
        """The policy engine's worker is gone or mute: its answer will not come."""
        if self.asked:
            self.asked = False
            self.needed = True
            self.reason = "the scheduler has restarted"

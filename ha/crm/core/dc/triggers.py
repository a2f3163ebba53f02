# SPDX-License-Identifier: GPL-2.0-or-later
"""Whether a scheduler run is due, and whether the result of the current run is still valid.

A trigger that arrives during a run normally invalidates the run's result. A program that changes the CIB without a
pause could then starve the cluster. So in a stream of changes, or after STARVATION_MS, a result is used although it is
out of date. This applies only to changes of the CIB, never to a failure or a lost node.
"""

from __future__ import annotations

from enum import Enum, auto

from ha.crm.core.dc.transition import Transition, TransitionPhase
from ha.crm.core.member.context import Context
from ha.crm.core.member.role import Role
from ha.lib.machine import Instant

STARVATION_MS = 200
PROMPT_CHANGES = 5
"""This many consecutive changes of the CIB are each scheduled at once. More are a stream."""
STREAM_PAUSE_MS = 100
"""A pause of this length ends a stream of changes."""
BATCH_MS = 200
"""In a stream of changes, the scheduler runs once in this time."""
MAX_DELAYS = 5
"""Further triggers postpone a run by at most this many times transition-delay, so that they cannot starve it."""


class Demand(Enum):
    """Whether another scheduler run is needed."""

    NONE = auto()
    DUE = auto()
    BACKING_OFF = auto()
    """A run is due, but waits because runs or transitions have failed. Any new trigger ends the wait."""


class Run(Enum):
    """The state of the current scheduler run."""

    NONE = auto()
    PENDING = auto()
    INVALID = auto()
    """An event other than a change of the CIB has happened since the run began."""


class Triggers:
    def __init__(self, context: Context, role: Role, transition: Transition) -> None:
        self._context, self._role, self._transition = context, role, transition
        self.demand = Demand.NONE
        self.run = Run.NONE
        self.reason = ""
        """The first trigger since the last run began."""
        self.follow_up = ""
        """The reason for one more run once the current transition is complete, or ""."""
        self._has_only_cib_changes = False
        self._outdated_since: Instant | None = None
        """Since when every run has been overtaken by a trigger."""
        self._consecutive_changes = 0
        self._changed_at: Instant = 0
        self._run_began_at: Instant = 0
        self._gathers_until: Instant = 0
        self._due_since = self._triggered_at = context.now
        self.delayed_until = context.now
        """Until when transition-delay holds back the next run."""

    def request_run(self, reason: str, *, is_cib_change: bool = False) -> None:
        """Request a scheduler run and abort the transition, because of an event that the transition did not expect."""
        if not self._role.is_dc:
            return
        now = self._context.now
        if self.run is not Run.NONE:
            if not is_cib_change:
                self.run = Run.INVALID
            if self._outdated_since is None:
                self._outdated_since = now
        if is_cib_change:
            self._consecutive_changes = self._consecutive_changes + 1 if now - self._changed_at < STREAM_PAUSE_MS else 1
            self._changed_at = now
        self._has_only_cib_changes = is_cib_change and (self._has_only_cib_changes or self.demand is Demand.NONE)
        if self.demand is Demand.NONE:
            self.reason, self._due_since = reason, now
        self.demand, self._triggered_at = Demand.DUE, now
        self._transition.abort(reason)

    def expect_more_changes(self) -> None:
        """Let the run for the next change of the CIB wait for BATCH_MS, unless a run is due already."""
        if self.demand is Demand.NONE:
            self._gathers_until = self._context.now + BATCH_MS

    def request_follow_up(self, reason: str) -> None:
        """Request a run after the current transition, without aborting it."""
        self.follow_up = reason

    def request_run_after_transition(self, reason: str) -> None:
        """Request a run after the current transition, or at once if there is none."""
        if self._transition.phase is TransitionPhase.RUNNING:
            self.request_follow_up(reason)
        else:
            self.request_run(reason)

    def on_elected(self) -> None:
        if self.demand is Demand.NONE:
            self._due_since = self._context.now
        self.demand, self.run, self.reason = Demand.DUE, Run.NONE, "a new DC"
        self._has_only_cib_changes, self._outdated_since = False, None

    @property
    def is_scheduling(self) -> bool:
        """True while a run is due or pending, or a transition has not ended."""
        return self.demand is Demand.DUE or self.run is not Run.NONE or self._transition.id is not None

    @property
    def _is_stream(self) -> bool:
        return self._consecutive_changes > PROMPT_CHANGES

    @property
    def must_use_result(self) -> bool:
        """True if the result of the pending run will be used despite later changes of the CIB."""
        if self.run is not Run.PENDING or self._outdated_since is None:
            return False
        return self._is_stream or self._context.now - self._outdated_since >= STARVATION_MS

    def batching_delay_ms(self) -> int:
        """Return how long the next run should wait for further changes of the CIB, or 0."""
        if not self._has_only_cib_changes:
            return 0
        due = max(self._gathers_until, self._run_began_at + BATCH_MS if self._is_stream else 0)
        return max(0, due - self._context.now)

    def apply_delay(self, transition_delay_ms: int) -> int:
        """Set `delayed_until` for this transition-delay, and return how long the next run must still wait."""
        latest = self._due_since + MAX_DELAYS * transition_delay_ms
        self.delayed_until = min(self._triggered_at + transition_delay_ms, latest)
        return max(0, self.delayed_until - self._context.now)

    def on_run_began(self) -> None:
        self.demand, self.run, self.follow_up = Demand.NONE, Run.PENDING, ""
        self._has_only_cib_changes, self._run_began_at = False, self._context.now

    def accept_result(self) -> bool:
        """End the run. Return True if its result may be used."""
        assert self.run is not Run.NONE, "no scheduler run is pending"
        is_usable = self.must_use_result or self.demand is Demand.NONE
        assert not (is_usable and self.run is Run.INVALID), "a failure or a lost node has overtaken the result"
        self.run = Run.NONE
        if is_usable:
            self._outdated_since = None
        return is_usable

    def repeat_run(self, reason: str = "") -> None:
        """End the run without a result, and request another."""
        self.run, self.reason = Run.NONE, reason or self.reason
        if self.demand is Demand.NONE:
            self.demand = Demand.DUE

    def back_off(self, reason: str) -> None:
        self.demand, self.reason = Demand.BACKING_OFF, reason

    def end_back_off(self) -> None:
        if self.demand is Demand.BACKING_OFF:
            self.demand = Demand.DUE

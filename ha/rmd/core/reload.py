# SPDX-License-Identifier: GPL-2.0-or-later
"""When a reload may proceed.

Problem. A reload re-executes rmd. If the new code or configuration is broken, the node loses its workers.

Rule. rmd first runs a configuration check with the installed code, and cancels the reload if that fails. It then stops
the external programs, however long they take. Workers and resources keep running (see `ha.rmd.core.handover`).

    IDLE ──request──► CHECKING ──passed──► STOPPING_PROGRAMS ──none is left──► EXECUTING
      ▲                  │ failed                 │ the node begins to leave the cluster
      └──────────────────┴────────────────────────┘
"""

from __future__ import annotations

from enum import Enum

from ha.lib.machine import Execute, Instant, Outbox
from ha.rmd.core.actions import ExecuteNewImage, KillCheck, StartCheck
from ha.rmd.model.timeouts import CHECK_TIMEOUT_MS


class ReloadPhase(Enum):
    """How far a reload has got."""

    IDLE = "idle"
    CHECKING = "checking"
    STOPPING_PROGRAMS = "stopping programs"
    EXECUTING = "executing"


TRANSITIONS = {
    ReloadPhase.IDLE: {ReloadPhase.CHECKING},
    ReloadPhase.CHECKING: {ReloadPhase.IDLE, ReloadPhase.STOPPING_PROGRAMS},
    ReloadPhase.STOPPING_PROGRAMS: {ReloadPhase.IDLE, ReloadPhase.EXECUTING},
    ReloadPhase.EXECUTING: set[ReloadPhase](),
}
"""The phases that may follow each phase."""


class Reload:
    """The state machine of `rmd --reload`."""

    def __init__(self, outbox: Outbox) -> None:
        self._outbox = outbox
        self.phase = ReloadPhase.IDLE
        self._check_deadline: Instant = 0

    def on_request(self) -> None:
        """Start the configuration check, or extend the deadline of the check that is already running."""
        self._check_deadline = self._outbox.now + CHECK_TIMEOUT_MS
        if self.phase is ReloadPhase.IDLE:
            self._enter(ReloadPhase.CHECKING)
            self._outbox.emit(Execute("check", StartCheck()))

    def on_check_finished(self, problem: str) -> None:
        """Continue the reload, or cancel it if the check has found a `problem`."""
        if problem:
            self._outbox.log("error", f"cannot reload; the node continues unchanged: {problem}")
        self._enter(ReloadPhase.IDLE if problem else ReloadPhase.STOPPING_PROGRAMS)

    def on_programs_stopped(self) -> None:
        self._enter(ReloadPhase.EXECUTING)
        self._outbox.emit(Execute("exec", ExecuteNewImage()))

    def on_time(self) -> None:
        """Kill a check that has timed out. Its exit is then reported as a failed check."""
        if self.phase is ReloadPhase.CHECKING and self._outbox.now >= self._check_deadline:
            self._outbox.emit(Execute("kill-check", KillCheck()))

    def cancel(self) -> None:
        self._enter(ReloadPhase.IDLE)

    def _enter(self, phase: ReloadPhase) -> None:
        assert phase in TRANSITIONS[self.phase], f"{self.phase} => {phase}"
        self.phase = phase

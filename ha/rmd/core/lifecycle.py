# SPDX-License-Identifier: GPL-2.0-or-later
"""rmd's decisions on stop, reload and escalation. rmd and the simulator both run this core.

`Departure` and `Reload` are independent state machines. One rule joins them: a node that is leaving the cluster does
not reload.
"""

from __future__ import annotations

from enum import Enum
from typing import TypeAlias

from msgspec import Struct

from ha.lib.machine import Connected, Effect, Instant, Outbox
from ha.rmd.core.departure import Departure, Managers, Phase
from ha.rmd.core.reload import Reload, ReloadPhase
from ha.rmd.model import Escalation
from ha.rmd.msg import LeftCluster, ResetNode, ResourcesStopped


class Mode(Enum):
    """Which processes rmd keeps running."""

    RUNNING = "running"
    """All of them. This includes a node that is leaving, because crmd and lrmd need the other workers."""
    RELOADING = "reloading"
    """The workers only; external programs are being stopped."""
    EXITING = "exiting"
    """None."""


class StopRequested(Struct, frozen=True):
    """An operator or the init system has asked rmd to stop the node."""


class ReloadRequested(Struct, frozen=True):
    """An operator has asked rmd to reload its code and configuration."""


class CheckFinished(Struct, frozen=True):
    """The configuration check has ended, or could not be started. `problem` is empty if it passed."""

    problem: str


class ProgramsStopped(Struct, frozen=True):
    """In the mode RELOADING, the last external program has exited."""


class WorkerGivenUp(Struct, frozen=True):
    """A worker or program is no longer restarted, because it cannot start or has died too often."""

    worker: str
    escalation: Escalation
    reason: str


class TimePassed(Struct, frozen=True):
    """Lets the core check its timeouts. The shell may send this at any time, and must send it at `Lifecycle.due`."""


LifecycleEvent: TypeAlias = (
    StopRequested | ReloadRequested | CheckFinished | ProgramsStopped | WorkerGivenUp | TimePassed
    | Connected | LeftCluster | ResourcesStopped | ResetNode
)  # fmt: skip


class Lifecycle:
    """Decides whether the node keeps running, reloads, stops or is reset."""

    def __init__(self, leave_timeout_ms: int) -> None:
        self._outbox = Outbox()
        self._departure = Departure(self._outbox, leave_timeout_ms)
        self._reload = Reload(self._outbox)
        self.refused_reloads = 0
        self.refusal = ""
        """Why the latest reload was refused."""

    @property
    def mode(self) -> Mode:
        if self._departure.phase is Phase.GONE:
            return Mode.EXITING
        if self._reload.phase in (ReloadPhase.STOPPING_PROGRAMS, ReloadPhase.EXECUTING):
            return Mode.RELOADING
        return Mode.RUNNING

    @property
    def phase(self) -> Phase:
        """How far the node has got in leaving the cluster."""
        return self._departure.phase

    @property
    def is_reloading(self) -> bool:
        return self._reload.phase is not ReloadPhase.IDLE

    @property
    def due(self) -> Instant | None:
        """When the departure times out; None if the node is not leaving."""
        return self._departure.due

    @property
    def failure(self) -> str:
        """The failure that makes rmd exit; empty if there is none."""
        return self._departure.failure

    def step(self, event: LifecycleEvent, managers: Managers, now: Instant) -> list[Effect]:
        """Handle one event and return its effects. The requests of `Execute` are those of `ha.rmd.core.actions`."""
        self._outbox.begin(now)
        self._dispatch(event, managers)
        if self._reload.phase is ReloadPhase.STOPPING_PROGRAMS and self.phase is not Phase.MEMBER:
            self._reload.cancel()
            self._refuse_reload()
        return self._outbox.take()

    def _dispatch(self, event: LifecycleEvent, managers: Managers) -> None:
        match event:
            case StopRequested():
                self._departure.on_stop_request(managers)
            case WorkerGivenUp(worker, escalation, reason):
                self._departure.on_worker_given_up(worker, escalation, reason, managers)
            case Connected(worker):
                self._departure.on_connected(worker, managers)
            case LeftCluster(nothing_runs=nothing_runs):
                self._departure.on_crmd_left(managers, nothing_runs=nothing_runs)
            case ResourcesStopped(failed=failed):
                self._departure.on_resources_stopped(failed)
            case ResetNode(reason=reason, panics=panics):
                self._departure.reset_node(reason, panics=panics)
            case ReloadRequested() if self.phase is Phase.MEMBER:
                self._reload.on_request()
            case ReloadRequested():
                self._refuse_reload()
            case CheckFinished(problem):
                self._reload.on_check_finished(problem)
                if problem:
                    self._count_refusal(problem)
            case ProgramsStopped():
                self._reload.on_programs_stopped()
            case TimePassed():
                self._reload.on_time()
                self._departure.on_time(managers)

    def _refuse_reload(self) -> None:
        self._count_refusal("this node is leaving the cluster")
        if self.phase is not Phase.GONE:
            self._outbox.log("warning", f"cannot reload: {self.refusal}")

    def _count_refusal(self, reason: str) -> None:
        self.refused_reloads += 1
        self.refusal = reason

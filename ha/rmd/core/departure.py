# SPDX-License-Identifier: GPL-2.0-or-later
"""How a node leaves the cluster: which worker stops its resources, and when the workers may exit.

Problem. Once rmd has ended the workers, the other nodes recover this node's resources. A resource that is still active
here would then run twice (split brain).

Rule. The workers exit only after crmd or lrmd has confirmed that no resource is active. Otherwise the node is reset.

    MEMBER ──stop request, escalation──► LEAVING ──crmd has left the cluster──────────► GONE: the workers exit
      │                                    │ no crmd, timeout, second stop request        ▲
      └────────────────────────────────────┴────► STOPPING ──lrmd has stopped them────────┘
                                                     └──failure, timeout──► reset of the node

* crmd is asked first, because it moves the resources to other nodes and lets heartbeat send a leave message. If crmd or
  a worker that it needs is no longer restarted, lrmd stops the resources, and the node leaves without that message.
* The node remains a cluster member until its resources are stopped.
* A node without an lrmd has no resources.
"""

from __future__ import annotations

from enum import Enum

from msgspec import Struct

from ha.lib.log_events import WorkerFailed
from ha.lib.machine import Execute, Instant, Local, Outbox
from ha.rmd.core.actions import EndWorkers, RecordStopRequest, ReleaseWatchdogLease, ResetMachine
from ha.rmd.model import CRMD, HARESOURCES, LRMD, Escalation
from ha.rmd.msg import LeaveCluster, StopResources

NEEDED_TO_LEAVE = frozenset({"heartbeat", "ccm", "cib", "lrmd", "attrd", "crmd"})
"""The workers that crmd needs to move the resources away and leave the cluster cleanly."""


class Phase(Enum):
    """How far the node has got in leaving the cluster."""

    MEMBER = "member"
    LEAVING = "leaving"
    """crmd has been asked to leave the cluster."""
    STOPPING = "stopping"
    """lrmd has been asked to stop all resources."""
    GONE = "gone"


TRANSITIONS = {
    Phase.MEMBER: {Phase.LEAVING, Phase.STOPPING, Phase.GONE},
    Phase.LEAVING: {Phase.STOPPING, Phase.GONE},
    Phase.STOPPING: {Phase.GONE},
    Phase.GONE: set[Phase](),
}
"""The phases that may follow each phase. A departure is never cancelled."""


class Managers(Struct, frozen=True):
    """Which of the workers that can stop resources are available: running, or about to be restarted."""

    crmd: bool
    lrmd: bool | None
    """None if the node has no lrmd at all."""
    haresources: bool = False
    """The node has no CRM, and its haresources worker takes both roles."""

    def address(self, role: str) -> Local:
        """Return the address of the worker that acts as `role`, which is CRMD or LRMD."""
        return Local(HARESOURCES if self.haresources else role)


class Departure:
    """The state machine of a node's departure. `timeout_ms` applies to crmd's attempt, and again to lrmd's."""

    def __init__(self, outbox: Outbox, timeout_ms: int) -> None:
        self._outbox = outbox
        self._timeout_ms = timeout_ms
        self.phase = Phase.MEMBER
        self.due: Instant | None = None
        """When the current phase times out."""
        self.failure = ""
        """The first failure that makes the node leave; empty if it leaves on request."""

    def on_stop_request(self, managers: Managers) -> None:
        """Begin to stop the node. A second request skips crmd, but none skips the stopping of the resources."""
        if self.phase is Phase.GONE:
            return
        self._outbox.emit(Execute("record-stop", RecordStopRequest()))
        match self.phase:
            case Phase.MEMBER if managers.crmd:
                self._ask_crmd(managers)
            case Phase.MEMBER if not managers.lrmd:
                self._outbox.log("info", "crmd is not running; skipping the cluster shutdown sequence")
                self._end_workers()
            case Phase.MEMBER:
                self._ask_lrmd("crmd is not running", managers)
            case Phase.LEAVING:
                self._ask_lrmd("received a second stop request", managers)
            case Phase.STOPPING:
                self._outbox.log("notice", "received another stop request; lrmd is still stopping the resources")

    def on_worker_given_up(self, worker: str, escalation: Escalation, reason: str, managers: Managers) -> None:
        """Apply the HA_ESCALATION of a worker that is no longer restarted."""
        match escalation:
            case Escalation.LEAVE | Escalation.STOP:
                self.failure = self.failure or reason
                text = f"{reason}; this node is leaving the cluster (HA_ESCALATION {escalation.value})"
                self._outbox.log("critical", text, WorkerFailed(worker, 0))
                crmd_can_leave = escalation is Escalation.LEAVE and managers.crmd and worker not in NEEDED_TO_LEAVE
                self._leave_without(worker, managers, crmd_can_leave=crmd_can_leave)
            case Escalation.RESET:
                self.reset_node(reason)
            case Escalation.KEEP:
                text = f"{reason}; the node continues without it (HA_ESCALATION keep)"
                self._outbox.log("error", text, WorkerFailed(worker, 0))

    def _leave_without(self, worker: str, managers: Managers, *, crmd_can_leave: bool) -> None:
        match self.phase:
            case Phase.MEMBER if crmd_can_leave:
                self._ask_crmd(managers)
            case Phase.MEMBER | Phase.LEAVING if not crmd_can_leave:
                self._ask_lrmd(f"{worker} is no longer restarted", managers)
            case Phase.STOPPING if managers.lrmd is False:
                self._fail("lrmd is no longer restarted, so the resources cannot be stopped")

    def on_crmd_left(self, managers: Managers, *, nothing_runs: bool) -> None:
        """Handle crmd's report that it has left the cluster. With `nothing_runs`, no resource is active here.

        crmd leaves without being asked by rmd if the others consider this node fenced, or if `ha cluster stop --all`
        has set the node's attribute `shutdown`.
        """
        if self.phase not in (Phase.MEMBER, Phase.LEAVING):
            return
        if nothing_runs:
            self._outbox.log("info", "crmd has left the cluster")
            self._end_workers()
        else:
            self._ask_lrmd("crmd has left the cluster, but resources may be active", managers)

    def on_resources_stopped(self, failed: list[str]) -> None:
        """Handle lrmd's report that it has stopped all resources except those in `failed`."""
        if not failed:
            self._outbox.emit(Execute("release-lease", ReleaseWatchdogLease()))
        if self.phase is not Phase.STOPPING:
            return
        if failed:
            self._fail(f"{', '.join(failed)} could not be stopped")
        else:
            self._outbox.log("notice", "all resources are stopped; this node is leaving the cluster")
            self._end_workers()

    def on_connected(self, worker: Local, managers: Managers) -> None:
        """Repeat the unanswered request to a worker that has restarted or connects for the first time."""
        if self.phase is Phase.LEAVING and worker == managers.address(CRMD):
            self._outbox.send(worker, LeaveCluster())
        elif self.phase is Phase.STOPPING and worker == managers.address(LRMD):
            self._outbox.send(worker, StopResources())

    def on_time(self, managers: Managers) -> None:
        """Escalate if the current phase has timed out: from crmd to lrmd, and from lrmd to a reset."""
        if self.due is None or self._outbox.now < self.due:
            return
        within = f"within {self._timeout_ms} ms"
        if self.phase is Phase.LEAVING:
            self._ask_lrmd(f"crmd did not leave the cluster {within}", managers)
        else:
            self._fail(f"the resources were not stopped {within}")

    def reset_node(self, reason: str, *, panics: bool = False) -> None:
        """Request a reset of the machine. An earlier failure remains the one that rmd reports at its exit."""
        self.failure = self.failure or reason
        self._outbox.emit(Execute("reset", ResetMachine(reason, panics)))

    def _ask_crmd(self, managers: Managers) -> None:
        self._enter(Phase.LEAVING)
        self._outbox.log("info", "asked crmd to leave the cluster")
        self._outbox.send(managers.address(CRMD), LeaveCluster())

    def _ask_lrmd(self, why: str, managers: Managers) -> None:
        if managers.lrmd is None:
            self._outbox.log("info", f"{why}; this node has no lrmd, and so no resources")
            self._end_workers()
        elif not managers.lrmd:
            self._fail(f"{why}, and lrmd is not running to stop the resources")
        else:
            self._enter(Phase.STOPPING)
            self._outbox.log("warning", f"{why}; asking lrmd to stop all resources on this node")
            self._outbox.send(managers.address(LRMD), StopResources())

    def _fail(self, reason: str) -> None:
        self.reset_node(reason)
        self._enter(Phase.GONE)

    def _end_workers(self) -> None:
        self._enter(Phase.GONE)
        self._outbox.emit(Execute("end-workers", EndWorkers()))

    def _enter(self, phase: Phase) -> None:
        assert phase in TRANSITIONS[self.phase], f"{self.phase} => {phase}"
        self.phase = phase
        self.due = None if phase is Phase.GONE else self._outbox.now + self._timeout_ms

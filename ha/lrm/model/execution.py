# SPDX-License-Identifier: GPL-2.0-or-later
"""The I/O requests of lrmd's core (effect Execute), and their outcomes (event Finished).

    RunAgent, AwaitAgent, RunAlertAgent  -> AgentResult
    AwaitUnitEnd                         -> AgentResult
    GuardUnits                           -> Done, and later any number of UnitsFound
    RunCheck                             -> CheckResult
    RunDrillJob                          -> DrillEnded
    KillAgent, DropJob, UnwatchProcess   -> Done
    KeepRecord                           -> Done or OSError
    AdoptAgents                          -> Adopted
    ReadMetadata                         -> MetadataRead
    FindAgents                           -> AgentsFound
    FindProcess                          -> ProcessFound or ProcessUnknown
    WatchProcess                         -> ProcessEnded
    GatherEvidence                       -> EvidenceKept or OSError
    KillProcesses                        -> ProcessesKilled
    ReadStopOrder                        -> StopOrder or OSError

`ha.lrm.io` executes them with real agents, and the simulator with fake ones. A job's `ticket` and a record's `data` are
opaque to both. Jobs and records survive a restart of lrmd, but not a reboot.
"""

from __future__ import annotations

import msgspec

from ha.cib.language.checks import Check
from ha.lrm.msg import ExecutionStatus, Resource, RunDrill, UnitPlan

CHECK_JOB_PREFIX = "check-"
DRILL_JOB_PREFIX = "drill-"


class RunAgent(msgspec.Struct, frozen=True, kw_only=True):
    """Run one action of a resource agent under its own runner. A job id is never reused."""

    job: str
    resource: Resource
    operation: str
    interval_ms: int
    timeout_ms: int
    parameters: dict[str, str] = {}
    meta: dict[str, str] = {}
    ticket: bytes = b""


class AwaitAgent(msgspec.Struct, frozen=True, kw_only=True):
    """Wait for a job that the previous lrmd requested, which may be running or finished.

    If no runner has started it, it never runs, and its AgentResult has `revoked` set.
    """

    job: str
    resource: Resource
    operation: str


class AwaitUnitEnd(msgspec.Struct, frozen=True, kw_only=True):
    """Wait until a systemd unit no longer runs, and return why. After KillAgent, this request never finishes."""

    job: str
    resource: Resource
    started_ms: int
    """The Instant at which its start began."""


class GuardUnits(msgspec.Struct, frozen=True):
    """Make this node's guards follow the plan. The work goes on after the request has finished."""

    plan: UnitPlan


class UnitsFound(msgspec.Struct, frozen=True):
    """The primitives of which something was running without a permit when their guards were placed."""

    primitives: tuple[str, ...]


class AgentResult(msgspec.Struct, frozen=True, kw_only=True):
    """The outcome of one agent call."""

    rc: int
    """An OCF exit code, whatever the agent's class."""
    status: ExecutionStatus = "done"
    exit_reason: str = ""
    output: str = ""
    started_ms: int = 0
    """The start as an Instant, not as Unix time."""
    exec_ms: int = 0
    revoked: bool = False
    """The job was adopted before any runner started it, and will never run."""
    agent_stamp: int = 0
    """A value that changes when the agent's file does, or 0 if it is not known."""
    is_check_failure: bool = False
    """The agent has succeeded, and the resource's check has turned that into this failure."""
    is_inconclusive: bool = False
    """This failure shows nothing about the resource (`ha.lrm.model.own_errors`). The agent may have run in part."""
    is_unlaunched: bool = False
    """The agent has not run at all, by lrmd's own error."""


class RunAlertAgent(msgspec.Struct, frozen=True, kw_only=True):
    """Run an alert agent as the cluster's user. The fields are as in RunAlert, and the job is dropped automatically.

    If lrmd dies, the agent continues and its result is discarded.
    """

    job: str
    path: str
    timeout_ms: int
    timestamp_format: str
    at_ms: int
    environment: dict[str, str]
    alert: str = ""
    settings: str = ""


class RunCheck(msgspec.Struct, frozen=True, kw_only=True):
    """Run one attempt of a check. The job is dropped automatically, and a restarted lrmd kills it."""

    job: str
    """Begins with CHECK_JOB_PREFIX."""
    resource_id: str
    check: Check
    is_examination: bool = False
    """Run nothing, and only find out whether the check could run."""


class CheckResult(msgspec.Struct, frozen=True, kw_only=True):
    failure: str = ""
    """Why the attempt has failed, or "" if it has passed."""
    is_permanent: bool = False
    """The check cannot run on this node, so a start need not wait for it."""
    is_own_error: bool = False
    """The failure is that of lrmd or its runner, and shows nothing about the service."""


class RunDrillJob(msgspec.Struct, frozen=True, kw_only=True):
    """Run the job of a resource drill. It is dropped automatically, and a restarted lrmd kills it."""

    job: str
    """Begins with DRILL_JOB_PREFIX."""
    request: RunDrill
    start_ages_ms: dict[str, int]
    """The time since each resource was asked to start. The job takes a newer file for that resource's own."""
    start_times_s: dict[str, int]
    """The less exact Unix times of starts, which include those under an earlier lrmd."""
    start_durations_ms: dict[str, int] = {}
    """How long each of the latter has taken."""


class KillAgent(msgspec.Struct, frozen=True, kw_only=True):
    """Kill a job's runner and agent. The job then ends with an AgentResult of status "error"."""

    job: str


class DropJob(msgspec.Struct, frozen=True, kw_only=True):
    """Delete a finished job from the spool."""

    job: str


class KeepRecord(msgspec.Struct, frozen=True, kw_only=True):
    """Replace the record `name`, or delete it if `data` is None. Then delete the finished job `drop`, if one is given.

    In this order, a job's result is always in the spool or in the record. The request completes before any later one
    starts.
    """

    name: str
    data: bytes | None
    drop: str = ""


class Done(msgspec.Struct, frozen=True):
    pass


class AdoptAgents(msgspec.Struct, frozen=True):
    """Return the records and jobs that earlier lrmd processes have left since this machine booted."""


class FindProcess(msgspec.Struct, frozen=True, kw_only=True):
    """Find the main process of a resource.

    For a systemd unit, that is its MainPID. Otherwise it is read from `pid_file`, or from the agent's HA_PIDFILE if
    that is "".
    """

    resource: Resource
    pid_file: str = ""


class ProcessFound(msgspec.Struct, frozen=True, kw_only=True):
    """A resource's main process. `start_ticks` distinguishes it from a later process with the same pid."""

    pid: int
    start_ticks: int


class ProcessUnknown(msgspec.Struct, frozen=True, kw_only=True):
    """No process was found, for this `reason`. `dead` means that a pid was given but its process no longer exists."""

    reason: str
    dead: bool = False


class WatchProcess(msgspec.Struct, frozen=True, kw_only=True):
    """Wait until the process has exited. After UnwatchProcess, this request never finishes."""

    pid: int
    start_ticks: int


class UnwatchProcess(msgspec.Struct, frozen=True, kw_only=True):
    """Cancel a WatchProcess. `watch` is the operation name of its Execute; an unknown one is ignored."""

    watch: str


class ProcessEnded(msgspec.Struct, frozen=True):
    pass


class GatherEvidence(msgspec.Struct, frozen=True, kw_only=True):
    """Write the state of the resource's processes to a new file that begins with `text`."""

    resource_id: str
    text: str
    unit: str = ""
    """The systemd unit that the resource may be. The processes in its control group are then included."""
    job: str = ""
    """The job of the failed stop, whose secrets are masked in the file."""


class EvidenceKept(msgspec.Struct, frozen=True, kw_only=True):
    """The path of the evidence file, and the number of the resource's processes that it found."""

    path: str
    members: int


class KillProcesses(msgspec.Struct, frozen=True, kw_only=True):
    """Send SIGKILL to all processes of the resource."""

    resource_id: str


class ProcessesKilled(msgspec.Struct, frozen=True, kw_only=True):
    killed: int
    left: int


class ReadMetadata(msgspec.Struct, frozen=True, kw_only=True):
    """Read an agent's metadata, unless its file still has the checksum `known`."""

    agent_class: str
    agent_type: str
    provider: str
    known: str = ""


class MetadataRead(msgspec.Struct, frozen=True, kw_only=True):
    """The outcome of ReadMetadata. `checksum` is "" if the agent does not exist.

    If `unchanged` is set, the cached metadata is still valid and `xml` is empty.
    """

    rc: int
    checksum: str = ""
    unchanged: bool = False
    xml: str = ""
    reason: str = ""


class FindAgents(msgspec.Struct, frozen=True, kw_only=True):
    """List the agents of a class. An empty class lists the classes, and "ocf" with provider "?" the providers."""

    agent_class: str
    provider: str


class AgentsFound(msgspec.Struct, frozen=True):
    names: tuple[str, ...]


class ReadStopOrder(msgspec.Struct, frozen=True):
    """Read the resources' stop order from the CIB in shared memory, which works even if all other workers are down."""

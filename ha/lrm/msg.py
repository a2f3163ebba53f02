# SPDX-License-Identifier: GPL-2.0-or-later
"""The messages of lrmd: operation requests and results, history, alerts and agent metadata."""

from __future__ import annotations

from typing import Literal

import msgspec

import ha.lib.machine
from ha.ccm.msg import ViewId


class Message(ha.lib.machine.Message, frozen=True, kw_only=True, tag=lambda name: f"lrm.{name}"):
    """The base class of lrmd's messages."""


class Resource(msgspec.Struct, frozen=True, order=True):
    """A resource instance and its agent. The id of a unique clone's instance ends in ":N"."""

    id: str
    agent_class: str
    agent_type: str
    provider: str = ""

    @property
    def is_connection(self) -> bool:
        """True for the connection to a remote node. connectd implements it, and its id is the node's name."""
        return (self.agent_class, self.provider, self.agent_type) == ("ocf", "pacemaker", "remote")


ExecutionStatus = Literal[
    "pending",
    "done",
    "cancelled",
    "timeout",
    "not supported",
    "error",
    "not installed",
    "not connected",
    "invalid",
    "no secrets",
]

ARRIVES_FROM = "arrives_from"
"""A meta attribute of a probe or stop: the node from which a live migration may bring the resource at any moment.

The resource then counts as active until its next operation, whatever the agent returns.
"""

FINDS_INACTIVE = frozenset({("stop", 0), ("monitor", 5), ("monitor", 7)})
"""The (operation, OCF code) pairs that show a resource as inactive: stopped, not installed, not running."""

OF_ONE_OPERATION = frozenset(
    {"op_target_rc", "timeout", "interval", "name", "on_fail", "start_delay", "record_pending", ARRIVES_FROM}
)
"""The meta attributes that belong to a single operation, and are not copied when one request is made from another."""


class RunOperation(Message, frozen=True, kw_only=True):
    """Asks lrmd to run an agent's action once, or every `interval_ms` if that is not 0. Sent by the crmd."""

    resource: Resource
    operation: str
    interval_ms: int = 0
    timeout_ms: int
    start_delay_ms: int = 0
    parameters: dict[str, str] = {}
    """The resource's instance attributes."""
    meta: dict[str, str] = {}
    """Passed to the agent as OCF_RESKEY_CRM_meta_*."""
    user_data: str = ""
    """The transition key, which every result repeats. A repeated request with the same key gets the same result."""
    view: ViewId | None = None
    """The DC's membership view. A request from an older view than the newest known is rejected."""
    urgent: bool = False
    """The stop must not wait. The resource's running agent is killed, and that operation counts as cancelled."""
    is_paced: bool = False
    """The DC applies the operator's node-action-limit to it, which replaces lrmd's own limit."""
    node: str = ""
    """The remote node on which connectd runs the operation, or "" for this node. Other messages use it likewise."""


class OperationResult(Message, frozen=True, kw_only=True):
    """Tells the crmd that an operation has finished, or that the result of a recurring one has changed.

    `rc` is the agent's OCF code, and `status` says whether the agent ran to its end. Fields ending in `_s` are Unix
    times, and those ending in `_ms` durations. lrmd keeps the result in its history until ForgetResource.
    """

    resource: Resource
    operation: str
    interval_ms: int
    call_id: int
    rc: int
    status: ExecutionStatus
    exit_reason: str = ""
    output: str = ""
    parameters: dict[str, str] = {}
    meta: dict[str, str] = {}
    user_data: str = ""
    last_run_s: int = 0
    last_rc_change_s: int = 0
    queue_ms: int = 0
    exec_ms: int = 0
    deleted: bool = False
    """The resource was cleaned up before the operation finished."""
    promoted: bool = False
    """Set for a reload of an instance that was promoted, and therefore still is."""
    node: str = ""
    silent_ms: int | None = None
    """For a recurring operation: the time from the resource's last sign of life to this result, if it is known."""
    failed_checks: int = 0
    """If only the resource's check has failed: how many failures in a row on this node were of that kind."""
    started_as: tuple[Resource, dict[str, str]] | None = None
    """For a stop: the agent and the parameters with which it ran, if the request had others."""
    is_past: bool = False
    """In a history: this failure is no longer the resource's state, because a later result or a cancellation followed.
    """

    @property
    def is_killed_start(self) -> bool:
        """Return True for a start whose agent was killed for an urgent stop.

        One cancelled while waiting has no call id.
        """
        return (self.operation, self.status) == ("start", "cancelled") and self.call_id > 0 and not self.deleted

    @property
    def leaves_inactive(self) -> bool:
        """Return True if this result proves that the resource is not running.

        A recurring monitor never does: "not running" is then a failure, and the resource still needs a stop.
        """
        if self.interval_ms or ARRIVES_FROM in self.meta or self.status not in ("done", "not installed"):
            return False
        return (self.operation, self.rc) in FINDS_INACTIVE


class CancelOperation(Message, frozen=True, kw_only=True):
    """Asks lrmd to cancel a recurring operation. Answered by Cancelled, even if there is no such operation."""

    resource_id: str
    operation: str
    interval_ms: int
    user_data: str = ""
    node: str = ""


class Cancelled(Message, frozen=True, kw_only=True):
    resource_id: str
    operation: str
    interval_ms: int
    user_data: str = ""
    node: str = ""


class ForgetResource(Message, frozen=True, kw_only=True):
    """Asks lrmd to clean up a resource: cancel its operations and delete its history. Answered by Forgotten."""

    resource_id: str
    user_data: str = ""
    node: str = ""
    is_final: bool = False
    """The resource is no longer configured, so no probe will follow, and no node will start it."""


class Forgotten(Message, frozen=True, kw_only=True):
    resource_id: str
    user_data: str = ""
    node: str = ""


class WithdrawBeginnings(Message, frozen=True, kw_only=True):
    """Asks lrmd to cancel all starts, promotions and migrations that are still waiting.

    The crmd sends this before it reports the history to a DC. Those operations may be outdated, and could otherwise
    start a resource that the DC does not expect to run.
    """


class ExcuseTimeouts(Message, frozen=True, kw_only=True):
    """From the crmd: a recurring monitor's timeout is no failure if the run began before `until`.

    It replaces the previous message. The crmd repeats it with a later time while its peer is lost and not fenced.
    """

    until: ha.lib.machine.Instant


class ManagedUnit(msgspec.Struct, frozen=True, kw_only=True):
    """A resource that is a systemd unit, or may be one, as it concerns one node."""

    resource_id: str
    agent_type: str
    is_guarded: bool = False
    """Only the cluster may start it on this node."""
    is_unmanaged: bool = False
    yields: bool = False
    """It is unmanaged and has last run on this node, so the operator may start it here."""
    group: str = ""
    """The group in which it starts after the units that precede it in the plan."""
    component: str = ""
    """It is equal for the resources that groups and constraints connect."""


class UnitPlan(Message, frozen=True, kw_only=True):
    """From the crmd: all units of the configuration. It replaces the previous plan, and is not answered."""

    cluster: str = ""
    units: tuple[ManagedUnit, ...] = ()


class GetHistory(Message, frozen=True, kw_only=True):
    """Asks lrmd for History: all known results and pending operations. The crmd sends it after connecting."""


class History(Message, frozen=True, kw_only=True):
    results: list[OperationResult]
    running: list[RunOperation]
    doubtful: list[str] = []
    """The resources that may have been active at their cleanup, and have had no result since."""

    def active(self) -> set[str]:
        """Return the resources whose last operation may have left them running. Fence devices are never included."""
        last = {
            result.resource.id: result
            for result in sorted(self.results, key=lambda result: result.call_id)
            if result.resource.agent_class != "stonith"
            and not (result.interval_ms and (result.operation, result.rc) in FINDS_INACTIVE)
        }
        return {name for name, result in last.items() if not result.leaves_inactive}

    @property
    def leaves_nothing_active(self) -> bool:
        return not self.doubtful and not self.active()


Activity = Literal["starting", "started", "promoting", "promoted", "demoting", "stopping", "failed"]


class GetActivities(Message, frozen=True, kw_only=True):
    """Asks lrmd for Activities. Sent by a client."""


class Activities(Message, frozen=True, kw_only=True):
    """The state of each resource that is not stopped on this node. Unlike the CIB, it includes pending operations."""

    resources: dict[str, Activity]


OVERDUE_MARGIN_MS = 5_000
"""How long a run of a recurring operation may wait for its turn, and for its result to arrive."""


class RecurringLine(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """A recurring operation, such as a monitor, as its executor knows it. All times are durations up to the account.

    A node may have thousands, so the fields are sent without their names. New ones go to the end.
    """

    resource_id: str
    operation: str
    interval_ms: int
    timeout_ms: int
    node: str = ""
    """The remote or guest node. pacemaker-remoted reports only changes, so the three times below are None for it."""
    last_run_ms: int | None = None
    """The time since the latest run ended. None if none has ended since the request, or since lrmd was restarted."""
    running_ms: int | None = None
    """The age of the run in progress, or None if there is none."""
    late_ms: int | None = None
    """The time since the next run should have begun. It is negative before that."""
    took_ms: int = 0
    """How long the latest run took. It is 0 if that is not known, or if the run has no exit code."""
    timeouts: int = 0
    """The latest runs that have timed out in a row, while that is no failure."""
    tolerated_timeouts: int = 0
    obstacle: str = ""
    """Why the pending run is being tried again without counting as failed, or "" if it is not."""

    @property
    def is_overdue(self) -> bool:
        """True if the next run should have ended by now, even if it took its whole timeout."""
        return self.late_ms is not None and self.late_ms > self.timeout_ms + OVERDUE_MARGIN_MS


class OperationLine(msgspec.Struct, frozen=True, kw_only=True):
    """A one-shot operation that has no result yet."""

    resource_id: str
    operation: str
    timeout_ms: int
    age_ms: int
    """The time for which it has been running, or else waiting."""
    is_running: bool
    node: str = ""
    obstacle: str = ""
    """Why it is being tried again without counting as failed, or "" if it is not."""


class FailingCheck(msgspec.Struct, frozen=True, kw_only=True):
    """A resource's check that has failed `failures` times in a row. It counts as a failed monitor at `limit`."""

    resource_id: str
    check: str
    failures: int
    limit: int
    reason: str
    """Why the last attempt has failed, with secrets masked."""


class AlertOutcome(msgspec.Struct, frozen=True, kw_only=True):
    """How the last call of an alert's agent for one recipient has ended on this node."""

    settings: str
    """A result of `ha.lrm.model.alerts.settings_of`."""
    age_ms: int
    error: str = ""
    """The reason of a failure, with its secrets masked."""


class GetAccount(Message, frozen=True, kw_only=True):
    """The crmd asks lrmd or connectd for its Account."""

    serial: int


class Account(Message, frozen=True, kw_only=True):
    """What lrmd or connectd is really doing, whatever the CIB shows. It contains no parameters."""

    serial: int
    recurring: list[RecurringLine]
    operations: list[OperationLine]
    remote_nodes: list[str] = []
    """The remote and guest nodes that connectd's account covers, which are those with an established session."""
    failing_checks: list[FailingCheck] = []
    """The checks whose failures do not count yet."""
    alerts: list[AlertOutcome] = []


class RunAlert(Message, frozen=True, kw_only=True):
    """Asks lrmd to call an alert agent once. It is neither answered nor repeated; lrmd logs the outcome."""

    alert: str
    """The alert's id in the CIB."""
    path: str
    timeout_ms: int
    timestamp_format: str
    """The strftime format of CRM_alert_timestamp, with %N for fractions of a second."""
    at_ms: int
    """The Unix time of the event."""
    environment: dict[str, str] = {}
    """The alert's parameters and the CRM_alert_* variables.

    lrmd adds the timestamps and the node's base environment.
    """


class CheckTrial(msgspec.Struct, frozen=True):
    """A check that is about to be configured."""

    resource_id: str
    values: dict[str, str]
    """By the keys of `check` in YAML."""
    is_examination: bool = False
    """The resource does not run on this node, so only find out whether the check could run."""


class CheckOutcome(msgspec.Struct, frozen=True):
    verdict: Literal["passed", "failed", "cannot run", "unknown"]
    reason: str = ""


class RunCheckTrials(Message, frozen=True, kw_only=True):
    """The crmd asks lrmd to try checks once. Answered by CheckTrialsEnded, after `within_ms` at the latest."""

    serial: int
    trials: tuple[CheckTrial, ...]
    within_ms: int


class CheckTrialsEnded(Message, frozen=True, kw_only=True):
    serial: int
    outcomes: tuple[CheckOutcome, ...]
    """One for each trial, in the same order."""


class RunDrill(Message, frozen=True, kw_only=True):
    """The crmd asks lrmd to run the job of a resource drill. Answered by DrillEnded."""

    drill: str
    plan: bytes
    """A `ha.drill.model.Plan`, which only the job reads."""
    timeout_ms: int


class DrillEnded(Message, frozen=True, kw_only=True):
    """The job's `ha.drill.model.Report`, or why there is none."""

    drill: str
    report: bytes = b""
    failure: str = ""
    is_interrupted: bool = False
    """The job had to make way for an operation."""


class GetMetadata(Message, frozen=True, kw_only=True):
    """Asks lrmd for an agent's metadata. Sent by the crmd or a client, and answered by Metadata."""

    request_id: str
    agent_class: str
    agent_type: str
    provider: str = ""


class Metadata(Message, frozen=True, kw_only=True):
    request_id: str
    rc: int
    xml: str = ""
    reason: str = ""


class AgentChanged(Message, frozen=True, kw_only=True):
    """Tells the crmd that an agent's file has changed, so its cached metadata is no longer valid."""

    agent_class: str
    agent_type: str
    provider: str = ""


class ListAgents(Message, frozen=True, kw_only=True):
    """Asks lrmd for the agents of a class and provider, or for the classes if `agent_class` is "".

    Answered by Agents.
    """

    request_id: str
    agent_class: str = ""
    provider: str = ""


class Agents(Message, frozen=True, kw_only=True):
    request_id: str
    names: list[str]

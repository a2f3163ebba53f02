# SPDX-License-Identifier: GPL-2.0-or-later
"""What the LRM is ordered to do with resource agents, and what came of it."""

from __future__ import annotations

from typing import Literal

import msgspec

import ha.machine
from ha.ccm.msg import ViewId


class Message(ha.machine.Message, frozen=True, kw_only=True, tag=lambda name: f"lrm.{name}"):
    """Base of the LRM's messages."""


class Resource(msgspec.Struct, frozen=True, order=True):
    """A resource instance as the LRM knows it: id (with ":N" for unique clones) and its agent."""

    id: str
    agent_class: str
    agent_type: str
    provider: str = ""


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
"""Meta attribute of a probe or stop: the node from which the resource may come at any moment, by a live migration.
Until the next operation it counts as active, whatever the agent says (P1)."""

FINDS_INACTIVE = frozenset({("stop", 0), ("monitor", 5), ("monitor", 7)})
"""Operations and their OCF codes: stopped, not installed, not running."""

OF_ONE_OPERATION = frozenset(
    {"op_target_rc", "timeout", "interval", "name", "on_fail", "start_delay", "record_pending", ARRIVES_FROM}
)
"""Meta attributes that an order does not take over from another one."""


class RunOperation(Message, frozen=True, kw_only=True):
    """From the crmd: run an agent's action, once (interval_ms 0) or repeatedly.

    `parameters` are instance attributes, `meta` become OCF_RESKEY_CRM_meta_*. `user_data` comes back in every result
    (the transition key). An order of another view than the newest known is refused (P2). Repeating an order with the
    same `user_data` is answered with the same result. An `urgent` stop waits for nothing: what its resource's agent is
    doing is killed, and counts as cancelled.
    """

    resource: Resource
    operation: str
    interval_ms: int = 0
    timeout_ms: int
    start_delay_ms: int = 0
    parameters: dict[str, str] = {}
    meta: dict[str, str] = {}
    user_data: str = ""
    view: ViewId | None = None
    urgent: bool = False


class OperationResult(Message, frozen=True, kw_only=True):
    """To the crmd: an operation ended, or a recurring one changed its result. Times are Unix seconds or durations.

    `rc` is the OCF code, `status` the fate of the execution (agents.md section 2). Kept in the LRM's history until
    ForgetResource.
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
    promoted: bool = False
    """Of a reload: the instance was promoted, and is still."""

    @property
    def is_killed_start(self) -> bool:
        """For a stop that cannot wait. What was given back before it began has no call id."""
        return (self.operation, self.status) == ("start", "cancelled") and self.call_id > 0 and not self.deleted

    @property
    def leaves_inactive(self) -> bool:
        """Whether the resource is known not to run after it. A recurring monitor that finds nothing tells of a failure,
        which only a stop ends (P1)."""
        if self.interval_ms or ARRIVES_FROM in self.meta or self.status not in ("done", "not installed"):
            return False
        return (self.operation, self.rc) in FINDS_INACTIVE


class CancelOperation(Message, frozen=True, kw_only=True):
    """From the crmd: end a recurring operation. Answered by Cancelled, also when there is none."""

    resource_id: str
    operation: str
    interval_ms: int
    user_data: str = ""


class Cancelled(Message, frozen=True, kw_only=True):
    resource_id: str
    operation: str
    interval_ms: int
    user_data: str = ""


class ForgetResource(Message, frozen=True, kw_only=True):
    """From the crmd: end its recurring operations and drop its history. Answered by Forgotten."""

    resource_id: str
    user_data: str = ""


class Forgotten(Message, frozen=True, kw_only=True):
    resource_id: str
    user_data: str = ""


class WithdrawBeginnings(Message, frozen=True, kw_only=True):
    """From the crmd, before it tells a DC the history: starts, promotions and migrations that still wait end as
    cancelled. They were decided on grounds that may be gone, and would begin when nobody reckons with it (P1)."""


class GetHistory(Message, frozen=True, kw_only=True):
    """From the crmd after Connected: answer with History, everything known, also of operations still running."""


class History(Message, frozen=True, kw_only=True):
    results: list[OperationResult]
    running: list[RunOperation]
    doubtful: list[str] = []
    """Resources that may have been active when they were forgotten, and of which nothing was learnt since."""

    def active(self) -> set[str]:
        """Resources whose last operation may have left them running. Fence devices run nowhere."""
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
    """From a program: answer with Activities."""


class Activities(Message, frozen=True, kw_only=True):
    """The state of each resource that is not stopped on this node. Unlike the CIB, it includes pending operations."""

    resources: dict[str, Activity]


class RunAlert(Message, frozen=True, kw_only=True):
    """From the crmd: call an alert agent once. Not answered, and never repeated: what came of it is in the log.

    `alert` is its id in the CIB, `path` the agent. `environment` holds CRM_alert_* without the timestamps, and the
    alert's own parameters; the LRM adds the node's surroundings and the moment `at_ms` (Unix time), also in the form
    `timestamp_format` (strftime, with %N for fractions of a second).
    """

    alert: str
    path: str
    timeout_ms: int
    timestamp_format: str
    at_ms: int
    environment: dict[str, str] = {}


class GetMetadata(Message, frozen=True, kw_only=True):
    """From the crmd or a program: an agent's meta-data. Answered by Metadata."""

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
    """To the crmd: the agent's file is another one than before, so that what was known of its meta-data is void."""

    agent_class: str
    agent_type: str
    provider: str = ""


class ListAgents(Message, frozen=True, kw_only=True):
    """From a program: the standards (agent_class ""), or the agents of a class and provider. Answered by Agents."""

    request_id: str
    agent_class: str = ""
    provider: str = ""


class Agents(Message, frozen=True, kw_only=True):
    request_id: str
    names: list[str]

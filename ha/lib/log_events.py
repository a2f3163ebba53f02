# SPDX-License-Identifier: GPL-2.0-or-later
"""The events that a log line can carry for programs, next to its sentence for people.

`ha timeline` and `ha metrics` read these events, so the wording of a sentence is free to change. Events are stored in
logs and read by other releases: add events, and fields with defaults, but never rename or remove one. A reader skips
the events and fields that it does not know. The node, module and time of an event are those of its log line.
"""

from __future__ import annotations

import functools
import operator
import re
from typing import Any

import msgspec

RECOVERY_PREFIX = "recovery: "
"""Begins the sentence of each RecoveryPhase. The time line leaves it out."""


def _event_name(class_name: str) -> str:
    return re.sub(r"(?<!^)(?=[A-Z])", "-", class_name).lower()


class LogEvent(msgspec.Struct, frozen=True, tag_field="name", tag=_event_name):
    """Base of all events. `WorkerReady` is logged under the name `worker-ready`."""


# rmd and apphbd ------------------------------------------------------------------------------------------------------


class WorkerReady(LogEvent, frozen=True):
    """A supervised process has started and is ready."""

    worker: str
    pid: int


class WorkerFailed(LogEvent, frozen=True):
    """A supervised process has exited unexpectedly, has hung, or cannot be started (`pid` is then 0)."""

    worker: str
    pid: int


class NodeResetting(LogEvent, frozen=True):
    """This node resets itself, or lets its watchdog expire."""


# heartbeat -----------------------------------------------------------------------------------------------------------


class NodeDead(LogEvent, frozen=True):
    """Another node is declared dead."""

    node: str
    was_up: bool
    """False for a node that has not been seen since this heartbeat started."""
    shut_down: bool
    """The node sent a leave message."""
    silent_ms: int | None = None
    """The time since its last sign of life."""
    is_estimate: bool = False
    """Corosync does not report a node's last sign of life, so `silent_ms` is token + consensus."""


# lrmd ----------------------------------------------------------------------------------------------------------------


class OperationFinished(LogEvent, frozen=True):
    """An operation of a resource has ended on this node."""

    resource: str
    operation: str
    interval_ms: int
    status: str
    rc: int
    duration_ms: int


class TimeoutTolerated(LogEvent, frozen=True):
    """A recurring monitor has timed out `count` times in a row. Up to `limit` times, that is no failure."""

    resource: str
    interval_ms: int
    count: int
    limit: int
    remote_node: str = ""
    """The remote or guest node on which it ran. connectd logs the event then."""


# ccm -----------------------------------------------------------------------------------------------------------------


class ViewInDoubt(LogEvent, frozen=True):
    """Not all members of the view reach each other."""

    view: int
    unreachable: tuple[str, ...] = ()


class ViewProposed(LogEvent, frozen=True):
    view: int
    members: tuple[str, ...]


class ViewAgreed(LogEvent, frozen=True):
    """Both sides of a partition may use the same number."""

    view: int
    members: tuple[str, ...]


class Evicted(LogEvent, frozen=True):
    """The other members have formed a view without this node."""


# stonithd, and the crmd and ccm when they receive its results. Unfencing has no event --------------------------------


class PowerStatus(LogEvent, frozen=True):
    """A fence device with detect-power-off has been asked about a silent node."""

    node: str
    device: str
    status: str
    """`on`, `off`, or `unknown` if the agent failed or timed out."""
    duration_ms: int


class FencingRequested(LogEvent, frozen=True):
    node: str


class NodeFenced(LogEvent, frozen=True, omit_defaults=True):
    node: str
    duration_ms: int | None = None
    """The run time of the fence agents. Only stonithd logs it."""


class FencingFailed(LogEvent, frozen=True):
    node: str


# crmd ----------------------------------------------------------------------------------------------------------------


class PeerUnfenced(LogEvent, frozen=True):
    """This node keeps its resources, although `node`, the other of two, is lost and not known to be off."""

    node: str


class DcElected(LogEvent, frozen=True):
    """This node has become the DC."""

    view: int


class RemoteNodeConnected(LogEvent, frozen=True):
    """A remote or guest node has a new connection from the cluster node `host`."""

    node: str
    host: str


class RemoteNodeLost(LogEvent, frozen=True):
    """The connection from `host` to a remote or guest node has failed while it was started."""

    node: str
    host: str


class RestartedWithoutQuorum(LogEvent, frozen=True):
    """The DC has started without having shut down, and has no quorum. It does not know whether other nodes still run.

    It is logged for each view, until RecoveryClusterRestarted follows or a node that has stayed up joins.
    """

    at_ms: int
    """The Unix time at which the crmd started."""
    members: tuple[str, ...]


class RecoveryPhase(LogEvent, frozen=True):
    """Base of the phases of a recovery, which one crmd measures by one clock."""

    at_ms: int
    """Unix time. A loss is logged when the new view is agreed, and dated when it was first seen."""


class RecoveryNodesLost(RecoveryPhase, frozen=True):
    """Nodes are missing from the new view, and did not shut down cleanly."""

    nodes: tuple[str, ...]


class RecoveryClusterRestarted(RecoveryPhase, frozen=True):
    """The cluster went down without a shutdown, and these members are back. It is dated when the DC's crmd started."""

    members: tuple[str, ...]


class RecoveryResourceFailed(RecoveryPhase, frozen=True, omit_defaults=True):
    resource: str
    operation: str
    node: str
    silent_ms: int | None = None
    """For a monitor, the time since the resource's last sign of life. For another operation, its run time."""
    on_trial: bool = False
    """The operation belongs to `ha resource try`."""


class RecoveryView(RecoveryPhase, frozen=True):
    view: int
    members: tuple[str, ...]


class RecoveryDecided(RecoveryPhase, frozen=True):
    """The scheduler has decided on this generation of the CIB."""

    generation: int
    has_work: bool


class RecoveryFencing(RecoveryPhase, frozen=True):
    node: str


class RecoveryFenced(RecoveryPhase, frozen=True):
    node: str


class RecoveryStartSent(RecoveryPhase, frozen=True):
    """The DC has requested a start or a promotion."""

    resource: str
    node: str


class RecoveryStarted(RecoveryPhase, frozen=True):
    """A start or a promotion has succeeded."""

    resource: str
    node: str


class RecoveryDone(RecoveryPhase, frozen=True):
    """The DC is idle."""

    reason: str
    quorate: bool
    not_running: tuple[str, ...]
    """The first of the affected resources that do not run."""
    not_running_count: int | None
    """0 if the recovery has succeeded. None in logs of release 0.1.0, which did not record it."""


# mgmtd and `ha web token` ---------------------------------------------------------------------------------------------


class TokenCreated(LogEvent, frozen=True):
    token: str
    role: str
    expires: int | None
    """Unix time in seconds."""


class TokenRevoked(LogEvent, frozen=True):
    token: str


class ChangeRequested(LogEvent, frozen=True):
    """mgmtd has accepted a request that changes the cluster. `token` is the token's name."""

    token: str
    method: str
    path: str
    client: str


class ChangeAnswered(LogEvent, frozen=True):
    """mgmtd has answered such a request with this HTTP status."""

    token: str
    method: str
    path: str
    status: int


# Any worker ----------------------------------------------------------------------------------------------------------


class DiskFailed(LogEvent, frozen=True):
    """A worker cannot write this file or folder. It is repeated while the fault lasts."""

    path: str
    reason: str


class DiskRecovered(LogEvent, frozen=True):
    """The worker can write it again."""

    path: str


def fields_of(event: LogEvent) -> dict[str, Any]:
    """Return the event as it is sent to logd and stored: its `name`, then its fields."""
    fields: dict[str, Any] = msgspec.to_builtins(event)
    return fields


def event_of(fields: dict[str, Any]) -> LogEvent | None:
    """Return the event that `fields_of` has written, or None if it is unknown to this release or malformed."""
    try:
        event: LogEvent = msgspec.convert(fields, _any_event())
    except msgspec.ValidationError:
        return None
    return event


@functools.cache
def _any_event() -> Any:
    kinds = [each for each in globals().values() if isinstance(each, type) and issubclass(each, LogEvent)]
    return functools.reduce(operator.or_, [each for each in kinds if each not in (LogEvent, RecoveryPhase)])

# SPDX-License-Identifier: GPL-2.0-or-later
"""The events of `ha.lib.log_events` that matter for an incident, each with its kind, its subject and its source."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal, TypeAlias

from msgspec import Struct

from ha.client.source.log_lines import LogLine
from ha.client.timeline.release_0_1 import WorkerReplaced, with_events
from ha.lib import log_events as logged
from ha.lib.log_events import LogEvent
from ha.rmd.model import MGMTD

Kind: TypeAlias = Literal[
    "worker", "silent", "in-doubt", "loss-seen", "proposed", "view-agreed", "dc", "decided", "fencing", "fenced",
    "not-fenced", "stopped", "start-ordered", "started", "failed", "done", "connected", "disconnected", "power-status",
    "kept", "restarted",
]  # fmt: skip
CAUSAL_RANK: dict[Kind, int] = {
    "worker": 0, "silent": 1, "in-doubt": 2, "loss-seen": 3, "failed": 3, "proposed": 4, "view-agreed": 5, "dc": 6,
    "decided": 7, "fencing": 8, "fenced": 9, "not-fenced": 9, "stopped": 10, "start-ordered": 11, "started": 12,
    "done": 13, "disconnected": 2, "connected": 12, "power-status": 0, "kept": 7, "restarted": 0,
}  # fmt: skip
"""The order of events that have the same timestamp and no known causal order."""

MAX_DOUBT_MS = 600_000
"""The longest delay between noticing a loss and logging it. If an event claims more, the line's timestamp is used."""

_Meaning: TypeAlias = tuple[Kind, tuple[str, ...]]


class Event(Struct, frozen=True):
    """One log line with an event. Those of the same kind and subject are reports of one occurrence."""

    at_ms: int
    node: str
    module: str
    pid: int
    kind: Kind
    subject: tuple[str, ...]
    detail: str
    """The line's sentence, for people."""
    logged: LogEvent
    serial: int
    """The line's position; it orders the lines of one process."""
    written_ms: int = 0
    """The line's timestamp, which is later than `at_ms` if the event `is_retold`."""

    @property
    def process(self) -> tuple[str, str, int]:
        return self.node, self.module, self.pid

    @property
    def is_phase(self) -> bool:
        """Return True if a crmd logged this event as a phase of a recovery."""
        return isinstance(self.logged, logged.RecoveryPhase)

    @property
    def side(self) -> frozenset[str]:
        """Return the nodes that the event names, which distinguish two partitions' views with the same number."""
        match self.logged:
            case logged.ViewProposed() | logged.ViewAgreed() | logged.RecoveryView():
                return frozenset(self.logged.members)
            case logged.ViewInDoubt():
                return frozenset(self.logged.unreachable)
        return frozenset()

    @property
    def is_retold(self) -> bool:
        """Return True if the event was logged some time after it occurred, so that `serial` does not order it."""
        return self.kind in ("loss-seen", "restarted")

    @property
    def is_restart(self) -> bool:
        """Return True if the DC has started after the cluster, or at least its part of it, had gone down."""
        return isinstance(self.logged, logged.RecoveryClusterRestarted | logged.RestartedWithoutQuorum)


def recognise(lines: Iterable[LogLine]) -> list[Event]:
    """Return the events of the lines, in their order."""
    found = []
    failed_workers: dict[tuple[str, str], int] = {}
    for serial, line in enumerate(with_events(list(lines))):
        event = line.event
        if event is None:
            continue
        at_ms, detail = line.at_ms, line.text
        if isinstance(event, logged.RecoveryPhase):
            meaning = _of_phase(event)
            detail = detail.removeprefix(logged.RECOVERY_PREFIX)
            if -1000 <= line.at_ms - event.at_ms <= MAX_DOUBT_MS:
                at_ms = event.at_ms
        else:
            meaning = _of_worker(event, line.node, failed_workers) or _of_cluster(event, line.node)
        if isinstance(event, logged.RecoveryClusterRestarted | logged.RestartedWithoutQuorum):
            at_ms = min(event.at_ms, line.at_ms)  # the wait for quorum has no limit
        if meaning is not None:
            found.append(Event(at_ms, line.node, line.module, line.pid, *meaning, detail, event, serial, line.at_ms))
    return found


def _of_phase(event: logged.RecoveryPhase) -> _Meaning | None:
    match event:
        case logged.RecoveryNodesLost(_, nodes):
            return "loss-seen", (", ".join(nodes),)
        case logged.RecoveryClusterRestarted():
            return "loss-seen", ("all nodes",)
        case logged.RecoveryResourceFailed(_, resource, operation, node):
            return "loss-seen", (f"{resource} {operation} on {node}",)
        case logged.RecoveryView(_, view):
            return "view-agreed", (str(view),)
        case logged.RecoveryDecided(_, generation):
            return "decided", (f"generation {generation}",)
        case logged.RecoveryFencing(_, node) | logged.RecoveryFenced(_, node):
            return "fencing" if isinstance(event, logged.RecoveryFencing) else "fenced", (node,)
        case logged.RecoveryStartSent(_, resource, node) | logged.RecoveryStarted(_, resource, node):
            return "started" if isinstance(event, logged.RecoveryStarted) else "start-ordered", (resource, node)
        case logged.RecoveryDone(_, reason):
            return "done", (reason,)
    return None


def _of_worker(event: LogEvent, node: str, failed: dict[tuple[str, str], int]) -> _Meaning | None:
    """Return the kind and subject of a worker event, or None if it is not part of an incident.

    A worker's start counts only after its failure. `failed` tracks the pids of failed workers that are not ready again.
    """
    match event:
        case logged.WorkerFailed(worker) if worker == MGMTD:  # not an incident of the cluster
            return None
        case logged.WorkerFailed(worker, pid) if failed.get((node, worker)) != pid:  # a hang is logged several times
            failed[node, worker] = pid
            return "worker", (node, worker, str(pid))
        case logged.WorkerReady(worker, pid) if (node, worker) in failed or isinstance(event, WorkerReplaced):
            failed.pop((node, worker), None)
            return "worker", (node, worker, str(pid))
        case logged.NodeResetting():
            return "worker", (node, "reset")
    return None


def _of_cluster(event: LogEvent, witness: str) -> _Meaning | None:
    meaning: _Meaning | None = None
    match event:
        case logged.NodeDead(node, was_up=True, shut_down=False):
            meaning = "silent", (node,)
        case logged.PowerStatus(node, device):
            meaning = "power-status", (node, device)
        case logged.ViewInDoubt(view):
            meaning = "in-doubt", (str(view),)
        case logged.Evicted():
            meaning = "in-doubt", ("evicted", witness)
        case logged.ViewProposed(view):
            meaning = "proposed", (str(view),)
        case logged.ViewAgreed(view):
            meaning = "view-agreed", (str(view),)
        case logged.DcElected(view):
            meaning = "dc", (str(view), witness)
        case logged.FencingRequested(node):
            meaning = "fencing", (node,)
        case logged.NodeFenced(node):
            meaning = "fenced", (node,)
        case logged.FencingFailed(node):
            meaning = "not-fenced", (node,)
        case logged.PeerUnfenced(node):
            meaning = "kept", (node,)
        case logged.RestartedWithoutQuorum(_, members):
            meaning = "restarted", members
        case logged.RemoteNodeLost(node):
            meaning = "disconnected", (node,)
        case logged.RemoteNodeConnected(node, host):
            meaning = "connected", (node, host)
        case logged.OperationFinished():
            meaning = _of_operation(event, witness)
    return meaning


def _of_operation(event: logged.OperationFinished, node: str) -> _Meaning | None:
    if event.operation not in ("start", "promote", "stop", "demote") or event.status == "cancelled":
        return None
    if event.status != "done" or event.rc != 0:
        return "failed", (event.resource, node)
    return "started" if event.operation in ("start", "promote") else "stopped", (event.resource, node)

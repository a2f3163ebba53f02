# SPDX-License-Identifier: GPL-2.0-or-later
"""The phases of recent recoveries, with the time of each, as events in the log and for programs that ask.

A recovery begins with the loss of a node, the failure of a resource, or the return of a cluster that went down as a
whole. It is done when the DC becomes idle. The DC then logs which of the affected resources do not run: those of the
lost nodes, those that failed, and those that it stopped or started meanwhile. While any of them is down the recovery
is stalled, and its end is logged again when that changes.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Iterable, Mapping
from enum import Enum, auto

from ha.ccm.msg import View, ViewId
from ha.crm.core.member.context import Context
from ha.crm.core.member.membership import Membership
from ha.crm.model.configuration import Configuration
from ha.crm.model.history import counts_as_failure, is_held, is_promoted
from ha.crm.model.status import NodeRecord
from ha.crm.msg import Phase
from ha.lib import log_events
from ha.lrm.msg import OperationResult
from ha.te.msg import RequestAction

MAX_PHASES = 200
"""The oldest are dropped."""
MAX_NAMED_RESOURCES = 20
"""Of more resources that do not run, the others are only counted."""


class Recovery(Enum):
    NONE = auto()
    RUNNING = auto()
    STALLED = auto()
    """The DC has become idle, and some of the affected resources do not run."""


class Timeline:
    def __init__(self, context: Context, membership: Membership) -> None:
        self._context, self._membership = context, membership
        self.phases: deque[Phase] = deque(maxlen=MAX_PHASES)
        self.milestones = 0
        """Counts the losses, the failures and the ends of recoveries."""
        self._recovery = Recovery.NONE
        self._doubt_ms: int | None = None
        self._affected: dict[str, bool] = {}
        """The resources that have to run again, each with whether it has to be promoted."""
        self._held_when_fenced: dict[str, dict[str, bool]] = {}
        """The same for each member that was fenced, as by hand, before its loss begins a recovery."""
        self._down: list[str] = []
        """The affected resources that did not run when the DC last became idle."""
        self._survived_in: ViewId | None = None

    # The beginning ---------------------------------------------------------------------------------------------------

    def on_doubt(self) -> None:
        """Remember when the view came into doubt: if a loss follows, this is when it was first seen."""
        self._doubt_ms = self._context.unix_ms()

    def on_agreement(self) -> None:
        self._doubt_ms = None

    def on_nodes_lost(self, lost: list[str], view: View) -> None:
        self._begin()
        for node in lost:
            self._affect_all(self._held_when_fenced.pop(node, {}))
        evidence = "; ".join(view.evidence[node] for node in lost if node in view.evidence)
        detail = f"lost {', '.join(lost)}" + (f" ({evidence})" if evidence else "")
        at_ms = self._context.unix_ms() if self._doubt_ms is None else self._doubt_ms
        self._add("loss-seen", detail, log_events.RecoveryNodesLost(at_ms, tuple(lost)))

    def on_failure(self, node: str, result: OperationResult, configuration: Configuration) -> None:
        if not counts_as_failure(result):
            return
        self._begin()
        name = result.resource.id
        self._affect(name, promoted=result.operation == "promote")
        silent_ms = result.silent_ms if result.interval_ms else result.exec_ms
        now_ms, on_trial = self._context.unix_ms(), configuration.is_on_trial(name, self._context.unix_s())
        event = log_events.RecoveryResourceFailed(now_ms, name, result.operation, node, silent_ms, on_trial)
        self._add(
            "loss-seen", f"{result.operation} of {name} failed on {node} (rc {result.rc}, {result.status})", event
        )

    def on_cluster_restart(self, started_ms: int, stored: Iterable[NodeRecord]) -> None:
        """Begin the recovery of all that ran on the `stored` nodes when the cluster went down."""
        self._begin()
        for record in stored:
            self._affect_all(_held(record))
        members = self._membership.members
        detail = f"the cluster went down without a shutdown, and has started again on {', '.join(members)}"
        self._add("loss-seen", detail, log_events.RecoveryClusterRestarted(started_ms, members))

    def _begin(self) -> None:
        """Begin a recovery, unless one is running."""
        if self._recovery is not Recovery.RUNNING:
            self._recovery, self._affected, self._down = Recovery.RUNNING, {}, []

    def on_status(self, nodes: Mapping[str, NodeRecord], fenced: str = "") -> None:
        """Remember what ran outside the view, and on a node that was `fenced`, before that history is dropped."""
        if fenced in self._membership.members and fenced in nodes:
            self._held_when_fenced.setdefault(fenced, _held(nodes[fenced]))
        if self._recovery is Recovery.NONE:
            return
        running = {*self._membership.members, *(name for name, record in nodes.items() if record.is_remote)}
        for node in sorted(nodes.keys() - (running - {fenced})):
            self._affect_all(_held(nodes[node]))

    def _affect_all(self, resources: Mapping[str, bool]) -> None:
        for name, promoted in resources.items():
            self._affect(name, promoted=promoted)

    def _affect(self, resource_id: str, *, promoted: bool) -> None:
        self._affected[resource_id] = promoted or self._affected.get(resource_id, False)

    def close(self) -> None:
        """Stop tracking the recovery, because another node is the DC and logs the rest of it."""
        self._recovery = Recovery.NONE

    # The phases ------------------------------------------------------------------------------------------------------

    def on_view(self, view: View) -> None:
        self._held_when_fenced = {node: held for node, held in self._held_when_fenced.items() if node in view.names()}
        if self._recovery is Recovery.RUNNING:
            detail = f"view {view.id.instance}: {', '.join(view.names())}" + ("" if view.quorate else " (no quorum)")
            event = log_events.RecoveryView(self._context.unix_ms(), view.id.instance, tuple(view.names()))
            self._add("view-agreed", detail, event)

    def on_survival(self, view: View, *, has_fencing: bool) -> None:
        """Log once in each view that this node, the survivor of two, keeps its resources."""
        if view.id != self._survived_in:
            self._survived_in = view.id
            state = "fenced" if has_fencing else "confirmed as off"
            for peer in view.votes.keys() - set(view.names()):
                text = f"{peer} is not {state} yet: {self._context.node} keeps its resources"
                self._context.log("notice", text, log_events.PeerUnfenced(peer))

    def on_decision(self, generation: int, detail: str, *, has_work: bool) -> None:
        """Log a scheduler run as a phase, except the final run that finds nothing more to do."""
        is_last_run = not has_work and bool(self.phases) and self.phases[-1].what in ("fenced", "started")
        if self._recovery is Recovery.RUNNING and not is_last_run:
            self._add("decided", detail, log_events.RecoveryDecided(self._context.unix_ms(), generation, has_work))

    def on_fencing(self, node: str, action: str) -> None:
        if self._recovery is not Recovery.NONE and action != "on":
            self._add(
                "fencing", f"fencing {node} ({action})", log_events.RecoveryFencing(self._context.unix_ms(), node)
            )

    def on_fenced(self, node: str, detail: str) -> None:
        if self._recovery is not Recovery.NONE:
            self._add("fenced", detail, log_events.RecoveryFenced(self._context.unix_ms(), node))

    def on_request(self, request: RequestAction) -> None:
        if request.kind != "rsc_op":
            return
        name = request.resource.get("id", "")
        if self._recovery is Recovery.RUNNING and request.task in ("stop", "demote"):
            self._affect(name, promoted=request.task == "demote")
        elif self._is_recovering(request):
            self._affect(name, promoted=request.task == "promote")
            event = log_events.RecoveryStartSent(self._context.unix_ms(), name, request.node)
            self._add("start-ordered", f"{request.task} {name} on {request.node}", event)

    def on_success(self, request: RequestAction) -> None:
        if self._is_recovering(request):
            name, verb = request.resource.get("id", ""), "started" if request.task == "start" else "promoted"
            event = log_events.RecoveryStarted(self._context.unix_ms(), name, request.node)
            self._add("started", f"{verb} {name} on {request.node}", event)

    def _is_recovering(self, request: RequestAction) -> bool:
        if request.task not in ("start", "promote"):
            return False
        is_awaited = self._recovery is Recovery.STALLED and request.resource.get("id", "") in self._down
        return is_awaited or self._recovery is Recovery.RUNNING

    # The end ---------------------------------------------------------------------------------------------------------

    def on_idle(self, reason: str, nodes: Mapping[str, NodeRecord], configuration: Configuration) -> None:
        if self._recovery is Recovery.NONE:
            return
        members = [nodes[node] for node in self._membership.members if node in nodes]
        members += [each for each in nodes.values() if each.is_remote and each.in_cluster]
        wanted = {name: role for name, role in self._affected.items() if configuration.has(name.partition(":")[0])}
        down = _not_running(wanted, members)
        if self._recovery is Recovery.STALLED and down == self._down:
            return
        self._recovery, self._down = Recovery.STALLED if down else Recovery.NONE, down
        named = tuple(down[:MAX_NAMED_RESOURCES])
        more = f" and {len(down) - len(named)} more" if len(down) > len(named) else ""
        detail = f"not running: {', '.join(named)}{more}" if down else "all affected resources run"
        quorate = self._membership.view is not None and self._membership.view.quorate
        event = log_events.RecoveryDone(self._context.unix_ms(), reason, quorate, named, len(down))
        self._add("done", detail if wanted else "no resource was affected", event)

    def _add(self, what: str, detail: str, event: log_events.RecoveryPhase) -> None:
        self.phases.append(Phase(at_ms=event.at_ms, what=what, detail=detail))
        self._context.log("notice", log_events.RECOVERY_PREFIX + detail, event)
        if what in ("loss-seen", "done"):
            self.milestones += 1


def _held(node: NodeRecord) -> dict[str, bool]:
    """Return the resources that run on the node, each with whether it is promoted."""
    histories = {name: record.operations.values() for name, record in node.resources.items()}
    return {name: is_promoted(operations) for name, operations in histories.items() if is_held(operations)}


def _not_running(wanted: Mapping[str, bool], members: Collection[NodeRecord]) -> list[str]:
    """Return the resources of `wanted` that run on no member, or that have to be promoted and are not."""
    missing = dict(wanted)
    for member in members:
        if not missing:
            break
        failed = {name for name, _ in member.failures()}
        for name in [name for name in missing if name in member.resources and name.partition(":")[0] not in failed]:
            operations = member.resources[name].operations.values()
            if is_promoted(operations) if missing[name] else is_held(operations):
                del missing[name]
    return sorted(missing)

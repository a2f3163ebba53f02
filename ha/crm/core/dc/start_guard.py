# SPDX-License-Identifier: GPL-2.0-or-later
"""Refuses starts and promotions that the status makes look safe, but that could cause multiple active instances.

* With no-quorum-policy=freeze, a partition without quorum may restart its own resources. The scheduler includes all
  that may be active there, such as one whose probe has failed or that has migrated to the other side.
* The survivor of two nodes starts and promotes only what it has held (`survivor`).
* With fencing, an action is not recorded before it is sent. A member whose crmd or lrmd is down has not joined and is
  not fenced either. It may have started anything for the previous DC, except what a joined member is running,
  itself or on a remote node.
* Without fencing, an action is recorded first, but only in memory if most disks have failed. So after a cold start, a
  node that is in its takeover grace may also be running anything.
* With no-quorum-policy=ignore, a node that was deleted in its absence acts on its old CIB, which may show the nodes
  that have gone on as down.
* A node may lack the sbd daemon that its fence device needs (`member.sbd_guard`).
* A node that starts in standby may be online in the CIB until that is written (`member.start_state`).
"""

from __future__ import annotations

from ha.cib.language.survivor import Survivor
from ha.crm.core.dc.recovery import Recovery
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.local_state import LocalState
from ha.crm.core.member.sbd_guard import SbdGuard
from ha.crm.core.member.standby_writes import StandbyWrites
from ha.crm.model.start_state import ON
from ha.crm.model.status import NodeRecord
from ha.te.msg import RequestAction


class StartGuard:
    def __init__(
        self, local: LocalState, shared: SharedParts, sbd: SbdGuard, standby_writes: StandbyWrites, recovery: Recovery
    ) -> None:
        self._membership, self._configuration = local.membership, local.configuration
        self._cold_start = local.cold_start
        self._status, self._joins = shared.status, shared.joins
        self._sbd, self._standby_writes, self._recovery = sbd, standby_writes, recovery
        self.refusals: list[str] = []
        """What was refused in the last transition, as sentences for the operator."""
        self.awaited: list[str] = []
        """The nodes for whose reports the last scheduler run's starts are held back."""
        self._unreported: list[str] = []
        """The nodes that may be running resources that the status does not show."""
        self._permitted: set[tuple[str, str]] = set()
        """Pairs of "start" or "promote" and a resource that a joined member has had in that role meanwhile."""
        self._maybe_elsewhere: set[str] = set()
        """In a frozen partition: the resources that count as active here, but that no member certainly runs."""
        self._kept: set[tuple[str, str]] | None = None
        """On a survivor: the only pairs of task and resource that are allowed."""

    def on_transition_start(self) -> None:
        view, configuration = self._membership.required_view(), self._configuration.current
        unreported = [node for node in view.names() if configuration.stonith_enabled and self._has_not_rejoined(node)]
        unreported += filter(self._cold_start.has_never_met, sorted(self._recovery.deadlines))
        is_frozen = not view.quorate and configuration.freezes
        needs_held = bool(unreported) or is_frozen
        held = _as_pairs(self._status.copy.held_by(self._joins.confirmed_members())) if needs_held else set()
        self._permitted = held | self._permitted if unreported and unreported == self._unreported else held
        self._unreported, self.refusals, self.awaited = unreported, [], []
        records = self._records([*view.names(), *self._status.copy.remote_nodes] if is_frozen else [])
        active = (name for record in records for name in record.active_resources())
        self._maybe_elsewhere = {name for name in active if ("start", name) not in held}
        survivors = [each.survivor for each in self._records(list(view.names())) if each.survivor is not None]
        self._kept = _as_pairs(survivors[0]) if survivors and configuration.no_quorum_policy != "ignore" else None

    def on_idle(self) -> None:
        self.awaited = []

    def check(self, request: RequestAction) -> str:
        """Return why the operation must not be sent, or "" if it may be."""
        if reason := self._objection(request):
            self.refusals.append(f"{request.task} of {request.resource['id']} on {request.node} is held back: {reason}")
        return reason

    def _objection(self, request: RequestAction) -> str:
        name = request.resource["id"]
        if request.task not in ("start", "promote") or request.resource.get("class") == "stonith":
            return ""
        if self._membership.is_deleted and self._configuration.current.stonith_enabled:
            return "this node was deleted from the cluster"
        if self._may_run_on_lost_node(request.task, name):
            return "there is no quorum, and it may be active on a lost node"
        if self._awaits_standby(request.node):
            return f"{request.node} starts in standby, which the CIB does not show yet"
        if self._unreported and (request.task, name) not in self._permitted:
            self.awaited = self._unreported
            return f"{self._unreported[0]} has not reported its resources yet"
        configuration, joiner = self._configuration.current, self._joins.joiners.get(request.node)
        if request.task == "start" and configuration.stonith_enabled and joiner is not None and joiner.reports_sbd:
            return self._sbd.objection(request.node, configuration.sbd_devices)
        return ""

    def _may_run_on_lost_node(self, task: str, name: str) -> bool:
        if self._kept is not None:
            return (task, name) not in self._kept
        return name in self._maybe_elsewhere

    def _awaits_standby(self, node: str) -> bool:
        joiner, wanted = self._joins.joiners.get(node), self._standby_writes.pending.get(node)
        if joiner is not None:
            return joiner.awaits_standby and not self._joins.is_confirmed(node)
        return wanted is not None and wanted.value == ON

    def _has_not_rejoined(self, node: str) -> bool:
        """Return True if the node had joined an earlier DC and has not joined this one."""
        record = self._status.copy.nodes.get(node)
        return record is not None and record.joined and not record.is_down and not self._joins.is_confirmed(node)

    def _records(self, nodes: list[str]) -> list[NodeRecord]:
        return [self._status.copy.nodes[node] for node in nodes if node in self._status.copy.nodes]


def _as_pairs(held: Survivor) -> set[tuple[str, str]]:
    return {("start", name) for name in held.started} | {("promote", name) for name in held.promoted}

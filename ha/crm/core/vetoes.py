# SPDX-License-Identifier: GPL-2.0-or-later
"""Starts and promotions that the policy engine wants, and the DC refuses: it knows what the status does not tell (P1).

* With no-quorum-policy=freeze a partition without quorum restarts what it has. For the policy engine that is all that
  may be active there: also a resource whose probe has failed, and one that has migrated to the other side.
* With fencing an order is not recorded before it is given. A member that has not joined this DC, for want of a crmd or
  an lrmd, is not fenced either, and may have begun anything for the DC before: but not what another member has.
* Without fencing it is recorded first, but in memory only while most disks fail. After a cold start a node whose grace
  is running may have anything, likewise.
* A node may lack the sbd daemon that its fence device needs (`sbd_guard`).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from ha.crm.model.history import is_held, is_promoted
from ha.te.msg import RequestAction

if TYPE_CHECKING:
    from ha.crm.core.crmd import Crmd


class Vetoes:
    def __init__(self, crmd: Crmd) -> None:
        self.crmd = crmd
        self._silent: list[str] = []
        self._ours: set[tuple[str, str]] = set()
        """Tasks and resources that joined members were seen to have, since these are silent."""
        self._not_held: set[str] = set()
        self.given: list[str] = []
        """In the last transition, for people."""

    def transition_begins(self) -> None:
        view, configuration = self.crmd.context.view, self.crmd.ground.configuration
        assert view is not None, "a DC has a view"
        silent = [node for node in view.names() if configuration.stonith_enabled and self._is_silent(node)]
        silent += filter(self.crmd.cold_start.has_never_met, sorted(self.crmd.takeover_grace.waiting))
        is_frozen = not view.quorate and configuration.freezes
        held = self._held() if silent or is_frozen else set()
        self._ours = held | self._ours if silent and silent == self._silent else held
        self._silent, self.given = silent, []
        active = (name for node in view.names() for name in self.crmd.status.active_on(node)) if is_frozen else ()
        self._not_held = {name for name in active if ("start", name) not in held}

    def forget(self) -> None:
        self._silent, self.given = [], []

    def against(self, request: RequestAction) -> str:
        """Why an operation is not ordered; "" if it is."""
        if why := self._why_not(request):
            self.given.append(f"{request.task} of {request.resource['id']} on {request.node} is held back: {why}")
        return why

    def _why_not(self, request: RequestAction) -> str:
        name = request.resource["id"]
        if request.task not in ("start", "promote") or request.resource.get("class") == "stonith":
            return ""
        if name in self._not_held:
            return "there is no quorum, and it may be active on a lost node"
        if self._silent and (request.task, name) not in self._ours:
            return f"{self._silent[0]} has not reported its resources yet"
        configuration, member = self.crmd.ground.configuration, self.crmd.join.candidates.get(request.node)
        if request.task == "start" and configuration.stonith_enabled and member is not None and member.reports_sbd:
            return self.crmd.sbd.objection(request.node, configuration.sbd_devices)
        return ""

    def _is_silent(self, node: str) -> bool:
        record = self.crmd.status.copy.nodes.get(node)
        return record is not None and record.joined and not record.is_down and not self.crmd.join.is_confirmed(node)

    def _held(self) -> set[tuple[str, str]]:
        status = self.crmd.status
        return {
            (task, name)
            for node in filter(self.crmd.join.is_confirmed, self.crmd.context.members())
            for name in status.active_on(node)
            for task, has in (("start", is_held), ("promote", is_promoted))
            if has(status.copy.nodes[node].resources[name].operations.values())
        }

# SPDX-License-Identifier: GPL-2.0-or-later
"""What the takeover grace counts on: both sides of a cut agree on what the side without quorum stops (P1).

A change that is under way when the cut comes, a maintenance say, may be on one side only, and neither can tell: the CIB
keeps it, for it may have been acknowledged (P3). So a DC with quorum writes down each member's *pledge*, from the
CIB as it is committed, and so known to all of them.

* Without quorum nodes leave running only what their pledges *and* their CIB allow (`ha.pe.model.pledges`).
* With quorum a lost node is taken to leave running what its pledge *or* the CIB allows (`takeover_grace`).

Whichever changes each side has, the first is a part of the second. Being in the status, a pledge is there for any DC.
A failure with on-fail=block is such a change, too. So is the end of fencing: with it pledges are written, and rest.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from ha.ccm.msg import ViewId
from ha.crm.core.context import Context
from ha.pe.model.pledges import Pledge, in_force

if TYPE_CHECKING:
    from ha.crm.core.crmd import Crmd


class Pledges:
    def __init__(self, crmd: Crmd) -> None:
        self.crmd = crmd
        self.context: Context = crmd.context
        self.may_be_behind = False
        """The status or the configuration has changed since the history was last followed."""
        self._are_in_force = False
        self._warned_in: ViewId | None = None

    def review(self, *, is_history_committed: bool = False) -> None:
        """The DC, whenever it has read the CIB, a member has joined, or the quorum has changed."""
        view, ground, known = self.context.view, self.crmd.ground, self.crmd.status.copy.nodes
        assert view is not None, "a DC has a view"
        self.may_be_behind = not is_history_committed
        members = [node for node in view.names() if node in known and known[node].in_cluster]
        if not view.quorate:
            pledges = {node: pledge for node in members if (pledge := known[node].pledge) is not None}
            self._keep(in_force(pledges, ground.configuration.stonith_enabled))
        elif self._are_in_force:
            self._are_in_force = False
            ground.reload("configuration")
        else:
            for node, pledge in self._due(members, is_history_committed).items():
                self.crmd.status.set_pledge(node, pledge)

    def follow_history(self) -> None:
        """After each step of the DC: what is blocked, or runs on though deleted, changes without the configuration."""
        configuration, view = self.crmd.ground.configuration, self.context.view
        if configuration.stonith_enabled and not (configuration.blocking or configuration.keeps_removed):
            return
        if self.may_be_behind and view is not None and view.quorate and self.crmd.ground.settled():
            self.review(is_history_committed=True)
            self.crmd.status.flush()

    def _keep(self, pledges: dict[str, Pledge]) -> None:
        if not pledges:
            return
        due = self._due(list(pledges), with_new_blocks=True)
        changed = ", ".join(node for node, pledge in pledges.items() if pledge.binds and not pledge.covers(due[node]))
        if changed and self._warned_in != self.context.view_id:
            self._warned_in = self.context.view_id
            self.context.note(
                "warning",
                f"the nodes with quorum may have missed a change of which resources stay running on {changed}; "
                "stopping every resource that they might take over",
            )
        self.crmd.ground.configuration = self.crmd.ground.configuration.within(pledges.values())
        self._are_in_force = True

    def _due(self, members: list[str], with_new_blocks: bool) -> dict[str, Pledge]:
        """By the CIB as it is now."""
        configuration, status = self.crmd.ground.configuration, self.crmd.status
        removed = {
            primitive
            for node in members
            if configuration.keeps_removed and not status.copy.nodes[node].unread
            for name in status.copy.nodes[node].resources
            if not configuration.has(primitive := name.partition(":")[0]) and status.is_active(node, name)
        }
        unmanaged = configuration.left_running | removed
        return {node: self._pledge_of(node, unmanaged | self._blocked_on(node, with_new_blocks)) for node in members}

    def _blocked_on(self, node: str, with_new_blocks: bool) -> frozenset[str]:
        """A failure that is not committed might be on one side of a cut only, together with the pledge."""
        configuration, record = self.crmd.ground.configuration, self.crmd.status.copy.nodes[node]
        pledged = (record.pledge or Pledge()).unmanaged
        if record.unread:
            return pledged  # until it has joined: the histories of all nodes at once would take too long
        blocked = configuration.blocked_by(record.failures())
        return blocked if with_new_blocks else blocked & pledged

    def _pledge_of(self, node: str, unmanaged: frozenset[str]) -> Pledge:
        configuration, status = self.crmd.ground.configuration, self.crmd.status
        return Pledge(
            configuration.mildest_policy,
            configuration.may_manage_nothing or status.is_in_maintenance(node),
            unmanaged,
            # Most changes of resources change the chain; with fencing that is not worth a write.
            stops_ms=0 if configuration.stonith_enabled else configuration.stop_chain_ms,
            with_fencing=configuration.stonith_enabled,
        )

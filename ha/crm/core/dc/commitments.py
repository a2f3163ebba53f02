# SPDX-License-Identifier: GPL-2.0-or-later
"""Records stop commitments while the DC has quorum, and enforces them while it has none.

`ha.crm.model.recovery.commitments` has the rule.
"""

from __future__ import annotations

from ha.ccm.msg import ViewId
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.local_state import LocalState
from ha.crm.model.recovery.commitments import commitments_for
from ha.crm.model.status import NodeRecord
from ha.crm.model.two_nodes import lets_survivor_keep
from ha.pe.model.commitments import in_force


class Commitments:
    def __init__(self, local: LocalState, shared: SharedParts) -> None:
        self._context, self._membership, self._configuration = local.context, local.membership, local.configuration
        self._cib, self._status, self._nodes = shared.cib, shared.status, shared.nodes
        self._reviewed_writes: int | None = None
        """The status writer's count at the last review of a committed status. None if a review is due anyway."""
        self._warned_in: ViewId | None = None

    def review(self, *, is_status_committed: bool = False) -> None:
        """Record or enforce the commitments, after a change of the configuration, the members or quorum."""
        view, records = self._membership.required_view(), self._status.copy.nodes
        self._reviewed_writes = self._status.write_count if is_status_committed else None
        members = [records[node] for node in view.names() if node in records and records[node].in_cluster]
        if not view.quorate:
            self._enforce(members)
        elif self._configuration.is_restricted:
            self._configuration.end_restriction()
            self._cib.query("configuration")
        else:
            configuration, is_pair = self._configuration.current, self._membership.is_pair
            due = commitments_for(members, configuration, with_new_failures=is_status_committed, is_pair=is_pair)
            for node, commitment in due.items():
                if node not in self._cib.lagging:  # a lagging node would act on the commitment that it has
                    self._nodes.set_commitment(node, commitment)

    def follow_status(self) -> None:
        """Review after the status has changed and is committed, because a failure can block a resource."""
        configuration, view = self._configuration.current, self._membership.view
        if configuration.stonith_enabled and not (configuration.blocking or configuration.keeps_removed):
            return
        has_changed = self._reviewed_writes != self._status.write_count
        is_committed = self._cib.all_writes_published() and not self._status.copy.has_changes
        if has_changed and is_committed and view is not None and view.quorate:
            self.review(is_status_committed=True)
            self._status.flush()

    def _enforce(self, members: list[NodeRecord]) -> None:
        configuration = self._configuration.current
        recorded = {each.name: commitment for each in members if (commitment := each.commitment) is not None}
        if not (binding := in_force(recorded, configuration.stonith_enabled)):
            return
        due = commitments_for([each for each in members if each.name in binding], configuration, with_new_failures=True)
        changed = ", ".join(node for node, each in binding.items() if each.binds and not each.covers(due[node]))
        if changed and self._warned_in != self._membership.view_id:
            self._warned_in = self._membership.view_id
            self._context.log(
                "warning",
                f"the nodes with quorum may have missed a change of which resources stay running on {changed}; "
                "stopping every resource that they might take over",
            )
        is_kept = self._membership.required_view().is_survivor and all(map(lets_survivor_keep, binding.values()))
        self._configuration.restrict(binding.values(), is_kept=is_kept)

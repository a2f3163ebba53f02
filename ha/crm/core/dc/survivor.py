# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides whether the survivor of two nodes keeps its resources, and what it may start again.

Problem. A survivor has no quorum until its peer is fenced, which may take long or fail. If the peer cannot take over
while this node runs, stopping the resources makes nothing safer.

Rule. The DC records in the status what this node has held since the split (`ha.cib.language.survivor`). The scheduler
and `start_guard` allow starts and promotions of only those resources. The peer does the same, and the two records are
disjoint: a resource is started on one node only after the other has stopped it, and a stop ends the holding.

A restarted crmd takes the record over from the CIB, because a resource may be between its stop and its start. A record
of another view is never taken over, because the peer may have run the resources in between.
"""

from __future__ import annotations

from ha.cib.language.survivor import Survivor
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.local_state import LocalState
from ha.crm.core.member.own_fencing import OwnFencing
from ha.crm.model.two_nodes import keeps_resources


class Survival:
    def __init__(self, local: LocalState, shared: SharedParts, own_fencing: OwnFencing) -> None:
        self._context, self._membership, self._configuration = local.context, local.membership, local.configuration
        self._status, self._nodes, self._joins = shared.status, shared.nodes, shared.joins
        self._triggers, self._timeline = shared.triggers, local.timeline
        self._own_fencing = own_fencing
        self._held = Survivor()
        self._read_from: object = None
        """What `_held` was last extended from. Reading all histories at every step would be slow."""

    @property
    def is_undecided(self) -> bool:
        """True until stonithd has reported how this node would be fenced. The scheduler must wait for that."""
        has_fencing = self._configuration.current.stonith_enabled
        return self._membership.required_view().is_survivor and has_fencing and self._own_fencing.ends_machine is None

    @property
    def keeps_resources(self) -> bool:
        """True if this node keeps its resources. It also is while `is_undecided`, so that no agent misses quorum."""
        if not self._membership.required_view().is_survivor:
            return False
        record = self._status.copy.nodes.get(self._context.node)
        return keeps_resources(
            self._configuration.current, record.commitment if record is not None else None,
            fencing_ends_machine=self._own_fencing.ends_machine is not False,
        )  # fmt: skip

    @property
    def reports_quorum(self) -> bool:
        """True if the CIB must have have-quorum=1 although the view has no quorum."""
        configuration = self._configuration.current
        accepts_split_brain = not configuration.stonith_enabled and configuration.no_quorum_policy == "ignore"
        return self.keeps_resources or (self._membership.required_view().is_survivor and accepts_split_brain)

    def review(self) -> None:
        """Bring the record in the status up to date, and delete that of any other node. The CIB must be ready."""
        own = self._record() if self.reports_quorum else None
        records = dict.fromkeys(self._status.copy.cluster_nodes, None) | {self._context.node: own}
        if [node for node, record in records.items() if self._nodes.set_survivor(node, record)]:
            self._triggers.request_run("what this node may run without its peer has changed")
        if own is not None and not self.is_undecided:
            has_fencing = self._configuration.current.stonith_enabled
            self._timeline.on_survival(self._membership.required_view(), has_fencing=has_fencing)

    def _record(self) -> Survivor:
        if self._configuration.current.no_quorum_policy == "ignore":
            return Survivor()  # nothing is restricted, and each change of the record would abort the takeover
        view_id = self._membership.required_view().id
        view = f"{view_id.instance}/{view_id.coordinator}"
        if self._held.view != view:
            own = self._status.copy.nodes.get(self._context.node)
            stored = own.survivor if own is not None else None
            self._held = stored if stored is not None and stored.view == view else Survivor(view=view)
        members = self._joins.confirmed_members()
        inputs = (view, members, self._status.write_count)
        if inputs != self._read_from or self._status.copy.has_changes:
            now, self._read_from = self._status.copy.held_by(members), inputs
            self._held = Survivor(self._held.started | now.started, self._held.promoted | now.promoted, view)
        return self._held

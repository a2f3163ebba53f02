# SPDX-License-Identifier: GPL-2.0-or-later
"""This node's vote in an election."""

from __future__ import annotations

from ha.crm.core.member.alerts import Alerts
from ha.crm.core.member.feature_sets import FeatureSets
from ha.crm.core.member.local_state import LocalState
from ha.crm.core.member.reports import Reports
from ha.crm.core.member.shutdown import Shutdown
from ha.crm.core.member.start_state import StartState
from ha.crm.msg import JoinRequest


class Voter:
    """Builds this node's vote, which also carries what the winner needs in order to let the node join."""

    def __init__(
        self, local: LocalState, reports: Reports, shutdown: Shutdown, alerts: Alerts, feature_sets: FeatureSets,
        start_state: StartState,
    ) -> None:  # fmt: skip
        self._context, self._membership, self._role = local.context, local.membership, local.role
        self._reports, self._shutdown, self._alerts = reports, shutdown, alerts
        self._feature_sets, self._start_state = feature_sets, start_state

    def vote(self) -> JoinRequest:
        return JoinRequest(
            view=self._membership.required_view().id,
            term=self._role.term,
            incarnation=self._context.incarnation,
            feature_set=self._feature_sets.own,
            taken=self._reports.acknowledged_up_to,
            to_established=bool(self._role.dc_node),
            leaving=self._shutdown.is_requested,
            alerts=self._alerts.digest,
            reads_batches=True,
            knows_remote_nodes=True,
            awaits_standby=self._start_state.awaits_standby,
        )

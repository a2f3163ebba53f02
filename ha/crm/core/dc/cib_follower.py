# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps the DC's copies of the configuration and the status in step with the CIB."""

from __future__ import annotations

from lxml import etree

from ha.attrd.msg import DAMPENED_ORIGIN, Refresh
from ha.cib.language.option_sets import next_reading_s
from ha.cib.msg import Changed, Leading, Written
from ha.crm.core.dc.cib_session import ORIGIN, WHOLE_CIB
from ha.crm.core.dc.departures import Departures
from ha.crm.core.dc.remote_nodes import RemoteNodes
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.alerts import Alerts
from ha.crm.core.member.local_state import LocalState
from ha.crm.model.alerts import attribute_event
from ha.crm.model.change import AttributeChange, ChangeImpact, impact_of
from ha.crm.model.configuration import read_configuration
from ha.pe.model.relevant_attributes import affects_scheduling


class CibFollower:
    """Decides when the CIB must be read again, and whether a change of it needs a scheduler run."""

    def __init__(
        self, local: LocalState, shared: SharedParts, departures: Departures, alerts: Alerts, remote_nodes: RemoteNodes
    ) -> None:
        self._context, self._configuration = local.context, local.configuration
        self._cib, self._status, self._triggers = shared.cib, shared.status, shared.triggers
        self._departures, self._alerts, self._remote_nodes = departures, alerts, remote_nodes
        self.has_requested_run = False
        """The CIB is being reloaded because of a change that has already triggered a scheduler run."""
        self._has_read_configuration = False
        self._attribute_names: dict[tuple[str, str], str] = {}
        """The name of each transient attribute by node id and nvpair id. The diff of a deletion has only the ids."""

    def on_leading(self, message: Leading) -> None:
        if self._cib.on_leading(message):
            self._reload(WHOLE_CIB)

    def on_unlinked(self) -> None:
        self._cib.on_unlinked()
        self._invalidate_status()

    def on_written(self, message: Written) -> None:
        if self._cib.on_written(message):
            self._invalidate_status()

    def on_timer(self, timer: str) -> None:
        if timer == "cib/claim":
            self._cib.claim()
        elif timer == "cib/writes":
            self._cib.retry_writes()
        elif timer == "cib/options":
            if self._cib.is_ready:
                self._reload("configuration")
        else:
            for scope in sorted(set(self._cib.pending_queries.values())):
                self._reload(scope)

    def _reload(self, scope: str) -> None:
        if scope == WHOLE_CIB:
            self._invalidate_status()
        self._cib.query(scope)

    def _invalidate_status(self) -> None:
        """Mark the copy of the status as out of date. Its unwritten changes become writes first, or they are lost."""
        self._status.flush(may_batch=False)
        self._cib.mark_stale()
        self.has_requested_run = False

    def load_configuration(self, element: etree._Element) -> None:
        now_s = self._context.unix_s()
        if self._has_read_configuration:
            self._configuration.update(read_configuration(element, now_s), self._context.now)
        else:
            self._configuration.load(read_configuration(element, now_s))
        self._has_read_configuration = True
        if (due_s := next_reading_s(element, now_s)) is not None:
            self._context.arm_in("cib/options", due_s * 1_000 - self._context.unix_ms())

    def load_attribute_names(self, cib: etree._Element) -> None:
        self._attribute_names = {
            (state.get("id", ""), pair.get("id", "")): pair.get("name", "")
            for state in cib.iterfind("status/node_state")
            for pair in state.iterfind("transient_attributes/instance_attributes/nvpair")
        }

    def on_changed(self, message: Changed) -> None:
        """React to a published change. The answer to a query can overtake the notification of a change that it has."""
        loaded = self._cib.loaded_version
        if not self._cib.is_ready or (loaded is not None and message.version <= loaded):
            return
        absent = {record.id for record in self._status.copy.cluster_nodes.values() if not record.in_cluster}
        impact = impact_of(message, message.origin == ORIGIN, absent, self._affects_scheduling)
        # A query that is still unanswered will be answered after this change, and so will show it.
        if impact.configuration and "configuration" not in self._cib.pending_queries.values():
            self._reload("configuration")
        if impact.history or self._may_end_maintenance(impact):
            self._reload(WHOLE_CIB)
            self.has_requested_run = impact.needs_scheduling
        if message.diff and impact.has_replaced_status:  # A saved CIB has old attributes, such as promotion scores.
            self._context.send_to_worker("attrd", Refresh(request_id=f"status-{message.version}"))
        for node_id in impact.shutdowns:
            self._departures.on_shutdown_requested(self._status.node_name(node_id))
            self._remote_nodes.request_review()
        for change in impact.written:
            self._alert_about(change)
        if impact.needs_scheduling:
            if message.origin == DAMPENED_ORIGIN:
                self._triggers.expect_more_changes()
            self._triggers.request_run(impact.text, is_cib_change=True)

    def _may_end_maintenance(self, impact: ChangeImpact) -> bool:
        """Return True if the change touches a transient attribute that keeps a node in maintenance."""
        return any(
            record.id in impact.emptied or any(each.pair_id in record.maintenance for each in impact.written)
            for record in self._status.copy.nodes.values()
            if record.maintenance
        )

    def _affects_scheduling(self, change: AttributeChange) -> bool:
        """Return False for an attribute that the scheduler does not read, such as an agent's own note."""
        name = self._name_of(change)
        return not name or affects_scheduling(name, self._configuration.current.referenced_attributes)

    def _name_of(self, change: AttributeChange) -> str:
        return change.name or self._attribute_names.get((change.node_id, change.pair_id), "")

    def _alert_about(self, change: AttributeChange) -> None:
        name = self._name_of(change)
        if change.name:
            self._attribute_names[change.node_id, change.pair_id] = change.name
        else:
            self._attribute_names.pop((change.node_id, change.pair_id), None)
        if name:
            node = self._status.node_name(change.node_id)
            self._alerts.add(attribute_event(node, name, change.value, self._context.unix_ms()))

# SPDX-License-Identifier: GPL-2.0-or-later
"""Sets the attributes of each node's node_state: whether the node is a member, lost, pending recovery or down."""

from __future__ import annotations

from collections.abc import Iterable

from ha.cib.language.history import JOIN
from ha.cib.language.survivor import ATTRIBUTE as SURVIVOR
from ha.cib.language.survivor import Survivor
from ha.crm.core.dc.status_writer import StatusWriter
from ha.crm.core.member.alerts import Alerts
from ha.crm.core.member.configuration import KnownConfiguration
from ha.crm.core.member.context import Context
from ha.crm.core.member.membership import Membership
from ha.crm.model.alerts import node_event
from ha.crm.model.status import GRACE
from ha.pe.model.commitments import ATTRIBUTES, StopCommitment

MEMBER = {"in_ccm": "true", "crmd": "online", "join": "member", "expected": "member", "crm-debug-origin": JOIN}
JOINING = {"in_ccm": "true", "crmd": "offline", "join": "down", "crm-debug-origin": "view"}
LOST = {"in_ccm": "false", "crmd": "offline", "join": "down", "crm-debug-origin": "view"}
DOWN = {"in_ccm": "false", "crmd": "offline", "join": "down", "expected": "down", "crm-debug-origin": "view"}
LEFT = {**DOWN, "crm-debug-origin": "left"}
"""By this origin, `ha status` distinguishes a clean shutdown from fencing."""


class NodeStates:
    """Changes node states in the DC's copy of the status. A method that returns a bool reports whether it did."""

    def __init__(
        self, context: Context, membership: Membership, configuration: KnownConfiguration, status: StatusWriter,
        alerts: Alerts,
    ) -> None:  # fmt: skip
        self._context, self._membership, self._configuration = context, membership, configuration
        self._status, self._alerts = status, alerts

    def set_member(self, node: str) -> bool:
        self._status.record_of(node)
        if has_changed := self._set(node, MEMBER):
            self._status.make_durable()
        return has_changed

    def set_joining(self, node: str) -> None:
        """Mark a node that is in the view but has not joined. If it was lost, it may still be running resources."""
        expected = self._status.record_of(node).attributes.get("expected", "down")
        self._set(node, {**JOINING, "expected": expected})

    def set_expected_down(self, node: str) -> None:
        if node in self._status.copy.nodes:
            self._set(node, {"expected": "down"})

    def set_pending_recovery(
        self, node: str, reason: str, *, expected: str = "member", left_running: Iterable[str] = (), grace_ms: int = 0
    ) -> bool:
        """Mark a node as unreachable. The scheduler then neither recovers its resources nor gives it any action.

        `left_running` are the resources that it will never stop, and `grace_ms` is the time that it has for the others.
        Both are stored for the next DC.
        """
        view = self._membership.view
        if reason != GRACE and (expected == "down" or (view is not None and view.quorate)):
            self.set_commitment(node, None)  # no further stop is expected there, and the commitment would go stale
        details = {"left_running": " ".join(sorted(left_running)), "awaited_ms": str(grace_ms or "")}
        state = {**MEMBER, "expected": expected, "awaited": reason}
        return self._set(node, state | {name: value for name, value in details.items() if value})

    def set_lost(self, node: str) -> bool:
        """Mark a node as lost. `expected` stays, which makes the scheduler fence the node if fencing is enabled."""
        return node in self._status.copy.nodes and self._set(node, LOST)

    def set_unclean(self, node: str) -> None:
        """Mark a node as lost although the CIB shows it as down, so that the scheduler fences it."""
        self._status.record_of(node)
        self._set(node, {**LOST, "expected": "member"})

    def set_left(self, node: str) -> bool:
        """Mark a node as cleanly shut down, and delete its transient attributes."""
        has_changed = node in self._status.copy.nodes and self._set(node, LEFT)
        return self._status.copy.drop_transient(node) or has_changed

    def set_fenced(self, node: str) -> None:
        """Mark a node as confirmed down, and delete its history and its transient attributes."""
        self._status.record_of(node)
        self._set(node, DOWN)
        self._status.copy.drop_history(node)
        self._status.copy.drop_transient(node)

    def set_remote(self, node: str, attributes: dict[str, str]) -> None:
        """Set attributes of a remote node or guest node."""
        self._status.remote_record_of(node)
        self._set(node, attributes)

    def set_commitment(self, node: str, commitment: StopCommitment | None) -> None:
        record = self._status.copy.nodes[node]
        if commitment == record.commitment:
            return
        wanted = dict.fromkeys(ATTRIBUTES, "") if commitment is None else commitment.attributes()
        self._status.copy.set_state(node, {n: value for n, value in wanted.items() if value or n in record.attributes})
        self._status.make_urgent()
        if record.in_cluster:
            self._status.make_durable()

    def set_survivor(self, node: str, survivor: Survivor | None) -> bool:
        record = self._status.copy.nodes.get(node)
        if survivor == (record.survivor if record is not None else None):
            return False
        self._status.record_of(node)
        self._status.make_urgent()
        return self._status.copy.set_state(node, {SURVIVOR: survivor.text() if survivor is not None else ""})

    def record_left_running(self, node: str) -> None:
        """Record what is active on a node that may now shut down. It could become managed before the node is gone."""
        record = self._status.copy.nodes[node]
        names = " ".join(record.active_resources())
        if names != record.attributes.get("left_running", ""):
            self._status.copy.set_state(node, {"left_running": names})
            self._status.make_urgent()

    def is_in_maintenance(self, node: str) -> bool:
        """Return True if the configuration or a transient attribute puts the node in maintenance."""
        record = self._status.copy.nodes.get(node)
        return self._configuration.current.is_in_maintenance(node) or bool(record and record.maintenance)

    def left_running_at_shutdown(self, node: str) -> tuple[str, ...]:
        """Return the resources that are still active on a node that has shut down cleanly."""
        record, configuration = self._status.copy.nodes[node], self._configuration.current
        if self.is_in_maintenance(node):
            return record.active_resources()
        exempt = record.active_among(configuration.left_running | configuration.blocked_by(record.failures()))
        names = {*exempt, *record.attributes.get("left_running", "").split()}
        return tuple(name for name in record.active_resources() if name in names)

    def _set(self, node: str, attributes: dict[str, str]) -> bool:
        """Apply attributes, clear the details of an earlier pending recovery, and alert if membership has changed."""
        record = self._status.copy.nodes[node]
        for name in ("awaited", "awaited_ms", "left_running"):
            # On a node that is shutting down, left_running comes from `record_left_running` and must stay.
            if record.attributes.get(name) and (record.is_pending_recovery or "awaited" in attributes):
                attributes = {name: "", **attributes}
        was_member = record.in_cluster
        if has_changed := self._status.copy.set_state(node, attributes):
            self._status.make_urgent()
        if not record.in_cluster:
            self.set_commitment(node, None)  # it would be stale when the node returns
        if record.in_cluster != was_member:
            now_ms = self._context.unix_ms()
            self._alerts.add(node_event(node, record.id, "member" if record.in_cluster else "lost", now_ms))
        return has_changed

# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps quorum during planned stops, until the resources that depend on it have stopped.

Problem. A node that fences itself is reset soon after it has lost quorum, unless nothing runs there. If the DC lets
idle nodes leave at once, a node whose resources are slow to stop is reset in the middle of a clean stop.

Rule. With self-fencing, a shutdown that may end quorum waits while the transition has work for a member that would be
left without it. Every watchdog stays armed meanwhile.

* A member that is shutting down itself stops its resources anyway.
* For a member that stays, the DC writes have-quorum=0 ahead of time, so that the scheduler applies no-quorum-policy.
  If resources remain active after that, as with `freeze`, their node withdraws its watchdog (`member.withdrawals`).
* The wait ends before shutdown-escalation would make the waiting node leave uncleanly.

Only the scheduler's graph says which nodes are leaving. So a shutdown that is blocked or cancelled stops nothing.
"""

from __future__ import annotations

from ha.crm.core.dc.cluster_properties import ClusterProperties
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.local_state import LocalState
from ha.crm.core.member.watchdog_lease import WatchdogLease
from ha.crm.model.self_fencing import Outlook, quorum_outlook
from ha.lib.machine import Instant
from ha.te.msg import RequestAction

TIMER = "last-quorum"
WAIT_PERCENT = 90
"""The longest wait, as a share of shutdown-escalation."""


class LastQuorum:
    def __init__(
        self, local: LocalState, shared: SharedParts, lease: WatchdogLease, properties: ClusterProperties
    ) -> None:
        self._context, self._membership, self._configuration = local.context, local.membership, local.configuration
        self._status, self._nodes, self._joins = shared.status, shared.nodes, shared.joins
        self._transition, self._triggers = shared.transition, shared.triggers
        self._lease, self._properties = lease, properties
        self._since: Instant | None = None
        """Since when every graph has had a shutdown."""
        self._announced_in: int | None = None
        """The transition during which have-quorum=0 was written. It was still scheduled with quorum."""
        self._waiting: dict[str, RequestAction] = {}
        """The latest request of each node that has had to wait."""

    def close(self) -> None:
        if self._waiting:
            self._context.disarm(TIMER)

    def on_graph(self, graph: str) -> None:
        """Begin or end the time in which nodes are leaving."""
        if 'operation="do_shutdown"' not in graph:
            self.close()
            self._since, self._waiting = None, {}
            self._properties.set_quorum_ending(False)
        elif self._since is None:
            self._since = self._context.now

    def delays(self, request: RequestAction) -> bool:
        """Return True if this shutdown must wait. A later transition then repeats the request."""
        if not (self._lease.is_used_in_cluster and self._lease.has_quorum):
            return False
        staying = self._staying(request)
        outlook, busy = self._outlook(staying), set(request.busy_nodes) - {request.node}
        if outlook is not Outlook.LOST:
            self._properties.set_quorum_ending(False)
        limit_ms = self._configuration.current.shutdown_escalation_ms * WAIT_PERCENT // 100
        deadline = (self._context.now if self._since is None else self._since) + limit_ms
        if outlook is Outlook.KEPT or self._context.now >= deadline:
            return False
        awaited = [node for node in self._membership.members if node in busy and node not in staying]
        # The leaving nodes go first. Their stops may need a fencing, which is not scheduled without quorum.
        if not awaited and outlook is Outlook.LOST:
            awaited = self._stop_on(staying, busy, request.transition_id)
        if not awaited:
            return False
        if request.node not in self._waiting:
            text = f"the shutdown of {request.node} waits for the resources on {', '.join(awaited)} to stop"
            self._context.log("notice", f"{text}: without quorum, a watchdog would reset their node")
        self._waiting[request.node] = request
        self._context.arm_at(TIMER, deadline)
        self._triggers.request_follow_up(f"{request.node} is waiting to shut down")
        return True

    def _stop_on(self, staying: list[str], busy: set[str], transition_id: int) -> list[str]:
        """Have no-quorum-policy applied to the members that stay. Return those that have yet to finish that."""
        if self._properties.is_quorum_ending and transition_id != self._announced_in:
            return [node for node in staying if node in busy]
        awaited = [node for node in staying if node in busy or self._may_stop_resources(node)]
        if awaited:
            self._announced_in = transition_id
            self._properties.set_quorum_ending(True)
        return awaited

    def on_timer(self) -> list[RequestAction]:
        """End the wait. Return the requests of the current transition, which may now be granted."""
        names = ", ".join(sorted(self._waiting))
        self._context.log("warning", f"the shutdown of {names} waits no longer: shutdown-escalation is about to expire")
        waiting, self._waiting = self._waiting, {}
        self._triggers.request_run("a shutdown waits no longer")
        return [each for each in waiting.values() if each.transition_id == self._transition.id]

    def must_withdraw(self, request: RequestAction) -> tuple[str, ...]:
        """Return the other members that keep resources running, if the shutdowns in progress may end quorum."""
        view, records = self._membership.required_view(), self._status.copy.nodes
        if not self._configuration.current.watchdog_wait_ms:
            return ()
        others = [node for node in view.names() if node != request.node and node in records and not self._is_gone(node)]
        if view.has_majority([node for node in others if not records[node].shutting_down]):
            return ()
        staying, busy = self._staying(request), request.busy_nodes
        if self._outlook(staying) is Outlook.UNKNOWN:
            keeping = [node for node in staying if node in busy or self._may_stop_resources(node)]
        elif self._properties.is_quorum_ending:
            keeping = [node for node in staying if node not in busy and self._may_stop_resources(node)]
        else:
            keeping = []
        return tuple(node for node in others if node in keeping or self._nodes.left_running_at_shutdown(node))

    def _staying(self, request: RequestAction) -> list[str]:
        """Return the members that are not about to leave, the longest-standing first."""
        leaving = {request.node, *request.leaving_nodes}
        return [node for node in self._membership.members if node not in leaving and not self._is_gone(node)]

    def _is_gone(self, node: str) -> bool:
        """Return True for a member whose crmd has been allowed to leave, by this DC or an earlier one."""
        if (record := self._status.copy.nodes.get(node)) is None:
            return False
        has_accepted = record.joined and record.attributes.get("expected") == "down"
        return has_accepted or (record.shutting_down and not self._joins.is_confirmed(node))

    def _may_stop_resources(self, node: str) -> bool:
        """Return True if the node has active resources that are neither unmanaged nor blocked."""
        record = self._status.copy.nodes.get(node)
        return record is not None and record.active_resources() != self._nodes.left_running_at_shutdown(node)

    def _outlook(self, staying: list[str]) -> Outlook:
        settings = self._context.settings
        return quorum_outlook(
            self._membership.required_view(),
            staying,
            is_pair=self._membership.is_pair,
            has_tie_breaker=settings.has_tie_breaker,
            needs_senior=settings.has_ping_tie_breaker,
            is_on_corosync=settings.layer == "corosync",
        )

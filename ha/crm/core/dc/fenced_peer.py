# SPDX-License-Identifier: GPL-2.0-or-later
"""What follows when one of two nodes has fenced the other: the wait for quorum, and the notifications of clones.

Quorum follows the fencing only when ccm has saved a new view. The scheduler waits for that view, because a run before
it would stop the survivor's resources.

Problem. The surviving instances of a clone must be notified of the demotion and the stop that the fencing implies. The
scheduler creates these notifications in the graph that fences the node. In a two-node cluster there is no such graph,
because the survivor fences its peer before it has quorum. Agents such as DRBD's and pgsql need them.

Rule. If the fenced peer had an instance with notify=true, it stays unclean in the status for one scheduler run with
quorum. The fencing action of that graph succeeds at once, and marks the node as down.
"""

from __future__ import annotations

from ha.crm.core.dc.departures import Departures
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.confirmations import Confirmations
from ha.crm.core.member.local_state import LocalState
from ha.lib.machine import Instant
from ha.te.msg import RequestAction

QUORUM_WAIT_MS = 3_000
"""Quorum follows the fencing within milliseconds, or when a dead or hung ccm has been replaced. If it does not, the
scheduler runs after this time, and the notifications are omitted."""
TIMER = "peer/quorum"


class FencedPeer:
    def __init__(
        self, local: LocalState, shared: SharedParts, confirmations: Confirmations, departures: Departures
    ) -> None:
        self._context, self._membership, self._configuration = local.context, local.membership, local.configuration
        self._status, self._triggers, self._transition = shared.status, shared.triggers, shared.transition
        self._confirmations, self._departures = confirmations, departures
        self.node = ""
        """The peer that is fenced and not yet marked as down, or ""."""
        self._deadline: Instant | None = None
        """The end of the wait for quorum, while it lasts."""

    @property
    def delays_scheduling(self) -> bool:
        """True until the fencing has brought quorum. A run before that would stop all resources."""
        return (bool(self.node) or self._deadline is not None) and not self._has_quorum

    @property
    def _has_quorum(self) -> bool:
        return self._membership.view is not None and self._membership.view.quorate

    def on_fenced(self, node: str) -> None:
        """Wait for quorum if this fencing is the one that brings it. Set `node` if notifications must follow."""
        record, configuration = self._status.copy.nodes.get(node), self._configuration.current
        if self._has_quorum or len(self._membership.nodes) != 2 or not configuration.stonith_enabled:
            return
        self._deadline = self._context.now + QUORUM_WAIT_MS
        self._context.arm_at(TIMER, self._deadline)
        if record is not None and record.is_lost and record.active_among(configuration.notified):
            self.node = node
            self._triggers.request_run(f"{node} was fenced")

    def answer(self, request: RequestAction) -> bool:
        """End a fencing action of the graph and return True, if the peer's fencing has done its work already."""
        is_fenced = request.node == self.node and self.node in self._confirmations.fenced
        if not is_fenced or request.meta.get("stonith_action") == "on":
            return False
        self._mark_down()
        self._transition.finish_action(request, True)
        return True

    def review(self) -> None:
        """End the wait, and mark the peer as down if no graph will fence it. Call this only while the CIB is ready."""
        if self._deadline is not None and (self._has_quorum or self._context.now >= self._deadline):
            self._end_wait()
        if not self.node:
            return
        if self.node not in self._confirmations.fenced:
            self.close()  # it has rejoined
            return
        triggers = self._triggers
        may_be_fenced = triggers.is_scheduling if self._has_quorum else self._deadline is not None
        if not may_be_fenced:
            triggers.request_run(f"{self.node} was fenced")
            self._mark_down()

    def _mark_down(self) -> None:
        self._departures.on_fenced(self.node)
        self.close()

    def close(self) -> None:
        self.node = ""
        self._end_wait()

    def _end_wait(self) -> None:
        if self._deadline is not None:
            self._deadline = None
            self._context.disarm(TIMER)

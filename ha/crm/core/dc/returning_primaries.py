# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps a fenced primary that boots quickly from delaying the promotion of its successor.

Problem. A clone is promoted only after all its starts. If the fenced node joins before the promotion, the scheduler
first has it probed and started. A crashed database may take long to start, or fail and have to be stopped again.

Rule. A node that was fenced with a promoted instance joins when the recovery has ended, or after MAX_POSTPONEMENT_MS.
Until then the status shows it as down, as after a slower boot, so no guarantee depends on this rule. As a pending node
it would block every start. A node that reports any operation has not just booted, and joins at once.
"""

from __future__ import annotations

from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.local_state import LocalState
from ha.lib.machine import Instant

MAX_POSTPONEMENT_MS = 10_000
"""The recovery may need that node after all, or include a slow start that has nothing to do with the promotion."""
TIMER = "join/postponed"


class ReturningPrimaries:
    def __init__(self, local: LocalState, shared: SharedParts) -> None:
        self._context, self._membership = local.context, local.membership
        self._status, self._joins, self._triggers = shared.status, shared.joins, shared.triggers
        self._deadline: Instant | None = None

    def on_fenced(self, node: str) -> None:
        """Postpone the node's next join if it had a promoted instance. Call this before its history is deleted."""
        if self._status.copy.held_by([node]).promoted:
            self._joins.postponed.add(node)

    def review(self, *, awaits_quorum: bool) -> bool:
        """End the postponement if it is due. Return True if it has concerned a member. The CIB must be ready.

        With `awaits_quorum`, the recovery is still to come, although no scheduler run is due yet.
        """
        context, waiting = self._context, self._joins.waiting_postponed()
        is_recovering = awaits_quorum or self._triggers.is_scheduling
        if not is_recovering or (self._deadline is not None and context.now >= self._deadline):
            has_members = not self._joins.postponed.isdisjoint(self._membership.members)
            self.close()
            return has_members
        if waiting and self._deadline is None:
            self._deadline = context.now + MAX_POSTPONEMENT_MS
            context.arm_at(TIMER, self._deadline)
            context.log("info", f"{', '.join(waiting)} had a promoted instance, and joins after the recovery")
        return False

    def close(self) -> None:
        self._joins.postponed.clear()
        if self._deadline is not None:
            self._deadline = None
            self._context.disarm(TIMER)

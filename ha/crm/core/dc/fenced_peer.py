# SPDX-License-Identifier: GPL-2.0-or-later
"""The wait for quorum when one of two nodes has fenced the other.

Quorum follows the fencing only when ccm has saved a new view. The scheduler waits for that view, because a run before
it would stop the survivor's resources.
"""

from __future__ import annotations

from ha.crm.core.member.local_state import LocalState
from ha.lib.machine import Instant

QUORUM_WAIT_MS = 3_000
"""Quorum follows the fencing within milliseconds, or when a dead or hung ccm has been replaced. If it does not, the
scheduler runs after this time."""
TIMER = "peer/quorum"


class FencedPeer:
    def __init__(self, local: LocalState) -> None:
        self._context, self._membership, self._configuration = local.context, local.membership, local.configuration
        self._deadline: Instant | None = None
        """The end of the wait for quorum, while it lasts."""

    @property
    def delays_scheduling(self) -> bool:
        """True until the fencing has brought quorum. A run before that would stop all resources."""
        return self._deadline is not None and not self._has_quorum

    @property
    def _has_quorum(self) -> bool:
        return self._membership.view is not None and self._membership.view.quorate

    def on_fenced(self) -> None:
        """Wait for quorum if this fencing is the one that brings it."""
        if self._has_quorum or len(self._membership.nodes) != 2 or not self._configuration.current.stonith_enabled:
            return
        self._deadline = self._context.now + QUORUM_WAIT_MS
        self._context.arm_at(TIMER, self._deadline)

    def review(self) -> None:
        """End the wait if it is over."""
        if self._deadline is not None and (self._has_quorum or self._context.now >= self._deadline):
            self.close()

    def close(self) -> None:
        if self._deadline is not None:
            self._deadline = None
            self._context.disarm(TIMER)

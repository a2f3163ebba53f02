# SPDX-License-Identifier: GPL-2.0-or-later
"""Has lrmd excuse the timeouts of monitors while one of two nodes has lost its peer, and the peer is not fenced.

Agents such as pgsql change the configuration in their monitor, and retry until that succeeds. The excuse is a lease,
so it ends by itself if this crmd dies.

Without fencing and with no-quorum-policy=ignore, a node may run alone for weeks, and must still recover a hung service.
There, only a run during which a change was refused is excused.
"""

from __future__ import annotations

from ha.crm.core.member.local_state import LocalState
from ha.lib.machine import Instant
from ha.lrm.msg import ExcuseTimeouts

TIMER = "monitor-excuse"
LEASE_MS = 15_000
RENEW_MS = 5_000


class MonitorExcuse:
    def __init__(self, local: LocalState) -> None:
        self._context, self._membership = local.context, local.membership
        self._role, self._configuration = local.role, local.configuration
        self._is_granted = False
        self._until: Instant | None = None

    def review(self) -> None:
        """Begin or end the excuse."""
        if self._is_due() != self._is_granted:
            self._is_granted = not self._is_granted
            self.renew()

    def _is_due(self) -> bool:
        membership, view, configuration = self._membership, self._membership.view, self._configuration.current
        if view is None or not (view.is_survivor or (membership.is_in_doubt and self._has_peer())):
            return False
        goes_on_alone = not configuration.stonith_enabled and configuration.no_quorum_policy == "ignore"
        return not (self._role.is_dc and goes_on_alone)  # only the DC has the current configuration

    def _has_peer(self) -> bool:
        return self._membership.is_pair and len(self._membership.members) == 2

    def on_change_refused(self) -> None:
        if not self._is_granted:
            self._until = self._context.now
            self.resend()

    def renew(self) -> None:
        if self._is_granted:
            self._context.arm_in(TIMER, RENEW_MS)
        else:
            self._context.disarm(TIMER)
        self._until = self._context.now + (LEASE_MS if self._is_granted else 0)
        self.resend()

    def resend(self) -> None:
        """Send the end of the latest excuse. Even a past one counts for a run that a restarted lrmd takes over."""
        if self._until is not None:
            self._context.send_to_worker("lrmd", ExcuseTimeouts(until=self._until))

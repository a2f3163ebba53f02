# SPDX-License-Identifier: GPL-2.0-or-later
"""Whether the peer's fencing would end this machine. Every crmd keeps that, because it may be the next DC."""

from __future__ import annotations

from ha.crm.core.member.membership import Membership
from ha.crm.core.member.watchdog_lease import Lease, WatchdogLease
from ha.stonith.msg import OwnFencingMethod


class OwnFencing:
    def __init__(self, membership: Membership, lease: WatchdogLease) -> None:
        self._membership, self._lease = membership, lease
        self._method: OwnFencingMethod | None = None

    @property
    def ends_machine(self) -> bool | None:
        """None until stonithd has reported it for the current view. False with a lease, on which the peer may rely."""
        if self._lease.state is not Lease.OFF:
            return False
        is_current = self._method is not None and self._method.view == self._membership.view_id
        return self._method.ends_machine if self._method is not None and is_current else None

    def on_method(self, method: OwnFencingMethod) -> None:
        self._method = method

# SPDX-License-Identifier: GPL-2.0-or-later
"""The watchdog lease of self-fencing: once crmd has granted one, the watchdog is fed only while it is valid.

    not in effect ──► valid ◄──► expired ──► lapsed
    (never granted,              the watchdog    the watchdog did not fire,
     or released)                is not fed      so rmd resets the node

An expired lease can still be renewed, if the node stops its resources or regains quorum before the watchdog fires.
docs/internals/timing.md explains what peers may conclude, and when.
"""

from __future__ import annotations

from ha.apphbd.msg import LEASE_MS, Lease
from ha.lib.log_events import NodeResetting
from ha.lib.machine import Instant, Outbox


class LeaseWatch:
    """The state of the lease. `until` is None if none is in effect, and `timeout_ms` is the watchdog's timeout."""

    def __init__(self, outbox: Outbox, until: Instant | None, timeout_ms: int) -> None:
        self._outbox = outbox
        self.until = until
        self.timeout_ms = timeout_ms
        self._expiry_is_logged = False
        self.lapsed = False

    @property
    def in_force(self) -> bool:
        return self.until is not None

    def allows(self, now: Instant) -> bool:
        """Return True if the lease allows feeding the watchdog."""
        return not self.lapsed and (self.until is None or now < self.until)

    def on_lease(self, lease: Lease) -> None:
        """Apply a renewal or release from rmd. A renewal lasts LEASE_MS at most, and cannot revive a lapsed lease."""
        now = self._outbox.now
        was_ended = not self.allows(now)
        self.until = None if lease.until is None else min(lease.until, now + LEASE_MS)
        if was_ended and self._expiry_is_logged and self.allows(now):
            self._outbox.log("notice", "the watchdog lease is renewed; feeding the watchdog again")
        if self.allows(now):
            self._expiry_is_logged = False

    def due(self) -> Instant | None:
        """Return when `check_expiry` must be called next, or None if no lease can expire."""
        if self.until is None or self.lapsed:
            return None
        return self.until + self.timeout_ms if self._expiry_is_logged else self.until

    def check_expiry(self) -> bool:
        """Log the expiry of the lease. Return True, only once, when the watchdog should have reset the node."""
        now = self._outbox.now
        if self.until is None or self.lapsed or now < self.until:
            return False
        if not self._expiry_is_logged:
            self._expiry_is_logged = True
            self._outbox.log(
                "critical",
                "self-fencing: the watchdog lease has expired, because resources are active without quorum or crmd is "
                f"not responding; the watchdog will reset this node within {self.timeout_ms} ms of its last keepalive",
                NodeResetting(),
            )
        self.lapsed = now >= self.until + self.timeout_ms
        return self.lapsed

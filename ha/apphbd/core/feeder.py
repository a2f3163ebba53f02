# SPDX-License-Identifier: GPL-2.0-or-later
"""When the watchdog is fed: only while rmd is healthy, the lease allows it, and no application demands a reset."""

from __future__ import annotations

from ha.apphbd.core.lease import LeaseWatch
from ha.apphbd.core.reporter import RMD, Reporter
from ha.apphbd.core.rmd_monitor import RmdMonitor
from ha.apphbd.core.timers import Timers
from ha.apphbd.model import End
from ha.apphbd.msg import Lease, LeaseLapsed, Watchdog
from ha.lib.log_events import NodeResetting
from ha.lib.machine import Execute, Outbox, Tickle


class WatchdogFeeder:
    """Feeds the watchdog device every `interval_ms`. It exists only on a node that has a device."""

    def __init__(
        self, outbox: Outbox, timers: Timers, rmd: RmdMonitor, reporter: Reporter, lease: LeaseWatch, *,
        interval_ms: int, stops_on_close: bool,
    ) -> None:  # fmt: skip
        self._outbox = outbox
        self._timers = timers
        self._rmd = rmd
        self._reporter = reporter
        self._lease = lease
        self._interval_ms = interval_ms
        self._stops_on_close = stops_on_close

    def on_started(self) -> None:
        """Begin to feed the watchdog, and report its timeout to rmd."""
        self.on_feed_timer()
        self._arm_lease_timer()
        if self._rmd.pid is not None and self._lease.timeout_ms:
            self._outbox.send(RMD, Watchdog(timeout_ms=self._lease.timeout_ms, stops_on_close=self._stops_on_close))

    def on_feed_timer(self) -> None:
        if self._may_feed():
            self._outbox.emit(Tickle())
        self._timers.arm_at("watchdog", self._outbox.now + self._interval_ms)

    def on_lease(self, lease: Lease) -> None:
        """Apply a new lease. If the old one had expired, feed the watchdog at once, because it is about to fire."""
        was_allowed = self._lease.allows(self._outbox.now)
        self._lease.on_lease(lease)
        if not was_allowed and self._may_feed():
            self._outbox.emit(Tickle())
        self._arm_lease_timer()

    def on_lease_timer(self) -> None:
        """Ask rmd to reset the node if the watchdog should have fired by now."""
        if self._lease.check_expiry():
            until = self._lease.until
            assert until is not None
            text = "self-fencing: the lease has expired but the watchdog did not fire; asking rmd to reset this node"
            self._outbox.log("critical", text, NodeResetting())
            if self._rmd.pid is not None:
                self._outbox.send(RMD, LeaseLapsed(late_ms=self._outbox.now - until))
        self._arm_lease_timer()

    def on_stopping(self) -> None:
        """Exit without stopping the watchdog if a lease is in effect, because the peers rely on the reset."""
        if self._lease.in_force:
            text = "leaving the watchdog running: resources may be active, and crmd has not released its watchdog lease"
            self._outbox.log("critical", text)
            self._outbox.emit(Execute("end", End()))

    def _may_feed(self) -> bool:
        return self._rmd.is_healthy and self._reporter.failure is None and self._lease.allows(self._outbox.now)

    def _arm_lease_timer(self) -> None:
        if (due := self._lease.due()) is not None:
            self._timers.arm_at("lease", max(due, self._outbox.now))
        else:
            self._timers.disarm("lease")

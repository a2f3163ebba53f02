# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster's word that this node may live: without it the watchdog is petted no more (watchdog self-fencing).

    not in force ──► valid ◄──► ended ──► lapsed
    (no lease was     until it      the watchdog    the watchdog has not acted: rmd resets the node
     ever given,      runs out      runs down       by its own means
     or released)

A lease that has ended may still be renewed: then the node has stopped what it ran, or has found its quorum again,
before the watchdog ran down. docs/internals/timing.md says what peers may conclude, and when.
"""

from __future__ import annotations

from ha.apphbd.msg import LEASE_MS, Lease
from ha.log_events import NodeResetting
from ha.machine import Instant, Outbox


class LeaseWatch:
    """`until` None: not in force. `timeout_ms` is the watchdog's."""

    def __init__(self, outbox: Outbox, until: Instant | None, timeout_ms: int) -> None:
        self._outbox = outbox
        self.until = until
        self.timeout_ms = timeout_ms
        self._said_ended = False
        self.lapsed = False

    @property
    def in_force(self) -> bool:
        return self.until is not None

    def allows(self, now: Instant) -> bool:
        """Whether the watchdog may be petted."""
        return not self.lapsed and (self.until is None or now < self.until)

    def on_lease(self, lease: Lease) -> None:
        """rmd's word. No lease is longer than LEASE_MS, whoever gives it; what has lapsed comes to nothing."""
        now = self._outbox.now
        was_ended = not self.allows(now)
        self.until = None if lease.until is None else min(lease.until, now + LEASE_MS)
        if was_ended and self._said_ended and self.allows(now):
            self._outbox.log("notice", "the watchdog lease is renewed; feeding the watchdog again")
        if self.allows(now):
            self._said_ended = False

    def due(self) -> Instant | None:
        """When there is something to say or to do if nothing is heard until then."""
        if self.until is None or self.lapsed:
            return None
        return self.until + self.timeout_ms if self._said_ended else self.until

    def check_expiry(self) -> bool:
        """True, once: the watchdog should have reset the node by now."""
        now = self._outbox.now
        if self.until is None or self.lapsed or now < self.until:
            return False
        if not self._said_ended:
            self._said_ended = True
            self._outbox.log(
                "critical",
                "self-fencing: the watchdog lease has expired, because resources are active without quorum or crmd is "
                f"not responding; the watchdog will reset this node within {self.timeout_ms} ms of its last keepalive",
                NodeResetting(),
            )
        self.lapsed = now >= self.until + self.timeout_ms
        return self.lapsed

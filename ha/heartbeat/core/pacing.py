# SPDX-License-Identifier: GPL-2.0-or-later
"""The budget for bulk packets, which all associations of a node share.

Problem. heartbeat runs at real-time priority so that its keepalives are punctual. One large message to all nodes is
thousands of packets, and sending them at full speed would starve the workers that have to process them.

Rule. A node sends at most GRANT_PACKETS packets of long frames per GRANT_MS, after a burst of BURST_GRANTS such grants.
That is about a third of a core. Associations get their grants in the order in which they ask. Keepalives,
acknowledgements, retransmissions and frames that fit into one packet never wait for the budget.

Prior art: the generic cell rate algorithm, a token bucket that is stored as one instant.
"""

from __future__ import annotations

from ha.lib.machine import Instant

GRANT_PACKETS = 16
GRANT_MS = 4
BURST_GRANTS = 8
BYTES_PER_PACKET = 16 * 1024
"""Compressing this many bytes is charged as one packet."""


class Budget:
    def __init__(self) -> None:
        self._paid_until: Instant = 0

    def reserve(self, now: Instant) -> Instant:
        """Reserve one grant, and return the time from which it may be used."""
        self._paid_until = max(self._paid_until, now) + GRANT_MS
        return max(now, self._paid_until - BURST_GRANTS * GRANT_MS)


class Allowance:
    """The packets that one association has been granted and has not sent yet."""

    def __init__(self) -> None:
        self.packets = 0
        self.usable_at: Instant = 0

    def permits(self, budget: Budget, now: Instant) -> bool:
        """Return True if a bulk packet may be sent now. Reserve another grant if the last one is used up."""
        while self.packets <= 0:
            self.packets += GRANT_PACKETS
            self.usable_at = budget.reserve(now)
        return now >= self.usable_at

    def spend(self, packets: int) -> None:
        self.packets -= packets

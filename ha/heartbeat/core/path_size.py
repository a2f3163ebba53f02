# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds out whether the path to a peer drops long packets, and when it passes them again.

Problem. A tunnel or a switch with a small MTU may drop long packets without an ICMP error. Keepalives still pass, so
the peer stays a member, while a long chunk is retransmitted for ever and blocks its module's later messages.

Rule. Silence proves nothing about sizes, so the evidence comes from probes. A probe is a duplicate of a chunk that the
peer has acknowledged. Every release acknowledges a duplicate at once, and ignores its content.

* When the oldest chunk keeps being lost, an empty probe follows each retransmission. If the peer answers STRIKES times
  and still lacks the chunk, packets get the next of SHORT_SIZES.
* While packets are short, a probe of full size is sent every RETRY_MS. It waits for a pause in the traffic, so that an
  acknowledgement can only be its answer. After ANSWERS answers in a row, packets have their full size again.

Prior art: black hole detection in packetization layer path MTU discovery (RFC 4821, RFC 8899).
"""

from __future__ import annotations

from ha.lib.machine import Instant

SHORT_SIZES = (192, 64)
"""Message bytes per packet. The first fits an MTU of 576, and the second any path that passes the handshake."""
SUSPECT_REPEATS = 3
STRIKES = 5
STRIKE_INTERVAL_MS = 15
"""Answers that come sooner count once, because one overflow of a buffer can drop several retransmissions."""
RETRY_MS = 10_000
PAUSE_MS = 200
ANSWERS = 2
MARGIN_BYTES = 16
"""A long probe exceeds the full size by this much, because the numbers in later chunks may take more bytes."""


class PathSize:
    """The number of message bytes that a packet to one peer may carry. It outlasts the sessions with that peer."""

    def __init__(self, full_bytes: int) -> None:
        self.full_bytes = full_bytes
        self.size_bytes = full_bytes
        self.retry_at: Instant | None = None
        """When the next long probe is due. None while packets have their full size."""
        self._suspect_bytes = 0
        """The size of the lost packet that an unanswered empty probe has followed, or 0."""
        self._strikes = 0
        self._struck_at: Instant = 0
        self._is_long_probe_open = False
        self._answers = 0
        self._sent_at: Instant = 0

    def on_data_sent(self, now: Instant) -> None:
        self._sent_at = now
        if self._is_long_probe_open:
            self._is_long_probe_open, self._answers = False, 0

    def on_oldest_repeated(self, chunk_bytes: int, repeats: int) -> bool:
        """Record a retransmission of the oldest chunk. Return True if an empty probe must follow it."""
        packet_bytes = min(chunk_bytes, self.size_bytes)
        if repeats < SUSPECT_REPEATS or packet_bytes <= SHORT_SIZES[-1]:
            return False
        self._suspect_bytes = packet_bytes
        return True

    def clear_suspicion(self) -> None:
        """Forget the strikes, because the oldest chunk has arrived or was dropped."""
        self._suspect_bytes = self._strikes = 0

    @property
    def is_suspected(self) -> bool:
        """True while the peer answers probes and lacks the oldest chunk."""
        return self._strikes > 0

    def on_acknowledgement(self, now: Instant) -> bool:
        """Take an acknowledgement that came without data as the answer to a probe. Return True if the size changes."""
        if self._is_long_probe_open:
            return self._on_long_answer(now)
        if not self._suspect_bytes or now < self._struck_at + STRIKE_INTERVAL_MS:
            return False
        lost_bytes, self._suspect_bytes = self._suspect_bytes, 0
        self._strikes, self._struck_at = self._strikes + 1, now
        if self._strikes < STRIKES:
            return False
        self.size_bytes = next(size for size in SHORT_SIZES if size < lost_bytes)
        self._strikes, self._answers, self.retry_at = 0, 0, now + RETRY_MS
        return True

    def _on_long_answer(self, now: Instant) -> bool:
        self._is_long_probe_open = False
        self._answers += 1
        if self._answers < ANSWERS:
            self.retry_at = now + PAUSE_MS
            return False
        self.size_bytes, self.retry_at = self.full_bytes, None
        return True

    def take_long_probe(self, now: Instant, *, is_quiet: bool) -> int:
        """Return the size of the long probe to send now, or 0. `is_quiet` means that all chunks are acknowledged."""
        if self.retry_at is None or now < self.retry_at:
            return 0
        if not is_quiet or now < self._sent_at + PAUSE_MS:
            self.retry_at = now + PAUSE_MS
            return 0
        if self._is_long_probe_open:
            self._answers = 0
        self._is_long_probe_open, self.retry_at = True, now + RETRY_MS
        return self.full_bytes + MARGIN_BYTES

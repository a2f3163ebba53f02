# SPDX-License-Identifier: GPL-2.0-or-later
"""The sequence numbers of broadcast packets: each carries `seq`, which counts from 1 in each generation.

A receiver uses them to drop duplicates and replays. Peers that run Heartbeat 3.0.6 also expect retransmission (see
`legacy`). Other peers are never asked to retransmit, because the next status replaces a lost one.

Source: the reliability rules of Heartbeat 3.0.6.
"""

from __future__ import annotations

from collections import OrderedDict
from typing import Literal, TypeAlias

from ha.heartbeat.model.wire import Value
from ha.lib.machine import Instant

HISTORY_PACKETS = 500  # as in Heartbeat 3.0.6
MAX_GAP = 250  # a greater jump starts over, as in Heartbeat 3.0.6
MAX_REPEATS_PER_REQUEST = 50
ACK_EVERY = 10
REQUEST_AFTER_MS = 50
LOSSY_AFTER, SOUND_AFTER = 3, 5
"""A peer is lossy after 3 packets in a row that each followed a gap, and no longer after 5 in a row without one.

An unplugged cable makes only one gap, however long.
"""

SERVICE = ("status", "reqnodes", "repnodes")
"""The numbered packet types that heartbeat handles itself, without waiting for gaps before them."""

Arrival: TypeAlias = Literal["new", "late", "duplicate"]


class History:
    """This node's recent broadcast packets, kept for retransmission."""

    def __init__(self, max_rexmit_delay_ms: int) -> None:
        self.packets: OrderedDict[int, list[tuple[str, Value]]] = OrderedDict()
        self.repeated_at: dict[int, Instant] = {}
        self.min_interval_ms = max(max_rexmit_delay_ms - 10, 1)

    def keep(self, seq: int, items: list[tuple[str, Value]]) -> None:
        self.packets[seq] = items
        while len(self.packets) > HISTORY_PACKETS:
            dropped, _ = self.packets.popitem(last=False)
            self.repeated_at.pop(dropped, None)

    def repeat(self, first: int, last: int, now: Instant) -> tuple[list[list[tuple[str, Value]]], list[int]]:
        """Return the fields of the requested packets, and the numbers that are no longer kept. Skip those resent just
        now.
        """
        found, gone = [], []
        for seq in range(first, min(last, first + MAX_REPEATS_PER_REQUEST - 1) + 1):
            items = self.packets.get(seq)
            if items is None:
                gone.append(seq)
            elif now >= self.repeated_at.get(seq, now - self.min_interval_ms) + self.min_interval_ms:
                self.repeated_at[seq] = now
                found.append(items)
        return found, gone


class PeerSequence:
    """Tracks which broadcast numbers of a peer's generation have arrived. `ack_phase`, 0 to 9, is random per peer."""

    def __init__(self, ack_phase: int) -> None:
        assert 0 <= ack_phase < ACK_EVERY
        self.ack_phase = ack_phase
        self.last = 0
        self.acknowledged = 0
        self.missing: dict[int, Instant] = {}
        """By missing number, when to request it next."""
        self.is_lossy = False
        self._contrary = 0
        """How many packets in a row have contradicted `is_lossy`."""

    def restart(self) -> None:
        self.last = self.acknowledged = self._contrary = 0
        self.is_lossy = False
        self.missing.clear()

    def receive(self, seq: int, now: Instant) -> Arrival:
        if seq > self.last:
            has_gap = 0 < self.last < seq - 1
            self._update_lossy(has_gap)
            if has_gap and seq <= self.last + MAX_GAP:
                self.missing.update(dict.fromkeys(range(self.last + 1, seq), now + REQUEST_AFTER_MS))
            elif has_gap:
                self.missing.clear()
            self.last = seq
            while self.missing and (oldest := next(iter(self.missing))) < seq - MAX_GAP:
                del self.missing[oldest]
            return "new"
        if self.missing.pop(seq, None) is not None:
            return "late"
        return "duplicate"

    def _update_lossy(self, has_gap: bool) -> None:
        self._contrary = 0 if has_gap == self.is_lossy else self._contrary + 1
        if self._contrary == (LOSSY_AFTER if has_gap else SOUND_AFTER):
            self.is_lossy, self._contrary = has_gap, 0

    def acknowledge(self) -> int:
        """Return the number to acknowledge now, or 0. Every tenth is acknowledged once nothing before it is missing.

        If several are due at once, only the highest is returned.
        """
        complete = min(self.missing, default=self.last + 1) - 1
        number = complete - (complete - self.ack_phase) % ACK_EVERY
        if number <= self.acknowledged:
            return 0
        self.acknowledged = number
        return number

    def requests(self, now: Instant, repeat_ms: int) -> list[int]:
        """Return the missing numbers to request now. Each is due again after `repeat_ms`."""
        due = [number for number, moment in self.missing.items() if now >= moment]
        for number in due:
            self.missing[number] = now + repeat_ms
        return sorted(due)[:MAX_REPEATS_PER_REQUEST]

    def give_up(self, seq: int) -> None:
        self.missing.pop(seq, None)

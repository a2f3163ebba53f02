# SPDX-License-Identifier: GPL-2.0-or-later
"""A slow peer is not flooded with retransmissions."""

from __future__ import annotations

from collections import deque

import pytest

from ha.heartbeat.core.association import Association
from ha.heartbeat.core.outgoing import Outgoing
from ha.heartbeat.model.stream import Chunk, Frame, StreamPacket

FRAMES = 400
EVERY_MS = 50


@pytest.mark.parametrize("service_ms", [5, 20, 40])
def test_a_slow_peer_gets_few_retransmissions(service_ms: int) -> None:
    """Node b reads one packet every `service_ms`, however many are queued in its socket."""
    a, b = Association(1, 1400, 250), Association(1, 1400, 250)
    a.begin(0, [])
    b.begin(0, [])
    waiting: deque[StreamPacket] = deque()
    chunks = received = now = 0
    while received < FRAMES:
        now += 1
        assert now < 10 * FRAMES * EVERY_MS, f"{received} of {FRAMES} after {chunks} chunks; {len(waiting)} wait"
        if now % EVERY_MS == 0 and now <= FRAMES * EVERY_MS:
            a.submit(Frame("message", "cib", "cib", b"x" * 100))
        for outbound in a.due(now):
            waiting.append(outbound.packet)
            chunks += isinstance(outbound.packet, Chunk)
        if now % service_ms:
            continue
        if waiting:
            received += sum(isinstance(arrival, Frame) for arrival in b.receive(waiting.popleft(), now, []))
        for outbound in b.due(now):
            a.receive(outbound.packet, now, [])
    assert chunks < 1.1 * FRAMES


def test_an_acknowledgement_costs_no_more_in_an_old_association() -> None:
    """Acknowledged ranges may begin at 1, so iterating over their numbers would never finish."""
    outgoing = Outgoing(fragment_bytes=1200, max_repeat_ms=250)
    outgoing.next_number = number = 2**60
    outgoing.submit(Frame("up", "cib"))
    outgoing.due(0)
    assert outgoing.acknowledge(0, number, ((1, number),), 1)
    assert [piece.number for piece, _ in outgoing.due(1)] == [number]

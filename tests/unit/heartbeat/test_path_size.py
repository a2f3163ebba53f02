# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests an association over a path that drops long packets."""

from __future__ import annotations

from random import Random

import pytest
from msgspec.structs import replace

from ha.heartbeat.core.association import Association, Resized, Violation
from ha.heartbeat.core.incoming import Incoming
from ha.heartbeat.model.stream import Chunk, Frame, StreamPacket, from_fields, to_fields
from ha.heartbeat.model.wire import Fields, WireError

FULL_BYTES = 1_200
SLICE = Chunk(1, 1, 1, 1, 0, "message", "cib", "cib", 0, False, b"x", slice_count=2)


class Path:
    """Two ends, and a path from the first to the second that drops chunks with more than `limit` bytes of data."""

    def __init__(self, *, loss: float = 0.0) -> None:
        self.sender, self.receiver = Association(1 << 24, FULL_BYTES, 250), Association(2 << 24, FULL_BYTES, 250)
        self.now, self.limit = 1_000, 2 * FULL_BYTES
        self.loss, self.chance = loss, Random(1)
        self.messages: list[bytes] = []
        self.sizes: list[int] = []
        self.dropped: list[StreamPacket] = []
        for end in (self.sender, self.receiver):
            end.begin(self.now, ["cib"])
        self.run(1_000)

    def send(self, *sizes: int) -> list[bytes]:
        bodies = [self.chance.randbytes(size) for size in sizes]
        for body in bodies:
            self.sender.submit(Frame("message", "cib", "cib", body))
        return bodies

    def run(self, duration_ms: int) -> None:
        for self.now in range(self.now, self.now + duration_ms, 5):  # noqa: B020
            for each in self.sender.due(self.now):
                if isinstance(each.packet, Chunk) and len(each.packet.data) > self.limit:
                    self.dropped.append(each.packet)
                elif self.chance.random() >= self.loss:
                    self.deliver(each.packet)
            for each in self.receiver.due(self.now):
                self._answer(each.packet)

    def deliver(self, packet: StreamPacket) -> None:
        packet = from_fields(Fields(to_fields(packet, packed=True)))
        arrivals = self.receiver.receive(packet, self.now, ["cib"])
        self.messages += [each.body for each in arrivals if isinstance(each, Frame) and each.kind == "message"]

    def _answer(self, packet: StreamPacket) -> None:
        for arrival in self.sender.receive(packet, self.now, ["cib"]):
            if isinstance(arrival, Resized):
                self.sizes.append(arrival.size_bytes)
                if arrival.needs_reset:
                    self.sender.break_off(self.now, ["cib"])


@pytest.mark.parametrize(("limit", "sizes"), [(1_199, [192]), (300, [192]), (100, [192, 64])])
@pytest.mark.parametrize("loss", [0.0, 0.1])
def test_messages_in_flight_arrive_once_and_in_order_also_with_late_long_copies(
    limit: int, sizes: list[int], loss: float
) -> None:
    path = Path(loss=loss)
    path.limit = limit
    sent = path.send(10, 100_000, 900, 1_200, 3, 5_000)
    path.run(700)
    for packet in path.dropped[1::3]:
        path.deliver(packet)
    path.run(8_000)
    sent += path.send(1_000, 20_000)
    path.run(3_000)
    assert (path.sizes, path.sender.breaks) == (sizes, 0)
    assert path.messages == sent
    assert (path.receiver.incoming.waiting_bytes, path.receiver.incoming.slices) == (0, {})


def test_acknowledgements_of_other_traffic_do_not_count_as_answers_to_a_long_probe() -> None:
    path = Path()
    path.limit = 300
    path.send(5_000)
    for pause_ms in (50, 250, 700) * 40:
        path.send(20)
        path.run(pause_ms)
    assert path.sizes == [192]


@pytest.mark.parametrize("changes", [{"slice_index": 2}, {"slice_count": 1_025}, {"data": b""}])
def test_a_malformed_slice_is_rejected(changes: dict[str, object]) -> None:
    with pytest.raises(WireError, match="invalid slice"):
        from_fields(Fields(to_fields(replace(SLICE, **changes), packed=True)))


def test_slices_cannot_make_an_oversized_chunk() -> None:
    incoming, first = Incoming(), replace(SLICE, data=bytes(40_000))
    incoming.receive(first, 0)
    with pytest.raises(Violation, match="slices of a chunk"):
        incoming.receive(replace(first, slice_index=1), 0)

# SPDX-License-Identifier: GPL-2.0-or-later
"""A message stream under a burst: batches in both directions, and a peer that reads slowly or not at all."""

import socket

import pytest

from ha.ipc import codec
from ha.ipc.frames import frame
from ha.ipc.hello import Refused
from ha.ipc.limits import BATCH_BYTES, CONGESTED_BYTES, MAX_FRAME_BYTES
from ha.ipc.stream import MessageStream


class End(MessageStream):
    """A stream that is its own event loop: the test calls `read` and `write`."""

    def __init__(self, stream, max_queued=MAX_FRAME_BYTES):
        stream.setblocking(False)
        self.received, self.reason, self.write = [], None, None
        super().__init__(self, stream, limit=MAX_FRAME_BYTES, max_queued=max_queued)

    def watch(self, fd, on_readable):
        self.read = on_readable

    def watch_writable(self, fd, on_writable):
        self.write = on_writable

    def unwatch(self, fd):
        self.write = None

    def arrived(self, message):
        self.received.append(message.reason)

    def gone(self, reason):
        self.reason = reason

    def on_invalid_data(self, text):
        pytest.fail(text)


@pytest.fixture
def sockets():
    one, other = socket.socketpair()
    with one, other:
        yield one, other


def test_a_slow_reader_gets_every_message_in_order_and_in_bounded_batches(sockets):
    sender, receiver = map(End, sockets)
    texts = [f"{number:05}" for number in range(20_000)]
    size = len(frame(codec.encode(Refused(reason=texts[0])), MAX_FRAME_BYTES))
    for text in texts:
        sender.send(Refused(reason=text))
    assert sender.write is not None, "the socket is full"
    batches = []
    while len(receiver.received) < len(texts):
        before = len(receiver.received)
        receiver.read()
        batches.append(len(receiver.received) - before)
        assert batches[-1]
        if sender.write:
            sender.write()
    assert receiver.received == texts
    assert BATCH_BYTES // size <= max(batches) <= BATCH_BYTES // size + 1
    assert sender.write is None


def test_a_large_message_is_not_read_in_small_batches(sockets):
    sender, receiver = map(End, sockets)
    sender.send(Refused(reason="x" * 3 * BATCH_BYTES))
    receiver.read()
    receiver.read()
    assert receiver.received == ["x" * 3 * BATCH_BYTES]


def test_a_peer_that_does_not_read_is_disconnected_at_the_limit(sockets):
    sender = End(sockets[0], max_queued=10_000)
    for _ in range(100_000):
        sender.send(Refused(reason="x" * 100))
        if sender.closed:
            break
    assert sender.has_overflowed
    assert sender.reason.startswith("the peer is not reading")


def test_congestion_is_reported_once_and_ends_when_everything_is_sent(sockets):
    sender, receiver = map(End, sockets)
    reports = []
    sender.on_backlog = reports.append
    for _ in range(4):
        sender.send(Refused(reason="x" * (CONGESTED_BYTES // 2)))
    while sender.write:
        assert reports == [True]
        receiver.read()
        sender.write()
    assert reports == [True, False]

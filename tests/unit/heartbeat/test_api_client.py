# SPDX-License-Identifier: GPL-2.0-or-later
"""The API client, against a scripted heartbeat at the register socket."""

from __future__ import annotations

import select
import socket
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from ha.heartbeat.io.api_client import REGISTER, ApiClient, ApiTimeout
from ha.heartbeat.model.api import HEADER, MAGIC, OK, RESPONSE
from ha.heartbeat.model.wire import Fields, encode_unsigned
from ha.root import Root
from tests.real.support.waiting import wait_for

IMPATIENCE_S = 0.002


def framed(**fields: str) -> bytes:
    data = encode_unsigned(Fields(list(fields.items())))
    return HEADER.pack(len(data), MAGIC) + data


@pytest.fixture
def connected(short_path: Path) -> Iterator[tuple[ApiClient, socket.socket]]:
    """A client that has signed on, and heartbeat's end of its connection."""
    root = Root.choose(str(short_path))
    path = root.path(REGISTER)
    path.parent.mkdir(parents=True)
    ends: list[socket.socket] = []
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(path))
        listener.listen(1)

        def answer() -> None:
            ends.append(listener.accept()[0])
            ends[0].sendall(framed(t=RESPONSE, reqtype="signon", result=OK))

        thread = threading.Thread(target=answer)
        thread.start()
        with ApiClient(root, "chat") as client:
            thread.join()
            with ends[0]:
                yield client, ends[0]


def test_a_partly_received_message_survives_a_timeout(connected: tuple[ApiClient, socket.socket]) -> None:
    client, heartbeat = connected
    message = framed(t="chat", text="x" * 1000)
    for piece in (message[:3], message[3:8], message[8:500]):
        heartbeat.sendall(piece)
        with pytest.raises(ApiTimeout):
            client.receive(time.monotonic() + IMPATIENCE_S)
    heartbeat.sendall(message[500:] + framed(t="next"))
    assert client.receive(time.monotonic() + 5).text("text") == "x" * 1000
    assert client.receive(time.monotonic() + 5).text("t") == "next"


def test_a_receive_timeout_does_not_apply_to_later_sends(connected: tuple[ApiClient, socket.socket]) -> None:
    """After a short receive has timed out, the client sends more than fits into the socket buffer."""
    client, heartbeat = connected
    with pytest.raises(ApiTimeout):
        client.receive(time.monotonic() + IMPATIENCE_S)
    received = bytearray()

    def read_late() -> None:
        wait_for(lambda: not select.select([], [client._stream], [], 0)[1], "the buffer is full")
        full = time.monotonic()
        wait_for(lambda: time.monotonic() > full + 10 * IMPATIENCE_S, "the client has waited")
        while chunk := heartbeat.recv(65536):
            received.extend(chunk)

    reader = threading.Thread(target=read_late)
    reader.start()
    for _ in range(20):
        client.send(Fields([("t", "chat"), ("text", "x" * 100_000)]))
    client.close()
    reader.join()
    assert received.count(b"t=chat") == 20

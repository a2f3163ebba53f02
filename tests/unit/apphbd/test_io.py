# SPDX-License-Identifier: GPL-2.0-or-later
"""apphbd's I/O adapters, with valid and invalid heartbeat datagrams."""

from __future__ import annotations

import os
import random
import socket
from collections.abc import Callable, Iterator
from pathlib import Path
from unittest.mock import Mock

import pytest

from ha.apphbd.io.applications import MAX_CONNECTIONS_PER_USER, ApplicationSocket
from ha.apphbd.io.beats import MAX_REFUSALS_NOTED, Beats
from ha.apphbd.msg import Beat, GetClients, Goodbye
from ha.ipc import codec, credentials
from ha.ipc.credentials import Peer
from ha.rmd.io.pair import BeatLine
from ha.root import Root


class Inbox:
    def __init__(self) -> None:
        self.heard: list[Beat | Goodbye] = []
        self.refused: list[str] = []
        line = BeatLine()
        self.hearing = socket.socket(fileno=os.dup(line.end_of("apphbd")))
        self.saying = socket.socket(fileno=os.dup(line.end_of("cib")))
        self.beats = Beats(self.hearing, self.heard.append, self.refused.append)

    def send(self, data: bytes) -> None:
        self.saying.send(data)
        self.beats.readable()


@pytest.fixture
def inbox() -> Iterator[Inbox]:
    inbox = Inbox()
    yield inbox
    inbox.hearing.close()
    inbox.saying.close()


def beat(**changes: object) -> Beat:
    fields = {"module": "cib", "pid": os.getpid(), "interval_ms": 1, "warntime_ms": 2, "deadline_ms": 3, **changes}
    return Beat(**fields)  # type: ignore[arg-type]


def test_a_valid_heartbeat_is_accepted(inbox: Inbox) -> None:
    inbox.send(codec.encode(beat()))
    assert inbox.heard == [beat()]
    assert inbox.refused == []


@pytest.mark.parametrize(
    ("data", "reason"),
    [
        (lambda: codec.encode(beat(pid=1)), "claims to be pid 1"),
        (lambda: codec.encode(beat(module="rmd")), "claims to be rmd"),
        (lambda: codec.encode(beat(deadline_ms=0)), "deadline 0 ms"),
        (lambda: codec.encode(beat(warntime_ms=9)), "warntime 9"),
        (lambda: codec.encode(GetClients()), "sent GetClients"),
        (lambda: b"", "invalid message"),
        (lambda: b"\xff" * 1000, "invalid message"),
        (lambda: b"x" * 70_000, "too long"),
    ],
)
def test_an_invalid_heartbeat_is_rejected_with_the_reason(inbox: Inbox, data: Callable[[], bytes], reason: str) -> None:
    inbox.send(data())
    assert inbox.heard == []
    assert len(inbox.refused) == 1
    assert reason in inbox.refused[0]


def test_random_datagrams_neither_crash_apphbd_nor_flood_the_log(inbox: Inbox) -> None:
    chance = random.Random(7)
    good = codec.encode(beat())
    for _ in range(2000):
        mutated = bytearray(good)
        mutated[chance.randrange(len(good))] ^= 1 << chance.randrange(8)
        inbox.send(chance.choice([chance.randbytes(chance.randrange(200)), bytes(mutated[: chance.randrange(1, 200)])]))
    assert len(inbox.refused) == MAX_REFUSALS_NOTED
    inbox.heard.clear()
    inbox.send(good)
    assert inbox.heard == [beat()]


def test_connections_are_limited_per_user(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The limit also applies to connections that send nothing."""
    door = ApplicationSocket(Root(str(tmp_path)), Mock(now=lambda: 0))
    monkeypatch.setattr(credentials, "peer_of", lambda stream: Peer(1, 1000, 1000))
    pairs = [socket.socketpair() for _ in range(MAX_CONNECTIONS_PER_USER + 1)]
    for ours, _ in pairs:
        door._accept(ours)
    assert pairs[-1][0].fileno() == -1 and pairs[-2][0].fileno() != -1
    monkeypatch.setattr(credentials, "peer_of", lambda stream: Peer(1, 1001, 1001))
    other, theirs = socket.socketpair()
    door._accept(other)
    assert other.fileno() != -1
    door.close()
    for _, end in [*pairs, (other, theirs)]:
        end.close()

# SPDX-License-Identifier: GPL-2.0-or-later
"""apphbd's loop counts a heartbeat that is waiting in the socket, however busy it is."""

from __future__ import annotations

import contextlib
import os
import socket
from pathlib import Path

import pytest

from ha.apphbd.io import loop as loop_module
from ha.apphbd.io.loop import Loop
from ha.apphbd.msg import Beat, GetClients
from ha.ipc import codec
from ha.lib.machine import Arm, Client, Effect, Event, Fired, Instant, Received
from ha.rmd.io.pair import BeatLine
from ha.root import Root


class Clock:
    now: Instant = 1_000


class Slow:
    """A fake core that arms a timer on each heartbeat, and takes 50 ms for each client request."""

    def __init__(self, clock: Clock) -> None:
        self.clock = clock
        self.seen: list[str] = []

    def step(self, event: Event, now: Instant) -> list[Effect]:
        if isinstance(event, Fired):
            self.seen.append("timer")
        elif isinstance(event, Received) and isinstance(event.sender, Client):
            self.seen.append("program")
            self.clock.now += 50
        elif isinstance(event, Received):
            self.seen.append("beat")
            return [Arm("clients", now + 20)]
        return []


def test_a_queued_heartbeat_is_read_before_timers_fire_even_under_load(
    short_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    clock = Clock()
    monkeypatch.setattr(loop_module, "boot_time_ms", lambda: clock.now)
    root = Root.choose(short_path)
    root.run_dir.mkdir(parents=True)
    line = BeatLine()
    machine = Slow(clock)
    beat = codec.encode(Beat(module="heartbeat", pid=os.getpid(), interval_ms=1, warntime_ms=20, deadline_ms=30))
    with (
        socket.socket(fileno=os.dup(line.end_of("heartbeat"))) as worker,
        socket.socket(fileno=os.dup(line.end_of("apphbd"))) as inbox,
        contextlib.closing(Loop(machine, root=root, line=inbox, rmd=None, watchdog=None)) as loop,
    ):
        worker.send(beat)
        loop.turn()
        worker.send(beat)
        loop.heard(Client("flood", 1, 0), GetClients())
        loop.turn()
    assert machine.seen == ["beat", "program", "beat"]

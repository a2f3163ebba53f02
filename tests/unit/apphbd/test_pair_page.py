# SPDX-License-Identifier: GPL-2.0-or-later
"""rmd's channel and apphbd's loop in one process: their heartbeats travel in the shared page."""

import contextlib
import os
import select
import socket

import pytest

from ha.apphbd.core.machine import build
from ha.apphbd.io.loop import Loop, boot_time_ms
from ha.apphbd.io.rmd import Rmd
from ha.apphbd.msg import Beat, GetClients
from ha.lib.machine import Client, Received, Started
from ha.rmd.io.pair import BUSY_DEADLINE_MS, Channel
from ha.rmd.model import Settings
from ha.root import Root

SETTINGS = Settings(pair_interval_ms=10, pair_deadline_ms=60_000)


class Pair:
    def __init__(self, root, stack):
        self.channel = stack.enter_context(contextlib.closing(Channel(SETTINGS)))
        self.channel.open()
        self.theirs = stack.enter_context(socket.socket(fileno=os.dup(self.channel.theirs)))
        rmd = Rmd(self.theirs, os.getppid())
        stack.callback(os.close, rmd.life)
        self.core = build(rmd_pid=os.getpid())
        self.core.step(Started("first", 0), boot_time_ms())
        loop = Loop(self.core, root=root, line=None, rmd=rmd, watchdog=None)
        self.loop = stack.enter_context(contextlib.closing(loop))
        self.channel.share_page()
        self.channel.beat()
        self.loop.turn()
        assert [type(message) for message in iter(self.channel.receive, None)] == [Beat, Beat]

    def turn(self):
        """Run a turn of apphbd's loop that a descriptor of the test's own ends at once."""
        ready = os.eventfd(1)
        self.loop.watch(ready, lambda: None)
        self.loop.turn()
        self.loop.unwatch(ready)
        os.close(ready)

    def rmd_as_apphbd_sees_it(self, now):
        return self.core.step(Received(Client("test", 1, 0), GetClients()), now)[0].message.clients[0]


@pytest.fixture
def pair(short_path):
    root = Root.choose(short_path)
    root.run_dir.mkdir(parents=True)
    with contextlib.ExitStack() as stack:
        yield Pair(root, stack)


def test_each_side_sees_the_heartbeats_of_the_other_without_a_message(pair):
    began = boot_time_ms()
    while (now := boot_time_ms()) < began + 2:
        pass
    pair.channel.pulse(now)
    assert not select.select([pair.theirs], [], [], 0)[0]
    pair.turn()
    assert pair.rmd_as_apphbd_sees_it(now + 500).silent_ms == 500
    assert pair.channel.receive() is None
    assert pair.channel.last_pulse_of_apphbd() >= now


def test_an_old_timestamp_does_not_end_a_long_deadline_and_the_next_heartbeat_does(pair):
    pair.channel.pulse(boot_time_ms())
    pair.channel.beat(busy=True)
    pair.turn()
    assert pair.rmd_as_apphbd_sees_it(boot_time_ms()).deadline_ms == BUSY_DEADLINE_MS
    pair.channel.pulse(boot_time_ms())
    pair.turn()
    assert pair.rmd_as_apphbd_sees_it(boot_time_ms()).deadline_ms == SETTINGS.pair_deadline_ms

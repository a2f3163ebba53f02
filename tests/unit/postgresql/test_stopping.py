# SPDX-License-Identifier: GPL-2.0-or-later
"""The signals of a stop, and their times."""

import math
from signal import SIGINT, SIGKILL, SIGQUIT

import pytest

from ha.postgresql.clock import Clock
from ha.postgresql.control import Control
from ha.postgresql.stopping import shut_down

POSTMASTER, SESSION, COMMAND, CHECKPOINT_LSN = 1, 2, 3, 500


class Server(Clock):
    """A server with a session, which has started a command. The times count from SIGINT, which comes at 0."""

    def __init__(self, *, checkpoint_s=0, exit_s=math.inf, is_frozen=False, dies_after_s=0, alive=None):
        self.checkpoint_s, self.exit_s, self.is_frozen, self.dies_after_s = (
            checkpoint_s,
            exit_s,
            is_frozen,
            dies_after_s,
        )
        self.clock, self.time, self.signals = self, 0, {}
        self.alive = {POSTMASTER, SESSION, COMMAND} if alive is None else alive

    def now(self):
        return self.time

    def sleep(self, seconds):
        self.time += seconds
        if self.time >= self.exit_s:
            self.alive.clear()

    def pid(self):
        return POSTMASTER if POSTMASTER in self.alive else None

    def phase(self):
        return "stopping" if SIGINT in self.signals and not self.is_frozen else "ready"

    def control(self):
        return Control(
            "1", "shut down" if self.time >= self.checkpoint_s else "shutting down", 1, CHECKPOINT_LSN, 1, {}
        )

    def processes(self, sessions=frozenset()):
        return self.alive - (set() if SESSION in sessions else {COMMAND})

    def send(self, pid, number):
        self.signals.setdefault(number, self.time)
        if number == SIGQUIT and not self.is_frozen:
            self.alive -= {POSTMASTER, SESSION}
        elif number == SIGKILL and self.time >= self.dies_after_s:
            self.alive.discard(pid)


@pytest.mark.parametrize(
    ("behaviour", "limit_s", "received_s", "times"),
    [
        pytest.param({"alive": set()}, 60, 0, {}, id="stopped"),
        pytest.param({"alive": {SESSION, COMMAND}}, 60, 0, {SIGKILL: 0}, id="orphans"),
        pytest.param({"exit_s": 0.1}, 60, 0, {SIGINT: 0}, id="clean"),
        pytest.param({"checkpoint_s": 30, "exit_s": 32}, 60, 0, {SIGINT: 0}, id="slow"),
        pytest.param({"checkpoint_s": 99}, 60, 0, {SIGINT: 0, SIGQUIT: 36, SIGKILL: 36}, id="too slow"),
        pytest.param({"is_frozen": True}, 60, 0, {SIGINT: 0, SIGQUIT: 5, SIGKILL: 7}, id="frozen"),
        pytest.param({"is_frozen": True}, 5, 0, {SIGINT: 0, SIGQUIT: 3, SIGKILL: 3.5}, id="frozen, short limit"),
        pytest.param({}, 60, 0, {SIGINT: 0, SIGQUIT: 3.5, SIGKILL: 3.5}, id="archiver"),
        pytest.param({}, 60, 8, {SIGINT: 0, SIGQUIT: 8, SIGKILL: 8}, id="late successor"),
        pytest.param({}, 60, 99, {SIGINT: 0, SIGQUIT: 10.5, SIGKILL: 10.5}, id="no successor"),
        pytest.param({"dies_after_s": 90}, 60, 0, {SIGINT: 0, SIGQUIT: 3.5, SIGKILL: 3.5}, id="survives SIGKILL"),
    ],
)
def test_a_stop_escalates_by_the_clock_and_returns_when_no_process_is_left(behaviour, limit_s, received_s, times):
    server = Server(**behaviour)
    shut_down(server, limit_s, lambda lsn: lsn == CHECKPOINT_LSN and server.time >= received_s)
    assert server.signals == pytest.approx(times, abs=1) and not server.alive

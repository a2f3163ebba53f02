# SPDX-License-Identifier: GPL-2.0-or-later
"""rmd pings systemd's watchdog in time, also around slow steps and after a lost ping, and never floods it."""

import re
from pathlib import Path

from ha.rmd.io.pair import BUSY_DEADLINE_MS
from ha.rmd.io.watchdog_pings import WatchdogPings

UNIT = Path(__file__).parents[3] / "init" / "heartbeat.service"
WATCHDOG_MS = 1000 * int(re.search(r"^WatchdogSec=(\d+)s$", UNIT.read_text(), re.MULTILINE)[1])


class Receiver:
    def __init__(self, watchdog_ms=WATCHDOG_MS):
        self.now, self.received, self.is_full = 0, [], False
        self.pings = WatchdogPings(watchdog_ms // 2, self._receive, lambda: self.now)

    def _receive(self):
        if not self.is_full:
            self.received.append(self.now)
        return not self.is_full

    def turn(self):
        self.now = self.pings.due
        self.pings.send_if_due()


def test_an_idle_rmd_pings_twice_within_the_timeout():
    systemd = Receiver()
    for _ in range(3):
        systemd.turn()
        systemd.now += WATCHDOG_MS // 2 - 1
        systemd.pings.send_if_due()
    assert systemd.received == [0, WATCHDOG_MS // 2, WATCHDOG_MS]


def test_a_slow_step_has_more_time_from_systemd_than_from_apphbd():
    for began in range(0, WATCHDOG_MS // 2, 50):
        systemd = Receiver()
        systemd.turn()
        systemd.now = began
        systemd.pings.send_early()
        assert systemd.received[-1] + WATCHDOG_MS > began + BUSY_DEADLINE_MS


def test_many_steps_in_a_row_send_one_ping():
    systemd = Receiver()
    systemd.turn()
    for systemd.now in range(2000, 2500, 10):
        systemd.pings.send_early()
    assert systemd.received == [0, 2000]


def test_a_lost_ping_is_repeated_in_time():
    systemd = Receiver()
    systemd.turn()
    systemd.is_full = True
    systemd.turn()
    systemd.is_full = False
    systemd.turn()
    assert systemd.received == [0, WATCHDOG_MS * 6 // 10]


def test_the_steps_of_a_fresh_start_do_not_start_the_timer():
    systemd = Receiver()
    systemd.pings.send_early()
    assert not systemd.received


def test_nothing_is_sent_without_a_watchdog():
    systemd = Receiver(watchdog_ms=0)
    systemd.pings.send_if_due()
    systemd.pings.send_early()
    assert (systemd.received, systemd.pings.due) == ([], None)

# SPDX-License-Identifier: GPL-2.0-or-later
"""rmd pings systemd's watchdog in time, also around slow steps and after a lost ping, and never floods it."""

import re
from pathlib import Path

import pytest

from ha.rmd.io.watchdog_pings import MAX_INTERVAL_MS, WatchdogPings, timeout_ms
from ha.rmd.model import Settings

UNIT = Path(__file__).parents[3] / "init" / "heartbeat.service"
WATCHDOG_MS = 1000 * int(re.search(r"^WatchdogSec=(\d+)s$", UNIT.read_text(), re.MULTILINE)[1])


class Receiver:
    def __init__(self, watchdog_ms=WATCHDOG_MS):
        self.now, self.received, self.is_full = 0, [], False
        self.pings = WatchdogPings(watchdog_ms, self._receive, lambda: self.now)

    def _receive(self):
        if not self.is_full:
            self.received.append(self.now)
        return not self.is_full

    def turn(self):
        self.now = self.pings.due
        self.pings.send_if_due()


@pytest.mark.parametrize(("watchdog_ms", "interval_ms"), [(WATCHDOG_MS, MAX_INTERVAL_MS), (4_000, 2_000)])
def test_an_idle_rmd_pings_at_least_twice_within_the_timeout(watchdog_ms, interval_ms):
    systemd = Receiver(watchdog_ms)
    for _ in range(3):
        systemd.turn()
        systemd.now += interval_ms - 1
        systemd.pings.send_if_due()
    assert systemd.received == [0, interval_ms, 2 * interval_ms]


def test_the_unit_has_the_timeout_for_the_default_settings():
    assert timeout_ms(0, Settings()) == WATCHDOG_MS


@pytest.mark.parametrize("unit_ms", [10_000, WATCHDOG_MS, 900_000])
@pytest.mark.parametrize("stall_ms", [0, 120_000, 600_000])
def test_systemd_waits_longer_than_apphbd_and_no_shorter_than_its_unit_says(unit_ms, stall_ms):
    waits_ms = timeout_ms(unit_ms, Settings(stall_timeout_ms=stall_ms))
    assert waits_ms > stall_ms + 2 * MAX_INTERVAL_MS
    assert waits_ms >= unit_ms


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
    assert systemd.received == [0, MAX_INTERVAL_MS * 6 // 5]


def test_the_steps_of_a_fresh_start_do_not_start_the_timer():
    systemd = Receiver()
    systemd.pings.send_early()
    assert not systemd.received


def test_nothing_is_sent_without_a_watchdog():
    systemd = Receiver(watchdog_ms=0)
    systemd.pings.send_if_due()
    systemd.pings.send_early()
    assert (systemd.received, systemd.pings.due) == ([], None)

# SPDX-License-Identifier: GPL-2.0-or-later
"""An unused toolsd exits soon, but not between the calls of a recurring monitor."""

from __future__ import annotations

import pytest

from ha.toolsd.idle import IdleTimeout


def test_a_burst_of_calls_keeps_toolsd_only_briefly():
    timeout = IdleTimeout(None, 1_000)
    for now in range(1_000, 60_001, 500):
        timeout.on_call(now)
    assert timeout.exit_at == 75_000


@pytest.mark.parametrize("interval_s", [1, 10, 15, 20, 30, 60, 120])
def test_a_monitor_finds_toolsd_running_from_its_third_call(interval_s):
    timeout, starts = IdleTimeout(None, 0), []
    for number in range(1, 20):
        now = number * interval_s * 1000 + number % 2 * 300
        if now >= timeout.exit_at:
            timeout = IdleTimeout(timeout.last_call, now)
            starts.append(number)
        else:
            timeout.on_call(now)
    assert starts in ([], [1])


@pytest.mark.parametrize("last_call", [0, 10**12], ids=["an hour ago", "of another boot"])
def test_a_rare_call_does_not_prolong_the_stay(last_call):
    assert IdleTimeout(last_call, 3_600_000).exit_at == 3_615_000

# SPDX-License-Identifier: GPL-2.0-or-later
"""Restart delays, the restart limit, and the detection of a frozen apphbd."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ha.rmd.core.pair import LATENESS_TOLERANCE_MS, PairWatch
from ha.rmd.core.restarts import MAX_DELAY_MS, WELL_MS, Restarts, Verdict
from ha.rmd.model import Recovery

ENDLESS = Recovery(max_restarts=1_000_000)


def test_a_crash_loop_waits_longer_each_time_up_to_a_second() -> None:
    restarts = Restarts(ENDLESS)
    delays = [restarts.died(1, now).delay_ms for now in range(9)]
    assert delays == [0, 50, 100, 200, 400, 800, 1000, 1000, 1000]


@pytest.mark.parametrize(("lived_ms", "delay_ms"), [(WELL_MS - 1, 100), (WELL_MS, 0)])
def test_a_worker_that_ran_long_enough_is_restarted_immediately(lived_ms: int, delay_ms: int) -> None:
    restarts = Restarts(ENDLESS)
    restarts.died(1, 0)
    restarts.died(1, 1)
    assert restarts.died(lived_ms, 5000).delay_ms == delay_ms


def test_exceeding_the_limit_is_reported_once_and_resets_the_count() -> None:
    restarts = Restarts(Recovery(max_restarts=3, period_ms=1000))
    assert [restarts.died(1, now).exceeded for now in (0, 300, 600, 900, 950)] == [False, False, False, True, False]


def test_exits_older_than_the_period_do_not_count() -> None:
    restarts = Restarts(Recovery(max_restarts=3, period_ms=1000))
    assert not any(restarts.died(1, now).exceeded for now in range(0, 10_000, 334))


def test_a_manual_start_clears_the_restart_limit() -> None:
    restarts = Restarts(Recovery(max_restarts=3, period_ms=1000))
    for now in range(3):
        restarts.died(1, now)
    restarts.clear_limit()
    assert restarts.died(1, 4) == Verdict(0, False)
    assert restarts.restarts == 4


@given(st.lists(st.tuples(st.integers(0, 5000), st.integers(0, 5000)), max_size=80))
def test_a_delay_is_never_longer_than_a_second(deaths: list[tuple[int, int]]) -> None:
    restarts = Restarts(ENDLESS)
    now = 0
    for pause, lived in deaths:
        now += pause
        assert 0 <= restarts.died(lived, now).delay_ms <= MAX_DELAY_MS


@pytest.mark.parametrize(
    ("starts_ms", "deadline_ms", "hung", "expected_ms"),
    [
        ([], 0, 0, 10_000),  # never ready: the deadline of the stanza
        ([8], 333, 0, 333),  # heartbeat with default settings: its heartbeat deadline
        ([8], 100, 0, 300),  # a short deadtime: the floor
        ([8], 1_000, 0, 1_000),  # the other workers
        ([8, 900, 8], 1_000, 0, 2_700),  # one start was slow
        ([8], 1_000, 1, 2_000),
        ([8], 1_000, 2, 4_000),
        ([8], 1_000, 60, 10_000),  # capped by the deadline of the stanza
    ],
)
def test_the_start_deadline_adapts_to_earlier_starts(
    starts_ms: list[int], deadline_ms: int, hung: int, expected_ms: int
) -> None:
    restarts = Restarts(Recovery())
    for start_ms in starts_ms:
        restarts.became_ready(start_ms, deadline_ms)
    for _ in range(hung):
        restarts.hung_in_start()
    assert restarts.start_deadline_ms == expected_ms


def test_a_successful_start_resets_the_doubled_deadline() -> None:
    restarts = Restarts(Recovery())
    restarts.became_ready(8, 1_000)
    restarts.hung_in_start()
    restarts.became_ready(8, 1_000)
    assert restarts.start_deadline_ms == 1_000


def test_a_worker_without_heartbeats_has_no_start_deadline() -> None:
    assert Restarts(Recovery(start_deadline_ms=0)).start_deadline_ms == 0


def test_apphbd_has_the_start_deadline_first_and_then_the_pair_deadline() -> None:
    watch = PairWatch(start_deadline_ms=5000, deadline_ms=300)
    watch.started(0)
    assert not watch.frozen(4999)
    assert watch.frozen(5000)
    watch.beat(100)
    assert not watch.frozen(399)
    assert watch.frozen(400)


def test_apphbd_is_not_frozen_while_it_is_not_running() -> None:
    watch = PairWatch(start_deadline_ms=5000, deadline_ms=300)
    assert not watch.frozen(10_000)
    watch.started(0)
    watch.ended()
    assert not watch.frozen(10_000)
    watch.beat(5)  # a heartbeat that was still in flight
    assert watch.due is None


@pytest.mark.parametrize(("late_ms", "frozen"), [(LATENESS_TOLERANCE_MS, True), (LATENESS_TOLERANCE_MS + 1, False)])
def test_a_stalled_rmd_does_not_declare_apphbd_frozen(late_ms: int, frozen: bool) -> None:
    watch = PairWatch(start_deadline_ms=5000, deadline_ms=300)
    watch.started(0)
    watch.beat(0)
    watch.on_stall(late_ms, 300)
    assert watch.frozen(300) is frozen

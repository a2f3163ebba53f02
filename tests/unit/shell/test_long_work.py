# SPDX-License-Identifier: GPL-2.0-or-later
"""A worker sends heartbeats during a long step, for a time that depends on the size of its data."""

import hashlib
import time

import pytest

from ha.shell.long_work import FREE_MB, MAX_ALLOWANCE_MS, MS_PER_MB, TICK_MS, LongWork


def worker(grown_mb):
    beats, sizes = [], iter([50])
    return LongWork(lambda: beats.append(True), lambda: next(sizes, 50 + grown_mb)), beats


@pytest.mark.parametrize(
    ("grown_mb", "allowance_ms"), [(0, 0), (FREE_MB, 0), (FREE_MB + 10, 10 * MS_PER_MB), (10_000, MAX_ALLOWANCE_MS)]
)
def test_an_endless_loop_stops_heartbeats_when_its_allowance_is_spent(grown_mb, allowance_ms):
    work, beats = worker(grown_mb)
    for turn in (1, 2):
        for _ in range(2 * MAX_ALLOWANCE_MS // TICK_MS):
            work.on_tick()
        assert len(beats) == turn * allowance_ms // TICK_MS
        work.on_loop_beat()


def test_heartbeats_continue_within_a_long_native_call():
    work, beats = worker(100)
    with work.ticking():
        give_up = time.process_time() + 10
        while len(beats) < 3 and time.process_time() < give_up:
            beats.clear()
            hashlib.pbkdf2_hmac("sha256", b"", b"", 1_000_000)
    assert len(beats) >= 3

# SPDX-License-Identifier: GPL-2.0-or-later
"""Silences that came close to the deadtime are reported for a while, unless the peer really was down."""

import pytest
from msgspec.structs import replace

from ha.heartbeat.core.detector import LONG_SILENCE_KEPT_MS, Silence
from ha.heartbeat.model.ha_cf import Times
from ha.heartbeat.msg import LongSilence

TIMES = Times(keepalive_ms=200, warntime_ms=500, deadtime_ms=1000, initdead_ms=10_000)


def after(silent_ms, *, is_alive=True, restarted=False):
    silence = Silence(0, 0, restarted=restarted)
    silence.record(silent_ms, 5_000, TIMES, is_alive=is_alive)
    return silence


def test_a_long_silence_is_reported_until_it_is_old_or_the_deadtime_is_raised():
    assert after(700).longest_recent(6_000, TIMES) == LongSilence(silent_ms=700, age_ms=1_000, deadtime_ms=1_000)
    assert after(700).longest_recent(5_000 + LONG_SILENCE_KEPT_MS, TIMES) is None
    assert after(700).longest_recent(6_000, replace(TIMES, deadtime_ms=3_000)) is None


@pytest.mark.parametrize("silence", [after(599), after(60_000, is_alive=False), after(700, restarted=True)])
def test_a_short_silence_a_dead_peer_and_a_restart_are_not_reported(silence):
    assert silence.longest_recent(6_000, TIMES) is None

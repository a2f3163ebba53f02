# SPDX-License-Identifier: GPL-2.0-or-later
"""The failure detector does not count this node's own stalls as a peer's silence."""

from __future__ import annotations

from ha.heartbeat.core.detector import Punctuality, Silence
from ha.heartbeat.model.ha_cf import Times

TIMES = Times(keepalive_ms=200, warntime_ms=500, deadtime_ms=1000, initdead_ms=10_000)


def heard_at(moment: int) -> Silence:
    silence = Silence(0, 0)
    silence.heard(moment, TIMES, "eth0")
    return silence


def test_a_peer_is_dead_after_deadtime_of_silence() -> None:
    assert heard_at(5_000).deadline == 6_000


def test_each_packet_returns_the_length_of_the_preceding_silence() -> None:
    silence = heard_at(5_000)
    assert silence.heard(5_700, TIMES, "eth1") == 700
    assert (silence.longest_ms, silence.last_link, silence.deadline) == (5_000, "eth1", 6_700)


def test_a_stalled_node_does_not_declare_its_peers_dead() -> None:
    """After a stall of a minute, `now - last_heard > deadtime` would hold for every peer.

    The stall is no evidence about the peers, so each keeps the deadtime that it had left.
    """
    silence = heard_at(5_000)
    silence.excuse(60_000, 65_200, TIMES)
    assert silence.deadline == 66_000
    assert "of which we were away 60000 ms" in silence.evidence(65_200, TIMES)


def test_peers_get_at_least_warntime_after_a_stall() -> None:
    """A peer that had been silent for 999 ms when the stall began is not declared dead 1 ms after it ends."""
    silence = heard_at(5_000)
    silence.excuse(60_000, 65_999, TIMES)
    assert silence.deadline == 65_999 + TIMES.warntime_ms


def test_a_stall_is_subtracted_from_the_peers_silence() -> None:
    silence = heard_at(5_000)
    silence.excuse(60_000, 65_100, TIMES)
    assert silence.heard(65_150, TIMES, "eth0") == 150


def test_evidence_gives_the_silence_and_the_last_link() -> None:
    assert heard_at(5_000).evidence(6_003, TIMES) == ("silent for 1003 ms (deadtime 1000 ms), last heard on eth0")
    assert "never heard" in Silence(0, 0).evidence(6_003, TIMES)


def test_a_punctual_loop_reports_no_stall() -> None:
    punctuality = Punctuality(TIMES)
    assert punctuality.stall_ms(10**9) == 0
    punctuality.expect(1_000)
    assert punctuality.stall_ms(1_000) == 0
    assert punctuality.stall_ms(1_000 + punctuality.tolerance_ms) == 0


def test_a_late_loop_reports_its_stall_once() -> None:
    punctuality = Punctuality(TIMES)
    punctuality.expect(1_000)
    assert punctuality.stall_ms(4_000) == 3_000
    assert punctuality.stall_ms(4_000) == 0
    assert punctuality.stall_ms(4_005) == 0
    assert punctuality.worst_ms(4_900) == 3_000
    assert punctuality.worst_ms(4_006 + TIMES.deadtime_ms) == 0

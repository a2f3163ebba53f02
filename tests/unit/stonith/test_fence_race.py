# SPDX-License-Identifier: GPL-2.0-or-later
"""Whatever each of two nodes believes after a split, their calls of the fence agent are the whole lead apart."""

from __future__ import annotations

from itertools import product

import pytest

from ha.stonith.model.device import Device
from ha.stonith.model.fence_race import Delays, automatic_lead_ms, delays_for, race_wait_ms
from ha.stonith.msg import Race

LEAD_MS = 10_000
NONE = Delays()
DELAYS = (NONE, Delays(2_000, 2_000, 2_000), Delays(0, 2_000, 9_000), Delays(15_000, 15_000, 15_000))
ROLES = ("dc", "follower", "unsettled")
PRIORITIES = ("lower", "equal", "higher")


def calls(own, peer, **beliefs):
    """Return the earliest and the latest time of a node's call."""
    wait_ms = race_wait_ms(Race(lead_ms=LEAD_MS, **beliefs), own, peer)
    return wait_ms + own.shortest_ms, wait_ms + own.longest_ms


def gap_ms(one, other):
    return max(one[0] - other[1], other[0] - one[1])


def beliefs(priority_delay_ms):
    for role, priority, is_unfit in product(ROLES, PRIORITIES if priority_delay_ms else ["equal"], (False, True)):
        yield {"role": role, "priority": priority, "is_unfit": is_unfit, "priority_delay_ms": priority_delay_ms}


@pytest.mark.parametrize("priority_delay_ms", [0, 2_000, 15_000, 60_000])
def test_no_two_calls_are_closer_than_the_lead(priority_delay_ms):
    for own, peer, mine, theirs in product(DELAYS, DELAYS, beliefs(priority_delay_ms), beliefs(priority_delay_ms)):
        if mine["role"] != theirs["role"] or mine["role"] == "unsettled":
            gap = gap_ms(calls(own, peer, has_first_name=True, **mine), calls(peer, own, **theirs))
            assert gap >= LEAD_MS, (own, peer, mine, theirs)


@pytest.mark.parametrize("priority_delay_ms", [0, 2_000, 60_000])
@pytest.mark.parametrize("roles", [("dc", "follower"), ("follower", "dc"), ("unsettled", "unsettled")])
def test_nor_is_a_retry_closer_to_any_call_of_the_peer(priority_delay_ms, roles):
    def retries(own, peer, **beliefs):
        for after_ms in range(0, 200_000, 7_000):
            earliest_ms, latest_ms = calls(own, peer, retry_after_ms=after_ms, **beliefs)
            yield after_ms + earliest_ms, after_ms + latest_ms

    mine, theirs = ({"role": role, "priority_delay_ms": priority_delay_ms} for role in roles)
    firsts = [each for each in beliefs(priority_delay_ms) if each["role"] == roles[1] != "unsettled"]
    for own, peer in product(DELAYS, DELAYS):
        of_peer = {*retries(peer, own, **theirs), *(calls(peer, own, **each) for each in firsts)}
        for retry, call in product(set(retries(own, peer, has_first_name=True, **mine)), of_peer):
            assert gap_ms(retry, call) >= LEAD_MS, (own, peer, retry, call)


@pytest.mark.parametrize("priority_delay_ms", [0, 2_000, 15_000])
def test_no_call_is_closer_than_the_lead_to_that_of_an_older_peer(priority_delay_ms):
    for own, peer, mine in product(DELAYS, DELAYS, beliefs(priority_delay_ms)):
        if mine["role"] == "dc":
            continue  # it must not let a peer win that is still joining
        if mine["priority"] != "equal":
            wait_ms = priority_delay_ms if mine["priority"] == "higher" else 0
        else:
            wait_ms = 0 if mine["role"] == "follower" or own.longest_ms != peer.longest_ms else 8_000
        older = (wait_ms + peer.shortest_ms, wait_ms + peer.with_random_ms)
        assert gap_ms(calls(own, peer, is_peer_older=True, **mine), older) >= LEAD_MS, (own, peer, mine)


@pytest.mark.parametrize(
    ("own", "peer", "given", "call_ms"),
    [
        (NONE, NONE, {"role": "dc"}, 0),
        (NONE, NONE, {"role": "follower"}, 10_000),
        (NONE, NONE, {"role": "dc", "is_unfit": True}, 20_000),
        (NONE, NONE, {"role": "dc", "retry_after_ms": 1_000}, 19_000),
        (NONE, NONE, {"role": "follower", "retry_after_ms": 65_000}, 5_000),
        (NONE, DELAYS[1], {"role": "follower"}, 0),
        (DELAYS[1], NONE, {"role": "dc"}, 10_000),
        (DELAYS[3], NONE, {"role": "dc"}, 15_000),
        (NONE, NONE, {"role": "follower", "priority": "lower", "priority_delay_ms": 30_000}, 30_000),
        (NONE, NONE, {"role": "follower", "is_peer_older": True}, 10_000),
        (NONE, NONE, {"role": "dc", "is_peer_older": True}, 0),
        (DELAYS[1], NONE, {"role": "dc", "is_peer_older": True}, 18_000),
        (NONE, DELAYS[1], {"role": "follower", "is_peer_older": True}, 12_000),
        (NONE, DELAYS[3], {"role": "follower", "is_peer_older": True}, 0),
    ],
)
def test_nobody_waits_longer_than_needed(own, peer, given, call_ms):
    assert calls(own, peer, **given) == (call_ms, call_ms)


def test_the_delays_include_that_of_the_agent():
    devices = [
        Device("a", "fence_x", {"pcmk_delay_base": "n1:2s", "pcmk_delay_max": "7s", "delay": "1"}),
        Device("b", "x"),
    ]
    assert delays_for("n1", devices) == Delays(0, 3_000, 8_000)


def test_the_lead_grows_only_with_a_long_deadtime():
    assert [automatic_lead_ms(each) for each in (150, 15_000, 32_000)] == [10_000, 10_000, 12_000]

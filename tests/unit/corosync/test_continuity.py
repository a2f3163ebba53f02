# SPDX-License-Identifier: GPL-2.0-or-later
"""A restarted ccm takes the quorum device's vote for its half only if the restart can hide no gap in its quorum."""

import pytest
from msgspec.structs import replace

from ha.corosync.model.settings import Device
from tests.unit.corosync.membership_world import DEADTIME_MS, World

SYNC_MS = 10_000


def pair():
    world = World(2, device=Device(sync_timeout_ms=SYNC_MS))
    world.run(2 * DEADTIME_MS)
    return world, *world.hosts


def has_quorum_alone(world, host):
    world.form_ring(host, quorate=True)
    world.run(2 * DEADTIME_MS)
    assert host.view.names() == (host.name,)
    return host.view.quorate


@pytest.mark.parametrize(("away_ms", "has_quorum"), [(0, True), (DEADTIME_MS - 500, True), (DEADTIME_MS, False)])
def test_a_restart_is_a_gap_if_it_takes_a_deadtime(away_ms, has_quorum):
    world, n1, _ = pair()
    world.form_ring(n1, quorate=None)
    world.run(2 * DEADTIME_MS)
    n1.kill()
    world.run(away_ms)
    world.give_verdict(n1, quorate=True)
    n1.start()
    assert has_quorum_alone(world, n1) == has_quorum


@pytest.mark.parametrize(
    ("waits_ms", "paused_ms", "has_quorum"),
    [(SYNC_MS, 0, True), (1_000, DEADTIME_MS + 500, False), (SYNC_MS + 2 * DEADTIME_MS, 0, False)],
)
def test_the_wait_for_corosyncs_verdict_is_no_gap(waits_ms, paused_ms, has_quorum):
    world, n1, _ = pair()
    n1.kill()
    world.form_ring(n1, quorate=True)
    n1.is_stalled = True
    n1.start()
    world.now += paused_ms
    world.run(waits_ms)
    n1.finish_connecting()
    assert has_quorum_alone(world, n1) == has_quorum


def test_a_half_that_auto_tie_breaker_chooses_goes_on_too():
    world = World(2)
    n1 = world.hosts[0]
    n1.kill()
    world.form_ring(n1, quorate=True)
    n1.start()
    assert has_quorum_alone(world, n1)


def test_a_half_that_was_rejected_stays_without_quorum_after_it_has_met_its_peer():
    world, n1, n2 = pair()
    world.form_ring(n2, quorate=True)
    world.form_ring(n1, quorate=False)
    world.form_ring(n1, n2, quorate=True)
    assert n1.view.quorate  # but its CIB is not synchronized yet
    n1.kill()
    world.form_ring(n1, quorate=True)
    n1.start()
    assert not has_quorum_alone(world, n1)


def test_a_peer_that_has_returned_during_the_restart_may_have_had_quorum():
    world, n1, n2 = pair()
    world.form_ring(n2, quorate=True)
    world.form_ring(n1, quorate=None)
    n1.kill()
    n2.kill()
    world.form_ring(n1, n2, quorate=True)
    n1.start()
    world.run()
    assert not has_quorum_alone(world, n1)


def test_restarts_without_an_answer_to_the_others_add_up():
    world, n1, _ = pair()
    world.form_ring(n1, quorate=None)
    for _ in range(4):
        n1.kill()
        n1.ring = replace(n1.ring, is_quorate=True)
        n1.start()
        n1.advance()
        n1.is_stalled = True
        world.run(DEADTIME_MS // 3)
        n1.is_stalled = False
    n1.kill()
    n1.start()
    assert not has_quorum_alone(world, n1)


def test_the_memo_of_another_incarnation_does_not_count():
    world, n1, _ = pair()
    earlier = n1.memo
    n1.kill()
    n1.memo = replace(earlier, life="another")
    world.form_ring(n1, quorate=True)
    n1.start()
    assert not has_quorum_alone(world, n1)

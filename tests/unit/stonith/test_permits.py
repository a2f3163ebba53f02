# SPDX-License-Identifier: GPL-2.0-or-later
"""An agent is called for the DC only with fresh proof that its executor may still fence."""

from __future__ import annotations

import pytest

from ha.ccm.msg import ViewProof
from ha.lib.machine import Connected, Local, Received
from ha.stonith.core.permits import MAX_AGE_MS, MAX_WAIT_MS, NO_PROOF, NO_QUORUM
from ha.stonith.msg import Fenced, FenceNode
from tests.unit.stonith.world import FAILS, OK, POWER, World, primitive

DELAYED = primitive("power", pcmk_host_list="n1 n2 n3", pcmk_delay_base="5s")
BY_HAND = FenceNode(request_id="by hand", target="n3", action="reboot", timeout_ms=60_000)


def fencing_n3(world: World, **more: object) -> World:
    world.lose("n3")
    world.nodes["n1"].fences("n3", **more)
    world.advance(500)
    return world


def lose_quorum(world: World, left: str = "n1") -> None:
    world.quorate = False
    world.new_view(left)


def test_a_delayed_call_is_refused_after_the_loss_of_quorum() -> None:
    world = fencing_n3(World(DELAYED))
    lose_quorum(world)
    world.advance(6_000)
    assert world.called() == []
    assert NO_QUORUM in world.nodes["n1"].fenced()[0].reason


def test_a_delegated_executor_needs_quorum_itself() -> None:
    world = fencing_n3(World(DELAYED, constraints='<rsc_location id="l" rsc="power" node="n1" score="-INFINITY"/>'))
    lose_quorum(world, left="n2")
    world.advance(6_000)
    assert world.called() == []


def test_a_retry_needs_a_new_permit() -> None:
    world = fencing_n3(World(POWER, behave=lambda _, request: FAILS if request.target else OK))
    lose_quorum(world)
    world.advance(6_000)
    assert world.called() == ["n1: power reboot n3"]


@pytest.mark.parametrize(("resources", "delay_ms"), [(DELAYED, 0), (POWER, 5_000)])
def test_no_agent_is_called_while_ccm_gives_no_proof(resources: str, delay_ms: int) -> None:
    world = fencing_n3(World(resources), delay_ms=delay_ms)
    world.proves_views = False
    world.advance(2 * (5_000 + MAX_WAIT_MS))
    assert world.called() == []
    assert NO_PROOF in world.nodes["n1"].fenced()[0].reason


def test_a_proof_that_was_long_on_its_way_does_not_count_but_a_restarted_ccm_is_asked_again() -> None:
    world = World(POWER)
    world.proves_views, asked_at = False, world.now
    fencing_n3(world).advance(MAX_AGE_MS)
    world.nodes["n1"].give(Received(Local("ccm"), ViewProof(view=world.view_id, quorate=True, since=asked_at)))
    assert world.called() == []
    world.proves_views = True
    world.nodes["n1"].give(Connected(Local("ccm")))
    assert world.called() == ["n1: power reboot n3"]


def test_a_later_view_with_quorum_permits_the_call() -> None:
    world = fencing_n3(World(DELAYED))
    world.new_view("n1", "n2")
    world.advance(6_000)
    assert world.called() == ["n1: power reboot n3"]


def test_the_survivor_of_two_fences_in_its_view_without_quorum() -> None:
    world = World(DELAYED, names=("n1", "n3"))
    world.quorate = False
    fencing_n3(world).advance(6_000)
    assert world.called() == ["n1: power reboot n3"]


@pytest.mark.parametrize("joins_the_dc", [False, True])
def test_an_operator_needs_no_quorum(joins_the_dc: bool) -> None:
    world = World(DELAYED)
    if joins_the_dc:
        fencing_n3(world)
    lose_quorum(world)
    world.nodes["n1"].program(BY_HAND)
    world.advance(6_000)
    (result,) = world.nodes["n1"].replies
    assert isinstance(result, Fenced) and result.ok
    assert world.called() == ["n1: power reboot n3"]

# SPDX-License-Identifier: GPL-2.0-or-later
"""Fencing is held back while it is disarmed, or when too many nodes are lost at once."""

from __future__ import annotations

import pytest

from ha.lib.machine import Local, Received
from ha.stonith.msg import Fenced, FenceForProgram, FenceNode, FencingStatus, GetFencingStatus
from tests.unit.stonith.world import POWER, WALL_OFFSET_MS, World, primitive

FIVE = ("n1", "n2", "n3", "n4", "n5")
ALL = primitive("power", pcmk_host_list=" ".join(FIVE))


def disarmed_until(world: World, duration_ms: int) -> str:
    return str((world.now + WALL_OFFSET_MS + duration_ms) // 1000)


def test_automatic_fencing_fails_while_disarmed_and_resumes_afterwards() -> None:
    world = World(POWER)
    world.lose("n3")
    world.set_options(fencing_disarmed_until=disarmed_until(world, 600_000))
    node = world.nodes["n1"]
    node.fences("n3")
    assert [told.ok for told in node.fenced()] == [False]
    assert "disarmed" in node.fenced()[0].reason
    assert world.called() == []
    assert any("DISARMED" in note.text for note in node.notes)
    node.program(GetFencingStatus(request_id="s"))
    answer = node.replies[-1]
    assert isinstance(answer, FencingStatus) and answer.disarmed_until_s > 0
    assert "DISARMED" in answer.findings[0].what
    world.advance(601_000)
    assert "fencing is armed again" in [note.text for note in node.notes]
    node.fences("n3", key="f2")
    world.advance(1_000)
    assert [told.ok for told in node.fenced()] == [False, True]


def test_an_operator_may_fence_while_fencing_is_disarmed() -> None:
    world = World(POWER)
    world.set_options(fencing_disarmed_until=disarmed_until(world, 600_000))
    world.nodes["n1"].program(FenceNode(request_id="p", target="n3", action="off", timeout_ms=10_000))
    world.advance(1_000)
    told = world.nodes["n1"].replies[-1]
    assert isinstance(told, Fenced) and told.ok


@pytest.mark.parametrize("is_automatic", [False, True])
def test_disarmed_fencing_also_holds_for_a_daemon_that_uses_pacemakers_library(is_automatic: bool) -> None:
    world = World(POWER)
    world.set_options(fencing_disarmed_until=disarmed_until(world, 600_000))
    request = FenceNode(request_id="", target="n3", action="off", timeout_ms=10_000)
    relayed = FenceForProgram(request_id="p", request=request, program="tool", is_automatic=is_automatic)
    world.nodes["n1"].give(Received(Local("gatewayd"), relayed))
    world.advance(1_000)
    assert bool(world.called()) == world.nodes["n1"].replies[-1].ok != is_automatic


def test_rearming_takes_effect_immediately() -> None:
    world = World(POWER)
    world.lose("n3")
    world.set_options(fencing_disarmed_until=disarmed_until(world, 600_000))
    world.set_options()
    world.nodes["n1"].fences("n3")
    world.advance(1_000)
    assert [told.ok for told in world.nodes["n1"].fenced()] == [True]


def test_an_invalid_end_time_does_not_disarm_fencing() -> None:
    world = World(POWER)
    world.lose("n3")
    for value in ("soon", "-1", "9" * 40, "1e9", ""):
        world.set_options(fencing_disarmed_until=value)
    world.nodes["n1"].fences("n3")
    world.advance(1_000)
    assert [told.ok for told in world.nodes["n1"].fenced()] == [True]
    assert any("fencing-disarmed-until" in note.text for note in world.nodes["n1"].notes)


def test_requests_over_the_limit_are_held_and_fail_when_the_node_rejoins() -> None:
    world = World(ALL, names=FIVE, fencing_mass_limit="1")
    world.lose("n4")
    world.lose("n5")
    leader = world.nodes["n1"]
    leader.fences("n4", key="f4")
    leader.fences("n5", key="f5")
    world.advance(5_000)
    assert [(told.target, told.ok) for told in leader.fenced()] == [("n4", True)]
    assert len(world.called()) == 1
    world.nodes["n5"].up = True
    world.new_view("n1", "n2", "n3", "n5")
    assert [(told.target, told.ok) for told in leader.fenced()] == [("n4", True), ("n5", False)]
    assert "member again" in leader.fenced()[-1].reason


def test_a_held_request_proceeds_after_the_hold_time() -> None:
    world = World(ALL, names=FIVE, fencing_mass_limit="1", fencing_mass_hold="2min")
    world.lose("n4")
    world.lose("n5")
    leader = world.nodes["n1"]
    leader.fences("n4", key="f4")
    leader.fences("n5", key="f5")
    world.advance(119_000)
    assert len(leader.fenced()) == 1
    world.advance(5_000)
    assert [(told.target, told.ok) for told in leader.fenced()] == [("n4", True), ("n5", True)]


def test_an_operator_request_releases_a_held_request() -> None:
    world = World(ALL, names=FIVE, fencing_mass_limit="1")
    world.lose("n4")
    world.lose("n5")
    leader = world.nodes["n1"]
    leader.fences("n4", key="f4")
    leader.fences("n5", key="f5")
    leader.program(FenceNode(request_id="p", target="n5", action="reboot", timeout_ms=10_000))
    world.advance(1_000)
    assert [(told.target, told.ok) for told in leader.fenced()] == [("n4", True), ("n5", True)]


def test_a_member_that_must_be_fenced_is_never_held() -> None:
    world = World(ALL, names=FIVE, fencing_mass_limit="1")
    world.lose("n4")
    leader = world.nodes["n1"]
    leader.fences("n4", key="f4")
    leader.fences("n5", key="f5")  # its stop failed
    world.advance(1_000)
    assert [(told.target, told.ok) for told in leader.fenced()] == [("n4", True), ("n5", True)]


def test_a_rejoining_stonithd_receives_the_history() -> None:
    world = World(POWER)
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.advance(1_000)
    world.nodes["n3"].up = True
    world.new_view("n1", "n2", "n3")
    world.restart("n3")
    from ha.stonith.msg import FenceHistory, ForgetFenceHistory, GetFenceHistory

    def history(name: str) -> list[str]:
        world.nodes[name].program(GetFenceHistory(request_id="h"))
        answer = world.nodes[name].replies[-1]
        assert isinstance(answer, FenceHistory)
        return [f"{event.target} {event.state}" for event in answer.events]

    assert history("n3") == ["n3 success"]
    world.restart("n3")
    assert history("n3") == ["n3 success"], "an event received twice must be listed once"
    world.nodes["n2"].program(ForgetFenceHistory(request_id="c"))
    world.settle()
    assert [history(name) for name in ("n1", "n2", "n3")] == [[], [], []]

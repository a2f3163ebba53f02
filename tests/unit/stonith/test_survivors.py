# SPDX-License-Identifier: GPL-2.0-or-later
"""A power fencing fails if the same incarnation of its target answers after the agent's success."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from ha.heartbeat.msg import ModuleStatus
from ha.lib.machine import Local, Received
from ha.stonith.core.survivors import ANSWER_WAIT_MS, RETURNED_WAIT_MS
from tests.unit.stonith.world import METADATA, POWER, World, primitive

AGENT_MS = 100
LEVELS = "".join(
    f'<fencing-level id="l{index}" target="n3" index="{index}" devices="{name}"/>'
    for index, name in ((1, "power"), (2, "spare"))
)


def connect(world: World, *, is_up: bool = True) -> None:
    world.nodes["n3"].up = is_up
    world.nodes["n1"].give(Received(Local("heartbeat"), ModuleStatus(node="n3", module="stonithd", up=is_up)))
    world.settle()


def while_the_agent_runs(resources: str = POWER) -> World:
    """Return a cluster in which n1 fences the lost n3, which would answer."""
    world = World(resources)
    world.survivors.add("n3")
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.advance(AGENT_MS // 2)
    return world


def verdicts(world: World, node: str = "n1") -> list[bool]:
    return [each.ok for each in world.nodes[node].fenced()]


@pytest.mark.parametrize("rejoins", [True, False])
def test_a_target_that_is_back_in_the_same_incarnation_is_not_fenced(rejoins: bool) -> None:
    world = while_the_agent_runs()
    connect(world)
    if rejoins:
        world.new_view("n1", "n2", "n3")
    world.advance(AGENT_MS)
    assert verdicts(world) == verdicts(world, "n2") == [False]
    assert "n3 is still running" in world.nodes["n1"].fenced()[0].reason


@pytest.mark.parametrize("rejoins", [True, False])
def test_a_quick_reboot_is_no_failure(rejoins: bool) -> None:
    world = while_the_agent_runs()
    world.lives["n3"] = "second"
    world.members = ("n3",)
    world.nodes["n3"].start()
    connect(world)
    world.new_view("n1", "n2", *["n3"] * rejoins)
    world.advance(AGENT_MS)
    assert verdicts(world) == [True]


def test_a_target_that_returned_just_before_its_power_was_cut_counts_as_fenced_when_it_is_lost_again() -> None:
    world = while_the_agent_runs()
    connect(world)
    world.new_view("n1", "n2", "n3")
    world.nodes["n3"].up = False
    world.advance(15_000)
    assert verdicts(world) == []
    connect(world, is_up=False)
    world.lose("n3")
    assert verdicts(world) == [True]


def test_a_target_that_stays_a_member_after_its_return_is_not_fenced_even_if_its_stonithd_is_mute() -> None:
    world = while_the_agent_runs()
    world.new_view("n1", "n2", "n3")
    world.advance(AGENT_MS + RETURNED_WAIT_MS)
    assert verdicts(world) == [False]


def test_the_next_level_is_tried_for_a_member_that_answers() -> None:
    world = World(POWER + primitive("spare", pcmk_host_list="n3"), topology=LEVELS)
    world.survivors.add("n3")
    world.nodes["n1"].fences("n3")
    world.advance(AGENT_MS + 1)
    world.survivors.clear()
    world.advance(AGENT_MS + ANSWER_WAIT_MS)
    (result,) = world.nodes["n1"].fenced()
    assert (result.ok, result.device) == (True, "spare")


def test_the_executor_does_not_announce_the_fencing_of_a_coordinator_that_answers() -> None:
    world = World(POWER)
    world.survivors.add("n1")
    world.nodes["n1"].fences("n1")
    world.advance(1_000)
    assert verdicts(world, "n1") == verdicts(world, "n2") == [False]


def test_an_answer_after_the_success_is_recorded_as_a_failure_once() -> None:
    world = while_the_agent_runs()
    world.advance(AGENT_MS)
    assert verdicts(world) == [True]
    connect(world)
    world.new_view("n1", "n2", "n3")
    assert verdicts(world) == verdicts(world, "n2") == [True, False]


@pytest.mark.parametrize(
    ("changes", "fences_member", "fences_returned"),
    [
        ({"unfences": True}, True, True),
        ({"actions": ("on", "off", "status")}, True, True),
        ({"actions": ("off", "reboot")}, True, False),
        ({}, False, False),
    ],
)
def test_the_agents_metadata_decides_whether_the_target_may_survive(
    changes: dict[str, object], fences_member: bool, fences_returned: bool
) -> None:
    world = World("")
    world.metadata = replace(METADATA, **changes)
    world.configure(POWER)
    world.survivors.add("n3")
    world.nodes["n1"].fences("n3", key="member")
    world.advance(1_000)
    world.lose("n3")
    world.nodes["n1"].fences("n3", key="returned")
    world.advance(1)
    connect(world)
    world.new_view("n1", "n2", "n3")
    world.advance(1_000)
    assert verdicts(world) == [fences_member, fences_returned]

# SPDX-License-Identifier: GPL-2.0-or-later
"""After an operator's confirmation, no node begins another agent call for the fencings that were pending."""

from __future__ import annotations

import pytest

from ha.lib.machine import Received, Remote
from ha.stonith.model.execution import FenceAgentResult
from ha.stonith.msg import BY_HAND, ConfirmFenced, FenceNode, FenceReport, ResetYourself, RunDevice
from tests.unit.stonith.test_self_fencing import world as with_watchdogs
from tests.unit.stonith.world import FAILS, OK, POWER, Behaviour, World, primitive

HOSTS = {"pcmk_host_list": "n1 n2 n3"}
ONLY_ON_N2 = '<rsc_location id="l" rsc="power" node="n1" score="-INFINITY"/>'
LISTS_SLOWLY = Behaviour(2_000, FenceAgentResult(ok=True, output="n1\nn2\nn3\n"))


def fails(node, request):
    return LISTS_SLOWLY if request.action == "list" else FAILS


def confirm(world, node):
    world.nodes[node].program(ConfirmFenced(request_id="c", target="n3"), serial=2)
    world.settle()


def ask_to_reboot(world, key="p"):
    world.nodes["n1"].program(FenceNode(request_id=key, target="n3", action="reboot", timeout_ms=60_000))


def answers(world, key):
    node = world.nodes["n1"]
    return [(each.ok, each.device) for each in (*node.fenced(), *node.replies) if each.request_id == key][-1:]


@pytest.mark.parametrize("confirmer", ["n1", "n2"])
@pytest.mark.parametrize("constraints", ["", ONLY_ON_N2], ids=["on the coordinator", "on another node"])
@pytest.mark.parametrize("is_automatic", [True, False])
@pytest.mark.parametrize(
    ("devices", "after_ms", "calls"),
    [
        pytest.param(POWER, 50, 1, id="running"),
        pytest.param(POWER, 500, 1, id="before the retry"),
        pytest.param(POWER + primitive("spare", **HOSTS), 500, 1, id="before the next device"),
        pytest.param(primitive("power", pcmk_delay_base="10s", **HOSTS), 500, 0, id="delayed"),
        pytest.param(primitive("power", pcmk_host_check="dynamic-list"), 500, 0, id="in the host check"),
    ],
)
def test_no_call_begins_after_a_confirmation(devices, after_ms, calls, is_automatic, constraints, confirmer):
    world = World(devices, behave=fails, constraints=constraints)
    world.lose("n3")
    if is_automatic:
        world.nodes["n1"].fences("n3", key="p")
    else:
        ask_to_reboot(world)
    world.advance(after_ms)
    assert len(world.called()) == calls
    confirm(world, confirmer)
    world.advance(300_000)
    assert len(world.called()) == calls
    assert answers(world, "p") == [(True, BY_HAND)]


def test_a_call_that_waits_for_the_metadata_is_dropped():
    world = World("")
    world.answers_metadata = False
    world.configure(POWER)
    world.lose("n3")
    step = RunDevice(key="k", device="power", action="reboot", target="n3", timeout_ms=60_000, view=None)
    world.nodes["n2"].give(Received(Remote("n1", "stonithd"), step))
    confirm(world, "n1")
    world.advance(60_000)
    assert world.called() == []


def test_a_fencing_that_is_requested_after_the_confirmation_is_carried_out():
    world = World(primitive("power", pcmk_delay_base="10s", **HOSTS))
    world.lose("n3")
    ask_to_reboot(world)
    world.advance(500)
    confirm(world, "n1")
    ask_to_reboot(world, "later")
    world.advance(60_000)
    assert world.called() == ["n1: power reboot n3"]
    assert answers(world, "later") == [(True, "power")]


@pytest.mark.parametrize(("target", "action"), [("n2", "reboot"), ("n3", "on")])
def test_other_targets_and_switching_on_are_not_concerned(target, action):
    results = [FAILS, OK]
    world = World(POWER, behave=lambda node, request: results.pop(0) if request.action == action else OK)
    world.nodes["n1"].fences(target, action)
    world.advance(500)
    confirm(world, "n1")
    world.advance(5_000)
    assert world.called() == [f"n1: power {action} {target}"] * 2


def test_a_late_confirmation_of_an_earlier_incarnation_cancels_nothing():
    world, late = World(primitive("power", pcmk_delay_base="10s", **HOSTS)), []
    world.lose("n3")
    world.lost_mail = lambda sender, to, message: isinstance(message, FenceReport) and not late.append(message)
    confirm(world, "n2")
    world.lives["n3"] = "second"
    world.new_view("n1", "n2", "n3")
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.nodes["n1"].give(Received(Remote("n2", "stonithd"), late[0]))
    world.advance(20_000)
    assert answers(world, "f1") == [(True, "power")]


@pytest.mark.parametrize("confirmer", ["n1", "n2"])
def test_a_member_is_no_longer_asked_to_reset_itself(confirmer):
    world = with_watchdogs()
    world.nodes["n1"].fences("n3")
    world.advance(500)
    confirm(world, confirmer)
    world.advance(10_000)
    assert sum(isinstance(each, ResetYourself) for each in world.nodes["n3"].told) == 1
    assert answers(world, "f1") == [(True, BY_HAND)]

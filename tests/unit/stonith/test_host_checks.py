# SPDX-License-Identifier: GPL-2.0-or-later
"""A device is used only for a target that it lists, or whose status it can read, whatever its agent would report."""

import pytest

from ha.stonith.model.execution import STATUS_OFF, FenceAgentResult
from tests.unit.stonith.world import FAILS, HANGS, OK, Behaviour, World, primitive

IS_OFF = Behaviour(result=FenceAgentResult(ok=False, rc=STATUS_OFF))


def names(hosts):
    return Behaviour(result=FenceAgentResult(ok=True, output=hosts))


def world_with(answers, resources=None, topology="", **parameters):
    """Return a world whose agents answer as `answers` says for "ACTION" or "DEVICE ACTION", and otherwise succeed."""

    def behave(node, request):
        return answers.get(f"{request.device} {request.action}", answers.get(request.action, OK))

    world = World(resources or primitive("host", **parameters), behave=behave, topology=topology)
    world.advance(5_000)
    return world


def fence(world, within_ms=20_000):
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.advance(within_ms)
    (result,) = world.nodes["n1"].fenced()
    return result


@pytest.mark.parametrize(
    ("check", "answers", "is_used"),
    [
        ("", {"list": names("n1\nn3")}, True),
        ("", {"list": names("n1")}, False),
        ("", {"list": names("")}, False),
        ("", {"list": FAILS}, True),
        ("", {"list": FAILS, "status": FAILS}, False),
        ("dynamic-list", {"list": FAILS}, False),
        ("status", {}, True),
        ("status", {"status": IS_OFF}, True),
        ("status", {"status": FAILS}, False),
        ("none", {"list": FAILS, "status": FAILS}, True),
    ],
)
def test_the_device_decides_whether_it_has_the_target(check, answers, is_used):
    world = world_with(answers, pcmk_host_check=check)
    result = fence(world)
    assert (result.ok, world.called()) == (is_used, ["n1: host reboot n3"] if is_used else [])
    assert result.has_no_device is not is_used
    assert is_used or result.reason.startswith("none of 1 fence devices can fence n3; host on n1: the device")


@pytest.mark.parametrize("has_levels", [False, True])
def test_a_machine_that_has_moved_is_fenced_on_its_new_hypervisor(has_levels):
    levels = "".join(f'<fencing-level id="{d}" index="{i}" target="n3" devices="{d}"/>' for i, d in enumerate("ab", 1))
    answers = {"a list": names("n3"), "b list": names("n1")}
    world = world_with(answers, primitive("a") + primitive("b"), levels if has_levels else "")
    answers.update({"a list": names("n1"), "b list": names("n3")})
    world.advance(60_000)
    assert fence(world).ok
    assert world.called() == ["n1: b reboot n3"]


def test_a_fresh_list_is_not_read_again():
    assert fence(world_with({"list": names("n3")}), within_ms=100).ok


@pytest.mark.parametrize("hosts", ["n3", "n1"])
@pytest.mark.parametrize("how", [FAILS, HANGS])
def test_the_last_good_list_decides_if_the_device_cannot_list(hosts, how):
    answers = {"list": names(hosts)}
    world = world_with(answers, fencing_drill_interval="0")
    answers["list"] = how
    world.advance(60_000)
    assert fence(world, within_ms=200_000).ok == (hosts == "n3")


def test_the_check_does_not_wait_for_a_monitor_that_hangs():
    world = world_with({"monitor": HANGS}, pcmk_host_check="status")
    world.nodes["n1"].device("start", "s", "host")
    assert fence(world, within_ms=500).ok

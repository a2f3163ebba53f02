# SPDX-License-Identifier: GPL-2.0-or-later
"""Fencing topology: levels of devices are tried in order."""

from __future__ import annotations

import pytest

from ha.stonith.model.execution import RunFenceAgent
from tests.unit.stonith.world import FAILS, HANGS, OK, POWER, Behaviour, World, primitive


def test_levels_are_tried_in_order_and_a_reboot_becomes_off_then_on() -> None:
    resources = "".join(primitive(device, pcmk_host_list="n3") for device in ("ipmi", "pdu1", "pdu2"))
    topology = (
        '<fencing-level id="l1" index="1" target="n3" devices="ipmi"/>'
        '<fencing-level id="l2" index="2" target="n3" devices="pdu1,pdu2"/>'
    )

    def behave(node: str, request: RunFenceAgent) -> Behaviour:
        return FAILS if request.device == "ipmi" or request.action == "on" else OK

    world = World(resources, ("n1", "n3"), behave, topology=topology)
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.advance(60_000)
    assert [call for call in world.called() if "ipmi" not in call] == [
        "n1: pdu1 off n3",
        "n1: pdu2 off n3",
        "n1: pdu1 on n3",
        "n1: pdu1 on n3",
        "n1: pdu2 on n3",
        "n1: pdu2 on n3",
    ]
    (told,) = world.nodes["n1"].fenced()
    assert (told.ok, told.device) == (True, "pdu1,pdu2")


def test_a_level_fails_if_one_of_its_devices_fails() -> None:
    resources = "".join(primitive(device, pcmk_host_list="n3") for device in ("pdu1", "pdu2"))
    topology = '<fencing-level id="l" index="1" target="n3" devices="pdu1,pdu2"/>'

    def behave(node: str, request: RunFenceAgent) -> Behaviour:
        return FAILS if request.device == "pdu2" else OK

    world = World(resources, ("n1", "n3"), behave, topology=topology)
    world.lose("n3")
    world.nodes["n1"].fences("n3", "off")
    world.advance(60_000)
    assert not world.nodes["n1"].fenced()[0].ok


def test_a_level_with_an_unknown_device_is_not_used() -> None:
    topology = '<fencing-level id="l" index="1" target="n3" devices="power,ghost"/>'
    world = World(POWER, topology=topology)
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    (told,) = world.nodes["n1"].fenced()
    assert "ghost" in told.reason
    assert world.called() == []


def test_the_next_level_does_not_wait_until_every_node_has_tried_a_dead_device() -> None:
    """The management board loses power together with its node."""
    world = World(
        primitive("ipmi", pcmk_host_list="n8") + primitive("pdu", pcmk_host_list="n8"),
        tuple(f"n{number}" for number in range(1, 9)),
        behave=lambda node, request: HANGS if request.device == "ipmi" and request.target else OK,
        topology='<fencing-level id="a" index="1" target="n8" devices="ipmi"/>'
        '<fencing-level id="b" index="2" target="n8" devices="pdu"/>',
    )
    world.lose("n8")
    world.nodes["n1"].fences("n8", timeout_ms=60_000)
    world.advance(62_000)
    assert [told.ok for told in world.nodes["n1"].fenced()] == [True]


def test_another_member_eventually_retries_a_failed_level() -> None:
    """The coordinator cannot reach the management board, and the next level fails too."""

    def behave(node: str, request: RunFenceAgent) -> Behaviour:
        if not request.target:
            return OK
        return FAILS if request.device == "pdu" else HANGS if node == "n1" else OK

    world = World(
        primitive("ipmi", pcmk_host_list="n3") + primitive("pdu", pcmk_host_list="n3"),
        behave=behave,
        topology='<fencing-level id="a" index="1" target="n3" devices="ipmi"/>'
        '<fencing-level id="b" index="2" target="n3" devices="pdu"/>',
    )
    world.lose("n3")
    world.nodes["n1"].fences("n3", timeout_ms=60_000)
    world.advance(70_000)
    assert [(told.ok, told.executor) for told in world.nodes["n1"].fenced()] == [(True, "n2")]


def test_a_device_of_two_levels_is_tried_for_each() -> None:
    calls: list[str] = []

    def behave(_node: str, request: RunFenceAgent) -> Behaviour:
        if not request.target:
            return OK
        calls.append(request.device)
        return FAILS if len(calls) <= 1 else OK

    world = World(
        primitive("ipmi", pcmk_host_list="n2", pcmk_reboot_retries="1"),
        names=("n1", "n2"),
        behave=behave,
        topology='<fencing-level id="a" index="1" target="n2" devices="ipmi"/>'
        '<fencing-level id="b" index="2" target="n2" devices="ipmi"/>',
    )
    world.lose("n2")
    world.nodes["n1"].fences("n2", timeout_ms=60_000)
    world.advance(70_000)
    assert [told.ok for told in world.nodes["n1"].fenced()] == [True]


@pytest.mark.parametrize("leader", ["n1", "n3"])
def test_power_is_restored_even_though_the_power_off_changed_the_view(leader: str) -> None:
    resources = "".join(primitive(device, pcmk_host_list="n3") for device in ("pdu1", "pdu2"))
    world = World(resources, topology='<fencing-level id="l" index="1" target="n3" devices="pdu1,pdu2"/>')
    world.nodes[leader].fences("n3")
    world.advance(150)
    world.lose("n3")
    world.advance(60_000)
    assert world.called() == ["n1: pdu1 off n3", "n1: pdu2 off n3", "n1: pdu1 on n3", "n1: pdu2 on n3"]


@pytest.mark.parametrize("target", ['target="N3"', 'target-pattern="^N[0-9]"'])
def test_node_names_in_levels_and_requests_are_case_insensitive(target: str) -> None:
    resources = "".join(primitive(device, pcmk_host_list="N3") for device in ("ipmi", "pdu"))
    world = World(resources, ("n1", "n3"), topology=f'<fencing-level id="l" index="1" {target} devices="pdu"/>')
    world.lose("n3")
    world.nodes["n1"].fences("N3")
    world.advance(1_000)
    assert world.called() == ["n1: pdu reboot n3"]
    assert [(told.target, told.ok) for told in world.nodes["n1"].fenced()] == [("n3", True)]

# SPDX-License-Identifier: GPL-2.0-or-later
"""Which node calls a fence agent, when, and with what. tests/twins has Pacemaker's outcome for each rule."""

import pytest
from msgspec.structs import replace

from ha.stonith.model.configuration import parse_configuration
from ha.stonith.model.device_test import definition
from ha.stonith.msg import DeviceMonitored, MonitorDevice
from tests.unit.stonith.world import FAILS, METADATA, OK, POWER, World, primitive


def fenced(world, **more):
    world.lose("n3")
    world.nodes["n1"].fences("n3", **more)
    began = world.now
    world.advance(60_000)
    return [
        (str(call), call.begin_ms - began) for call in world.calls if call.request.action in ("on", "off", "reboot")
    ]


@pytest.mark.parametrize(("operations", "executor"), [(["start"], "n2"), (["start", "stop"], "n1")])
def test_the_node_that_monitors_a_device_uses_it(operations, executor):
    world = World(POWER)
    for operation in operations:
        world.nodes["n2"].device(operation, operation)
        world.advance(1_000)
    world.restart("n1")
    assert fenced(world) == [(f"{executor}: power reboot n3", 0)]


@pytest.mark.parametrize(("skips_delays", "delay_ms"), [(False, 3_000), (True, 0)])
def test_the_maximum_limits_the_base_delay_and_an_operator_can_skip_both(skips_delays, delay_ms):
    world = World(primitive("power", pcmk_host_list="n3", pcmk_delay_base="30", pcmk_delay_max="3"))
    assert fenced(world, skips_delays=skips_delays) == [("n1: power reboot n3", delay_ms)]


def test_a_failed_call_is_repeated_after_a_pause():
    answers = [FAILS, OK]
    world = World(POWER, behave=lambda node, request: answers.pop(0) if request.action == "reboot" else OK)
    assert fenced(world) == [("n1: power reboot n3", 0), ("n1: power reboot n3", 1_100)]


@pytest.mark.parametrize(
    ("failures", "actions"),
    [(0, "monitor"), (1, "monitor monitor"), (2, "monitor monitor list"), (3, "monitor monitor list")],
)
def test_a_query_repeats_the_monitor_and_then_tries_the_list(failures, actions):
    answers = [*[FAILS] * failures, OK]
    device = primitive("power", pcmk_host_list="n3", pcmk_list_retries="1")
    world = World(device, behave=lambda node, request: answers.pop(0))
    world.nodes["n1"].program(MonitorDevice(request_id="1", device="power"))
    world.nodes["n1"].program(MonitorDevice(request_id="2", device="nothing"))
    world.advance(5_000)
    unknown, answer = world.nodes["n1"].replies
    assert unknown == DeviceMonitored(request_id="2", is_usable=False)
    assert (bool(answer.failure), " ".join(call.request.action for call in world.calls)) == (failures == 3, actions)


@pytest.mark.parametrize(
    ("lacking", "level", "expected"),
    [("reboot", "a", "a off"), ("on", "a,b", "a off, b off"), ("", "a,b", "a off, b off, a on")],
)
def test_some_devices_stay_off_after_a_reboot(lacking, level, expected):
    world = World("", topology=f'<fencing-level id="l" index="1" target="n3" devices="{level}"/>')
    world.metadata = replace(METADATA, actions=tuple(each for each in METADATA.actions if each != lacking))
    world.configure(primitive("a", pcmk_host_list="n3") + primitive("b", pcmk_host_list="n3", pcmk_reboot_action="off"))
    assert ", ".join(call[4:-3] for call, _ in fenced(world)) == expected


def test_rules_choose_the_parameters_on_each_node_and_all_nodes_test_the_same_definition():
    rule = '<rule id="r"><expression id="e" attribute="#uname" operation="eq" value="n2"/></rule>'
    own_set = (
        f'<instance_attributes id="s" score="5">{rule}<nvpair id="p" name="ip" value="near"/></instance_attributes>'
    )
    text = World(POWER.replace("</primitive>", own_set + "</primitive>")).configuration
    one, two = (parse_configuration(text, 1, node).devices["power"] for node in ("n1", "n2"))
    assert (one.parameters["ip"], two.parameters["ip"]) == ("10.0.0.1", "near")
    changed = parse_configuration(text.replace("near", "far"), 1, "n1").devices["power"]
    assert definition(one) == definition(two) != definition(changed)

# SPDX-License-Identifier: GPL-2.0-or-later
"""Fencing requests on several nodes, in virtual time."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from ha.ccm.msg import ViewId
from ha.cib.msg import Changed, Version
from ha.heartbeat.msg import ModuleStatus
from ha.lib.machine import Local, Message, Received, Remote
from ha.stonith.core.survivors import ANSWER_WAIT_MS
from ha.stonith.model.execution import FenceAgentResult, RunFenceAgent
from ha.stonith.msg import (
    ConfirmFenced,
    DeviceRan,
    Devices,
    Fenced,
    FenceHistory,
    FenceNode,
    ForgetFenceHistory,
    GetFenceHistory,
    ListDevices,
    Race,
    RunDevice,
)
from tests.unit.stonith.world import FAILS, HANGS, OK, POWER, Behaviour, World, primitive


def failing(*nodes: str, how: Behaviour = FAILS) -> Callable[[str, RunFenceAgent], Behaviour]:
    """Return an agent behaviour whose calls with a target misbehave on these nodes, or on all if none is given."""

    def behave(node: str, request: RunFenceAgent) -> Behaviour:
        return how if request.target and (not nodes or node in nodes) else OK

    return behave


def test_a_lost_node_is_fenced_and_all_nodes_are_notified_after_confirmation() -> None:
    world = World(POWER)
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.advance(99)
    assert world.nodes["n1"].fenced() == []
    world.advance(10)
    assert world.called() == ["n1: power reboot n3"]
    assert world.calls[-1].request.options == {"ip": "10.0.0.1", "nodename": "n3", "plug": "n3"}
    (told,) = world.nodes["n1"].fenced()
    assert (told.request_id, told.ok, told.device, told.executor) == ("f1", True, "power", "n1")
    assert told.at_s == 1_700_000_001
    (elsewhere,) = world.nodes["n2"].fenced()
    assert elsewhere == told


def test_a_repeated_request_is_answered_again_without_fencing_again() -> None:
    world = World(POWER)
    world.lose("n3")
    node = world.nodes["n1"]
    node.fences("n3")
    node.fences("n3")
    world.advance(1_000)
    assert len(node.fenced()) == 1
    node.fences("n3")
    world.advance(1_000)
    assert len(node.fenced()) == 2
    assert world.called() == ["n1: power reboot n3"]


def test_identical_requests_are_merged_and_all_requesters_answered() -> None:
    world = World(POWER)
    world.lose("n3")
    node = world.nodes["n1"]
    node.fences("n3", key="a")
    node.fences("N3", key="b")
    node.program(FenceNode(request_id="c", target="n3", action="reboot", timeout_ms=10_000))
    world.advance(1_000)
    assert [told.request_id for told in node.fenced()] == ["a", "b"]
    assert [reply.request_id for reply in node.replies if isinstance(reply, Fenced)] == ["c"]
    assert len(world.called()) == 1


def test_a_different_action_on_the_same_target_is_queued() -> None:
    world = World(POWER)
    world.lose("n3")
    world.nodes["n1"].fences("n3", "off", key="a")
    world.nodes["n1"].fences("n3", "on", key="b")
    assert world.called() == ["n1: power off n3"]
    world.advance(1_000)
    assert world.called() == ["n1: power off n3", "n1: power on n3"]


def test_a_client_cannot_take_over_a_request_of_the_crmd() -> None:
    world = World(POWER)
    node = world.nodes["n1"]
    node.program(FenceNode(request_id="f1", target="n2", action="off", timeout_ms=10_000))
    node.fences("n3", key="f1")
    world.advance(1_000)
    assert sorted(world.called()) == ["n1: power off n2", "n1: power reboot n3"]
    node.program(FenceNode(request_id="x", target="n2", action="off", timeout_ms=10_000))
    node.program(FenceNode(request_id="x", target="n3", action="on", timeout_ms=10_000))
    refused = node.replies[-1]
    assert isinstance(refused, Fenced) and not refused.ok


# Choice of the executor ----------------------------------------------------------------------------------------------


def test_the_target_never_runs_its_own_fence_agent() -> None:
    world = World(POWER)
    world.nodes["n1"].fences("n1")
    world.advance(1_000)
    assert world.called() == ["n2: power reboot n1"]
    assert world.nodes["n3"].fenced()[-1].executor == "n2"


def test_the_executor_broadcasts_the_result_if_the_coordinator_was_the_target() -> None:
    world = World(POWER)
    world.nodes["n1"].fences("n1", cause="stop of web failed")
    world.settle()
    world.nodes["n1"].up = False
    world.advance(99 + ANSWER_WAIT_MS)
    assert world.nodes["n2"].fenced() == []
    world.advance(10)
    for name in ("n2", "n3"):
        (told,) = world.nodes[name].fenced()
        assert (told.target, told.action, told.ok, told.executor) == ("n1", "reboot", True, "n2")
        world.nodes[name].program(GetFenceHistory(request_id="1"))
        history = world.nodes[name].replies[-1]
        assert isinstance(history, FenceHistory)
        assert [event.cause for event in history.events] == ["stop of web failed"]


@pytest.mark.parametrize("how", [OK, FAILS], ids=["confirmed", "failed"])
def test_the_executor_broadcasts_a_success_if_the_coordinator_has_left(how: Behaviour) -> None:
    ban = '<rsc_location id="l" rsc="power" node="n1" score="-INFINITY"/>'
    power = primitive("power", pcmk_host_list="n4")
    world = World(power, ("n1", "n2", "n3", "n4"), failing(how=how), constraints=ban)
    world.nodes["n1"].fences("n4")
    world.settle()
    world.lose("n1")
    world.advance(60_000)
    assert set(world.called()) == {"n2: power reboot n4"}
    assert [told.ok for told in world.nodes["n3"].fenced()] == ([True] if how is OK else [])
    assert [told.ok for told in world.nodes["n2"].fenced()] == ([True] if how is OK else [])


def test_the_executor_does_not_report_a_rebooted_target_after_the_coordinator_left() -> None:
    """The agent returns after the target has rejoined. Treating it as down would start its resources twice."""
    ban = '<rsc_location id="l" rsc="power" node="n1" score="-INFINITY"/>'
    slow = failing(how=Behaviour(duration_ms=40_000))
    world = World(primitive("power", pcmk_host_list="n4"), ("n1", "n2", "n3", "n4"), slow, constraints=ban)
    world.lose("n4")
    world.nodes["n1"].fences("n4")
    world.advance(20_000)
    world.nodes["n4"].up, world.lives["n4"] = True, "second"
    world.new_view("n1", "n2", "n3", "n4")
    world.lose("n1")
    world.advance(60_000)
    assert world.called() == ["n2: power reboot n4"]
    assert [world.nodes[name].fenced() for name in ("n2", "n3", "n4")] == [[], [], []]


def test_a_new_coordinator_does_not_fence_its_predecessor_twice() -> None:
    world = World(POWER, behave=failing(how=Behaviour(duration_ms=8_000)))
    world.nodes["n1"].fences("n1")
    world.advance(1_000)
    world.lose("n1")
    world.nodes["n2"].fences("n1", key="b")
    world.advance(20_000)
    assert world.called() == ["n2: power reboot n1"]
    assert [told.ok for told in world.nodes["n2"].fenced() if told.request_id == "b"] == [True]
    assert not world.nodes["n2"].left_jobs()


def test_a_partial_level_is_not_reported_if_the_coordinator_is_the_target() -> None:
    resources = "".join(primitive(device, pcmk_host_list="n1") for device in ("pdu1", "pdu2"))
    topology = '<fencing-level id="l" index="1" target="n1" devices="pdu1,pdu2"/>'
    world = World(resources, ("n1", "n2", "n3"), topology=topology)
    world.nodes["n1"].fences("n1", "off")
    world.advance(50)
    world.nodes["n1"].up = False
    world.advance(60_000)
    assert world.called() == ["n2: pdu1 off n1"]
    assert world.nodes["n2"].fenced() == world.nodes["n3"].fenced() == []


def test_a_recent_confirmation_answers_a_restarted_crmd_while_the_target_is_absent() -> None:
    world = World(POWER)
    world.lose("n3")
    node = world.nodes["n1"]
    node.fences("n3", key="a")
    world.advance(1_000)
    node.fences("n3", key="b")
    assert [told.request_id for told in node.fenced()] == ["a", "b"]
    assert len(world.called()) == 1
    node.program(FenceNode(request_id="c", target="n3", action="reboot", timeout_ms=10_000))
    world.advance(1_000)
    assert len(world.called()) == 2
    node.fences("n3", "off", key="d")
    world.advance(61_000)
    node.fences("n3", key="e")
    assert [call.split()[2] for call in world.called()] == ["reboot", "reboot", "off", "reboot"]


def test_a_target_that_came_back_and_is_lost_again_is_fenced_again() -> None:
    world = World(POWER)
    world.lose("n3")
    world.nodes["n1"].fences("n3", key="a")
    world.advance(1_000)
    world.nodes["n3"].up = True
    world.new_view("n1", "n2", "n3")
    world.lose("n3")
    world.nodes["n1"].fences("n3", key="b")
    world.advance(1_000)
    assert world.called() == ["n1: power reboot n3"] * 2


def test_a_confirmation_is_discarded_when_a_node_joins_from_another_partition() -> None:
    world = World(POWER)
    world.lose("n3")
    world.nodes["n1"].fences("n3", key="a")
    world.advance(1_000)
    world.lose("n2")
    world.nodes["n2"].up = True
    world.new_view("n1", "n2")  # n3 may have been in n2's partition until now
    world.nodes["n1"].fences("n3", key="b")
    world.advance(1_000)
    assert world.called() == ["n1: power reboot n3"] * 2


@pytest.mark.parametrize(("members", "calls"), [(("n1",), ["n1: power reboot n1"]), (("n1", "n2"), [])])
def test_a_node_fences_itself_only_if_it_is_the_only_member(members, calls) -> None:
    world = World(POWER, constraints='<rsc_location id="l" rsc="power" node="n2" score="-INFINITY"/>')
    world.new_view(*members)
    world.nodes["n1"].fences("n1")
    world.advance(1_000)
    assert world.called() == calls


def test_a_node_rejects_a_request_to_fence_itself() -> None:
    world = World(POWER)
    order = RunDevice(key="k", device="power", action="off", target="n2", timeout_ms=1_000)
    world.nodes["n2"].give(Received(Remote("n1", "stonithd"), order))
    assert world.called() == []
    _, _, answer = world.mail[-1]
    assert isinstance(answer, DeviceRan) and not answer.ok


def test_a_local_failure_is_retried_on_another_member() -> None:
    world = World(POWER, behave=failing("n1"))
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.advance(10_000)
    assert world.called() == ["n1: power reboot n3", "n1: power reboot n3", "n2: power reboot n3"]
    assert world.nodes["n1"].fenced()[0].executor == "n2"


def test_a_banned_node_delegates_to_another_member() -> None:
    ban = '<rsc_location id="l" rsc="power" node="n1" score="-INFINITY"/>'
    world = World(POWER, constraints=ban)
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.advance(1_000)
    assert world.called() == ["n2: power reboot n3"]


def test_the_requester_gets_the_reasons_when_all_attempts_fail() -> None:
    world = World(POWER, behave=failing())
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.advance(60_000)
    (told,) = world.nodes["n1"].fenced()
    assert not told.ok
    assert "power on n1: failed (exit code 1)" in told.reason
    assert "power on n2" in told.reason
    assert told.has_no_device is False
    assert world.nodes["n2"].fenced() == [told]


def test_fencing_fails_if_no_device_covers_the_target() -> None:
    world = World(primitive("power", pcmk_host_list="n1 n2"))
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    (told,) = world.nodes["n1"].fenced()
    assert (told.reason, told.has_no_device) == ("none of 1 fence devices can fence n3", True)


def test_an_attempt_fails_immediately_when_its_executor_leaves() -> None:
    ban = '<rsc_location id="l" rsc="power" node="n1" score="-INFINITY"/>'
    world = World(POWER, ("n1", "n2", "n3", "n4"), behave=failing("n2", how=HANGS), constraints=ban)
    world.lose("n4")
    world.nodes["n1"].fences("n3")
    world.advance(1_000)
    world.lose("n2")
    world.advance(500)
    assert world.called() == ["n2: power reboot n3"]
    (told,) = world.nodes["n1"].fenced()
    assert "n2 has left the cluster" in told.reason


def test_lost_requests_and_replies_are_resent_and_the_agent_runs_once() -> None:
    ban = '<rsc_location id="l" rsc="power" node="n1" score="-INFINITY"/>'
    world = World(POWER, constraints=ban)
    seen: list[Message] = []

    def lose_the_first_of_each(sender: str, to: str, message: Message) -> bool:
        known = any(type(other) is type(message) for other in seen)
        seen.append(message)
        return not known

    world.lost_mail = lose_the_first_of_each
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.advance(10_000)
    assert world.called() == ["n2: power reboot n3"]
    assert world.nodes["n1"].fenced()[0].ok


def test_a_request_is_resent_immediately_to_a_restarted_executor() -> None:
    ban = '<rsc_location id="l" rsc="power" node="n1" score="-INFINITY"/>'
    world = World(POWER, constraints=ban)
    world.lose("n3")
    world.lost_mail = lambda sender, to, message: isinstance(message, RunDevice)
    world.nodes["n1"].fences("n3")
    world.settle()
    world.lost_mail = lambda sender, to, message: False
    world.nodes["n1"].give(Received(Local("heartbeat"), ModuleStatus(node="n2", module="stonithd", up=True)))
    world.settle()
    assert world.called() == ["n2: power reboot n3"]
    assert world.now == 1_000


@pytest.mark.parametrize("name", ["", "x" * 257, "n3\naction=on", "n\x00"])
def test_invalid_target_names_and_request_ids_are_rejected(name: str) -> None:
    world = World(POWER)
    node = world.nodes["n1"]
    node.program(FenceNode(request_id="1", target=name, action="off", timeout_ms=10_000))
    node.program(ConfirmFenced(request_id="2", target=name))
    node.program(FenceNode(request_id=name, target="n3", action="off", timeout_ms=10_000))
    assert [reply.ok for reply in node.replies if isinstance(reply, Fenced)] == [False, False, False]
    assert world.called() == []


# Views ---------------------------------------------------------------------------------------------------------------


def test_requests_from_older_views_are_rejected_even_after_a_restart() -> None:
    world = World(POWER)
    world.lose("n3")
    node = world.nodes["n1"]
    node.fences("n3", view=ViewId(1, "ccm"))
    assert "older" in node.fenced()[0].reason
    node.start()
    node.fences("n3", key="f2", view=ViewId(1, "zzz"))
    assert "older" in node.fenced()[1].reason
    assert world.called() == []


def test_executors_refuse_older_views_too() -> None:
    world = World(POWER)
    world.new_view("n1", "n2", "n3")
    order = RunDevice(key="k", device="power", action="off", target="n3", timeout_ms=1_000, view=ViewId(1, "ccm"))
    world.nodes["n2"].give(Received(Remote("n1", "stonithd"), order))
    assert world.called() == []


def test_a_rejoined_target_is_not_fenced_for_the_old_view() -> None:
    world = World(POWER, behave=failing())
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.advance(50)
    world.nodes["n3"].up = True
    world.new_view("n1", "n2", "n3")
    world.advance(10_000)
    (told,) = world.nodes["n1"].fenced()
    assert "n3 is a member again" in told.reason
    assert {call.node for call in world.calls} == {"n1"}


@pytest.mark.parametrize("delay", ["", "9s"], ids=["queued", "delayed"])
def test_a_target_that_rejoins_while_its_request_waits_is_not_fenced(delay: str) -> None:
    power = primitive("power", pcmk_host_list="n1 n2 n3 n4", **({"pcmk_delay_base": delay} if delay else {}))
    world = World(power, ("n1", "n2", "n3", "n4"), failing(how=Behaviour(duration_ms=8_000)))
    world.lose("n4")
    world.lose("n3")
    world.nodes["n1"].fences("n4", key="a")
    world.nodes["n1"].fences("n3", key="b")
    world.advance(5_000)
    world.nodes["n3"].up, world.lives["n3"] = True, "second"
    world.new_view("n1", "n2", "n3")
    world.advance(60_000)
    assert world.called() == ["n1: power reboot n4"]
    told = {fenced.request_id: fenced for fenced in world.nodes["n1"].fenced()}
    assert told["a"].ok and not told["b"].ok and "n3 is a member again" in told["b"].reason


def test_a_member_can_be_fenced_for_its_failed_stop() -> None:
    world = World(POWER)
    world.nodes["n1"].fences("n3")
    world.advance(1_000)
    assert world.nodes["n1"].fenced()[0].ok


# Time ----------------------------------------------------------------------------------------------------------------


def test_each_attempt_gets_the_full_timeout_and_the_request_terminates() -> None:
    world = World(POWER, behave=failing(how=HANGS))
    world.lose("n3")
    world.nodes["n1"].fences("n3", timeout_ms=10_000)
    world.advance(30_000)
    (told,) = world.nodes["n1"].fenced()
    assert not told.ok
    assert world.called() == ["n1: power reboot n3", "n2: power reboot n3"]
    assert [call.request.timeout_ms for call in world.calls] == [10_000, 10_000]


def test_the_delay_of_a_request_is_applied() -> None:
    world = World(POWER)
    world.lose("n3")
    world.nodes["n1"].fences("n3", delay_ms=2_000)
    world.advance(1_999)
    assert world.called() == []
    world.advance(200)
    assert world.nodes["n1"].fenced()[0].ok


@pytest.mark.parametrize(
    ("configured", "delay_ms"), [("n1:5s", 0), ("n2:2s", 10_000), ("n1:5s;n2:5s", 15_000), ("", 10_000)]
)
def test_device_delays_decide_who_wins_a_fence_race(configured: str, delay_ms: int) -> None:
    world = World(primitive("power", pcmk_host_list="n1 n2", pcmk_delay_base=configured))
    world.nodes["n1"].fences("n2", race=Race(role="follower", lead_ms=10_000))
    world.advance(20_000)
    assert world.calls[-1].begin_ms - 1_000 == delay_ms


@pytest.mark.parametrize(("target", "delay_ms"), [("n2", 5_000), ("n3", 0)])
def test_the_devices_delay_may_depend_on_the_target(target: str, delay_ms: int) -> None:
    world = World(primitive("power", pcmk_host_list="n1 n2 n3", pcmk_delay_base="n2:5s;n1:1s"))
    world.nodes["n1"].fences(target)
    world.advance(20_000)
    assert world.calls[-1].begin_ms - 1_000 == delay_ms


def test_a_random_delay_stays_below_its_maximum() -> None:
    moments = set()
    for seed in range(8):
        world = World(primitive("power", pcmk_host_list="n3", pcmk_delay_max="4s"))
        world.nodes["n1"].starts = seed * 100
        world.nodes["n1"].start()
        world.nodes["n1"].fences("n3")
        world.advance(5_000)
        moments.add(world.calls[-1].begin_ms - 1_000)
    assert all(0 <= moment <= 4_000 for moment in moments)
    assert len(moments) > 3


def test_an_agent_that_timed_out_is_not_tried_again_on_this_node() -> None:
    world = World(primitive("power", pcmk_host_list="n3", pcmk_reboot_timeout="2s"), behave=failing(how=HANGS))
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.advance(60_000)
    assert world.called() == ["n1: power reboot n3", "n2: power reboot n3"]


def test_the_configured_number_of_retries_is_used() -> None:
    world = World(primitive("power", pcmk_host_list="n3", pcmk_reboot_retries="4"), ("n1", "n3"), failing())
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.advance(60_000)
    assert len(world.called()) == 4


# Devices -------------------------------------------------------------------------------------------------------------


def test_a_request_before_the_configuration_is_known_waits_for_it() -> None:
    world = World(POWER)
    node = world.nodes["n1"]
    whole, world.configuration = world.configuration, "<cib"
    node.start()
    node.fences("n3")
    assert world.called() == []
    world.configuration = whole
    world.configure(POWER)
    world.advance(1_000)
    assert node.fenced()[0].ok


def test_a_malformed_configuration_leaves_the_devices_unchanged() -> None:
    world = World(POWER)
    node = world.nodes["n1"]
    node.give(Received(Local("cib"), Changed(generation=9, version=Version(0, 9, 0), digest="", whole="<nonsense")))
    assert node.notes[-1].level == "error"
    node.program(ListDevices(request_id="1"))
    assert node.replies[-1] == Devices(request_id="1", devices=["power"])


def test_changes_of_the_configuration_are_followed() -> None:
    world = World(POWER)
    node = world.nodes["n1"]
    world.configure(primitive("other", pcmk_host_list="n2"))
    node.program(ListDevices(request_id="1"))
    node.program(ListDevices(request_id="2", target="n3"))
    assert node.replies[-2:] == [Devices(request_id="1", devices=["other"]), Devices(request_id="2", devices=[])]


def test_devices_with_dynamic_lists_are_named_only_if_they_list_the_target() -> None:
    def behave(node: str, request: RunFenceAgent) -> Behaviour:
        hosts = {"a": "n2,alias\nn3\n", "b": "n9\n", "c": "outlet7,x\n"}
        return Behaviour(result=FenceAgentResult(ok=True, output=hosts.get(request.device, "")))

    mapped = primitive("c", pcmk_host_check="dynamic-list", pcmk_host_map="n3:outlet7")
    resources = primitive("a") + primitive("b") + mapped
    world = World(resources, behave=behave)
    world.advance(1_000)
    node = world.nodes["n1"]
    node.program(ListDevices(request_id="1", target="n3"))
    world.advance(1_000)
    assert node.replies[-1] == Devices(request_id="1", devices=["a", "c"])


@pytest.mark.parametrize("timeout_ms", [60_000, 1_000])
def test_fencing_waits_a_limited_time_for_metadata(timeout_ms: int) -> None:
    world = World(POWER)
    world.answers_metadata = False
    world.configure(primitive("other", agent="fence_slow", pcmk_host_list="n3"))
    node = world.nodes["n1"]
    node.fences("n3", timeout_ms=timeout_ms)
    world.advance(1_999)
    assert world.called() == []
    world.advance(1)
    assert world.called() == ["n1: other reboot n3"]
    assert world.calls[-1].request.options["port"] == "n3"


# Confirmation and history --------------------------------------------------------------------------------------------


def test_a_manual_confirmation_completes_a_pending_request() -> None:
    world = World(POWER, behave=failing(how=HANGS))
    world.lose("n3")
    node = world.nodes["n1"]
    node.fences("n3")
    world.advance(1_000)
    node.program(ConfirmFenced(request_id="c", target="n3"))
    world.settle()
    assert [told.request_id for told in node.fenced() if told.ok] == ["c", "f1"]
    assert isinstance(node.replies[-1], Fenced) and node.replies[-1].ok
    assert world.nodes["n2"].fenced()[0].ok


def test_a_live_node_is_notified_when_it_is_wrongly_confirmed_as_down() -> None:
    world = World(POWER)
    world.nodes["n1"].program(ConfirmFenced(request_id="c", target="n3"))
    world.settle()
    assert [(told.target, told.life) for told in world.nodes["n3"].fenced()] == [("n3", "first")]


def test_the_history_is_replicated_survives_restarts_and_can_be_cleared() -> None:
    world = World(POWER)
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.advance(1_000)
    node = world.nodes["n2"]
    node.start()
    node.program(GetFenceHistory(request_id="1", target="n3"))
    history = node.replies[-1]
    assert isinstance(history, FenceHistory)
    (event,) = history.events
    assert (event.target, event.origin, event.executor, event.device, event.state, event.client) == (
        "n3", "n1", "n1", "power", "success", "crmd",
    )  # fmt: skip
    node.program(ForgetFenceHistory(request_id="2", target="n3"))
    assert node.replies[-1] == FenceHistory(request_id="2", events=[])


def test_fencing_in_progress_is_pending_in_the_history() -> None:
    world = World(POWER)
    world.lose("n3")
    node = world.nodes["n1"]
    node.fences("n3")
    node.program(GetFenceHistory(request_id="1"))
    history = node.replies[-1]
    assert isinstance(history, FenceHistory)
    assert [event.state for event in history.events] == ["pending"]


@pytest.mark.parametrize(("own", "takes_ms"), [({}, 55_000), ({"pcmk_reboot_timeout": "240s"}, 200_000)])
def test_a_slow_device_gets_the_time_that_is_configured(own: dict[str, str], takes_ms: int) -> None:
    device = primitive("power", pcmk_host_list="n3", **own)
    world = World(device, behave=lambda node, request: Behaviour(takes_ms) if request.target else OK)
    world.lose("n3")
    world.nodes["n1"].fences("n3", timeout_ms=60_000)
    world.advance(takes_ms + 1_000)
    assert [told.ok for told in world.nodes["n1"].fenced()] == [True]


def test_hundreds_of_queued_requests_can_fail_together() -> None:
    """A client sends the requests before the configuration is known, and no device covers the targets."""
    world = World(POWER, ("n1", "n2"))
    node = world.nodes["n1"]
    whole, world.configuration = world.configuration, "<cib"
    node.start()
    for number in range(400):
        request = FenceNode(request_id=f"r{number}", target=f"x{number}", action="reboot", timeout_ms=60_000)
        node.program(request, number)
    world.configuration = whole
    world.configure(primitive("power", pcmk_host_list="n9"))
    world.advance(5_000)
    assert sum(isinstance(reply, Fenced) for reply in node.replies) == 400

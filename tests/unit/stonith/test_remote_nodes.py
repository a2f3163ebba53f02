# SPDX-License-Identifier: GPL-2.0-or-later
"""Fencing a remote node, which is in no view. Its session takes the place of a cluster node's incarnation."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from ha.lib.machine import Local, Received
from ha.stonith.model.configuration import parse_configuration
from ha.stonith.msg import (
    BY_HAND,
    ConfirmFenced,
    DrillDevices,
    FenceNode,
    FencesItself,
    GetFenceHistory,
    GetFencingStatus,
    RemoteTarget,
)
from tests.unit.stonith.world import CRMD, FAILS, METADATA, OK, Behaviour, World, primitive

S1, S2 = RemoteTarget("s1"), RemoteTarget("s2")
POWER = primitive("power", pcmk_host_list="n1 n2 n3 r1", pcmk_host_map="R2:7")


def connection(name):
    return f'<primitive id="{name}" class="ocf" provider="pacemaker" type="remote"/>'


REMOTES = connection("r1") + connection("R2")


def state(name, session, in_ccm="true"):
    return f'<node_state id="{name}" uname="{name}" remote_node="true" in_ccm="{in_ccm}" session="{session}"/>'


def by_operator(world, node, target, action="reboot"):
    world.nodes[node].program(FenceNode(request_id="p", target=target, action=action, timeout_ms=10_000))


def results(world, node="n1"):
    return [(fenced.request_id, fenced.ok, fenced.life) for fenced in world.nodes[node].fenced()]


def test_every_crmd_learns_which_session_was_fenced():
    world = World(POWER + REMOTES)
    world.nodes["n1"].fences("R2", remote=S1)
    world.advance(1_000)
    assert world.called() == ["n1: power reboot r2"]
    assert results(world) == results(world, "n3") == [("f1", True, "s1")]
    world.nodes["n3"].give(Received(Local("connectd"), GetFenceHistory(request_id="h", target="R2")))
    assert [(event.target, event.state) for event in world.nodes["n3"].replies[-1].events] == [("r2", "success")]


@pytest.mark.parametrize(
    ("first", "second", "calls"),
    [(S1, S1, 1), (S1, S2, 2), (RemoteTarget(), RemoteTarget(), 2), (S1, RemoteTarget("s1", is_connected=True), 2)],
)
def test_a_recent_fencing_answers_only_for_the_same_lost_session(first, second, calls):
    world = World(POWER + REMOTES)
    for key, remote in (("f1", first), ("f2", second)):
        world.nodes["n1"].fences("r1", key=key, remote=remote)
        world.advance(1_000)
    assert len(world.called()) == calls
    assert results(world)[-1] == ("f2", True, second.session)


@pytest.mark.parametrize("second", ["n1", "n2"])
@pytest.mark.parametrize(("remote", "calls"), [(S1, 1), (S2, 2)])
def test_a_slow_agent_call_does_not_answer_for_a_later_session(second, remote, calls):
    only_n3 = "".join(f'<rsc_location id="{n}" rsc="power" node="{n}" score="-INFINITY"/>' for n in ("n1", "n2"))
    world = World(POWER + REMOTES, behave=lambda node, request: Behaviour(5_000), constraints=only_n3)
    world.nodes["n1"].fences("r1", remote=S1)
    world.advance(3_000)
    world.nodes[second].fences("r1", key="f2", remote=remote)
    world.advance(20_000)
    assert world.called() == ["n3: power reboot r1"] * calls
    assert ("f2", True, remote.session) in results(world, second)


def test_the_executor_names_the_session_if_the_coordinator_is_lost():
    ban = '<rsc_location id="ban" rsc="power" node="n1" score="-INFINITY"/>'
    world = World(POWER + REMOTES, behave=lambda node, request: Behaviour(5_000), constraints=ban)
    world.nodes["n1"].fences("r1", remote=S1)
    world.advance(1_000)
    world.lose("n1")
    world.advance(5_000)
    assert [(fenced.ok, fenced.life) for fenced in world.nodes["n3"].fenced()] == [(True, "s1")]


def test_an_operators_fencing_holds_for_the_session_at_its_start():
    world = World(POWER + REMOTES)
    world.node_states = f"<xpath-query>{state('r1', 'other')}{state('R2', 's1')}</xpath-query>"
    by_operator(world, "n2", "r2")
    world.node_states = state("R2", "s2")
    world.advance(200)
    assert results(world) == [("p", True, "s1")]


def test_an_operator_can_fence_while_the_cib_does_not_answer():
    world = World(POWER + REMOTES)
    by_operator(world, "n2", "r1")
    world.advance(1_000)
    assert results(world) == [("p", True, "")]


def test_the_dc_does_not_power_on_a_node_that_an_operator_is_switching_off():
    world = World(POWER + REMOTES)
    world.node_states = state("r1", "s1")
    by_operator(world, "n1", "r1", "off")
    world.nodes["n1"].fences("r1", remote=S1)
    world.advance(1_000)
    assert world.called() == ["n1: power off r1"]
    assert ("f1", True, "s1") in results(world)


def test_the_rate_limit_holds_each_loss_but_no_connected_node():
    world = World(POWER + REMOTES, fencing_mass_limit="1", fencing_mass_hold="10s")
    node = world.nodes["n1"]
    node.fences("r2", key="first", remote=S1)
    for remote in (S1, S2):
        world.calls.clear()
        node.fences("r1", key=remote.session, remote=remote)
        world.advance(9_000)
        assert world.called() == []
        world.advance(2_000)
        assert world.called() == ["n1: power reboot r1"]
    node.fences("r1", key="failed-stop", remote=RemoteTarget("s3", is_connected=True))
    assert len(world.called()) == 2


@pytest.mark.parametrize("where", ["n1", "n2"])
def test_a_confirmation_on_any_node_ends_the_pending_request(where):
    world = World(POWER + REMOTES)
    world.nodes["n1"].fences("r1", remote=S1, delay_ms=10_000)
    world.nodes[where].program(ConfirmFenced(request_id="c", target="R1"))
    world.advance(60_000)
    assert world.called() == []
    assert [(f.ok, f.device) for f in world.nodes["n1"].fenced() if f.request_id == "f1"] == [(True, BY_HAND)]


def test_levels_apply():
    levels = "".join(
        f'<fencing-level id="l{index}" index="{index}" target-pattern="^r" devices="{device}"/>'
        for index, device in enumerate(("board", "power"), 1)
    )
    world = World(
        POWER + primitive("board", pcmk_host_list="r1") + REMOTES,
        behave=lambda node, request: FAILS if request.device == "board" else OK,
        topology=levels,
    )
    world.nodes["n1"].fences("r1", remote=S1)
    world.advance(30_000)
    assert (world.called()[0], world.called()[-1]) == ("n1: board reboot r1", "n1: power reboot r1")
    assert results(world) == [("f1", True, "s1")]


@pytest.mark.parametrize("topology", ["", '<fencing-level id="l" index="1" target="n3" devices="watchdog"/>'])
def test_a_watchdog_never_fences_a_remote_node_even_if_it_was_a_cluster_node(topology):
    world = World("", topology=topology, stonith_watchdog_timeout="-1")
    for node in world.nodes.values():
        node.give(Received(CRMD, FencesItself(wait_ms=1_000)))
    world.settle()
    world.lose("n3")
    world.configure(connection("n3"))
    world.nodes["n1"].fences("n3", remote=S1)
    world.advance(100_000)
    assert results(world) == [("f1", False, "s1")]
    assert "does not apply to a remote node" in world.nodes["n1"].fenced()[0].reason


def unfencing_world(*, on_target=False):
    world = World("")
    world.metadata = replace(METADATA, unfences=True, on_target=on_target)
    world.configure(primitive("disk", pcmk_host_list="r1") + primitive("port", pcmk_host_list="r1") + REMOTES)
    world.nodes["n1"].fences("r1", "on", remote=RemoteTarget())
    world.advance(1_000)
    return world


def test_unfencing_needs_every_device():
    assert unfencing_world().called() == ["n1: disk on r1", "n1: port on r1"]


def test_unfencing_on_the_target_fails_with_the_reason():
    (fenced,) = unfencing_world(on_target=True).nodes["n1"].fenced()
    assert not fenced.ok and "a remote node cannot run fence agents" in fenced.reason


def test_status_and_device_tests_cover_remote_nodes():
    world = World(POWER + REMOTES + connection("r3"))
    world.nodes["n1"].program(DrillDevices(request_id="d"))
    world.advance(10_000)
    assert {call.request.target for call in world.calls if call.request.action == "status"} >= {"r1", "r2"}
    world.nodes["n1"].program(GetFencingStatus(request_id="s"))
    status = world.nodes["n1"].replies[-1]
    assert [each.node for each in status.nodes if each.levels] == ["n1", "n2", "n3", "r1", "r2"]
    assert [finding.what for finding in status.findings] == ["no fence device reaches r3"]


def test_a_guest_node_needs_no_device_and_a_template_defines_a_remote_node():
    configuration = parse_configuration(
        '<configuration><nodes><node id="1" uname="n1"/><node id="g" uname="g" type="remote"/></nodes><resources>'
        '<template id="t" class="ocf" provider="pacemaker" type="remote"/><primitive id="R1" template="t"/>'
        "</resources></configuration>"
    )
    assert (configuration.remote_nodes, configuration.targets) == ({"r1"}, {"n1", "r1"})

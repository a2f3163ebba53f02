# SPDX-License-Identifier: GPL-2.0-or-later
"""Views, quorum and multicast on corosync."""

from __future__ import annotations

import json

import pytest
from msgspec.structs import replace

from ha.ccm import model, msg
from ha.ccm.msg import ConfirmedDown, GetRing, GoOnWithout, MembershipEvent, Multicast
from ha.corosync.core.membership import state, wire
from ha.corosync.model import api
from ha.corosync.model.settings import Device, Node
from ha.heartbeat.msg import Deliver, ModuleStatus, NothingRuns
from tests.unit.corosync.membership_world import DEADTIME_MS, TOKEN_MS, World


def test_a_new_ring_gives_a_view_without_any_wait():
    world = World(3)
    n1, n2, n3 = world.hosts
    world.form_ring(n2, n3, quorate=True)
    world.form_ring(n1, quorate=False)
    assert n2.view == n3.view
    assert (n2.event, n2.view.names(), n2.view.lost, n1.event) == ("NEW_MEMBERSHIP", ("n2", "n3"), ("n1",), "INVALID")
    world.form_ring(n1, n2, n3, quorate=True)
    assert (n1.view.names(), n1.view.id.instance, world.now) == (("n2", "n3", "n1"), 3, 0)


def test_a_restarted_worker_resumes_its_view_and_misses_no_multicast():
    world = World(3)
    n1, n2, _ = world.hosts
    before = n1.view
    n2.kill()
    world.run(DEADTIME_MS - 100)
    n1.tell("crmd", Multicast(to_module="crmd", body=b"x"))
    n2.start()
    world.run(2 * DEADTIME_MS)
    assert [event.view for event in n1.all(MembershipEvent)] == [before]
    assert (n2.view, [each.body for each in n2.all(Deliver)]) == (before, [b"x"])


def test_corosync_daemons_without_our_workers_give_no_quorum():
    world = World(3)
    n1, n2, n3 = world.hosts
    n2.kill()
    n3.kill()
    world.run(DEADTIME_MS + 100)
    assert (n1.event, n1.view.lost, n1.view.left) == ("INVALID", ("n2", "n3"), ())
    status = n1.ask(GetRing())
    assert (status.quorate, status.nodes) == (True, ("n1", "n2", "n3"))
    assert status.withheld.endswith("ha membership go-on-without n2 n3")


def test_one_of_two_nodes_has_quorum_only_once_its_peer_is_fenced():
    world = World(2, two_node=True)
    n1, n2 = world.hosts
    n1.tell("crmd", ConfirmedDown(nodes=("n2",)))  # ignored, because n2 is still in the ring
    world.form_ring(n1, quorate=True)
    world.form_ring(n2, quorate=True)
    assert (n1.event, n2.event) == ("INVALID", "INVALID")
    fenced_life = n2.view.members[0].life
    n1.tell("crmd", ConfirmedDown(nodes=("n2",)))
    assert n1.event == "NEW_MEMBERSHIP"
    world.form_ring(n1, n2, quorate=True)
    assert msg.lives(n1.view.members)["n2"] != fenced_life


def with_last_man(**settings):
    """Return a world of two nodes in which n2 has left, and n1 has been killed since."""
    world = World(2, **settings)
    n1, n2 = world.hosts
    n2.tell("heartbeat", NothingRuns())
    n2.kill()
    world.run()
    assert (n1.event, n1.view.left) == ("NEW_MEMBERSHIP", ("n2",))
    world.synchronize(n1)
    n1.kill()
    return world


def boot_apart(world, *, quorate):
    for host in world.hosts:
        host.boot_id = "second"
        world.form_ring(host, quorate=quorate)
        host.start()
    world.run(11_000)
    return world.hosts


@pytest.mark.parametrize("two_node", [True, False])
def test_of_two_rebooted_nodes_only_the_last_with_quorum_starts_alone_and_only_with_proof(two_node):
    n1, n2 = boot_apart(with_last_man(two_node=two_node), quorate=True)
    assert (n1.event, n1.view.needs_proof, n1.view.is_survivor, n2.view.needs_proof) == ("INVALID", True, False, False)
    n1.tell("crmd", ConfirmedDown(nodes=("n2",)))
    n2.tell("crmd", ConfirmedDown(nodes=("n1",)))
    assert (n1.event, n2.event) == ("NEW_MEMBERSHIP", "INVALID")


def test_wait_for_all_is_cancelled_once_and_only_for_the_last_man_with_proof():
    world = with_last_man(two_node=True)
    n1, n2 = boot_apart(world, quorate=False)
    assert n1.cancellations == 0
    n1.tell("crmd", ConfirmedDown(nodes=("n2",)))
    n2.tell("crmd", ConfirmedDown(nodes=("n1",)))
    world.run(3_000)
    assert (n1.cancellations, n2.cancellations, n1.event) == (1, 0, "INVALID")
    world.give_verdict(n1, quorate=True)
    assert n1.event == "NEW_MEMBERSHIP"


def test_a_running_last_man_of_an_earlier_release_keeps_its_view():
    world = with_last_man(two_node=True)
    n1, before = world.hosts[0], world.hosts[0].view
    stored = json.loads(n1.disk[state.STATE_NAME])
    del stored["needs_proof"], stored["view"]["needs_proof"]
    n1.disk[state.STATE_NAME] = json.dumps({**stored, "ended": {}}).encode()
    n1.start()
    world.run(11_000)
    assert (n1.event, n1.view) == ("NEW_MEMBERSHIP", before)


def test_a_crmd_that_returns_after_leaving_is_not_taken_for_gone_cleanly():
    world = World(3)
    n1, n2, n3 = world.hosts
    n3.tell("heartbeat", NothingRuns())
    n3.tell("heartbeat", ModuleStatus(node="n3", module="crmd", up=True))
    world.form_ring(n1, n2, quorate=True)
    assert (n1.view.lost, n1.view.left) == (("n3",), ())


def test_corosync_may_stop_only_after_the_resources():
    (n1,) = World(1).hosts
    for _ in range(2):
        n1.callbacks.append(api.ShutdownRequested())
        n1.world.run()
        n1.tell("heartbeat", NothingRuns())
    assert n1.shutdown_answers == [False, True]


def test_a_quorum_device_is_awaited_and_its_loser_cannot_take_over_later():
    world = World(2, device=Device())
    n1, n2 = world.hosts
    world.form_ring(n1, quorate=None)
    world.form_ring(n2, quorate=None)
    world.run(5 * DEADTIME_MS)
    assert (n1.event, n2.event) == ("NOT_PRIMARY", "NOT_PRIMARY")
    world.give_verdict(n1, quorate=True)
    world.give_verdict(n2, quorate=False)
    assert (n1.event, n2.event) == ("NEW_MEMBERSHIP", "INVALID")
    n1.kill()
    world.give_verdict(n2, quorate=True)
    assert n2.event == "INVALID"
    assert "may have a newer CIB" in n2.ask(GetRing()).withheld


def test_a_pause_is_doubted_before_anything_else_happens():
    world = World(3)
    n1 = world.hosts[0]
    world.now += TOKEN_MS
    assert n1.ask(msg.GetMembership()).event == "NOT_PRIMARY"
    assert (n1.event, n1.view.id.instance) == ("PRIMARY_RESTORED", 1)


def test_a_long_pause_of_all_nodes_evicts_nobody():
    world = World(3)
    world.now += 10 * DEADTIME_MS
    world.run()
    assert [event.event for event in world.hosts[0].all(MembershipEvent)[1:]] == ["NOT_PRIMARY", "PRIMARY_RESTORED"]


@pytest.mark.parametrize("fault", ["ended", "hung"])
def test_a_node_without_a_working_corosync_loses_quorum_and_joins_again(fault):
    world = World(3)
    n1, n2, n3 = world.hosts
    if fault == "ended":
        n1.has_corosync = False
        n1.leave_group()
        n1.callbacks.append(api.Disconnected("killed"))
    else:
        n1.is_stalled = True
    world.form_ring(n2, n3, quorate=True)
    world.run(2 * DEADTIME_MS + 300)
    assert [event.event for event in n1.all(MembershipEvent)[-2:]] == ["EVICTED", "INVALID"]
    n1.tell("crmd", Multicast(to_module="crmd", body=b"x"))
    assert [each.body for each in n1.all(Deliver)] == [b"x"]
    n1.has_corosync, n1.is_stalled = True, False
    world.form_ring(n1, n2, n3, quorate=True)
    world.run(1_000)
    assert (n1.event, n1.view.names(), n2.all(Deliver)) == ("NEW_MEMBERSHIP", ("n2", "n3", "n1"), [])


def test_members_that_were_in_different_rings_do_not_keep_their_view():
    world = World(2, device=Device())
    n1, n2 = world.hosts
    world.form_ring(n1, quorate=None)
    world.form_ring(n2, quorate=None)
    world.form_ring(n1, n2, quorate=True)
    assert "EVICTED" in [event.event for event in n2.all(MembershipEvent)]
    assert [member.born_on for member in n1.view.members] == [1, 2]


def test_forcing_quorum_needs_corosync_and_the_operator_and_ends_with_the_return():
    world = World(3)
    n1, n2, n3 = world.hosts
    request = GoOnWithout(nodes=("n2", "n3"))
    assert n1.ask(request).refused == "still running: n2, n3"
    world.form_ring(n2, n3, quorate=False)
    world.form_ring(n1, quorate=False)
    assert n1.ask(request).refused.endswith("corosync-quorumtool -e 1")
    world.give_verdict(n1, quorate=True)
    assert n1.event == "INVALID"
    assert "is not enough" in n1.ask(GoOnWithout(nodes=("n2",))).refused
    assert [n1.ask(request), n1.ask(request)] == [msg.GoingOn(), msg.GoingOn(done=True)]
    assert (n1.event, n1.view.id.era) == ("NEW_MEMBERSHIP", 1)
    world.form_ring(n1, n2, n3, quorate=True)
    world.form_ring(n1, quorate=True)
    assert n1.event == "INVALID"


def test_the_node_list_and_the_times_follow_corosync():
    world = World(3)
    n1 = world.hosts[0]
    request = msg.ChangeNodes(request_id="1", node="n4", change="add")
    n1.tell("crmd", request)
    assert n1.received[-1].refused.endswith("pcs cluster node add n4")
    settings = replace(world.settings, nodes=(*world.settings.nodes, Node("n4", 40)), consensus_ms=5_000)
    for host in world.hosts:
        host.callbacks.append(api.SettingsChanged(settings))
    world.run()
    n1.tell("crmd", request)
    sent = n1.all(msg.LayerSettings)[-1]
    assert (n1.received[-1].refused, len(n1.view.votes), sent.node_ids["n4"], sent.deadtime_ms) == ("", 4, 40, 6_000)


def test_each_layer_continues_the_view_numbers_of_the_other():
    default = {model.STATE_NAME: model.encode(model.State(promised=7, last_man=True))}
    assert state.load(default).promised == 7
    back = model.load(default | {state.STATE_NAME: state.encode(state.State(promised=9))})
    assert (back.promised, back.last_man) == (9, False)


@pytest.mark.parametrize("data", [b"\xc1", b"\x81\xa4type\xa5Newer", b"\x81\xa4type\xa6Report"])
def test_invalid_messages_are_rejected(data):
    with pytest.raises(wire.WireError):
        wire.decode(data)


def test_a_node_that_was_left_behind_rejoins_although_its_verdict_comes_last():
    world = World(3)
    n1, n2, n3 = world.hosts
    world.form_ring(n2, n3, quorate=True)
    world.form_ring(n1, quorate=None)
    world.form_ring(n1, n2, n3, quorate=None)
    world.give_verdict(n2, n3, quorate=True)
    world.give_verdict(n1, quorate=True)
    assert [event.event for event in n1.all(MembershipEvent)[-2:]] == ["EVICTED", "NEW_MEMBERSHIP"]


def test_a_node_whose_corosync_returns_before_the_next_ring_does_not_evict_the_others():
    world = World(3)
    n1, n2, _ = world.hosts
    n1.has_corosync, n1.process = False, None
    n1.callbacks.append(api.Disconnected("killed"))
    world.run(DEADTIME_MS + 100)
    assert n1.event == "INVALID"
    n1.has_corosync = True
    world.form_ring(*world.hosts, quorate=True)
    world.run(1_000)
    assert "EVICTED" not in [event.event for event in n2.all(MembershipEvent)]
    assert (n1.event, n1.view.names()) == ("NEW_MEMBERSHIP", ("n2", "n3", "n1"))


def test_a_node_that_was_out_without_being_told_does_not_win_a_tie():
    world = World(2, device=Device())
    n1, n2 = world.hosts
    n1.is_stalled = True
    world.run(DEADTIME_MS)
    world.form_ring(n2, quorate=True)
    n2.kill()
    world.form_ring(n1, n2, quorate=True)
    n1.is_stalled = False
    world.form_ring(n1, quorate=True)
    world.run(100)
    assert (n2.event, n1.event) == ("NEW_MEMBERSHIP", "INVALID")

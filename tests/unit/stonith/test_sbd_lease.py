# SPDX-License-Identifier: GPL-2.0-or-later
"""When a node grants sbd a lease, and how long its peers wait. tests/scenarios has whole clusters with such an sbd."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from ha.ccm.msg import LayerSettings
from ha.lib.machine import Local, Lost, Received, Remote
from ha.stonith.model.sbd_lease import SbdSetup, wait_ms
from ha.stonith.msg import DeviceOperation, DrillDevices, GetFencingStatus, SbdLease, SelfFencers, WantSbdLease
from tests.unit.stonith.test_sbd import DISK, EITHER, sbd
from tests.unit.stonith.world import LRMD, POWER, World

LAYER = LayerSettings(
    layer="corosync", cluster="c", node_ids={}, deadtime_ms=8_000, has_tie_breaker=False, tie_breaker_wait_ms=0
)
SETUP = SbdSetup(watchdog_s=5, loop_s=1, io_s=3)
LEASE_MS, WAIT_MS = 7_500, 23_500
GATEWAYD = Local("gatewayd")
WITH_DISK, WITHOUT_DISK = sbd("a", EITHER, follows=True), sbd("", EITHER, follows=True)


def connect(world, name, layer=LAYER):
    if layer is not None:
        world.nodes[name].give(Received(Local("ccm"), layer))
    world.nodes[name].give(Received(GATEWAYD, WantSbdLease()))


def cluster(*, daemon=WITH_DISK, setup=SETUP, layer=LAYER, world=None, **options):
    world = world or World(DISK, **options)
    for name, node in world.nodes.items():
        node.sbd, node.sbd_setup = daemon, setup
        connect(world, name, layer)
    world.advance(4_000)
    return world


def lease_left_ms(world, name="n3"):
    leases = [each for each in world.nodes[name].replies if isinstance(each, SbdLease)]
    return max(0, leases[-1].until - world.now) if leases else 0


def status(world):
    world.nodes["n1"].program(GetFencingStatus(request_id="s"))
    return world.nodes["n1"].replies[-1]


@pytest.mark.parametrize(("watchdog_s", "expected_ms"), [(5, 23_500), (15, 39_000), (60, 129_000)])
def test_the_waits_are_those_of_the_manual(watchdog_s, expected_ms):
    assert wait_ms(replace(SETUP, watchdog_s=watchdog_s), LAYER) == expected_ms


def test_a_lease_ends_by_itself_without_a_proof():
    world = cluster()
    assert LEASE_MS - 1_000 <= lease_left_ms(world) <= LEASE_MS
    world.proves_views = False
    world.advance(LEASE_MS)
    assert lease_left_ms(world) == 0


def test_a_view_without_quorum_renews_nothing():
    world = cluster()
    world.quorate = False
    world.new_view("n3")
    world.advance(LEASE_MS)
    assert lease_left_ms(world) == 0


def test_one_node_of_two_gets_no_lease_even_with_quorum():
    world = cluster(layer=replace(LAYER, has_two_node_rule=True), world=World(DISK, names=("n1", "n3")))
    assert lease_left_ms(world, "n1")
    world.lose("n3")
    world.advance(LEASE_MS)
    assert (lease_left_ms(world, "n1"), status(world).sbd_lease_obstacles) == (
        0, {"n1": "with two_node, a lease needs both nodes"},
    )  # fmt: skip


@pytest.mark.parametrize(
    ("settings", "obstacle"),
    [
        ({"layer": None}, "only on corosync"),
        ({"setup": replace(SETUP, needs_cluster=True)}, "-z"),
        ({"setup": replace(SETUP, has_watchdog=False)}, "without a watchdog"),
        ({"setup": OSError("no header")}, "no header"),
        ({"layer": replace(LAYER, tie_breaker_wait_ms=30_000)}, "sync_timeout (30 s)"),
        ({"no_quorum_policy": "ignore"}, "no-quorum-policy"),
    ],
)
def test_unsuitable_settings_get_no_lease_and_cause_no_wait(settings, obstacle):
    world = cluster(**settings)
    assert (lease_left_ms(world), status(world).sbd_lease_waits) == (0, {})
    assert obstacle in status(world).sbd_lease_obstacles["n3"]


@pytest.mark.parametrize("resources", [DISK, POWER])
def test_a_diskless_sbd_gets_no_lease_and_no_remark(resources):
    world = cluster(daemon=WITHOUT_DISK, world=World(resources))
    assert (lease_left_ms(world), status(world).sbd_lease_waits, status(world).sbd_lease_obstacles) == (0, {}, {})


def test_a_diskless_sbd_does_not_inherit_the_lease_of_its_predecessor():
    world = cluster()
    world.nodes["n3"].sbd = replace(WITHOUT_DISK, pid=8)
    world.advance(LEASE_MS + 2_000)
    assert lease_left_ms(world) == 0


def as_earlier_release(world, name):
    """Strip the new fields from the node's reports, as release 0.3.0 sends them."""

    def strip(sender, to, message):
        if sender == name != to and isinstance(message, SelfFencers):
            older = [replace(each, waits=None, boot="", lease_wait_ms=0, lease_obstacle="") for each in message.sbd]
            world.nodes[to].give(Received(Remote(name, "stonithd"), replace(message, sbd=older)))
            return True
        return False

    world.lost_mail = strip


def test_no_lease_is_granted_while_a_node_of_an_earlier_release_could_fence():
    world = World(DISK)
    as_earlier_release(world, "n2")
    cluster(world=world)
    assert lease_left_ms(world) == 0 and "not confirmed by n2" in status(world).sbd_lease_obstacles["n3"]
    world.lose("n2")
    world.advance(3_000)
    assert lease_left_ms(world) == 0
    world.names = ("n1", "n3")  # n2 is removed
    world.new_view("n1", "n3")
    world.advance(3_000)
    assert lease_left_ms(world)


def test_a_longer_wait_is_confirmed_before_the_next_lease():
    world = cluster()
    world.lost_mail = lambda sender, to, message: to == "n1"
    world.nodes["n3"].give(Received(Local("ccm"), replace(LAYER, deadtime_ms=20_000)))
    world.advance(LEASE_MS)
    assert lease_left_ms(world) == 0


@pytest.mark.parametrize("restarts", [False, True], ids=["same stonithd", "new stonithd"])
def test_the_wait_is_announced_until_the_last_lease_can_have_no_effect(restarts):
    world = cluster()
    world.nodes["n3"].give(Lost(GATEWAYD))
    if restarts:
        world.restart("n3")
    world.advance(WAIT_MS - 2_000)
    assert status(world).sbd_lease_waits["n3"] == WAIT_MS
    world.advance(4_000)
    assert "n3" not in status(world).sbd_lease_waits


def test_a_restarted_stonithd_renews_the_lease_of_an_sbd_without_its_disk():
    world = cluster()
    world.nodes["n3"].sbd, world.nodes["n3"].sbd_setup = WITHOUT_DISK, OSError("no header")
    world.restart("n3")
    connect(world, "n3")
    world.advance(2 * LEASE_MS)
    assert lease_left_ms(world)


def test_a_restarted_gatewayd_gets_the_rest_of_the_lease():
    world = cluster()
    world.proves_views = False
    world.nodes["n3"].give(Lost(GATEWAYD))
    world.nodes["n3"].replies.clear()
    connect(world, "n3")
    assert lease_left_ms(world)


@pytest.mark.parametrize("has_new_incarnation", [False, True])
def test_a_fencing_counts_after_the_wait(has_new_incarnation):
    world = cluster()
    world.lose("n3")
    world.nodes["n1"].fences("n3", timeout_ms=5_000)
    if has_new_incarnation:  # which is lost before it has reported
        world.lives["n3"] = "second"
        world.new_view("n1", "n2", "n3")
        world.lose("n3")
    world.advance(WAIT_MS - 100)
    assert world.nodes["n1"].fenced() == []
    world.advance(1_200)
    assert [each.ok for each in world.nodes["n1"].fenced()] == [True]


def test_a_fencing_does_not_count_without_proof_that_the_waiting_node_is_still_a_member():
    world = cluster()
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.advance(5_000)
    world.proves_views = False
    world.advance(200_000)
    assert [each.ok for each in world.nodes["n1"].fenced()] == [False]


def test_a_member_that_is_never_lost_is_not_fenced_and_gets_its_lease_back():
    world = cluster()
    world.nodes["n1"].fences("n3")
    world.advance(2_000)
    assert lease_left_ms(world) == 0
    world.advance(200_000)
    (fenced,) = world.nodes["n1"].fenced()
    assert not fenced.ok and "has not certainly expired" in fenced.reason
    assert lease_left_ms(world)


def test_another_kind_of_device_does_not_wait():
    world = cluster(world=World(POWER))
    assert status(world).sbd_lease_waits["n3"] == WAIT_MS
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.advance(1_000)
    assert [each.ok for each in world.nodes["n1"].fenced()] == [True]


@pytest.mark.parametrize("resources", [DISK, POWER], ids=["fence_sbd", "another device"])
def test_the_lease_has_the_name_of_the_slot_that_sbd_reads(resources):
    world = World(resources)
    world.nodes["n2"].sbd_slot, world.nodes["n3"].sbd_slot = OSError("no slot"), "N3.example.org"
    cluster(world=world)
    leases = [[each for each in node.replies if isinstance(each, SbdLease)] for node in world.nodes.values()]
    assert [each[-1].name for each in leases] == ["n1", "", "N3.example.org"]


@pytest.mark.parametrize("restarts", [False, True], ids=["same stonithd", "new stonithd"])
def test_a_device_test_calls_no_agent_without_the_disk_and_is_repeated_when_that_returns(restarts):
    world = cluster()
    node = world.nodes["n3"]
    node.sbd = WITHOUT_DISK
    world.advance(2_000)
    node.program(DrillDevices(request_id="d"))
    world.advance(5_000)
    assert {each.node: each.ok for each in status(world).drills} == {"n1": True, "n2": True, "n3": False}
    assert {call.node for call in world.calls} == {"n1", "n2"}
    node.sbd = WITH_DISK
    if restarts:
        world.restart("n3")
    world.advance(5_000)
    assert status(world).findings == []


def test_the_loss_of_the_disk_leaves_no_failure_of_the_device_behind():
    world = cluster()
    node = world.nodes["n3"]
    node.sbd = WITHOUT_DISK
    world.advance(2_000)
    request = DeviceOperation(request_id="a", device="disk", agent="fence_sbd", operation="start", timeout_ms=20_000)
    node.give(Received(LRMD, request))
    node.give(Received(LRMD, replace(request, request_id="b", operation="monitor")))
    assert ([each.rc for each in node.lrmd], world.calls) == ([0, 0], [])
    node.sbd = WITH_DISK
    world.advance(2_000)
    node.give(Received(LRMD, replace(request, request_id="c", operation="monitor")))
    assert len(node.lrmd) == 2, "the agent is awaited"

# SPDX-License-Identifier: GPL-2.0-or-later
"""A fence by fence_sbd counts only for a node that has reported its sbd daemon."""

from __future__ import annotations

import pytest
from lxml import etree

from ha.client.fence_state.prediction import Fencer
from ha.lib.machine import Received, Remote
from ha.lib.sbd.model import Daemon
from ha.stonith.model.device import Device
from ha.stonith.model.sbd import SbdWatchers, uses_sbd
from ha.stonith.msg import (
    DrillDevices,
    Fenced,
    FenceEvent,
    FenceReport,
    FencingStatus,
    GetFencingStatus,
    RunDevice,
    SbdStatus,
    SelfFencers,
)
from tests.unit.stonith.world import POWER, World, primitive

DISK = primitive("disk", "fence_sbd", devices="/dev/a", pcmk_host_list="n1 n2 n3")
EITHER = "on disks or cluster"


def sbd(disks, feeding="on disks", pid=7, follows=False):
    """Return the state of an sbd with a watcher for each letter of `disks`."""
    paths = frozenset(f"/dev/{disk}" for disk in disks)
    return Daemon(pid, paths, len(disks), feeding, follows, frozenset((path, 0) for path in paths))


def run_sbd(world, *nodes):
    for name, node in world.nodes.items():
        node.sbd = sbd("a") if name in nodes else Daemon()
    world.advance(1_000)


def cluster(*with_sbd, resources=DISK, **more):
    world = World(resources, **more)
    run_sbd(world, *with_sbd)
    return world


def fence_n3(world, leader="n1"):
    world.nodes[leader].fences("n3")
    world.advance(10_000)
    return world.nodes[leader].fenced()[-1]


def sbd_findings(world):
    world.nodes["n1"].program(GetFencingStatus(request_id="s"))
    status = world.nodes["n1"].replies[-1]
    assert isinstance(status, FencingStatus)
    return {finding.node: finding.sbd for finding in status.findings if finding.sbd}


def blocked(world):
    status = [message for message in world.nodes["n1"].told if isinstance(message, SbdStatus)][-1]
    return [report.node for report in status.reports if report.blocks_starts]


def test_a_node_with_sbd_is_fenced():
    world = cluster("n1", "n2", "n3")
    assert sbd_findings(world) == {}
    world.lose("n3")
    assert fence_n3(world).ok


@pytest.mark.parametrize("leader", ["n1", "n2"])
def test_a_node_without_sbd_is_not_fenced_even_after_every_stonithd_has_restarted(leader):
    world = cluster("n1", "n2")
    world.lose("n3")
    world.restart("n1")
    world.restart("n2")
    fenced = fence_n3(world, leader)
    assert not fenced.ok and "no sbd daemon" in fenced.reason
    assert world.called() == []


def test_the_report_tracks_whether_the_sbd_daemon_runs():
    world = cluster("n1", "n2")
    assert (sbd_findings(world), blocked(world)) == ({"n3": "missing"}, ["n3"])
    run_sbd(world, "n1", "n3")
    assert (sbd_findings(world), blocked(world)) == ({"n2": "missing"}, ["n2"])


@pytest.mark.parametrize("restarts", [False, True], ids=["same stonithd", "new stonithd"])
@pytest.mark.parametrize(
    ("disks", "before", "after", "counts"),
    [
        pytest.param("a", sbd("a"), sbd(""), True, id="the only disk is lost"),
        pytest.param("abc", sbd("abc"), sbd("c"), True, id="two of three are lost"),
        pytest.param("abc", sbd("ab"), sbd("b"), True, id="a second of three is lost"),
        pytest.param("ab", sbd("ab"), sbd(""), True, id="both of two are lost"),
        pytest.param("a", sbd("abc"), sbd("c"), True, id="the device's disk and another are lost"),
        pytest.param("a", sbd("a"), sbd("", "ceased"), True, id="the inquisitor is stopped"),
        pytest.param("a", sbd("a"), Daemon(feeding="ceased"), True, id="the inquisitor is killed"),
        pytest.param("a", sbd("abc"), sbd("bc"), False, id="sbd survives on disks that the device lacks"),
        pytest.param("a", sbd("ab"), sbd("b"), False, id="sbd survives on the second disk"),
        pytest.param("a", sbd("a", EITHER), sbd("", EITHER), False, id="sbd may survive on corosync alone"),
        pytest.param("a", sbd("a", EITHER, follows=True), sbd("", EITHER), True, id="sbd gets no lease"),
        pytest.param("a", sbd("a", "unknown"), sbd("", "unknown"), False, id="sbd has not armed the watchdog"),
        pytest.param("a", sbd("a"), Daemon(), False, id="sbd exits"),
        pytest.param("a", sbd("a"), sbd("", pid=8), False, id="another sbd has not watched anything"),
        pytest.param("a", sbd("z"), sbd(""), False, id="sbd never watched the disk"),
        pytest.param("abc", sbd("a"), sbd("a"), False, id="the device has disks that sbd does not know yet"),
    ],
)
def test_a_fence_counts_without_a_watcher_only_if_sbd_resets_the_node(disks, before, after, counts, restarts):
    world = World(DISK.replace("/dev/a", ",".join(f"/dev/{disk}" for disk in disks)))
    for state in (before, after):
        world.nodes["n3"].sbd = state
        if restarts:
            world.restart("n3")
        world.advance(2_000)
    assert any("will reset this node" in note.text for note in world.nodes["n3"].notes) == counts
    world.lose("n3")
    assert fence_n3(world).ok == counts


@pytest.mark.parametrize(
    ("timeout", "msgwait_s", "passes"), [("60s", 120, False), ("150s", 120, True), ("60s", OSError("no header"), True)]
)
def test_the_device_test_compares_the_timeout_with_msgwait(timeout, msgwait_s, passes):
    world = cluster("n1", "n2", "n3", stonith_timeout=timeout)
    node = world.nodes["n1"]
    node.msgwait_s = msgwait_s
    node.program(DrillDevices(request_id="d"))
    world.advance(10_000)
    node.program(GetFencingStatus(request_id="s"))
    status = node.replies[-1]
    assert [drill.ok for drill in status.drills if drill.node == "n1"] == [passes]
    assert any("set stonith-timeout to 144 or more" in finding.remedy for finding in status.findings) != passes
    assert any("no header" in note.text for note in node.notes) == isinstance(msgwait_s, OSError)


def test_the_next_level_is_tried():
    levels = "".join(
        f'<fencing-level id="l{index}" target="n3" index="{index}" devices="{device}"/>'
        for index, device in enumerate(("disk", "power"), 1)
    )
    world = cluster("n1", "n2", resources=DISK + POWER, topology=levels)
    world.lose("n3")
    fenced = fence_n3(world)
    assert (fenced.ok, fenced.device) == (True, "power")


def test_a_rejoining_node_gets_the_latest_report_of_an_absent_node():
    world = cluster("n1", "n2", "n3")
    world.lose("n1")
    run_sbd(world, "n1", "n2")
    world.lose("n3")
    world.nodes["n1"].up = True
    world.new_view("n1", "n2")
    assert not fence_n3(world, "n1").ok
    assert not fence_n3(world, "n2").ok


def test_a_report_that_arrives_while_the_agent_runs_voids_the_fence():
    world = cluster("n1", "n2", "n3")
    world.advance(999)
    world.nodes["n3"].sbd = Daemon()
    assert not fence_n3(world).ok
    assert len(world.called()) == 1


def test_a_node_without_a_report_is_not_fenced():
    world = cluster("n1", "n2")
    world.lost_mail = lambda sender, to, message: sender == "n3" and isinstance(message, SelfFencers)
    world.lives["n3"] = "second"
    world.new_view("n1", "n2", "n3")
    world.lose("n3")
    assert sbd_findings(world) == {"n3": "unknown"}
    assert "n3 has not reported that sbd runs there" in fence_n3(world).reason
    assert world.called() == []
    reported = world.nodes["n1"].replies[-1]
    fencer = Fencer(etree.fromstring(f"<cib>{world.configuration}</cib>"), 0, reported)
    assert [node for node in world.names if fencer.obstacle(node, world.names, quorate=True)] == ["n3"]


def test_a_fencing_counts_although_its_target_has_started_again_and_not_reported_yet():
    world = cluster("n1", "n2", "n3")
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.advance(50)
    world.lives["n3"] = "second"
    world.new_view("n1", "n2", "n3")
    world.advance(10_000)
    assert world.nodes["n1"].fenced()[-1].ok


def test_an_older_coordinator_cannot_run_or_confirm_fencing_of_a_node_without_sbd():
    world = cluster("n1", "n2")
    world.lose("n3")
    order = RunDevice(key="k", device="disk", action="reboot", target="n3", timeout_ms=5_000)
    fenced = Fenced(request_id="k", target="n3", action="reboot", ok=True, device="disk")
    event = FenceEvent("n3", "reboot", "crmd", "n2", "disk", "n2", "success", 1)
    for message in (order, FenceReport(fenced=fenced, event=event)):
        world.nodes["n1"].give(Received(Remote("n2", "stonithd"), message))
    world.advance(10_000)
    assert (world.called(), world.nodes["n1"].fenced()) == ([], [])


def test_a_device_added_after_the_loss_cannot_fence_a_node_without_sbd():
    world = cluster("n1", "n2")
    world.lose("n3")
    world.configure(DISK.replace('"disk', '"other'))
    assert not fence_n3(world).ok


def test_starts_are_blocked_only_where_the_device_would_fence():
    assert blocked(cluster(resources=DISK.replace("n1 n2 n3", "n2"))) == ["n2"]
    assert blocked(cluster(stonith_enabled="false")) == []
    world = cluster()
    world.configure(POWER)
    assert blocked(world) == []


def test_a_cluster_without_an_sbd_device_stores_and_sends_no_reports():
    node = cluster(resources=POWER).nodes["n1"]
    assert "sbd" not in node.durable and "sbd" not in node.timers and node.told == []


@pytest.mark.parametrize(
    ("agent", "parameters", "watched", "covered"),
    [
        ("fence_sbd", {"devices": "a, b,c"}, "ab", True),
        ("fence_sbd", {"devices": "a,b,c"}, "a", False),
        ("fence_sbd", {"devices": "a,b"}, "a", True),  # the agent must write to both
        ("fence_sbd", {}, "z", True),
        ("fence_sbd", {"devices": "a"}, "z", False),
        ("external/sbd", {"sbd_device": "a;b;"}, "ab", True),
        ("external/sbd", {}, "z", True),
        ("fence_legacy", {"plugin": "external/sbd"}, "", False),
    ],
)
def test_every_majority_of_the_disks_must_include_a_watched_one(agent, parameters, watched, covered):
    device = Device("disk", agent, parameters)
    assert uses_sbd(device)
    assert SbdWatchers(Daemon(watched=frozenset(watched)), configured=("z",)).cover(device) == covered

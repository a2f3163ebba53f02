# SPDX-License-Identifier: GPL-2.0-or-later
"""A fencing through sbd fails if its message would miss the slot that the target reads, or reset another member."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from ha.lib.machine import Finished, Received, Remote
from ha.stonith.model.device import Device
from ha.stonith.model.execution import FenceAgentResult
from ha.stonith.model.sbd_slot import find_mistake, writes_to
from ha.stonith.msg import DrillDevices, SbdStatus, SelfFencers
from tests.unit.stonith.test_sbd import DISK, blocked, fence_n3, sbd
from tests.unit.stonith.test_sbd_lease import status
from tests.unit.stonith.world import OK, POWER, Behaviour, World, primitive

LONG = "n3.example.org"
MAPPED = primitive("disk", "fence_sbd", devices="/dev/a", pcmk_host_map=f"n1:n1;n2:n2;n3:{LONG}")


def cluster(slots, resources=DISK, **more):
    """Return three nodes whose sbd reads the slot with the node's name, unless `slots` has another."""
    world = World(resources, **more)
    for name in world.names:
        start_sbd(world, name, slots.get(name, name))
    return world


def start_sbd(world, name, slot):
    node = world.nodes[name]
    node.sbd, node.sbd_slot = sbd("a", pid=node.sbd.pid + 1), slot
    world.advance(1_000)


def wrong(world):
    return [each.node for each in status(world).findings if each.wrong_slot]


def report_of_n3(world):
    return [message for message in world.nodes["n1"].told if isinstance(message, SbdStatus)][-1].reports[-1]


@pytest.mark.parametrize(
    ("agent", "parameters", "slot", "fits"),
    [
        ("fence_sbd", {}, "N3", True),
        ("fence_sbd", {}, LONG, False),
        ("fence_sbd", {"pcmk_host_map": f"N3:{LONG.upper()}"}, LONG, True),
        ("fence_sbd", {"pcmk_host_map": f"n3:{LONG}"}, "n3", False),
        ("fence_sbd", {"pcmk_host_map": f"n3:n3,{LONG}"}, LONG, True),
        ("fence_sbd", {"pcmk_host_map": "n3:" + "x" * 70}, "x" * 63, True),
        ("fence_sbd", {"plug": "n2", "pcmk_host_map": "n3:n3"}, "n3", False),
        ("fence_sbd", {"port": f'"{LONG}"'}, LONG, True),
        ("fence_sbd", {"plug": "dynamic"}, "n3", True),
        ("fence_sbd", {"plug": "n2", "pcmk_host_argument": "none"}, "n3", False),
        ("external/sbd", {}, LONG, False),
        ("external/sbd", {"port": "n2"}, "n3", True),
        ("external/sbd", {"pcmk_host_map": f"n3:{LONG}"}, LONG, True),
        ("fence_legacy", {"plugin": "external/sbd"}, "n3", True),
        ("fence_legacy", {"plugin": "external/sbd", "pcmk_host_map": f"n3:{LONG}"}, LONG, False),
    ],
)
def test_the_slot_is_compared_with_the_name_that_the_agent_gets(agent, parameters, slot, fits):
    assert writes_to(Device("disk", agent, parameters), "n3", slot) == fits


@pytest.mark.parametrize(
    ("host_map", "slots", "changes"),
    [
        ("", {"n2": "n2", "n3": LONG}, ["-n n3"]),
        ("", {"n2": "n3", "n3": "n3"}, ["-n n2"]),
        ("n3:n2", {"n2": "n2", "n3": "n3"}, ["pcmk_host_map"]),
        ("n3:old", {"n3": LONG}, ["-n n3", "pcmk_host_map"]),
    ],
)
def test_the_remedy_names_what_differs_from_the_nodes_name(host_map, slots, changes):
    remedy = find_mistake(Device("disk", "fence_sbd", {"pcmk_host_map": host_map}), "n3", slots).remedy
    assert [each for each in ("-n n2", "-n n3", "pcmk_host_map") if each in remedy] == changes


@pytest.mark.parametrize("device", ["disk", "added-after-the-loss"])
def test_a_node_on_another_slot_is_not_fenced_even_after_every_stonithd_has_restarted(device):
    world = cluster({"n3": LONG})
    assert (wrong(world), blocked(world)) == (["n3"], [])
    assert any(note.level == "error" and LONG in note.text for note in world.nodes["n3"].notes)
    world.lose("n3")
    world.restart("n1")
    world.restart("n2")
    world.configure(DISK.replace('"disk', f'"{device}'))
    fenced = fence_n3(world)
    assert not fenced.ok and f"goes to the slot n3, but sbd on n3 reads the slot {LONG}" in fenced.reason
    assert world.called() == []


@pytest.mark.parametrize("slots", [{"n2": "n3"}, {"n2": "n3", "n3": "n2"}], ids=["shared", "swapped"])
def test_no_message_is_written_that_would_reset_another_member(slots):
    world = cluster(slots)
    assert wrong(world) == ["n2", "n3"]
    world.lose("n3")
    assert "would reset n2" in fence_n3(world).reason
    assert world.called() == []


def test_the_slot_of_an_absent_node_or_on_another_disk_is_no_obstacle():
    world = cluster({"n2": "n3"})
    world.lose("n2")
    assert wrong(world) == ["n2"]
    world = cluster({"n2": "n3"})
    world.nodes["n2"].sbd = sbd("z")
    world.advance(1_000)
    assert wrong(world) == []


def test_the_next_level_is_tried():
    levels = '<fencing-level id="a" target="n3" index="1" devices="disk"/>'
    levels += '<fencing-level id="b" target="n3" index="2" devices="power"/>'
    world = cluster({"n3": LONG}, DISK + POWER, topology=levels)
    world.lose("n3")
    assert fence_n3(world).ok
    assert world.called() == ["n1: power reboot n3"]


def test_the_problem_ends_when_sbd_starts_on_the_right_slot():
    world = cluster({"n3": LONG})
    start_sbd(world, "n3", "n3")
    assert wrong(world) == []
    world.lose("n3")
    assert fence_n3(world).ok


@pytest.mark.parametrize(("slot", "counts"), [(LONG, True), ("n3", False)])
def test_a_mapping_that_changes_after_the_loss_decides(slot, counts):
    world = cluster({"n3": slot})
    world.lose("n3")
    world.configure(MAPPED)
    assert fence_n3(world).ok == counts


def test_the_drill_accepts_a_mapped_slot_beside_an_unused_one_with_the_nodes_name():
    output = "".join(f"{slot},{slot}\n" for slot in ("n1", "n2", "n3", LONG))
    lists = Behaviour(result=FenceAgentResult(ok=True, output=output))
    world = cluster({"n3": LONG}, MAPPED, behave=lambda node, request: lists if request.action == "list" else OK)
    world.nodes["n1"].program(DrillDevices(request_id="d"))
    world.advance(10_000)
    assert status(world).findings == []


def test_the_slot_stays_known_without_the_disk_and_across_a_restart_of_stonithd():
    world = cluster({"n3": LONG})
    node = world.nodes["n3"]
    node.sbd = sbd("", pid=node.sbd.pid)
    world.restart("n3")
    world.advance(5_000)
    assert (wrong(world), node.slot_readings) == (["n3"], 1)


def test_the_name_is_read_again_when_a_watcher_takes_another_number():
    world = cluster({"n3": LONG})
    node = world.nodes["n3"]
    node.sbd, node.sbd_slot = replace(node.sbd, slots=frozenset({("/dev/a", 5)})), "n3"
    world.advance(1_000)
    assert wrong(world) == []


def test_a_slot_that_cannot_be_read_is_listed_and_retried_ever_more_rarely():
    world = cluster({"n3": OSError("the disk hangs")})
    world.advance(60_000)
    assert (status(world).sbd_unchecked_slots, blocked(world)) == ({"n3": "the disk hangs"}, [])
    assert world.nodes["n3"].slot_readings == 6
    world.nodes["n3"].sbd_slot = LONG
    world.advance(10_000)
    assert (status(world).sbd_unchecked_slots, wrong(world)) == ({}, ["n3"])


def test_sbd_is_not_reported_before_its_slot_and_a_late_name_is_not_given_to_its_successor():
    world = cluster({"n3": None})
    assert report_of_n3(world).watched == ()
    start_sbd(world, "n3", LONG)
    world.nodes["n3"].give(Finished("slot", "n3"))
    world.advance(1_000)
    assert wrong(world) == ["n3"]


@pytest.mark.parametrize(("slot", "counts"), [("n3", True), (LONG, False)])
def test_a_report_with_only_the_fields_of_earlier_releases(slot, counts):
    """Such a release sends this form, and reads or passes on no more of a newer node's report."""
    world = cluster({"n3": slot})
    report = replace(report_of_n3(world), slot="", misaddressed=())
    world.nodes["n1"].give(Received(Remote("n3", "stonithd"), SelfFencers(known=[], sbd=[report])))
    assert ("n3" in status(world).sbd_unchecked_slots) == counts
    world.lose("n3")
    assert fence_n3(world).ok == counts

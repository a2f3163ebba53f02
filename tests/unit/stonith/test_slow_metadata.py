# SPDX-License-Identifier: GPL-2.0-or-later
"""The node that calls a fence agent waits for the agent's metadata, even if the coordinator has read it already."""

from ha.lib.machine import Finished
from ha.stonith.core.registry import METADATA_WAIT_MS
from ha.stonith.model.execution import FenceMetadata
from ha.stonith.msg import DrillDevices
from tests.unit.stonith.world import METADATA, World, primitive


def deliver_metadata(world, node, metadata=METADATA):
    world.nodes[node].give(Finished("metadata fence_slow", metadata))
    world.settle()


def waiting_world(**parameters):
    """Return a world in which n1 has asked n2 to fence n1, and only n1 has the metadata."""
    world = World("")
    world.answers_metadata = False
    world.configure(primitive("power", agent="fence_slow", **parameters))
    deliver_metadata(world, "n1")
    world.nodes["n1"].fences("n1")
    world.advance(METADATA_WAIT_MS - 1)
    assert world.called() == []
    return world


def test_the_agent_is_called_once_with_the_parameter_that_it_declares():
    world = waiting_world(pcmk_host_list="n1")
    deliver_metadata(world, "n2")
    assert world.calls[-1].request.options["plug"] == "n1"
    world.advance(10_000)
    assert world.called() == ["n2: power reboot n1"]


def test_the_host_check_is_not_skipped():
    world = waiting_world()
    deliver_metadata(world, "n2")
    deliver_metadata(world, "n3")
    world.advance(10_000)
    assert world.called() == []
    assert "does not list n1" in world.nodes["n1"].fenced()[0].reason


def test_the_wait_is_limited():
    world = waiting_world(pcmk_host_list="n1")
    world.advance(1)
    assert world.called() == ["n2: power reboot n1"]


def test_unreadable_metadata_ends_the_wait():
    world = waiting_world(pcmk_host_list="n1")
    deliver_metadata(world, "n2", FenceMetadata(reason="invalid meta-data"))
    assert world.called() == ["n2: power reboot n1"]


def test_a_device_that_is_deleted_meanwhile_is_not_used():
    world = waiting_world(pcmk_host_list="n1")
    world.configure("")
    world.advance(10_000)
    assert world.called() == []
    assert [each.ok for each in world.nodes["n1"].fenced()] == [False]


def world_with_a_requested_device_test():
    world = World("", names=("n1",))
    world.answers_metadata = False
    world.configure(primitive("power", agent="fence_slow", pcmk_host_list="n1"))
    world.nodes["n1"].program(DrillDevices(request_id="d"))
    world.advance(METADATA_WAIT_MS - 1)
    return world


def test_a_device_test_waits_for_the_actions_that_the_agent_offers():
    world = world_with_a_requested_device_test()
    deliver_metadata(world, "n1")
    world.advance(10_000)
    assert list(map(str, world.calls)) == ["n1: power monitor", "n1: power list", "n1: power status n1"]


def test_the_wait_of_a_device_test_is_limited():
    world = world_with_a_requested_device_test()
    world.advance(10_000)
    assert list(map(str, world.calls)) == ["n1: power monitor"]

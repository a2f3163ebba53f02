# SPDX-License-Identifier: GPL-2.0-or-later
"""Unfencing: "on" for a member runs on every device that provides it, and on the target if the agent needs that."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from ha.cib.msg import Version
from ha.stonith.core.registry import VERSION_POLL_MS, VERSION_WAIT_MS
from ha.stonith.model.agent_metadata import parse_metadata
from ha.stonith.model.execution import FenceMetadata, RunFenceAgent
from tests.unit.stonith.world import FAILS, METADATA, OK, Behaviour, World, primitive

GUARDS = primitive("keys", pcmk_host_list="n1 n2 n3") + primitive("port", pcmk_host_list="n1 n2 n3")


def world_of(metadata: FenceMetadata, fails: str = "") -> World:
    def behave(node: str, request: RunFenceAgent) -> Behaviour:
        return FAILS if request.device == fails and request.action == "on" else OK

    world = World("", behave=behave)
    world.metadata = metadata
    world.configure(GUARDS)
    return world


ON_TARGET = replace(METADATA, unfences=True, on_target=True)
ANYWHERE = replace(METADATA, unfences=True)


def test_on_target_unfencing_runs_on_the_target() -> None:
    world = world_of(ON_TARGET)
    world.nodes["n1"].fences("n2", "on")
    world.advance(1_000)
    assert world.called() == ["n2: keys on n2", "n2: port on n2"]
    assert [told.ok for told in world.nodes["n1"].fenced()] == [True]


def changed_but_on(node, before):
    """Return a world whose device has a new definition, which this node's cib has not published yet."""
    world = World("")
    world.metadata = ON_TARGET
    world.configure(before)
    world.nodes[node].old_cib, world.version = (world.configuration, world.version), Version(0, 2, 0)
    world.configure(primitive("keys", pcmk_host_list="n1 n2 n3", disks="a,b"))
    return world


def disks(world):
    return [call.request.options["disks"] for call in world.calls if call.request.action == "on"]


ONE_DISK = primitive("keys", pcmk_host_list="n1 n2 n3", disks="a")


@pytest.mark.parametrize(("node", "target"), [("n1", "n1"), ("n1", "n2"), ("n2", "n2")])
@pytest.mark.parametrize("before", ["", ONE_DISK])
def test_unfencing_waits_for_the_definition_that_the_dc_has(before, node, target):
    world = changed_but_on(node, before)
    world.nodes["n1"].fences(target, "on", cib_version=world.version)
    world.advance(500)
    assert (disks(world), world.nodes["n1"].fenced()) == ([], [])
    world.nodes[node].old_cib = None
    world.advance(VERSION_POLL_MS + OK.duration_ms)
    assert disks(world) == ["a,b"]
    assert [told.ok for told in world.nodes["n1"].fenced()] == [True]


@pytest.mark.parametrize("node", ["n1", "n2"])
def test_a_cib_that_stays_behind_only_delays_the_unfencing(node):
    world = changed_but_on(node, ONE_DISK)
    world.nodes["n1"].fences(node, "on", cib_version=world.version, timeout_ms=1_000)
    world.advance(VERSION_WAIT_MS + OK.duration_ms)
    assert disks(world) == ["a"]
    assert [told.ok for told in world.nodes["n1"].fenced()] == [True]


def test_a_fencing_does_not_overtake_an_unfencing_that_waits():
    world = changed_but_on("n1", ONE_DISK)
    world.nodes["n1"].fences("n2", "on", cib_version=world.version)
    world.nodes["n1"].fences("n2", "off", key="f2")
    world.advance(VERSION_WAIT_MS + 1_000)
    assert world.called() == ["n2: keys on n2", "n1: keys off n2"]


def test_unfencing_does_not_wait_after_an_election_has_raised_the_epoch():
    world = world_of(ON_TARGET)
    world.version = Version(0, 2, 0)
    world.nodes["n1"].fences("n2", "on", cib_version=world.version)
    world.advance(0)
    assert world.called() == ["n2: keys on n2"]


def test_unfencing_fails_if_any_device_fails() -> None:
    world = world_of(ANYWHERE, fails="port")
    world.nodes["n1"].fences("n2", "on", timeout_ms=5_000)
    world.advance(6_000)
    assert [told.ok for told in world.nodes["n1"].fenced()] == [False]
    assert world.called()[0] == "n1: keys on n2"


def test_on_target_unfencing_fails_if_the_target_is_absent() -> None:
    world = world_of(ON_TARGET)
    world.lose("n2")
    world.nodes["n1"].fences("n2", "on", timeout_ms=5_000)
    world.advance(6_000)
    assert world.called() == []
    assert [told.ok for told in world.nodes["n1"].fenced()] == [False]


@pytest.mark.parametrize(
    ("attributes", "expected"),
    [
        ("", (False, False)),
        ('automatic="0"', (False, False)),
        ('automatic="1"', (True, False)),
        ('required="1"', (True, False)),
        ('on_target="1" automatic="1"', (True, True)),
        ('automatic="perhaps"', (False, False)),
    ],
)
def test_unfencing_attributes_are_read_from_the_metadata(attributes: str, expected: tuple[bool, bool]) -> None:
    text = f'<resource-agent><actions><action name="on" {attributes}/><action name="off"/></actions></resource-agent>'
    found = parse_metadata(text.encode())
    assert (found.unfences, found.on_target) == expected


@pytest.mark.parametrize("topology", ["", '<fencing-level id="l" index="1" target="n3" devices="keys,port"/>'])
@pytest.mark.parametrize("metadata", [ANYWHERE, ON_TARGET])
def test_a_reboot_does_not_unfence_the_target(metadata: FenceMetadata, topology: str) -> None:
    """The target has not lost power, so its resources are still running."""
    world = World("", topology=topology)
    world.metadata = replace(metadata, actions=("on", "off", "status", "monitor"))
    world.configure(GUARDS)
    world.nodes["n1"].fences("n3")
    world.advance(1_000)
    assert {call.split()[2] for call in world.called()} == {"off"}
    assert [told.ok for told in world.nodes["n1"].fenced()] == [True]


def test_provides_unfencing_overrides_the_agent_metadata() -> None:
    provides = '<meta_attributes id="m"><nvpair id="m-p" name="provides" value="unfencing"/></meta_attributes>'
    world = World(GUARDS.replace("</primitive>", f"{provides}</primitive>"))
    world.nodes["n1"].fences("n2", "on")
    world.advance(1_000)
    world.lose("n3")
    world.nodes["n1"].fences("n3", key="f2")
    world.advance(1_000)
    assert world.called() == ["n1: keys on n2", "n1: port on n2", "n1: keys off n3"]


@pytest.mark.parametrize("coordinator", ["n1", "n3"], ids=["the same DC", "a new DC"])
def test_a_running_unfencing_does_not_answer_a_request_for_a_changed_device(coordinator):
    world = World("", behave=lambda node, request: Behaviour(5_000) if request.action == "on" else OK)
    world.metadata = ON_TARGET
    world.configure(ONE_DISK)
    world.nodes["n1"].fences("n2", "on", cib_version=world.version)
    world.advance(500)
    world.version = Version(0, 2, 0)
    world.configure(primitive("keys", pcmk_host_list="n1 n2 n3", disks="a,b"))
    world.nodes[coordinator].fences("n2", "on", key="f2", cib_version=world.version)
    world.advance(6_000)
    assert "f2" not in [told.request_id for told in world.nodes[coordinator].fenced()]
    world.advance(5_000)
    assert disks(world) == ["a", "a,b"]
    assert [told.ok for told in world.nodes[coordinator].fenced() if told.request_id == "f2"] == [True]

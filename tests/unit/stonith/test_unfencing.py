# SPDX-License-Identifier: GPL-2.0-or-later
"""Unfencing: "on" for a member runs on every device that provides it, and on the target if the agent needs that."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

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

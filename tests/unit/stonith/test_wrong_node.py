# SPDX-License-Identifier: GPL-2.0-or-later
"""A device that ignores the target's name is never used for a node that it has not listed."""

from __future__ import annotations

import pytest

from ha.stonith.model.execution import FenceAgentResult, RunFenceAgent
from tests.unit.stonith.world import FAILS, OK, Behaviour, World, primitive

BOARDS = "".join(primitive(f"ipmi-{node}", "external/ipmi", hostname=node) for node in ("n1", "n2", "n3"))


def names(hosts: str) -> Behaviour:
    return Behaviour(result=FenceAgentResult(ok=True, output=hosts))


@pytest.mark.parametrize("own_board", [OK, FAILS])
@pytest.mark.parametrize("since_start_ms", [0, 1_000])
def test_the_board_of_another_node_is_not_tried(own_board: Behaviour, since_start_ms: int) -> None:
    def behave(node: str, request: RunFenceAgent) -> Behaviour:
        if request.action == "list":
            return names(request.options["hostname"])
        return own_board if request.device == "ipmi-n3" else OK

    world = World(BOARDS, behave=behave)
    world.advance(since_start_ms)
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.advance(10_000)
    assert {call.split()[1] for call in world.called()} == {"ipmi-n3"}
    assert [told.ok for told in world.nodes["n1"].fenced()] == [own_board is OK]


@pytest.mark.parametrize("before", [FAILS, names("n1 n2")])
def test_a_stale_host_list_is_read_again(before: Behaviour) -> None:
    world = World(primitive("pdu", "external/rackpdu"), behave=lambda node, request: before)
    world.advance(1_000)
    world.behave = lambda node, request: names("n1 n2 n3")
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.advance(1_000)
    assert world.called() == ["n1: pdu reboot n3"]


def test_a_pattern_level_is_skipped_if_its_device_does_not_cover_the_target() -> None:
    world = World(
        primitive("ipmi-n2", pcmk_host_list="n2") + primitive("ipmi-n3", pcmk_host_list="n3"),
        topology='<fencing-level id="a" index="1" target-pattern="n.*" devices="ipmi-n2"/>'
        '<fencing-level id="b" index="2" target-pattern="n.*" devices="ipmi-n3"/>',
    )
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.advance(1_000)
    assert world.called() == ["n1: ipmi-n3 reboot n3"]

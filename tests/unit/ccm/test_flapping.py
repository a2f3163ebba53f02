# SPDX-License-Identifier: GPL-2.0-or-later
"""Flapping nodes are excluded for a growing time and admitted again, and that never costs quorum."""

from __future__ import annotations

import pytest

from ha.ccm.core.flapping import FIRST_HOLD_MS, FREE_RETURNS, MAX_HOLD_MS, WINDOW_MS, Returns
from tests.unit.ccm.test_membership import started
from tests.unit.ccm.world import DEADTIME_MS, World

LOST_MS = 3 * DEADTIME_MS
SOON_MS = 500
LONG_MS = 2 * MAX_HOLD_MS


def flap(world: World, name: str, rest: str) -> int:
    """Partition the node until the rest has a new view, then heal. Return the milliseconds until it rejoins."""
    for other in rest:
        world.cut_off(name, other)
    world.run(LOST_MS)
    assert world.agreement(rest), world.log[-20:]
    world.heal()
    healed = world.now
    assert world.run(LONG_MS, lambda: world.agreement(rest + name)), world.log[-20:]
    return world.now - healed


def has_cluster(world: World) -> bool:
    """Return True if any node holds a quorate view that is not in doubt."""
    told = [node.told for node in world.nodes.values()]
    return any(event is not None and event.event in ("NEW_MEMBERSHIP", "PRIMARY_RESTORED") for event in told)


def test_the_first_returns_are_immediate_and_then_the_hold_grows_to_a_limit() -> None:
    returns = Returns()
    holds = [returns.returned("a", 100 * number) for number in range(FREE_RETURNS + 8)]
    assert holds[:FREE_RETURNS] == [0] * FREE_RETURNS
    assert holds[FREE_RETURNS : FREE_RETURNS + 3] == [FIRST_HOLD_MS, 2 * FIRST_HOLD_MS, 4 * FIRST_HOLD_MS]
    assert holds[-1] == MAX_HOLD_MS
    assert returns.returned("b", 0) == 0, "returns are counted per node"
    assert returns.returned("a", 2 * WINDOW_MS) == 0, "returns outside the window do not count"


def test_a_flapping_node_is_excluded_and_then_readmitted() -> None:
    world = started("abc")
    times = [flap(world, "c", "ab") for _ in range(FREE_RETURNS + 3)]
    assert max(times[:FREE_RETURNS]) < SOON_MS
    assert times[FREE_RETURNS] >= FIRST_HOLD_MS
    assert times[-1] > times[FREE_RETURNS]


def test_the_others_keep_their_view_while_a_node_is_excluded() -> None:
    world = started("abc")
    for _ in range(FREE_RETURNS):
        flap(world, "c", "ab")
    for other in "ab":
        world.cut_off("c", other)
    assert world.run(LOST_MS, lambda: world.agreement("ab"))
    before = world.nodes["a"].told
    world.heal()
    world.run(FIRST_HOLD_MS // 2)
    assert world.nodes["a"].told == before
    assert before is not None
    assert before.event == "NEW_MEMBERSHIP"


def test_a_node_needed_for_quorum_is_not_excluded() -> None:
    world = started("abc")
    for _ in range(FREE_RETURNS):
        flap(world, "c", "ab")
    for other in "ab":
        world.cut_off("c", other)
    assert world.run(LOST_MS, lambda: world.agreement("ab"))
    world.heal()
    world.run(SOON_MS)
    world.power_off("b")
    assert world.run(SOON_MS, lambda: world.agreement("ac")), world.log[-20:]


@pytest.mark.parametrize("seed", [1, 9, 13])
def test_quorum_returns_at_once_after_a_flapping_switch(seed: int) -> None:
    """Every node sees others flap, but a node without quorum excludes none of them.

    A node also reports its restored links before it relays the reports of others, so quorum returns at once.
    """
    world = started("abcd", seed)
    for _ in range(FREE_RETURNS + 3):
        for one in "ab":
            for other in "cd":
                world.cut_off(one, other)
        world.run(LOST_MS)
        assert not has_cluster(world)
        world.heal()
        assert world.run(SOON_MS, lambda: has_cluster(world)), world.log[-20:]
        assert world.run(LONG_MS, lambda: world.agreement("abcd")), world.log[-20:]


def test_a_rebooted_node_does_not_count_as_flapping() -> None:
    world = started("abc")
    for _ in range(FREE_RETURNS + 3):
        world.power_off("c")
        assert world.run(LOST_MS, lambda: world.agreement("ab"))
        world.power_on("c")
        assert world.run(SOON_MS, lambda: world.agreement("abc")), world.log[-20:]

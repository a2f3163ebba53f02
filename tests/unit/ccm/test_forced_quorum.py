# SPDX-License-Identifier: GPL-2.0-or-later
"""Quorum forced by an operator, and what happens when the missing nodes return."""

from __future__ import annotations

import pytest

from ha.ccm.msg import ERA, Change, Enrol, NodeList, NodesInForce
from ha.lib.machine import Received, Remote
from tests.unit.ccm.test_enrolment import LOST_MS, SOON_MS, all_count, changed, counted, started
from tests.unit.ccm.test_membership import view
from tests.unit.ccm.world import INITDEAD_MS, World


def survivors(names: str, lost: str) -> tuple[World, str]:
    """Form a cluster of `names` and power off `lost` all at once. Return the world and the surviving nodes."""
    world = started(names, names)
    left = "".join(name for name in names if name not in lost)
    for name in lost:
        world.power_off(name)
    assert world.run(LOST_MS, lambda: all(world.members(name) == f"{left}-" for name in left)), world.log[-40:]
    world.run(SOON_MS)
    return world, left


def tell(world: World, listener: str, speaker: str) -> None:
    """Deliver the speaker's node list to the listener, as heartbeat does when a deleted node contacts it."""
    core = world.nodes[speaker].core
    assert core is not None
    message = NodesInForce(nodes=core.context.node_list)
    world._step(listener, Received(Remote(speaker, "ccm"), message))


@pytest.mark.parametrize("by", ["a", "b"])
def test_a_minority_can_be_forced_to_continue(by: str) -> None:
    """The request goes to the coordinator in one case, and to another member in the other."""
    world, left = survivors("abcde", "cde")
    assert world.go_on(by, without="cde") == ""
    assert world.agreement(left)
    assert all_count(world, left, left)
    assert view(world, "a").quorate
    assert view(world, "a").id.era == 1
    assert world.go_on(by, without="cde") == "", "repeating the request must succeed"
    assert changed(world, "a", "add", "c") == ""
    world.power_on("c")
    assert world.run(INITDEAD_MS, lambda: world.agreement("abc")), world.log[-40:]
    assert view(world, "c").node_list == view(world, "a").node_list > ERA


def test_a_single_survivor_can_be_forced_to_continue() -> None:
    world, _ = survivors("abc", "ac")
    assert world.go_on("b", without="ac") == ""
    assert world.members("b") == "b"
    world.power_off("b")
    world.power_on("b")
    assert world.run(INITDEAD_MS + SOON_MS, lambda: world.members("b") == "b"), "b is now the whole cluster"


def test_a_refusal_explains_its_cause() -> None:
    world, _ = survivors("abcde", "cde")
    assert "not among the other nodes of this cluster: x" in world.go_on("a", without="cdex")
    assert "not among the other nodes of this cluster: a" in world.go_on("a", without="acde")
    assert world.go_on("a", without="bcde") == "still running: b"
    assert "also missing: d, e" in world.go_on("a", without="c")
    assert counted(world, "a") == "abcde"
    world.power_on("c")
    assert world.run(INITDEAD_MS, lambda: world.agreement("abc"))
    assert "the cluster has quorum" in world.go_on("a", without="de")


def test_not_every_missing_node_has_to_be_removed() -> None:
    """Node e is only powered off. It keeps its vote, and learns the new node list when it returns."""
    world, left = survivors("abcde", "cde")
    assert world.go_on("a", without="cd") == ""
    assert world.agreement(left)
    world.power_on("e")
    assert world.run(INITDEAD_MS, lambda: world.agreement("abe")), world.log[-40:]
    assert all_count(world, "abe", "abe")


def test_the_forced_node_list_overrides_changes_made_by_the_lost_nodes() -> None:
    """Nodes c, d and e had quorum in their partition and deleted a and b before the operator declared them lost."""
    world = started("abcde", "abcde")
    for one in "ab":
        for other in "cde":
            world.cut_off(one, other)
    assert world.run(LOST_MS, lambda: world.agreement("cde") and world.members("a") == "ab-")
    world.run(SOON_MS)
    for gone in "ab":
        assert changed(world, "c", "delete", gone) == ""
    for name in "cde":
        world.power_off(name)
    assert world.go_on("a", without="cde") == ""
    for name in "cde":
        world.power_on(name)
        tell(world, name, "a")
    world.heal()
    world.run(INITDEAD_MS + SOON_MS)
    assert all(world.members(name) in ("", f"{name}-") for name in "cde"), world.log[-40:]
    assert world.agreement("ab")
    tell(world, "a", "c")
    assert counted(world, "a") == "ab"


def test_of_two_forced_partitions_the_later_era_wins() -> None:
    """Operators wrongly forced quorum on both sides. The split brain ends when the sides meet."""
    world = started("abcde", "abcde")
    world.power_off("e")
    for one in "ab":
        for other in "cd":
            world.cut_off(one, other)
    assert world.run(LOST_MS, lambda: (world.members("a"), world.members("c")) == ("ab-", "cd-"))
    world.run(SOON_MS)
    world._check_quorum = lambda: None  # type: ignore[method-assign]  # both sides will have quorum
    assert world.go_on("a", without="cde") == ""
    assert world.go_on("c", without="abe") == ""
    before = view(world, "c").id
    for name in "ab":
        tell(world, name, "c")
        tell(world, "c", name)
    world.run(SOON_MS)
    assert all(world.members(name) in ("", f"{name}-") for name in "ab")
    assert view(world, "c").id == before


@pytest.mark.heavy_repeats("a-1", "b-6", "c-11")
@pytest.mark.parametrize("effects", range(1, 12))
@pytest.mark.parametrize("victim", ["a", "b", "c"])
def test_forced_quorum_survives_a_crash_between_any_two_effects(victim: str, effects: int) -> None:
    world, left = survivors("abcdefg", "defg")
    world.kill(victim, after_effects=effects)
    other = "b" if victim == "a" else "a"
    assert world.go_on(other, without="defg") == ""
    assert world.run(2 * INITDEAD_MS, lambda: world.agreement(left)), world.log[-40:]
    assert all_count(world, left, left)


def test_quorum_can_be_forced_again_after_more_losses() -> None:
    """The second request may also name the nodes that the first one removed."""
    world, _ = survivors("abcde", "cde")
    assert world.go_on("a", without="cde") == ""
    world.power_off("b")
    assert world.run(LOST_MS, lambda: world.members("a") == "a-")
    world.run(SOON_MS)
    assert "also missing: b" in world.go_on("a", without="cde")
    assert world.go_on("a", without="bcde") == ""
    assert world.members("a") == "a"
    world.power_on("b")
    assert world.run(INITDEAD_MS, lambda: world.agreement("ab")), "a two-node cluster keeps both nodes"


def test_an_interrupted_force_can_be_replaced_by_a_new_one() -> None:
    """Node a is lost after it may have decided to continue with b alone. The others return and continue without a."""
    world, _ = survivors("abcde", "cde")
    core = world.nodes["b"].core
    assert core is not None
    nodes = NodeList(votes={"a": 1, "b": 1}, version=ERA, deleted=tuple("cde"))
    change = Change(nodes=nodes, view=view(world, "b").id, proposer="a", forced=True)
    world._step("b", Received(Remote("a", "ccm"), Enrol(change=change)))
    world.power_off("a")
    for name in "cde":
        world.power_on(name)
    assert world.run(INITDEAD_MS + SOON_MS, lambda: world.members("c") == world.members("b") != ""), world.log[-40:]
    world.run(SOON_MS)
    assert not view(world, "b").quorate
    assert world.go_on("b", without="a") == ""
    assert world.agreement("bcde"), world.log[-40:]
    assert all_count(world, "bcde", "bcde")


def test_a_force_that_may_have_taken_effect_is_completed() -> None:
    """Node a is lost after it may have decided to continue with b and c.

    Nodes d and e then return, and would be a majority of the old list together with b and c.
    """
    world, _ = survivors("abcdefg", "defg")
    nodes = NodeList(votes={"a": 1, "b": 1, "c": 1}, version=ERA, deleted=tuple("defg"))
    change = Change(nodes=nodes, view=view(world, "b").id, proposer="a", forced=True)
    for name in "bc":
        world._step(name, Received(Remote("a", "ccm"), Enrol(change=change)))
    world.power_off("a")
    for name in "de":
        world.power_on(name)
    assert world.run(INITDEAD_MS + SOON_MS, lambda: world.agreement("bc")), world.log[-40:]
    assert all_count(world, "bc", "abc")
    world.run(SOON_MS)
    assert world.agreement("bc")


def test_a_pending_forced_list_denies_quorum_by_the_old_list() -> None:
    """Node a may have decided just before it was lost, so b and the removed nodes together must not have quorum."""
    world, _ = survivors("abcdefg", "defg")
    for other in "bc":
        world.cut("a", other)
    core = world.nodes["b"].core
    assert core is not None
    nodes = NodeList(votes={"a": 1, "b": 1, "c": 1}, version=ERA, deleted=tuple("defg"))
    held = view(world, "b").id
    change = Change(nodes=nodes, view=held, proposer="a", forced=True)
    world._step("b", Received(Remote("a", "ccm"), Enrol(change=change)))
    assert core.context.state.change is not None
    world.power_off("c")
    for name in "defg":
        world.power_on(name)
    world.cut_off("a", "b")
    for name in "defg":
        world.cut_off("a", name)
    world.run(INITDEAD_MS + SOON_MS)
    assert not view(world, "b").quorate, world.log[-40:]

# SPDX-License-Identifier: GPL-2.0-or-later
"""Adding and deleting nodes at run time: how votes are counted, and that a deleted node cannot rejoin."""

from __future__ import annotations

import pytest

from ha.ccm.core.membership import Ccm
from ha.ccm.model import STATE_NAME, decode
from ha.ccm.msg import NodeList, NodesInForce
from ha.lib.machine import Note, Received, Remote
from tests.unit.ccm.test_membership import view
from tests.unit.ccm.world import DEADTIME_MS, INITDEAD_MS, World

SOON_MS = 1_000
LOST_MS = 3 * DEADTIME_MS


def started(names: str, listed: str, *, autojoin: bool = False) -> World:
    """Return a world of `names` in which the `listed` nodes are powered on and have formed a view."""
    world = World(names, 1, delay_ms=(1, 1), listed=listed, autojoin=autojoin)
    for name in listed:
        world.power_on(name)
    assert world.run(INITDEAD_MS, lambda: world.agreement(listed)), world.log
    return world


def changed(world: World, by: str, change: str, node: str) -> str:
    """Request a change and wait for the answer. Return the reason for a refusal, or "" on success."""
    request = world.change(by, change, node)  # type: ignore[arg-type]
    assert world.run(SOON_MS, lambda: request in world.answers), world.log[-40:]
    return world.answers[request].refused


def counted(world: World, name: str) -> str:
    """Return the node list that a running ccm uses for quorum."""
    core = world.nodes[name].core
    assert isinstance(core, Ccm)
    return "".join(core.context.nodes)


def all_count(world: World, among: str, nodes: str) -> bool:
    return all(counted(world, name) == nodes for name in among) and all(
        "".join(sorted(view(world, name).votes)) == nodes for name in among
    )


@pytest.mark.parametrize("by", ["a", "c"])
def test_a_node_that_is_added_is_counted_by_all_and_can_join(by: str) -> None:
    """The request goes to the coordinator in one case, and to another member in the other."""
    world = started("abcd", "abc")
    world.power_on("d")
    world.run(SOON_MS)
    assert world.agreement("abc"), "a node must not join before it is added"
    assert changed(world, by, "add", "d") == ""
    assert world.run(INITDEAD_MS, lambda: world.agreement("abcd")), world.log[-40:]
    assert all_count(world, "abcd", "abcd")
    assert changed(world, by, "add", "d") == "", "repeating the request must succeed"
    assert view(world, "a").node_list == 1


def test_a_node_can_be_deleted_only_after_it_has_left() -> None:
    world = started("abc", "abc")
    assert "c is active" in changed(world, "a", "delete", "c")
    world.leave("c")
    assert world.run(SOON_MS, lambda: world.agreement("ab"))
    assert changed(world, "a", "delete", "c") == ""
    assert world.run(SOON_MS, lambda: world.agreement("ab"))
    assert all_count(world, "ab", "ab")


def test_a_deleted_node_does_not_come_back_by_itself_and_has_no_quorum() -> None:
    world = started("abc", "abc", autojoin=True)
    world.leave("c")
    assert world.run(SOON_MS, lambda: world.agreement("ab"))
    assert changed(world, "b", "delete", "c") == ""
    world.power_on("c")
    world.run(2 * INITDEAD_MS)
    assert world.agreement("ab")
    assert world.members("c") in ("", "c-")
    assert changed(world, "b", "add", "c") == ""
    assert world.run(INITDEAD_MS, lambda: world.agreement("abc")), world.log[-40:]


def test_without_quorum_nothing_is_changed() -> None:
    world = started("abcde", "abcd")
    for name in "cd":
        world.power_off(name)
    assert world.run(LOST_MS, lambda: world.members("a") == "ab-")
    assert "no quorum" in changed(world, "a", "add", "e")
    assert "no quorum" in changed(world, "b", "delete", "c")
    assert counted(world, "a") == "abcd"


def test_a_change_that_would_lose_quorum_is_refused() -> None:
    world = started("abcd", "abc")
    world.power_off("c")
    assert world.run(LOST_MS, lambda: world.agreement("ab"))
    assert "no quorum among a, b, c, d" in changed(world, "a", "add", "d")
    assert world.agreement("ab")


def test_a_returning_node_adopts_the_current_node_list() -> None:
    world = started("abcdef", "abcde")
    world.power_off("e")
    assert world.run(LOST_MS, lambda: world.agreement("abcd"))
    world.leave("d")
    assert world.run(SOON_MS, lambda: world.agreement("abc"))
    assert changed(world, "a", "delete", "d") == ""
    assert changed(world, "a", "add", "f") == ""
    world.power_on("e")
    assert world.run(INITDEAD_MS, lambda: world.agreement("abce")), world.log[-40:]
    assert all_count(world, "abce", "abcef")


def test_deleted_nodes_get_no_quorum_from_the_old_node_list() -> None:
    """Nodes c, d and e are a majority of the five in ha.cf, but were deleted one by one.

    Each deletion needed a majority, so at least one of the three knows that the list has changed.
    """
    world = started("abcde", "abcde")
    for gone, rest in (("e", "abcd"), ("d", "abc"), ("c", "ab")):
        world.leave(gone)
        assert world.run(SOON_MS, lambda rest=rest: world.agreement(rest))  # type: ignore[misc]
        assert changed(world, "a", "delete", gone) == ""
        assert world.run(SOON_MS, lambda rest=rest: world.agreement(rest))  # type: ignore[misc]
    for one in "ab":
        for other in "cde":
            world.cut_off(one, other)
    for name in "cde":
        world.power_on(name)
    world.run(3 * INITDEAD_MS)
    assert not any(world.members(name).isalpha() for name in "cde"), world.log[-40:]
    assert world.agreement("ab")


@pytest.mark.heavy_repeats("a-1", "b-6")
@pytest.mark.parametrize("effects", range(1, 16))
@pytest.mark.parametrize("victim", ["a", "b"])
def test_a_change_survives_a_crash_between_any_two_effects(victim: str, effects: int) -> None:
    """After the coordinator or a member crashes, the request can be repeated and all nodes use the same list."""
    world = started("abcd", "abc")
    world.kill(victim, after_effects=effects)
    world.change("c", "add", "d")
    world.run(SOON_MS)
    world.nodes[victim].effects_left = None
    assert world.run(SOON_MS, lambda: world.agreement("abc")), world.log[-40:]
    assert changed(world, "c", "add", "d") == ""
    assert world.run(SOON_MS, lambda: world.agreement("abc") and all_count(world, "abc", "abcd")), world.log[-40:]


def test_a_change_that_may_have_been_decided_is_finished_by_the_next_coordinator() -> None:
    """Node a is partitioned before it announces its decision. The others have stored the change and complete it."""
    world = started("abcde", "abcd")
    world.change("a", "add", "e")
    assert world.run(SOON_MS, lambda: all(_kept(world, name) for name in "bcd"))
    for other in "bcd":
        world.cut_off("a", other)
    assert world.run(LOST_MS, lambda: world.agreement("bcd")), world.log[-40:]
    assert world.run(SOON_MS, lambda: all_count(world, "bcd", "abcde")), world.log[-40:]
    world.heal()
    assert world.run(SOON_MS, lambda: world.agreement("abcd") and all_count(world, "abcd", "abcde")), world.log[-40:]


def test_a_node_unaware_of_the_decision_needs_a_majority_of_both_lists() -> None:
    """Node f has two votes, so a, b and f are a majority of the new list, and c, d and e of the old one.

    Node a decides the change, and c, d and e are partitioned before they receive the decision.
    """
    world = started("abcdef", "abcde")
    world.power_on("f")
    world.change("a", "add", "f", votes=2)
    assert world.run(SOON_MS, lambda: counted(world, "a") == "abcdef")
    for one in "abf":
        for other in "cde":
            world.cut_off(one, other)
    assert world.run(INITDEAD_MS, lambda: world.agreement("abf", among="ab")), world.log[-40:]
    assert [world.members(name) for name in "cde"] == ["cde-"] * 3
    world.heal()
    assert world.run(2 * SOON_MS, lambda: world.agreement("abcdef")), world.log[-40:]


def test_a_loss_in_the_middle_of_a_change_costs_no_quorum() -> None:
    """Node d is added before the death of c is detected. Node a withdraws the change and keeps quorum with b."""
    world = started("abcd", "abc")
    world.power_off("c")
    world.change("a", "add", "d")
    world.run(5)
    assert _kept(world, "b")
    assert world.run(LOST_MS, lambda: world.agreement("ab")), world.log[-40:]
    assert view(world, "a").quorate
    assert counted(world, "a") == "abc"


def _kept(world: World, name: str) -> bool:
    state = decode(world.nodes[name].durable[STATE_NAME])
    return state.change is not None or state.nodes is not None


def test_the_node_list_of_another_cluster_is_rejected_and_logged_once() -> None:
    """Node d comes from a cluster whose node list has a higher version."""
    world = started("abcd", "abc")
    core = world.nodes["a"].core
    assert core is not None
    foreign = NodesInForce(nodes=NodeList(votes={"d": 1, "x": 1}, version=9))
    notes = [
        effect
        for _ in range(3)
        for effect in core.step(Received(Remote("d", "ccm"), foreign), world.now)
        if isinstance(effect, Note) and effect.level == "error"
    ]
    assert len(notes) == 1
    assert "a cluster that it belonged to before" in notes[0].text
    assert counted(world, "a") == "abc"


def test_a_change_waits_until_every_member_has_the_cib() -> None:
    """Otherwise nodes that lack acknowledged CIB changes could form a majority of the new list."""
    world = World("abcd", 1, delay_ms=(1, 1), listed="abc")
    world.cibs = False
    for name in "abc":
        world.power_on(name)
    assert world.run(INITDEAD_MS, lambda: world.agreement("abc"))
    request = world.change("a", "add", "d")
    for name in "abc":
        world.run(SOON_MS)
        assert request not in world.answers
        world.synchronize(name, view(world, name).id)
    assert world.run(2 * SOON_MS, lambda: request in world.answers)
    assert world.answers[request].refused == ""


def test_one_node_grows_to_three_by_autojoin() -> None:
    """With two nodes, a is the last man standing: b alone would have no quorum."""
    world = started("abc", "a", autojoin=True)
    world.power_on("b")
    assert world.run(INITDEAD_MS, lambda: world.agreement("ab")), world.log[-40:]
    world.power_on("c")
    assert world.run(INITDEAD_MS, lambda: world.agreement("abc")), world.log[-40:]
    assert all_count(world, "abc", "abc")
    world.power_off("a")
    assert world.run(LOST_MS, lambda: world.agreement("bc")), world.log[-40:]
    assert view(world, "b").quorate


def test_one_node_that_has_added_a_second_keeps_quorum_until_it_boots() -> None:
    world = started("ab", "a")
    assert changed(world, "a", "add", "b") == ""
    world.kill("a")
    world.run(2 * INITDEAD_MS)
    assert world.members("a") == "a"
    world.power_off("a")
    world.power_on("a")
    world.run(2 * INITDEAD_MS)
    assert world.members("a") == "a-" and view(world, "a").needs_proof


def test_a_node_waiting_to_be_added_has_no_quorum_alone() -> None:
    world = World("ab", 1, delay_ms=(1, 1), listed="a", autojoin=True)
    world.power_on("b")
    world.run(3 * INITDEAD_MS)
    assert world.members("b") in ("", "b-")
    world.power_on("a")
    assert world.run(INITDEAD_MS, lambda: world.agreement("ab")), world.log[-40:]


def test_a_survivor_of_two_can_replace_the_other() -> None:
    """b is fenced and deleted, c takes its place: three nodes in all, never more than two at a time."""
    world = started("abc", "ab")
    world.fence("a", "b", confirm_ms=DEADTIME_MS + 50)
    assert world.run(LOST_MS, lambda: world.agreement("a")), world.log[-40:]
    assert changed(world, "a", "delete", "b") == ""
    assert world.run(SOON_MS, lambda: all_count(world, "a", "a"))
    assert changed(world, "a", "add", "c") == ""
    world.power_on("c")
    assert world.run(INITDEAD_MS, lambda: world.agreement("ac")), world.log[-40:]
    for other in "ac":
        world.cut_off("b", other)
    world.power_on("b")
    world.run(3 * INITDEAD_MS)
    assert not world.members("b").isalpha()
    world.power_off("c")
    assert world.run(LOST_MS, lambda: world.members("a") == "a-"), "c may be running and have quorum"

# SPDX-License-Identifier: GPL-2.0-or-later
"""Adding and deleting nodes at run time: how votes are counted, and that a deleted node cannot rejoin."""

from __future__ import annotations

import pytest

from ha.ccm.core.membership import Ccm
from ha.ccm.model import STATE_NAME, decode
from ha.ccm.msg import NodeList, NodesInForce
from ha.machine import Note, Received, Remote
from tests.unit.ccm.test_membership import view
from tests.unit.ccm.world import DEADTIME_MS, INITDEAD_MS, World

SOON_MS = 1_000
LOST_MS = 3 * DEADTIME_MS


def started(names: str, listed: str, *, autojoin: bool = False) -> World:
    """All of `names` may be switched on; those of ha.cf are, and have formed a view."""
    world = World(names, 1, delay_ms=(1, 1), listed=listed, autojoin=autojoin)
    for name in listed:
        world.power_on(name)
    assert world.run(INITDEAD_MS, lambda: world.agreement(listed)), world.log
    return world


def changed(world: World, by: str, change: str, node: str) -> str:
    """Ask, wait for the answer, and return why it was refused."""
    request = world.change(by, change, node)  # type: ignore[arg-type]
    assert world.run(SOON_MS, lambda: request in world.answers), world.log[-40:]
    return world.answers[request].refused


def counted(world: World, name: str) -> str:
    """The nodes that a running ccm counts by."""
    core = world.nodes[name].core
    assert isinstance(core, Ccm)
    return "".join(core.context.nodes)


def all_count(world: World, among: str, nodes: str) -> bool:
    return all(counted(world, name) == nodes for name in among) and all(
        "".join(sorted(view(world, name).votes)) == nodes for name in among
    )


@pytest.mark.parametrize("by", ["a", "c"])
def test_a_node_that_is_added_is_counted_by_all_and_can_join(by: str) -> None:
    """Asked of the coordinator itself, and of another member."""
    world = started("abcd", "abc")
    world.power_on("d")
    world.run(SOON_MS)
    assert world.agreement("abc"), "nobody comes in unasked"
    assert changed(world, by, "add", "d") == ""
    assert world.run(INITDEAD_MS, lambda: world.agreement("abcd")), world.log[-40:]
    assert all_count(world, "abcd", "abcd")
    assert changed(world, by, "add", "d") == "", "what is so already is no error"
    assert view(world, "a").node_list == 1


def test_an_active_node_is_not_deleted_and_one_that_has_left_is() -> None:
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


def test_what_would_cost_the_quorum_is_refused() -> None:
    world = started("abcd", "abc")
    world.power_off("c")
    assert world.run(LOST_MS, lambda: world.agreement("ab"))
    assert "no quorum among a, b, c, d" in changed(world, "a", "add", "d")
    assert world.agreement("ab")


def test_who_was_away_counts_as_the_others_when_it_is_back() -> None:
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


def test_a_side_that_was_cut_off_and_counts_by_the_old_list_has_no_quorum() -> None:
    """c, d and e are the majority of ha.cf's five. The others shrink the cluster to a and b first: each step took a
    majority, so somebody on this side knows."""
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


@pytest.mark.parametrize("effects", range(1, 16))
@pytest.mark.parametrize("victim", ["a", "b"])
def test_a_crash_between_any_two_effects_of_a_change(victim: str, effects: int) -> None:
    """The coordinator's, or a member's: all count by the same list afterwards, and it can be asked for again."""
    world = started("abcd", "abc")
    world.kill(victim, after_effects=effects)
    world.change("c", "add", "d")
    world.run(SOON_MS)
    world.nodes[victim].effects_left = None
    assert world.run(SOON_MS, lambda: world.agreement("abc")), world.log[-40:]
    assert changed(world, "c", "add", "d") == ""
    assert world.run(SOON_MS, lambda: world.agreement("abc") and all_count(world, "abc", "abcd")), world.log[-40:]


def test_a_change_that_may_have_been_decided_is_finished_by_the_next_coordinator() -> None:
    """a decides and is cut off before anybody hears of it: the others have kept the change, and go on with it."""
    world = started("abcde", "abcd")
    world.change("a", "add", "e")
    assert world.run(SOON_MS, lambda: all(_kept(world, name) for name in "bcd"))
    for other in "bcd":
        world.cut_off("a", other)
    assert world.run(LOST_MS, lambda: world.agreement("bcd")), world.log[-40:]
    assert world.run(SOON_MS, lambda: all_count(world, "bcd", "abcde")), world.log[-40:]
    world.heal()
    assert world.run(SOON_MS, lambda: world.agreement("abcd") and all_count(world, "abcd", "abcde")), world.log[-40:]


def test_who_has_not_heard_of_the_decision_counts_by_both_lists() -> None:
    """f weighs two: a, b and f are a majority by the new list, c, d and e by the old one. a decides, and before they
    hear of it c, d and e are cut off."""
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
    """c dies, and before that is known d is added: a takes it back, and goes on with b as two of three."""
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


def test_the_list_of_another_cluster_is_not_taken_over_and_named_once() -> None:
    """d was in one whose list has a greater number."""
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


def test_a_member_without_the_cib_holds_the_change_up() -> None:
    """Else a majority of the new nodes could be of those that lack what was acknowledged."""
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
    """The first is the last man of two: b alone would not be the cluster."""
    world = started("abc", "a", autojoin=True)
    world.power_on("b")
    assert world.run(INITDEAD_MS, lambda: world.agreement("ab")), world.log[-40:]
    world.power_on("c")
    assert world.run(INITDEAD_MS, lambda: world.agreement("abc")), world.log[-40:]
    assert all_count(world, "abc", "abc")
    world.power_off("a")
    assert world.run(LOST_MS, lambda: world.agreement("bc")), world.log[-40:]
    assert view(world, "b").quorate


def test_a_node_that_waits_to_be_taken_in_has_no_quorum_alone() -> None:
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
    assert world.run(LOST_MS, lambda: world.members("a") == "a-"), "cut off from c, which may be the cluster"

# SPDX-License-Identifier: GPL-2.0-or-later
"""The membership events that a cluster of ccms delivers to its workers, scenario by scenario."""

from __future__ import annotations

import json
from functools import partial

import pytest
from msgspec.structs import replace

from ha.ccm import model
from ha.ccm.core.building import build
from ha.ccm.msg import (
    Accept,
    ConfirmedDown,
    GetMembership,
    Member,
    MembershipEvent,
    Propose,
    Reach,
    Report,
    View,
    ViewId,
)
from ha.heartbeat.msg import NodeState, NodeStatus
from ha.lib.machine import Client, Connected, Local, Message, Note, Persist, Received, Remote, Reply, Send, Started
from tests.unit.ccm.world import CRMD, DEADTIME_MS, HEARTBEAT, INITDEAD_MS, RESPAWN_MS, World


def started(names: str, seed: int = 1) -> World:
    world = World(names, seed, delay_ms=(1, 1))
    for name in names:
        world.power_on(name)
    assert world.run(INITDEAD_MS, lambda: world.agreement(names)), world.log
    for node in world.nodes.values():
        node.heard.clear()
    return world


def view(world: World, name: str) -> View:
    told = world.nodes[name].told
    assert told is not None
    assert told.view is not None
    return told.view


def events(world: World, name: str) -> list[str]:
    return [event.event for event in world.nodes[name].heard]


@pytest.mark.parametrize("names", ["ab", "abc", "abcdefgh"])
def test_nodes_that_boot_together_form_one_first_view(names: str) -> None:
    world = World(names, 3)
    for name in names:
        world.power_on(name)
    assert world.run(INITDEAD_MS, lambda: world.agreement(names))
    assert len(world.agreed) == 1
    assert view(world, "a").joined == tuple(names)
    assert view(world, "a").lost == ()


def test_an_absent_node_is_waited_for_until_initdead() -> None:
    world = World("abc", 1)
    world.power_on("a")
    world.power_on("b")
    world.run(INITDEAD_MS - 50)
    assert [world.members(name) for name in "ab"] == ["", ""]
    assert world.run(100, lambda: world.agreement("ab"))
    assert len(world.agreed) == 1


@pytest.mark.parametrize("victim", ["a", "b", "e"])
def test_a_loss_produces_one_view_soon_after_all_survivors_detect_it(victim: str) -> None:
    world = started("abcde")
    rest = "abcde".replace(victim, "")
    world.power_off(victim)

    def all_have_seen_it() -> bool:
        return all(world.nodes[name].sights[victim].state == "dead" for name in rest)

    assert world.run(DEADTIME_MS + 1, all_have_seen_it)
    seen_at = world.now
    assert world.run(100, lambda: world.agreement(rest))
    # Propose, Accept, and the report that the view is held, 1 ms each; the last Reach may be one behind.
    assert world.now - seen_at <= 5
    assert len(world.agreed) == 2
    for name in rest:
        assert view(world, name).lost == (victim,)
        assert view(world, name).left == ()
        assert "dead by test" in view(world, name).evidence[victim]
        assert events(world, name)[-1] == "NEW_MEMBERSHIP"


def test_two_losses_at_once_end_in_at_most_two_views() -> None:
    for seed in range(10):
        world = started("abcde", seed)
        world.power_off("a")
        world.power_off("d")
        assert world.run(DEADTIME_MS + 50, partial(world.agreement, "bce"))
        assert len(world.agreed) <= 3


def test_a_clean_leave_needs_no_timeout_and_is_reported_as_left() -> None:
    world = started("abc")
    world.leave("b")
    assert world.run(20, lambda: world.agreement("ac"))
    assert view(world, "a").lost == ("b",)
    assert view(world, "a").left == ("b",)
    world.power_on("b", same_boot=True)
    assert world.run(100, lambda: world.agreement("abc"))
    assert view(world, "a").joined == ("b",)


def test_a_restarted_ccm_resumes_its_view() -> None:
    world = started("abc")
    before = view(world, "b")
    for name in "abc":
        world.kill(name)
        world.run(RESPAWN_MS + 20)
    assert len(world.agreed) == 1
    assert view(world, "b") == before
    assert events(world, "a") == ["NEW_MEMBERSHIP"]
    assert world.at_rest()


def test_all_ccms_restarted_at_once_resume_their_view() -> None:
    world = started("abc")
    for name in "abc":
        world.kill(name)
    assert world.run(RESPAWN_MS + 20, lambda: world.agreement("abc"))
    world.run(100)
    assert len(world.agreed) == 1


@pytest.mark.parametrize(("names", "gap_ms", "listed"), [("ab", 100, "a"), ("ab", 100, "abc"), ("abc", 0, "ab")])
def test_ha_cf_may_list_other_nodes_after_a_stop(names: str, gap_ms: int, listed: str) -> None:
    world = World("abc", 1, listed=names)
    for name in names:
        world.power_on(name)
    assert world.run(2 * INITDEAD_MS, lambda: world.agreement(names))
    for name in reversed(names):
        world.leave(name)
        world.run(gap_ms)
    world.listed = tuple(listed)
    for name in listed:
        world.power_on(name, same_boot=name in names)
    assert world.run(2 * INITDEAD_MS, lambda: world.agreement(listed))


def test_a_heartbeat_restart_does_not_change_the_view() -> None:
    world = started("abc")
    world.restart_heartbeat("b")
    world.run(500)
    assert len(world.agreed) == 1
    assert [event for name in "abc" for event in events(world, name)] == []


def test_a_node_that_reboots_faster_than_deadtime_is_lost_and_joins() -> None:
    world = started("abc")
    old = view(world, "a")
    world.power_off("b")
    world.run(5)
    world.power_on("b")
    assert world.run(DEADTIME_MS - 50, lambda: world.agreement("abc") and len(world.agreed) > 1)
    heard = [event.view for event in world.nodes["a"].heard if event.view is not None and event.view.id > old.id]
    assert "b" in {node for told in heard for node in told.lost}
    assert "b" in {node for told in heard for node in told.joined}
    assert view(world, "a").names() == ("a", "c", "b")


def test_merged_partitions_keep_the_seniority_of_the_quorate_one() -> None:
    world = started("abc")
    for other in "bc":
        world.cut_off("a", other)
    assert world.run(DEADTIME_MS + 50, lambda: world.agreement("bc") and world.members("a") == "a-")
    world.heal()
    assert world.run(200, lambda: world.agreement("abc"))
    merged = view(world, "b")
    assert merged.names() == ("b", "c", "a")
    assert [member.born_on for member in merged.members][:2] == [1, 1]
    assert view(world, "a").joined == ("b", "c")
    assert view(world, "a").lost == ()
    assert view(world, "b").joined == ("a",)


def test_a_one_way_link_evicts_the_younger_node_and_notifies_it() -> None:
    world = started("abc")
    world.cut("c", "a")
    assert world.run(DEADTIME_MS + 100, lambda: world.agreement("ab") and world.members("c") == "c-")
    assert events(world, "c") == ["NOT_PRIMARY", "EVICTED", "INVALID"]


@pytest.mark.parametrize(("off", "stands"), [("", "PRIMARY_RESTORED"), ("defg", "INVALID")])
def test_doubt_is_reported_and_withdrawn_if_the_view_holds(off: str, stands: str) -> None:
    world = started("abc" + off)
    for name in off:
        world.power_off(name)
    world.run(2_000)
    core = world.nodes["c"].core
    assert core is not None

    def told(state: NodeState) -> list[str]:
        status = NodeStatus(node="b", state=state, generation=1, boot_id="b-boot1", evidence="a dropped beat")
        effects = core.step(Received(HEARTBEAT, status), world.now)
        messages = [effect.message for effect in effects if isinstance(effect, Send) and effect.to == CRMD]
        return [message.event for message in messages if isinstance(message, MembershipEvent)]

    # c cannot distinguish the death of b from a link failure, so it waits for the decision of a.
    assert told("dead") == ["NOT_PRIMARY"]
    assert told("active") == [stands]


def test_a_live_node_with_a_hung_ccm_is_eventually_evicted() -> None:
    world = started("abc")
    world.kill("c", respawn_ms=5_000)
    world.run(300)
    assert world.members("a") == "abc"
    assert world.run(1_000, lambda: world.members("a") == "ab")
    assert "its ccm did not respond" in view(world, "a").evidence["c"]
    assert world.run(5_000, lambda: world.agreement("abc"))


def test_two_nodes_a_half_is_quorate_only_after_confirmed_fencing() -> None:
    world = started("ab")
    world.power_off("b")
    world.run(DEADTIME_MS + 50)
    assert world.members("a") == "a-"
    unquorate = view(world, "a").id
    world.fence("a", "b")
    assert world.run(50, lambda: world.members("a") == "a")
    assert view(world, "a").id.instance > unquorate.instance
    assert events(world, "a")[-1] == "NEW_MEMBERSHIP"


def test_two_nodes_a_clean_leave_leaves_the_other_quorate_and_last_man() -> None:
    world = started("ab")
    world.leave("b")
    assert world.run(50, lambda: world.members("a") == "a")
    world.run(50)
    world.power_off("a")
    world.power_on("a")
    world.run(INITDEAD_MS + 500)
    assert world.members("a") == "a-" and view(world, "a").needs_proof and not view(world, "a").is_survivor
    world.fence("a", "b")
    assert world.run(50, lambda: world.members("a") == "a")


def test_two_nodes_a_running_last_man_of_an_earlier_release_keeps_its_view() -> None:
    world = started("ab")
    world.leave("b")
    world.run(100)
    before = view(world, "a")
    world.kill("a", respawn_ms=50)
    stored = json.loads(world.nodes["a"].durable[model.STATE_NAME])
    del stored["needs_proof"], stored["view"]["needs_proof"], stored["base"]["needs_proof"]
    world.nodes["a"].durable[model.STATE_NAME] = json.dumps({**stored, "ended": {}}).encode()
    world.run(INITDEAD_MS + 500)
    assert before.quorate and view(world, "a") == before


def test_two_nodes_a_survivor_without_the_cib_on_disk_is_not_last_man() -> None:
    """The peer may have acknowledged changes that this node holds only in memory because its disk failed."""
    world = started("ab")
    world.cibs = False
    world.leave("b")
    assert world.run(50, lambda: world.members("a") == "a")
    world.run(50)
    world.power_off("a")
    world.power_on("a")
    world.run(INITDEAD_MS + 500)
    assert world.members("a") == "a-"


def test_two_nodes_a_node_that_is_not_last_man_waits_even_after_fencing_its_peer() -> None:
    world = started("ab")
    world.leave("b")
    world.run(50)
    world.power_off("a")
    world.power_on("b")
    world.run(INITDEAD_MS + 50)
    assert world.members("b") == "b-"
    world.fence("b", "a")
    world.run(500)
    assert world.members("b") == "b-"
    world.power_on("a")
    assert world.run(500, lambda: world.agreement("ab"))


def test_two_nodes_an_operator_can_force_quorum_without_the_last_man() -> None:
    """Both nodes are down, and the last man standing does not come back."""
    world = started("ab")
    world.leave("b")
    world.run(50)
    world.power_off("a")
    world.power_on("b")
    world.run(INITDEAD_MS + 50)
    assert world.members("b") == "b-"
    assert "not among the other nodes" in world.go_on("b", without="b")
    assert world.go_on("b", without="a") == ""
    assert world.run(50, lambda: world.members("b") == "b")
    assert world.go_on("b", without="a") == ""
    world.run(50)
    world.power_off("b")
    world.power_on("b")
    world.run(INITDEAD_MS + 50)
    assert view(world, "b").needs_proof, "b is now the last man"
    world.power_on("a")
    assert world.run(500, lambda: world.agreement("ab")), "the former last man joins b"
    assert world.go_on("b", without="a") == "still running: a"


def test_two_nodes_accepting_a_joint_view_ends_the_last_man_status() -> None:
    world = started("ab")
    world.leave("a")
    assert world.run(50, lambda: world.members("b") == "b")
    world.power_off("b")
    world.power_on("a")
    world.power_on("b")
    b = world.nodes["b"]
    # b dies after a has received its Accept, but before it could install the view that a then holds.
    assert world.run(INITDEAD_MS, lambda: b.core is not None and b.core.context.state.promise is not None)
    assert b.told is None
    world.run(2, lambda: world.members("a") == "ab")
    world.power_off("b")
    assert world.run(DEADTIME_MS + 50, lambda: world.members("a") in ("a-", ""))
    world.cut_off("a", "b")
    world.power_on("b")
    world.run(INITDEAD_MS + 500)
    assert world.members("b") == "b-"


def test_two_nodes_a_node_without_the_last_mans_cib_waits_even_after_fencing_it() -> None:
    """Changes acknowledged while the peer was alone exist only on the peer (swarm seed 730)."""
    world = started("ab")
    world.leave("b")
    assert world.run(50, lambda: world.members("a") == "a")
    world.cibs = False
    world.power_on("b")
    assert world.run(INITDEAD_MS, lambda: world.agreement("ab"))
    world.power_off("a")
    world.run(DEADTIME_MS + 50)
    world.fence("b", "a")
    world.run(500)
    assert world.members("b") == "b-"
    world.power_on("a")
    assert world.run(INITDEAD_MS, lambda: world.agreement("ab"))
    world.synchronize("b", view(world, "b").id)
    world.run(50)
    world.power_off("a")
    world.run(DEADTIME_MS + 50)
    world.fence("b", "a")
    assert world.run(500, lambda: world.members("b") == "b")


def test_two_nodes_a_node_that_left_waits_for_an_unreachable_last_man() -> None:
    world = started("ab")
    world.leave("b")
    assert world.run(50, lambda: world.members("a") == "a")
    world.cut_off("a", "b")
    world.power_on("b", same_boot=True)
    world.run(INITDEAD_MS + 100)
    world.fence("b", "a")
    world.run(100)
    assert world.members("b") == "b-"
    world.power_on("a")
    world.run(INITDEAD_MS + 100)
    assert view(world, "a").needs_proof and not view(world, "b").needs_proof
    assert (world.members("a"), world.members("b")) == ("a-", "b-")


def test_an_accept_is_persisted_first_and_never_sent_for_a_lower_instance() -> None:
    world = started("abc")
    core = world.nodes["b"].core
    assert core is not None
    held = view(world, "b")
    dead = NodeStatus(node="c", state="dead", generation=1, boot_id="c-boot1", evidence="gone")
    core.step(Received(HEARTBEAT, dead), world.now)
    members = tuple(member for member in held.members if member.node != "c")
    a_misses_c = replace(reported(world, "a"), hears=("a", "b"), serial=1_000)
    core.step(Received(Remote("a", "ccm"), Reach(reports=(a_misses_c,))), world.now)

    def accepted(instance: int) -> list[type]:
        """Return the types of the effects up to the Accept, or an empty list if there is no Accept."""
        proposal = Propose(id=ViewId(instance, "a-1"), members=members, quorate=True)
        effects = core.step(Received(Remote("a", "ccm"), proposal), world.now)
        accepts = [n for n, e in enumerate(effects) if isinstance(e, Send) and isinstance(e.message, Accept)]
        return [type(effect) for effect in effects[: accepts[0] + 1]] if accepts else []

    assert accepted(held.id.instance) == []
    assert accepted(held.id.instance + 5)[-2:] == [Persist, Send]
    assert accepted(held.id.instance + 4) == []
    assert core.context.state.promised == held.id.instance + 5


def test_a_promise_and_a_view_are_persisted_before_they_are_reported() -> None:
    """Only the proposal is sent before the write, so that all nodes write to their disks in parallel."""
    world = started("abc")
    core = world.nodes["a"].core
    assert core is not None
    held = view(world, "a")
    dead = NodeStatus(node="c", state="dead", generation=1, boot_id="c-boot1", evidence="gone")
    b_misses_c = replace(reported(world, "b"), hears=("a", "b"), serial=1_000)
    effects = core.step(Received(Remote("b", "ccm"), Reach(reports=(b_misses_c,))), world.now)
    effects += core.step(Received(HEARTBEAT, dead), world.now)
    instance = held.id.instance + 1
    kept = [model.decode(e.data).promised if isinstance(e, Persist) else 0 for e in effects]
    proposed = [isinstance(e, Send) and isinstance(e.message, Propose) for e in effects]
    told = [isinstance(e, Send) and isinstance(e.message, Reach) and e.message.reports[0].promised for e in effects]
    assert proposed.index(True) < kept.index(instance) < told.index(instance)

    sent = next(e.message for e in effects if isinstance(e, Send) and isinstance(e.message, Propose))
    assert isinstance(sent, Propose)
    effects = core.step(Received(Remote("b", "ccm"), Accept(id=sent.id)), world.now)
    order = [type(e).__name__ if not isinstance(e, Send) else type(e.message).__name__ for e in effects]
    assert order.index("Persist") < order.index("MembershipEvent") < order.index("Reach")


def reported(world: World, name: str) -> Report:
    core = world.nodes[name].core
    assert core is not None
    report = core.context.links.peers[name].report
    assert report is not None
    return report


def test_a_fencing_confirmation_for_a_live_node_is_ignored() -> None:
    world = started("ab")
    core = world.nodes["a"].core
    assert core is not None
    core.step(Received(CRMD, ConfirmedDown(nodes=("b", "a", "stranger"))), world.now)
    assert core.context.state.ended == {}
    assert world.agreement("ab")


def test_workers_get_the_view_on_connecting_and_clients_on_request() -> None:
    world = started("abc")
    core = world.nodes["a"].core
    assert core is not None
    told = MembershipEvent(event="NEW_MEMBERSHIP", view=view(world, "a"))
    assert Send(Local("cib"), told) in core.step(Connected(Local("cib")), world.now)
    client = Client("crm_node", 1, 0)
    assert Reply(client, told) in core.step(Received(client, GetMembership()), world.now)


@pytest.mark.parametrize(
    "garbage", [b"", b"\xff\x00", b"{}x", b'{"format":2}', b'{"starts":"many"}', b"[" * 2_000_000], ids=range(6)
)
def test_unusable_saved_state_is_logged_and_replaced(garbage: bytes) -> None:
    core = build(node="a", nodes=("a", "b"))
    effects = core.step(Started("again", 1, {model.STATE_NAME: garbage}), 0)
    notes = [effect.text for effect in effects if isinstance(effect, Note) and effect.level == "error"]
    assert len(notes) == 1
    assert "cannot use the saved membership state" in notes[0]
    kept = [model.decode(effect.data) for effect in effects if isinstance(effect, Persist)]
    assert kept == [model.State(starts=1)]


def test_unexpected_messages_are_logged_and_ignored() -> None:
    world = started("ab")
    core = world.nodes["a"].core
    assert core is not None
    before = core.context.state
    view_id = view(world, "a").id
    strangers = (Remote("stranger", "ccm"), Remote("b", "crmd"), Local("cib"), Client("crm_node", 1, 0))
    for sender in strangers:
        effects = core.step(Received(sender, Accept(id=view_id)), world.now)
        assert [type(effect) for effect in effects] == [Note]
    forged = Reach(reports=(Report("a", "x", "l", "b", 1, 1, ("a",)),))
    assert [type(effect) for effect in core.step(Received(Remote("b", "ccm"), forged), world.now)] == [Note]
    foreign = Propose(id=ViewId(99, "b-1"), members=(Member("b", 1, "l"), Member("stranger", 1, "l")), quorate=True)
    assert [type(effect) for effect in core.step(Received(Remote("b", "ccm"), foreign), world.now)] == [Note]
    assert [type(effect) for effect in core.step(Received(CRMD, Tidings()), world.now)] == [Note]
    assert core.context.state == before


class Tidings(Message, frozen=True, kw_only=True, tag="test.Tidings"):
    """A message of some other module."""

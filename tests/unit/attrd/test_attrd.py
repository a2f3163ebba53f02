# SPDX-License-Identifier: GPL-2.0-or-later
"""Requests to attrd, and their effect on every node's table and on the CIB."""

from __future__ import annotations

import pytest

from ha.attrd import model
from ha.attrd.core.attrd import REWRITE_DELAY_MS
from ha.attrd.core.cib_writer import ARRIVAL_MS
from ha.attrd.core.context import INVALID_PARAMETER, TIMED_OUT
from ha.attrd.core.requests import REQUEST_TIMEOUT_MS
from ha.attrd.core.table import LENGTH_LIMIT
from ha.attrd.core.table_sync import LOAD_TIMEOUT_MS
from ha.attrd.msg import (
    DAMPENED_ORIGIN,
    ClearFailures,
    ClearNode,
    CountFailure,
    KeepAttributes,
    Refresh,
    UpdateAttribute,
)
from ha.cib.msg import Write, Written
from ha.lib.machine import Client, Message, Note, Received, Remote
from tests.unit.attrd.world import CRMD, World


def update(request_id: str, name: str, value: str | None, node: str = "", **more: object) -> UpdateAttribute:
    return UpdateAttribute(request_id=request_id, name=name, value=value, node=node, **more)  # type: ignore[arg-type]


def cluster(*names: str, ids: dict[str, str] | None = None) -> World:
    world = World(*names, ids=ids)
    world.start(*names)
    world.run(100)
    world.writes.clear()
    return world


def test_a_value_is_on_every_node_and_in_the_cib_before_the_caller_is_answered() -> None:
    world = cluster("n1", "n2", "n3", ids={"n2": "17"})
    answer = world.ask("n1", update("r1", "pingd", "100", node="n2"))
    assert answer is not None
    assert answer.rc == 0
    assert world.written("n2") == {"pingd": "100"}
    for name in ("n1", "n2", "n3"):
        assert world.table(name) == {"n2:pingd": "100"}
    pair = world.cib.root.find(".//nvpair")
    assert pair is not None
    assert pair.get("id") == "status-17-pingd"
    place = pair.getparent()
    assert place is not None
    assert place.get("id") == "status-17"


def test_a_value_of_none_deletes_the_attribute_everywhere() -> None:
    world = cluster("n1", "n2")
    world.ask("n1", update("r1", "a", "1"))
    world.ask("n1", update("r2", "b", "2"))
    assert world.ask("n1", update("r3", "a", None)) is not None
    assert world.written("n1") == {"b": "2"}
    assert world.table("n2") == {"n1:b": "2"}


def failure(request_id: str, resource_id: str = "db") -> CountFailure:
    return CountFailure(
        request_id=request_id, node="n2", resource_id=resource_id, operation="monitor", interval_ms=10_000, at_s=1_700
    )


def test_fail_count_and_last_failure_are_set_in_one_write() -> None:
    world = cluster("n1", "n2")
    for request_id in ("r1", "r1", "r2"):
        world.ask("n1", failure(request_id))
    about = "db#monitor_10000"
    assert world.written("n2") == {f"fail-count-{about}": "2", f"last-failure-{about}": "1700"}
    assert len(world.writes) == 2


def test_a_failure_whose_name_is_too_long_is_refused() -> None:
    world = cluster("n1", "n2")
    answer = world.ask("n1", failure("r", "x" * model.NAME_LIMIT))
    assert answer is not None
    assert answer.rc == INVALID_PARAMETER
    assert world.written("n2") == {}


def test_concurrent_increments_all_count_and_a_repeated_request_counts_once() -> None:
    world = cluster("n1", "n2", "n3")
    for number in range(5):
        world.say("n1", update(f"x{number}", "fail-count-db#monitor_10000", "fail-count-db#monitor_10000++", "n3"))
        world.say("n2", update(f"y{number}", "fail-count-db#monitor_10000", "value++", "n3"))
        world.say("n2", update(f"y{number}", "fail-count-db#monitor_10000", "value++", "n3"))
    world.run(200)
    world.say("n1", update("x0", "fail-count-db#monitor_10000", "fail-count-db#monitor_10000++", "n3"))
    world.run(200)
    assert world.written("n3") == {"fail-count-db#monitor_10000": "10"}


def test_a_failure_is_counted_once_if_attrd_crashes_before_replying() -> None:
    world = cluster("n1", "n2")
    world.cib_goes()
    assert world.ask("n1", failure("r1")) is None
    world.restart_worker("n2")
    world.cib_comes()
    world.run(1_000)
    assert world.written("n2")["fail-count-db#monitor_10000"] == "1"


def test_failures_of_one_operation_of_one_resource_or_of_all_are_cleared() -> None:
    world = cluster("n1", "n2")
    for node in ("n1", "n2"):
        for name in ("fail-count-db#monitor_10000", "last-failure-db#monitor_10000", "fail-count-db#start_0",
                     "fail-count-db2#start_0", "pingd"):  # fmt: skip
            world.ask("n1", update(f"{node}{name}", name, "1", node))
    clear = ClearFailures(request_id="c1", resource_id="db", node="n1", operation="monitor", interval_ms=10_000)
    assert world.ask("n2", clear) is not None
    assert world.written("n1") == {"fail-count-db#start_0": "1", "fail-count-db2#start_0": "1", "pingd": "1"}
    assert world.ask("n2", ClearFailures(request_id="c2", resource_id="db")) is not None
    assert world.written("n1") == {"fail-count-db2#start_0": "1", "pingd": "1"}
    assert world.ask("n2", ClearFailures(request_id="c3")) is not None
    assert world.written("n2") == world.written("n1") == {"pingd": "1"}


def test_private_attributes_are_replicated_but_never_written() -> None:
    world = cluster("n1", "n2")
    answer = world.ask("n1", update("r1", "secret", "x", private=True))
    assert answer is not None
    assert world.table("n2") == {"n1:secret": "x"}
    world.ask("n1", Refresh(request_id="r2"), 1_000)
    assert world.written("n1") == {}


@pytest.mark.parametrize("is_private", [True, False])
def test_the_first_value_decides_whether_a_name_is_private(is_private: bool) -> None:
    world = cluster("n1", "n2")
    world.ask("n2", update("r1", "lsn", "1", private=is_private))
    world.ask("n1", update("r2", "lsn", "2", private=not is_private))
    world.ask("n2", update("r3", "lsn", "3", private=not is_private))
    assert world.table("n1") == {"n1:lsn": "2", "n2:lsn": "3"}
    assert [world.written("n1"), world.written("n2")] == ([{}, {}] if is_private else [{"lsn": "2"}, {"lsn": "3"}])


def test_a_private_value_does_not_hide_what_the_cluster_sets_on_another_node() -> None:
    world = cluster("n1", "n2")
    world.ask("n2", update("r1", "shutdown", "1", private=True))
    world.ask("n1", update("r2", "shutdown", "2"))
    assert world.written("n1") == {"shutdown": "2"}


def test_all_nodes_share_the_delay_of_an_attribute() -> None:
    world = cluster("n1", "n2")
    world.ask("n1", update("r1", "pingd", "0", dampen_ms=1_000))
    world.run(600)
    world.ask("n2", update("r2", "pingd", "0"))
    world.run(800)
    assert world.written("n1") == world.written("n2") == {}
    world.run(300)
    assert world.written("n1") == world.written("n2") == {"pingd": "0"}
    assert [write.origin for write in world.writes if write.operation == "modify"] == [DAMPENED_ORIGIN] * 2


def test_dampening_delays_the_write_until_the_value_is_stable() -> None:
    world = cluster("n1", "n2")
    for number in range(4):
        answer = world.ask("n1", update(f"r{number}", "pingd", str(number), dampen_ms=100), 60)
        assert answer is not None
        assert world.written("n1") == {}
        assert world.table("n2") == {"n1:pingd": str(number)}
    world.run(100)
    assert world.written("n1") == {"pingd": "3"}
    assert len([write for write in world.writes if write.operation == "modify"]) == 1


def test_dampening_persists_until_it_is_reset() -> None:
    world = cluster("n1")
    world.ask("n1", update("r1", "pingd", "1", dampen_ms=100), 200)
    world.ask("n1", update("r2", "pingd", "2"), 60)
    assert world.written("n1") == {"pingd": "1"}
    world.ask("n1", update("r3", "pingd", "3", keep_dampening=False), 20)
    assert world.written("n1") == {"pingd": "3"}


def test_a_restarted_attrd_loses_nothing() -> None:
    world = cluster("n1", "n2")
    world.ask("n1", update("r1", "a", "1"))
    world.ask("n1", update("r2", "p", "2", private=True))
    world.restart_worker("n1")
    world.run(100)
    assert world.table("n1") == {"n1:a": "1", "n1:p": "2"}
    assert world.written("n1") == {"a": "1"}
    world.ask("n1", update("r3", "a", "value++"))
    assert world.written("n1") == {"a": "2"}


def test_a_restarted_attrd_that_is_alone_reads_its_values_from_the_cib() -> None:
    world = cluster("n1")
    world.ask("n1", update("r1", "a", "<&\"'\n>"))
    world.restart_worker("n1")
    world.run(100)
    assert world.table("n1") == {"n1:a": "<&\"'\n>"}


def test_a_rebooted_node_starts_without_attributes() -> None:
    world = cluster("n1", "n2")
    world.ask("n1", update("r1", "a", "1", "n2"))
    world.kill("n2")
    world.start("n2")
    world.run(1_000)
    assert world.table("n1") == world.table("n2") == {}
    assert world.written("n2") == {}


def test_attributes_survive_a_shutdown_that_leaves_resources_running() -> None:
    """Agents set promotion scores in recurring monitors. Without them, a rejoining node would demote its database."""
    world = cluster("n1", "n2")

    def back(*, boot: bool) -> dict[str, str]:
        world.stop("n1")
        world.start("n1", boot=boot)
        world.run(3000)
        assert world.table("n2", "n1") == {f"n1:{name}": value for name, value in world.written("n1").items()}
        return world.written("n1")

    noted = {"master-db": "10", "master-stopped": "20", "pingd": "1"}
    for name, value in {**noted, "fail-count-db#monitor_10000": "1", "shutdown": "1700000000"}.items():
        world.ask("n1", update(name, name, value))
    world.say("n1", KeepAttributes(resources=("db",), all=True))
    assert back(boot=False) == noted, "in maintenance nothing was stopped"
    world.say("n1", KeepAttributes(resources=("db",)))
    assert back(boot=False) == {"master-db": "10"}, "only the scores of resources left running are kept"
    assert back(boot=False) == {}, "KeepAttributes applies to one shutdown only"
    world.ask("n1", update("again", "master-db", "10"))
    world.say("n1", KeepAttributes(resources=("db",), all=True))
    assert back(boot=True) == {}, "no resource survives a reboot"


@pytest.mark.parametrize(("marks", "kept"), [([], {"standby": "on"}), ([model.STOPPING], {})])
def test_the_standby_for_stopping_all_nodes_does_not_outlast_a_stop_in_maintenance(marks, kept):
    world = cluster("n1", "n2")
    for name in ("standby", *marks):
        world.ask("n1", update(name, name, "on"))
    world.say("n1", KeepAttributes(resources=("db",), all=True))
    world.stop("n1")
    world.start("n1", boot=False)
    world.run(3000)
    assert world.written("n1") == kept


def test_the_oldest_member_updates_the_attributes_of_a_lost_node_until_it_is_cleared() -> None:
    world = cluster("n1", "n2", "n3")
    world.ask("n3", update("r1", "a", "1", "n3"))
    world.stop("n3")
    assert world.ask("n2", update("r2", "a", "value++", "n3")) is not None
    assert world.written("n3") == {"a": "2"}
    world.say("n2", ClearNode(node="n3"))
    world.run()
    assert world.written("n3") == {}
    assert world.table("n1") == world.table("n2") == {}


def test_the_attributes_of_a_lost_node_are_rewritten_after_a_delay() -> None:
    world = cluster("n1", "n2", "n3")
    world.refuse = lambda write: Written(request_id=write.request_id, outcome="unknown")
    world.say("n3", update("r1", "a", "1"))
    world.run(10)
    world.refuse = lambda write: None
    world.stop("n3")
    world.run(REWRITE_DELAY_MS - 100)
    assert world.writes == []
    world.run(200)
    assert world.written("n3") == {"a": "1"}


def test_a_node_missing_from_the_cib_is_polled_frequently() -> None:
    world = World("n1")
    status = world.cib.root.find("status")
    assert status is not None
    state = status[0]
    status.remove(state)
    world.start("n1")
    world.say("n1", update("r1", "a", "1"))
    world.run(20)
    status.append(state)
    world.run(ARRIVAL_MS)
    assert world.written("n1") == {"a": "1"}


def test_a_request_to_a_node_that_dies_is_taken_over() -> None:
    world = cluster("n1", "n2", "n3")
    world.kill("n3")
    assert world.ask("n2", update("r1", "a", "1", "n3"), 500) is None
    world.tell_view(lost=("n3",))
    world.run(100)
    assert world.written("n3") == {"a": "1"}


def test_values_reach_the_cib_after_an_outage_or_a_refusal() -> None:
    world = cluster("n1", "n2")
    world.cib_goes()
    assert world.ask("n1", update("r1", "a", "1"), 1_000) is None
    world.cib_comes()
    world.run(100)
    assert world.written("n1") == {"a": "1"}

    def no_quorum(write: Write) -> Written:
        return Written(request_id=write.request_id, outcome="refused", rc=106, reason="no quorum")

    world.refuse = no_quorum
    answer = world.ask("n1", update("r2", "a", "2"))
    assert answer is not None
    assert (answer.rc, answer.reason) == (106, "no quorum")
    world.refuse = lambda write: None
    world.run(500)
    assert world.written("n1") == {"a": "2"}


def test_a_write_with_unknown_outcome_is_retried_with_the_same_id() -> None:
    world = cluster("n1")
    seen: list[str] = []

    def unknown_once(write: Write) -> Written | None:
        seen.append(write.request_id)
        return Written(request_id=write.request_id, outcome="unknown") if len(seen) == 1 else None

    world.refuse = unknown_once
    assert world.ask("n1", update("r1", "a", "1"), 1_000) is not None
    assert seen[0] == seen[1]
    assert world.written("n1") == {"a": "1"}


def test_an_update_that_cannot_complete_times_out() -> None:
    world = cluster("n1", "n2")
    world.cib_goes()
    answer = world.ask("n1", update("r1", "a", "1"), REQUEST_TIMEOUT_MS + 1_000)
    assert answer is not None
    assert answer.rc == TIMED_OUT


def test_waiting_for_a_member_without_attrd_times_out() -> None:
    world = World("n1", "n2")
    world.start("n1", "n2")
    world.kill("n2")
    world.run(50)
    assert world.ask("n1", update("r1", "a", "1"), 100) is None
    world.run(LOAD_TIMEOUT_MS)
    assert world.written("n1") == {"a": "1"}
    assert any("n2" in note for note in world.nodes["n1"].notes)


def test_partitions_converge_after_a_merge() -> None:
    world = cluster("n1", "n2")
    world.ask("n1", update("r1", "a", "1"))
    one, other = world.nodes["n1"].core, world.nodes["n2"].core
    world.nodes["n2"].core = None
    world.tell_view(lost=("n2",))
    world.ask("n1", update("r2", "a", "2"))
    world.nodes["n1"].core, world.nodes["n2"].core = None, other
    world.tell_view(lost=("n1",))
    world.ask("n2", update("r3", "b", "3"))
    world.nodes["n1"].core = one
    world.tell_view(joined=("n1", "n2"))
    world.run(1_000)
    assert world.table("n1") == world.table("n2") == {"n1:a": "2", "n2:b": "3"}
    assert (world.written("n1"), world.written("n2")) == ({"a": "2"}, {"b": "3"})


@pytest.mark.parametrize(
    ("name", "value", "node"),
    [
        ("a b", "1", ""),
        ("a'b", "1", ""),
        ("", "1", ""),
        ("a" * 300, "1", ""),
        ("a", "\x00", ""),
        ("a", "\ud800", ""),
        ("a", "x" * 100_000, ""),
        ("a", "1", "n1']"),
        ("a", "1", "no node"),
    ],
)
def test_an_invalid_attribute_is_refused_with_a_reason(name: str, value: str, node: str) -> None:
    world = cluster("n1")
    answer = world.ask("n1", update("r1", name, value, node))
    assert answer is not None
    assert answer.rc == INVALID_PARAMETER
    assert answer.reason
    assert world.table("n1") == {}


def test_an_unexpected_message_is_logged_and_ignored() -> None:
    world = cluster("n1")
    core = world.nodes["n1"].core
    assert core is not None

    class Tidings(Message, frozen=True, kw_only=True, tag="test.AttrdTidings"):
        """A message of some other module."""

    for sender in (CRMD, Client("tool", 1, 0), Remote("n2", "attrd")):
        effects = core.step(Received(sender, Tidings()), world.now)
        assert [type(effect) for effect in effects] == [Note]


@pytest.mark.parametrize(
    ("present", "value", "result"),
    [
        (None, "n++", "1"),
        ("4", "n++", "5"),
        ("4", "value++", "5"),
        ("4", "n+=3", "7"),
        ("4", "value+=-6", "-2"),
        ("INFINITY", "n++", "INFINITY"),
        ("999999", "n+=2", "INFINITY"),
        ("1", "n+=INFINITY", "INFINITY"),
        ("-INFINITY", "n++", "-INFINITY"),
        ("word", "n++", "1"),
        ("4", "c++", "c++"),
        ("4", "other+=1", "other+=1"),
        ("4", None, None),
        ("4", "", ""),
    ],
)
def test_increments_are_expanded(present: str | None, value: str | None, result: str | None) -> None:
    assert model.expand("n", value, present) == result


@pytest.mark.parametrize("garbage", ["", "no xml", "<a/>", "<node_state/>", "<node_state id='1'", "\x00"])
def test_an_invalid_node_state_raises_an_error(garbage: str) -> None:
    with pytest.raises(ValueError, match=r"(XML|node_state)"):
        model.read_state(garbage)


def test_a_node_missing_from_the_cib_does_not_block_others() -> None:
    world = cluster("n1", "n2")
    world.ask("n1", update("r1", "a", "1", "absent"))
    assert world.ask("n1", update("r2", "a", "1")) is not None
    assert world.written("n1") == {"a": "1"}


def test_a_second_view_at_startup_is_not_treated_as_an_attrd_restart() -> None:
    world = cluster("n1", "n2")
    for name in ("master-db", "fail-count-db#start_0"):
        world.ask("n1", update(name, name, "10"))
    world.say("n1", KeepAttributes(resources=("db",), all=True))
    world.stop("n1")
    world.start("n1", boot=False)
    world.tell_view()
    world.run(3000)
    assert world.written("n1") == {"master-db": "10"}


def test_a_pending_request_is_answered_when_its_node_is_cleared() -> None:
    world = cluster("n1", "n2")
    world.cib_goes()
    world.say("n2", update("r1", "a", "1"))
    world.say("n1", ClearNode(node="n2"))
    assert world.ask("n2", update("r2", "b", "1", private=True)) is not None
    assert any(getattr(m, "request_id", "") == "r1" for m in world.nodes["n2"].answers)


def test_repeating_a_value_does_not_postpone_a_dampened_write() -> None:
    """A ping agent sets its value at every monitor, whose interval may be shorter than the dampening delay."""
    world = cluster("n1")
    world.ask("n1", update("r", "pingd", "1000", dampen_ms=100), 200)
    for number in range(20):
        assert world.ask("n1", update(f"r{number}", "pingd", "0", dampen_ms=100), 60) is not None
    assert world.written("n1") == {"pingd": "0"}


@pytest.mark.parametrize(("name", "count"), [("database", 50), ("[" * 70, 1), ("a::b", 40)], ids=["long", "[", "::"])
def test_many_failures_are_cleared_at_once(name: str, count: int) -> None:
    world = cluster("n1", "n2")
    for number in range(count):
        world.ask("n1", failure(f"f{number}", f"{name}-{number}"))
    world.ask("n1", ClearFailures(request_id="clear"))
    world.ask("n2", update("after", "pingd", "1"), 2_000)
    assert world.written("n2") == {"pingd": "1"}


@pytest.mark.parametrize(("name", "set_id"), [("a\uffff", ""), ("a", "s\ufffe")])
def test_a_name_invalid_in_xml_does_not_block_other_writes(name: str, set_id: str) -> None:
    world = cluster("n1")
    answer = world.ask("n1", update("odd", name, "1", set_id=set_id))
    world.ask("n1", update("after", "pingd", "1"), 2_000)
    assert world.written("n1") == {"pingd": "1"}
    assert answer is not None and answer.rc == INVALID_PARAMETER


def test_an_attribute_with_a_colliding_id_is_refused() -> None:
    world = cluster("n1")
    wishes = [("a:b", "1"), ("a.b", "2"), ("a:b", None), ("a.b", "3")]
    answers = [world.ask("n1", update(f"r{number}", *wish)) for number, wish in enumerate(wishes)]
    assert [answer and answer.rc for answer in answers] == [0, INVALID_PARAMETER, 0, 0]
    assert world.written("n1") == {"a.b": "3"}


def test_long_values_have_a_total_limit_and_short_ones_are_still_accepted() -> None:
    world = cluster("n1")
    values = ["x" * model.VALUE_LIMIT] * (LENGTH_LIMIT // model.VALUE_LIMIT + 1) + ["1"]
    answers = [world.ask("n1", update(f"r{n}", f"a{n}", value, private=True)) for n, value in enumerate(values)]
    assert [answer and answer.rc for answer in answers[-3:]] == [0, INVALID_PARAMETER, 0]


WIDEST = "\N{GRINNING FACE}"
"""A character that takes four bytes in UTF-8."""


def test_the_largest_attribute_fits_into_a_multicast() -> None:
    world, name, value = cluster("n1", "n2"), WIDEST * model.NAME_LIMIT, WIDEST * model.VALUE_LIMIT
    for length, rc in ((model.REQUEST_ID_LIMIT + 1, INVALID_PARAMETER), (model.REQUEST_ID_LIMIT, 0)):
        answer = world.ask("n1", update(WIDEST * length, name, value, node=name, set_id=name, private=True))
        assert answer is not None and answer.rc == rc
    assert world.table("n2") == {f"{name}:{name}": value}


def test_kept_attributes_are_split_across_multicasts() -> None:
    world, values = cluster("n1", "n2"), {f"a{number}": "x" * model.VALUE_LIMIT for number in range(11)}
    for name, value in values.items():
        world.ask("n2", update(name, name, value))
    world.say("n2", KeepAttributes(resources=(), all=True))
    world.stop("n2")
    world.start("n2", boot=False)
    world.run(1_000)
    assert world.table("n1") == {f"n2:{name}": value for name, value in values.items()}


def test_node_names_are_case_insensitive() -> None:
    world = cluster("n1", "n2")
    assert world.ask("n1", update("r1", "pingd", "100", node="N2")) is not None
    assert world.written("n2") == {"pingd": "100"}
    assert world.table("n1") == {"n2:pingd": "100"}

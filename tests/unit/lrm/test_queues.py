# SPDX-License-Identifier: GPL-2.0-or-later
"""Queues and slots in virtual time."""

from __future__ import annotations

import itertools
from collections.abc import Callable

import pytest
from msgspec.structs import replace

from ha.ccm.msg import ViewId
from ha.lib.machine import Client, Message, Received, Remote, Wall
from ha.lrm.core.slots import MAX_STOPS
from ha.lrm.model.execution import AgentResult, RunAgent
from ha.lrm.model.queue import ResourceQueue
from ha.lrm.model.records import ResourceRecord
from ha.lrm.msg import (
    ARRIVES_FROM,
    Cancelled,
    CancelOperation,
    ForgetResource,
    Forgotten,
    GetHistory,
    History,
    OperationResult,
    RunOperation,
    WithdrawBeginnings,
)
from tests.unit.lrm.world import WALL_OFFSET_MS, Behaviour, Killed, World, lasting, order, sequence, told


def test_an_operation_is_run_and_its_result_reported() -> None:
    world = World(behave=lambda request: Behaviour(120, AgentResult(rc=0, output="hello", exec_ms=120)))
    world.crmd_says(order("web", "start", parameters={"port": "80"}))
    world.advance(1_000)
    (result,) = world.results()
    assert (result.rc, result.status, result.output, result.exec_ms) == (0, "done", "hello", 120)
    assert (result.call_id, result.user_data, result.parameters) == (1, "web:start", {"port": "80"})
    assert result.last_run_s == 1_700_000_001
    assert world.jobs == {}


def test_operations_of_a_resource_run_one_at_a_time_in_order() -> None:
    world = World(behave=lasting({"start": 500}))
    world.crmd_says(order("web", "start"), order("web", "promote"), order("web", "demote"))
    assert world.ran() == ["web start"]
    world.advance(499)
    assert world.ran() == ["web start"]
    world.advance(501)
    assert world.ran() == ["web start", "web promote", "web demote"]
    assert told(world) == ["web start 0 done", "web promote 0 done", "web demote 0 done"]
    assert [result.call_id for result in world.results()] == [1, 2, 3]
    assert world.results()[1].queue_ms == 500


@pytest.mark.parametrize("operation", ["start", "monitor"])
@pytest.mark.parametrize("forks_lag", [False, True])
def test_an_urgent_stop_cancels_running_and_queued_operations(operation: str, forks_lag: bool) -> None:
    world = World(behave=lasting({operation: None}), forks_lag=forks_lag)
    world.crmd_says(order("web", operation), order("web", "promote"), order("web", "stop", urgent=True))
    world.advance(10)
    assert world.ran() == [f"web {operation}", "web stop"]
    assert told(world) == ["web promote 1 cancelled", f"web {operation} 1 cancelled", "web stop 0 done"]
    assert not world.jobs


@pytest.mark.parametrize("rc", [0, 1])
def test_a_notification_does_not_replace_the_start_in_the_history(rc: int) -> None:
    """A newly elected DC derives the state of the resource from the history."""
    results = {"notify": Behaviour(10, AgentResult(rc=rc))}
    world = World(behave=lambda request: results.get(request.operation, Behaviour(10, AgentResult(rc=0))))
    world.crmd_says(order("db", "start"), order("db", "notify"))
    world.advance(100)
    assert told(world)[-1] == f"db notify {rc} done"
    world.crmd_says(GetHistory())
    history = world.sent[-1]
    assert isinstance(history, History) and [result.operation for result in history.results] == ["start"]


def test_an_urgent_stop_joins_a_running_stop_and_keeps_earlier_results() -> None:
    world = World(behave=lasting({"start": 100, "stop": 500}))
    world.crmd_says(order("web", "start"))
    world.advance(100)
    world.crmd_says(order("web", "stop"), order("web", "stop", "again", urgent=True))
    world.advance(1_000)
    assert world.ran() == ["web start", "web stop"]
    assert told(world) == ["web start 0 done", "web stop 0 done"]


def test_resources_run_in_parallel_up_to_the_limit() -> None:
    world = World(behave=lasting({"start": 100}))
    world.crmd_says(*(order(f"r{n}", "start") for n in range(6)))
    assert world.ran() == ["r0 start", "r1 start", "r2 start", "r3 start"]
    world.advance(100)
    assert len(world.runs) == 6


def test_more_processors_give_more_slots() -> None:
    world = World(behave=lasting({"start": 100}), processors=16)
    world.crmd_says(*(order(f"r{n}", "start") for n in range(20)))
    assert len(world.runs) == 8


@pytest.mark.parametrize(("interval_ms", "at_once"), [(0, 10), (10_000, 4)])
def test_node_action_limit_replaces_the_limit_except_for_recurring_operations(interval_ms: int, at_once: int) -> None:
    world = World(behave=lasting({"monitor": None}))
    world.crmd_says(*(order(f"r{n}", "monitor", interval_ms=interval_ms, is_paced=True) for n in range(10)))
    assert len(world.runs) == at_once


def test_hanging_monitors_block_only_other_monitors() -> None:
    world = World(behave=lasting({"monitor": None}))
    world.crmd_says(*(order(f"r{n}", "monitor", interval_ms=10_000) for n in range(10)))
    assert len(world.runs) == 4
    world.crmd_says(order("web", "start"))
    assert world.ran()[-1] == "web start"


def test_hanging_starts_do_not_block_stops_or_monitors_of_other_resources() -> None:
    world = World(behave=lasting({"start": None}))
    world.crmd_says(*(order(f"r{n}", "start") for n in range(4)))
    world.crmd_says(order("late", "start"), order("db", "monitor", interval_ms=1_000), order("ip", "stop"))
    assert world.ran()[4:] == ["db monitor", "ip stop"]


def test_unordered_stops_run_at_the_same_time() -> None:
    """takeover-grace allows a partitioned node only the time of its longest chain of ordered stops."""
    world = World(behave=lasting({"stop": 100}))
    world.crmd_says(*(order(f"r{n}", "stop") for n in range(50)))
    assert len(world.runs) == 50


def test_queued_operations_start_in_request_order() -> None:
    world = World(behave=lasting({"start": 100}))
    world.crmd_says(*(order(f"r{n}", "start") for n in range(4)))
    world.crmd_says(order("second", "start"), order("third", "start"))
    world.advance(100)
    assert world.ran()[4:] == ["second start", "third start"]


def test_a_stop_from_a_new_dc_is_merged_with_the_running_stop() -> None:
    """Running the stop again would delay the failover by its whole duration."""
    world = World(behave=lasting({"stop": 12_000}))
    world.crmd_says(order("web", "stop", "old"))
    world.advance(5_000)
    world.crmd_says(order("web", "stop", "new"), order("web", "stop", "new"))
    world.advance(30_000)
    assert world.ran() == ["web stop"]
    assert [result.user_data for result in world.results()] == ["new"]
    world.crmd_says(order("web", "stop", "new"))
    assert [result.user_data for result in world.results()] == ["new", "new"]


def migration(target: str, user_data: str) -> RunOperation:
    return order("web", "migrate_to", user_data, meta={"migrate_source": "n1", "migrate_target": target})


def leaves_once() -> Callable[[RunAgent], Behaviour]:
    """Return an agent whose second migration fails, like that of a virtual machine that has already moved."""
    results = itertools.chain([AgentResult(rc=0)], itertools.repeat(AgentResult(rc=1, exit_reason="not active here")))
    return lambda request: Behaviour(2_000, next(results))


@pytest.mark.parametrize("wait_ms", [500, 2_500])
@pytest.mark.parametrize("target", ["n2", "n3"])
def test_a_new_dc_does_not_cause_a_second_migration(target: str, wait_ms: int) -> None:
    """The agent would report a failure, and a healthy virtual machine on the target would be restarted."""
    world = World(behave=leaves_once())
    world.crmd_says(migration("n2", "old"))
    world.advance(wait_ms)
    world.crmd_says(migration(target, "new"))
    world.advance(9_000)
    assert world.ran() == ["web migrate_to"]
    answered = {result.user_data: (result.rc, result.status) for result in world.results()}
    same = target == "n2" and wait_ms == 500
    assert answered["new"] == ((0, "done") if same else (1, "cancelled"))


def test_the_log_includes_the_error_output_of_a_failed_agent() -> None:
    """The exit reason may state only that a program called by the agent has failed."""
    output = "INFO: begins\nerror: no such host\nERROR: migration failed: 1\nocf-exit-reason:migration failed: 1"
    failed = AgentResult(rc=1, exit_reason="migration failed: 1", output=output)
    world = World(behave=sequence([failed]))
    world.crmd_says(order("web", "start"))
    world.advance(100)
    assert "(migration failed: 1; error: no such host)" in world.notes[-1].text


@pytest.mark.parametrize("between", [[], [order("web", "monitor", "between", interval_ms=10_000)]])
def test_stops_with_different_parameters_are_not_merged(between: list[RunOperation]) -> None:
    world = World(behave=lasting({"stop": 1_000, "start": 10, "monitor": 10}))
    world.crmd_says(order("web", "stop", "old", parameters={"port": "80"}))
    world.crmd_says(*between, order("web", "stop", "new", parameters={"port": "81"}))
    world.advance(9_000)
    assert world.ran().count("web stop") == 2
    assert [r.user_data for r in world.results() if r.operation == "stop"] == ["old", "new"]


def test_a_later_stop_cancels_a_queued_start() -> None:
    """Otherwise the start would run after the first stop, from which the DC concludes that the resource is inactive."""
    world = World(behave=lasting({"start": 500, "stop": 10}))
    world.crmd_says(order("web", "start", "1"), order("web", "stop", "2"), order("web", "start", "3"))
    world.crmd_says(order("web", "stop", "4"))
    world.advance(9_000)
    assert world.ran() == ["web start", "web stop"]
    assert [(result.user_data, result.status) for result in world.results()] == [
        ("3", "cancelled"), ("1", "done"), ("4", "done"),
    ]  # fmt: skip


# Recurring operations ------------------------------------------------------------------------------------------------


def test_a_recurring_operation_waits_its_interval_after_its_end() -> None:
    world = World(behave=lasting({"monitor": 300}))
    world.crmd_says(order("web", "monitor", interval_ms=1_000, start_delay_ms=200))
    world.advance(5_000)
    assert [run.begin_ms - 1_000 for run in world.runs] == [200, 1_500, 2_800, 4_100]


def test_only_changes_of_a_recurring_result_are_reported() -> None:
    codes = [0, 0, 7, 7, 0]
    world = World(behave=sequence(AgentResult(rc=rc) for rc in codes))
    world.crmd_says(order("web", "monitor", interval_ms=1_000))
    world.advance(4_900)
    assert len(world.runs) == 5
    assert told(world) == ["web monitor 0 done", "web monitor 7 done", "web monitor 0 done"]
    first, second, third = world.results()
    assert first.call_id == second.call_id == third.call_id
    assert first.last_rc_change_s < second.last_rc_change_s < third.last_rc_change_s
    assert world.jobs == {}


def test_result_timestamps_keep_increasing_when_the_wall_clock_is_set_back() -> None:
    world = World(behave=sequence(AgentResult(rc=rc) for rc in (0, 0, 7, 0, 7, 0)))
    world.crmd_says(order("web", "start"), order("web", "monitor", interval_ms=10_000))
    world.advance(1_000)
    world.give(Wall(WALL_OFFSET_MS - 300_000))
    world.restart()
    world.give(Wall(WALL_OFFSET_MS - 300_000))
    world.advance(39_000)
    start, *monitors = world.results()
    assert [(result.call_id, result.rc) for result in monitors] == [(2, 0), (2, 7), (2, 0), (2, 7), (2, 0)]
    dates = [result.last_rc_change_s for result in monitors]
    assert dates == [1_700_000_001 + n for n in range(5)]
    assert start.last_rc_change_s == 1_700_000_001
    assert monitors[1].last_run_s < 1_700_000_000


def test_two_results_of_one_call_within_a_second_get_distinct_timestamps() -> None:
    world = World(behave=sequence(AgentResult(rc=rc) for rc in (0, 7, 7, 7)))
    world.crmd_says(order("web", "monitor", interval_ms=200))
    world.advance(700)
    assert [(result.rc, result.last_rc_change_s - 1_700_000_000) for result in world.results()] == [(0, 1), (7, 2)]


def test_timestamps_follow_the_wall_clock_again_after_a_cleanup() -> None:
    world = World(behave=sequence(AgentResult(rc=rc) for rc in (7, 7)))
    world.crmd_says(order("web", "start"))
    world.advance(1_000)
    world.give(Wall(WALL_OFFSET_MS - 300_000))
    world.crmd_says(ForgetResource(resource_id="web"), order("web", "start", "again"))
    world.advance(1_000)
    assert world.results()[-1].last_rc_change_s == 1_700_000_002 - 300


def test_a_recurring_operation_continues_alongside_other_requests() -> None:
    world = World(behave=lasting({"reload-agent": 5_000}))
    world.crmd_says(order("web", "monitor", interval_ms=1_000))
    world.advance(500)
    world.crmd_says(order("other", "start"))
    world.crmd_says(order("web", "notify"))
    world.advance(10_000)
    assert world.ran().count("web monitor") > 5


def test_cancel_ends_a_recurring_operation_and_is_always_answered() -> None:
    world = World()
    world.crmd_says(order("web", "monitor", interval_ms=1_000))
    world.advance(1_500)
    cancel = CancelOperation(resource_id="web", operation="monitor", interval_ms=1_000, user_data="c1")
    world.crmd_says(cancel, cancel)
    world.crmd_says(CancelOperation(resource_id="nothing", operation="monitor", interval_ms=1, user_data="c2"))
    answers = [message for message in world.sent if isinstance(message, Cancelled)]
    assert [answer.user_data for answer in answers] == ["c1", "c1", "c2"]
    before = len(world.runs)
    world.advance(10_000)
    assert len(world.runs) == before


def test_a_cancelled_monitor_runs_to_completion_but_is_not_reported() -> None:
    world = World(behave=lasting({"monitor": 800}))
    world.crmd_says(order("web", "monitor", interval_ms=1_000))
    world.crmd_says(CancelOperation(resource_id="web", operation="monitor", interval_ms=1_000))
    world.crmd_says(order("web", "stop"))
    assert world.ran() == ["web monitor"]
    world.advance(1_000)
    assert world.ran() == ["web monitor", "web stop"]
    assert told(world) == ["web stop 0 done"]
    assert world.jobs == {}


def test_a_stop_ends_recurring_operations_but_a_notification_does_not() -> None:
    world = World()
    world.crmd_says(order("web", "monitor", interval_ms=1_000), order("web", "notify"))
    world.advance(2_500)
    assert world.ran().count("web monitor") == 3
    world.crmd_says(order("web", "stop"))
    world.advance(5_000)
    assert world.ran().count("web monitor") == 3
    assert world.timers == {}


def test_a_new_request_with_the_same_interval_replaces_the_old_one() -> None:
    world = World()
    world.crmd_says(order("web", "monitor", "k1", interval_ms=1_000))
    world.advance(100)
    world.crmd_says(order("web", "monitor", "k2", interval_ms=1_000, parameters={"port": "81"}))
    world.advance(100)
    assert [result.user_data for result in world.results()] == ["k1", "k2"]
    world.advance(3_000)
    assert len(world.runs) == 5


# Repeated requests, views, limits ------------------------------------------------------------------------------------


def test_a_repeated_request_runs_once() -> None:
    world = World(behave=lasting({"start": 100}))
    start = order("web", "start")
    world.crmd_says(start, start)
    world.advance(50)
    world.crmd_says(start)
    world.advance(100)
    world.crmd_says(start)
    assert world.ran() == ["web start"]
    assert told(world) == ["web start 0 done"] * 2
    assert world.results()[0] == world.results()[1]


def test_a_repeated_recurring_request_is_answered_and_keeps_its_schedule() -> None:
    world = World()
    monitor = order("web", "monitor", interval_ms=1_000, start_delay_ms=500)
    world.crmd_says(monitor)
    world.advance(100)
    world.crmd_says(monitor)
    world.advance(1_900)
    world.crmd_says(monitor)
    assert [run.begin_ms - 1_000 for run in world.runs] == [500, 1_510]
    assert len(world.results()) == 2


def test_requests_from_older_views_are_rejected_even_after_a_restart() -> None:
    world = World()
    world.crmd_says(order("a", "start", view=ViewId(5, "x")))
    world.advance(100)
    world.crmd_says(order("b", "start", view=ViewId(4, "z")), order("c", "start", view=ViewId(5, "a")))
    world.restart()
    world.crmd_says(order("d", "start", view=ViewId(4, "z")), order("e", "start", view=ViewId(6, "a")))
    world.advance(100)
    assert world.ran() == ["a start", "e start"]
    refused = [result for result in world.results() if result.status == "cancelled"]
    assert [(result.resource.id, result.call_id) for result in refused] == [("b", 0), ("c", 0), ("d", 0)]
    assert "older" in refused[0].exit_reason


def test_a_new_view_is_recorded_before_its_first_operation_runs() -> None:
    world = World()
    world.effects_left = 1
    with pytest.raises(Killed):
        world.crmd_says(order("a", "start", view=ViewId(5, "x")))
    assert "view" in world.records
    assert not world.runs


def test_too_many_waiting_operations_are_refused() -> None:
    world = World(behave=lasting({"start": None}))
    world.crmd_says(*(order("web", "start", f"k{n}", parameters={"n": str(n)}) for n in range(110)))
    refused = [result for result in world.results() if result.status == "invalid"]
    assert len(refused) == 9
    assert "already queued" in refused[0].exit_reason


def test_invalid_requests_and_unauthorized_senders_are_rejected() -> None:
    world = World()
    world.crmd_says(order("web", "start", start_delay_ms=-1))
    assert world.results()[0].status == "invalid"
    world.give(Received(Client("crm_resource", 1, 0), order("web", "start")))
    world.give(Received(Remote("n2", "crmd"), order("web", "start")))
    world.advance(100)
    assert world.runs == []
    assert len([note for note in world.notes if "ignoring" in note.text]) == 2


def test_an_unresponsive_runner_is_killed_after_the_timeout() -> None:
    world = World(behave=lasting({"start": None}))
    world.crmd_says(order("web", "start", timeout_ms=1_000))
    world.advance(5_999)
    assert world.results() == []
    world.advance(2)
    world.advance(0)
    assert told(world) == ["web start 1 timeout"]


# Forgetting and history ----------------------------------------------------------------------------------------------


def test_forget_drops_history_and_monitors() -> None:
    world = World()
    world.crmd_says(order("web", "start"), order("web", "monitor", interval_ms=1_000))
    world.advance(1_500)
    world.crmd_says(ForgetResource(resource_id="web", user_data="f"), ForgetResource(resource_id="web", user_data="g"))
    assert [m.user_data for m in world.sent if isinstance(m, Forgotten)] == ["f", "g"]
    before = len(world.runs)
    world.advance(5_000)
    assert len(world.runs) == before
    assert not any(name.startswith("resource:") for name in world.records)
    world.crmd_says(GetHistory())
    assert world.sent[-1] == History(results=[], running=[], doubtful=["web"])


def test_forget_waits_for_the_running_operation_and_cancels_queued_ones() -> None:
    world = World(behave=lasting({"start": 500}))
    world.crmd_says(order("web", "start"), order("web", "promote"), ForgetResource(resource_id="web", user_data="f"))
    assert not any(isinstance(message, Forgotten) for message in world.sent)
    world.crmd_says(order("web", "monitor", "probe"), ForgetResource(resource_id="web", user_data="f"))
    world.advance(2_000)
    assert world.ran() == ["web start", "web monitor"], "requests made after the first cleanup must be kept"
    assert told(world) == ["web promote 1 cancelled", "web start 0 done", "web monitor 0 done"]
    assert [result.deleted for result in world.results()] == [True, True, False]
    assert [m.user_data for m in world.sent if isinstance(m, Forgotten)] == ["f"]


def test_call_ids_are_not_reused_after_a_cleanup_and_a_restart() -> None:
    world = World()
    world.crmd_says(order("web", "start"))
    world.advance(100)
    world.crmd_says(ForgetResource(resource_id="web"))
    world.restart()
    world.crmd_says(order("web", "monitor"))
    world.advance(100)
    assert [result.call_id for result in world.results()] == [1, 2]


def test_the_history_lists_results_and_running_operations() -> None:
    rcs = iter([0, 0, 7, 0])

    def behave(request: RunAgent) -> Behaviour:
        return Behaviour(None if request.operation == "stop" else 10, AgentResult(rc=next(rcs)))

    world = World(behave=behave)
    world.crmd_says(order("web", "start"), order("web", "monitor", interval_ms=1_000, meta={"op_target_rc": "0"}))
    world.advance(1_500)
    world.crmd_says(order("db", "stop"))
    world.crmd_says(GetHistory())
    history = world.sent[-1]
    assert isinstance(history, History)
    assert [(r.operation, r.rc) for r in history.results] == [("start", 0), ("monitor", 7)]
    assert [running.resource.id for running in history.running] == ["db"]


def test_an_urgent_stop_expedites_an_identical_queued_stop() -> None:
    world = World(behave=lasting({"start": None}))
    world.crmd_says(order("web", "start"), order("web", "stop"), order("web", "stop", "again", urgent=True))
    world.advance(10)
    assert told(world) == ["web start 1 cancelled", "web stop 0 done"]


def test_urgent_stops_all_run_at_the_same_time() -> None:
    world = World(behave=lasting({"stop": 100}))
    world.crmd_says(*(order(f"r{n}", "stop", urgent=True) for n in range(200)))
    assert len(world.runs) == 200


@pytest.mark.parametrize(
    "before",
    [
        (),
        (CancelOperation(resource_id="db", operation="monitor", interval_ms=10_000, user_data="c"),),
        (ForgetResource(resource_id="db", user_data="f"),),
    ],
)
def test_a_stop_does_not_wait_for_a_monitor_that_hangs(before: tuple[Message, ...]) -> None:
    world = World(behave=lasting({"monitor": None}))
    world.crmd_says(order("db", "monitor", interval_ms=10_000), *before, order("db", "stop"))
    world.advance(10)
    assert told(world) == ["db stop 0 done"]


def test_an_urgent_stop_begins_though_an_equal_one_waits_for_a_slot() -> None:
    world = World(behave=lambda request: Behaviour(10 if request.resource.id == "web" else None))
    world.crmd_says(*(order(f"r{n}", "stop") for n in range(MAX_STOPS)), order("web", "stop"))
    world.crmd_says(order("web", "stop", "again", urgent=True))
    assert world.ran()[-1] == "web stop"


def test_only_crmd_may_read_the_history_because_it_contains_passwords() -> None:
    world = World()
    world.crmd_says(order("web", "start"))
    world.advance(100)
    world.give(Received(Client("anybody", 1, 1000, 1000, 5), GetHistory()))
    assert not world.replies


@pytest.mark.parametrize("configured", [{"ip": "10.0.0.2"}, {}], ids=["changed", "removed"])
@pytest.mark.parametrize("restarts", [False, True])
def test_a_resource_is_stopped_with_its_start_parameters(configured: dict[str, str], restarts: bool) -> None:
    """Otherwise the old IP address stays configured while the cluster considers it removed."""
    given: list[tuple[str, dict[str, str]]] = []

    def behave(request: RunAgent) -> Behaviour:
        given.append((request.operation, request.parameters))
        return Behaviour()

    world = World(behave=behave)
    world.crmd_says(order("ip", "start", parameters={"ip": "10.0.0.1"}))
    world.advance(100)
    if restarts:
        world.restart()
    world.crmd_says(order("ip", "stop", parameters=configured))
    world.advance(100)
    assert given[-1] == ("stop", {"ip": "10.0.0.1"})


def test_start_parameters_are_recovered_from_the_record_of_an_older_lrmd() -> None:
    """After an in-place upgrade, the record has the parameters only in its results."""
    web = order("web", "start", parameters={"ip": "10.0.0.1"})
    started = OperationResult(resource=web.resource, operation="start", interval_ms=0, call_id=1, rc=0, status="done",
                              parameters=web.parameters)  # fmt: skip
    queue = ResourceQueue.restore(ResourceRecord(resource=web.resource, last=started, recent=[started]))
    assert queue.agent_and_parameters(order("web", "stop")) == (web.resource, {"ip": "10.0.0.1"})


@pytest.mark.parametrize("restarts", [False, True])
def test_a_reload_result_reports_whether_the_instance_is_promoted(restarts: bool) -> None:
    world = World()
    for operation in ("start", "reload", "promote", "reload-agent", "reload", "demote", "reload"):
        world.crmd_says(order("db", operation, f"{operation} {world.now}"))
        world.advance(100)
        if restarts:
            world.restart()
    reloads = [result.promoted for result in world.results() if result.operation.startswith("reload")]
    assert reloads == [False, True, True, False]


@pytest.mark.parametrize("restarts", [False, True])
def test_a_resource_is_stopped_by_the_agent_that_started_it(restarts: bool) -> None:
    """The agent in the new definition would not find the service, and would report it as stopped."""
    agents: list[tuple[str, str]] = []

    def behave(request: RunAgent) -> Behaviour:
        agents.append((request.operation, request.resource.agent_class))
        return Behaviour()

    world = World(behave=behave)
    world.crmd_says(order("web", "start", agent_class="lsb"))
    world.advance(100)
    if restarts:
        world.restart()
    world.crmd_says(order("web", "stop"), order("web", "start", "again"))
    world.advance(100)
    assert agents == [("start", "lsb"), ("stop", "lsb"), ("start", "ocf")]


def test_a_monitor_queued_behind_a_migration_is_cancelled() -> None:
    """A DC that has changed its plan can request the monitor while the resource is migrating away."""
    world = World()
    world.crmd_says(order("vm", "migrate_to"), order("vm", "monitor", interval_ms=10_000))
    world.advance(60_000)
    assert world.ran() == ["vm migrate_to"]
    assert [(r.operation, r.status) for r in world.results()] == [("migrate_to", "done"), ("monitor", "cancelled")]


def test_a_queued_start_is_withdrawn_before_a_dc_gets_the_history() -> None:
    """Otherwise the result of the stop would show the resource as stopped just as it starts."""
    world = World(behave=lasting({"stop": 1_000, "start": 10}))
    world.crmd_says(order("web", "stop"), order("web", "start"), WithdrawBeginnings())
    world.advance(2_000)
    assert [(r.operation, r.status) for r in world.results()] == [("start", "cancelled"), ("stop", "done")]


@pytest.mark.parametrize(("meta", "runs"), [({}, 1), ({ARRIVES_FROM: "n2"}, 2)])
def test_probes_are_merged_unless_the_first_checks_for_an_incoming_migration(meta: dict[str, str], runs: int) -> None:
    world = World(behave=lasting({"monitor": 1_000}))
    world.crmd_says(replace(order("vm", "monitor", "first"), meta=meta), order("vm", "monitor", "second"))
    world.advance(5_000)
    assert (len(world.ran()), world.results()[-1].user_data) == (runs, "second")


def test_identical_requests_of_one_transition_are_both_answered() -> None:
    world = World()
    world.crmd_says(order("vm", "stop", "3:2:0:dc"), order("vm", "stop", "4:2:0:dc"))
    world.advance(1_000)
    assert [result.user_data for result in world.results()] == ["3:2:0:dc", "4:2:0:dc"]

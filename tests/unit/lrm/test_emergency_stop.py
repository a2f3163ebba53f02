# SPDX-License-Identifier: GPL-2.0-or-later
"""lrmd stops all resources at rmd's request."""

from __future__ import annotations

import pytest

from ha.cib.model.stop_chain import StopOrder
from ha.lib.machine import Client, Received
from ha.lrm.core.emergency_stop import OWN_TRANSITION_KEY, STOP_ORDER_WAIT_MS
from ha.lrm.model.execution import AgentResult, RunAgent
from ha.lrm.msg import ForgetResource, RunOperation
from ha.rmd.msg import ResourcesStopped, StopResources
from tests.unit.lrm.world import Behaviour, World, lasting, order, told

DONE = [ResourcesStopped()]


def started(*orders: RunOperation, world: World | None = None) -> World:
    world = world or World()
    for one in orders:
        world.crmd_says(one)
        world.advance(1_000)
    world.runs.clear()
    world.sent.clear()
    return world


def leave(world: World, within_ms: int = 100_000) -> list[str]:
    """Request the emergency stop and return the operations that ran."""
    world.rmd_says(StopResources())
    world.advance(within_ms)
    return world.ran()


def test_without_a_cib_resources_stop_one_by_one_in_reverse_start_order() -> None:
    world = started(*(order(name, "start", parameters={"of": name}) for name in ("disk", "database", "web")))
    world.behave = lasting({"stop": 500})
    world.rmd_says(StopResources())
    world.advance(STOP_ORDER_WAIT_MS)
    assert world.ran() == ["web stop"]
    world.advance(999)
    assert world.ran() == ["web stop", "database stop"]
    assert world.to_rmd == []
    world.advance(501)
    assert world.ran() == ["web stop", "database stop", "disk stop"]
    assert world.to_rmd == DONE
    assert [result.parameters for result in world.results()] == [{"of": "web"}, {"of": "database"}, {"of": "disk"}]
    assert {result.user_data for result in world.results()} == {OWN_TRANSITION_KEY}


@pytest.mark.parametrize(
    ("history", "is_stopped"),
    [
        ([("monitor", 7)], False),
        ([("monitor", 5)], False),
        ([("monitor", 0)], True),
        ([("monitor", 1)], True),
        ([("start", 0)], True),
        ([("start", 1)], True),
        ([("start", 0), ("stop", 0)], False),
        ([("start", 0), ("stop", 1)], True),
        ([("start", 0), ("migrate_to", 0)], True),
        ([("migrate_from", 0)], True),
        ([("start", 0), ("notify", 0)], True),
        ([("start", 0), ("stop", 0), ("notify", 0)], False),
        ([("start", 0), *[("notify", 0)] * 9], True),
    ],
)
def test_a_resource_is_stopped_unless_it_is_known_to_be_inactive(
    history: list[tuple[str, int]], is_stopped: bool
) -> None:
    codes = iter(rc for _, rc in history)
    world = World(behave=lambda request: Behaviour(result=AgentResult(rc=next(codes, 0))))
    orders = [order("web", operation, f"{place}") for place, (operation, _) in enumerate(history)]
    assert leave(started(*orders, world=world)) == (["web stop"] if is_stopped else [])
    assert world.to_rmd == DONE


def test_a_promoted_resource_is_demoted_first() -> None:
    assert leave(started(order("db", "start"), order("db", "promote"))) == ["db demote", "db stop"]


def test_a_stop_uses_the_start_timeout_but_at_least_the_default() -> None:
    world = started(order("a", "start", meta={"timeout": "90000", "op_target_rc": "0", "clone": "1"}))
    seen: list[RunAgent] = []

    def behave(request: RunAgent) -> Behaviour:
        seen.append(request)
        return Behaviour()

    world.behave = behave
    leave(world)
    assert [(one.timeout_ms, one.meta) for one in seen] == [(90_000, {"clone": "1"})]
    world = started(order("a", "start", meta={"timeout": "5000"}))
    world.behave = behave
    leave(world)
    assert seen[-1].timeout_ms == 20_000


def test_running_queued_and_new_operations_are_cancelled() -> None:
    world = World(behave=lasting({"start": 500}))
    world.crmd_says(order("web", "start"), order("web", "promote"), order("web", "monitor", interval_ms=1_000))
    world.rmd_says(StopResources())
    world.crmd_says(order("other", "start"), ForgetResource(resource_id="web"))
    world.advance(60_000)
    assert world.ran() == ["web start", "web stop"]
    refused = [line for line in told(world) if line.endswith("cancelled")]
    assert refused == ["web promote 1 cancelled", "other start 1 cancelled", "web start 1 cancelled"]
    assert world.to_rmd == DONE


def test_a_resource_that_is_being_cleaned_up_is_still_stopped() -> None:
    world = started(order("disk", "start"))
    world.behave = lasting({"monitor": 500, "stop": 1_000})
    world.crmd_says(order("disk", "monitor", interval_ms=10_000), ForgetResource(resource_id="disk"))
    world.crmd_says(order("web", "start"))
    world.advance(100)
    assert leave(world) == ["disk monitor", "web start", "web stop", "disk stop"]
    assert world.to_rmd == DONE


def test_a_failed_stop_is_retried_after_the_other_stops() -> None:
    world = started(order("disk", "start"), order("web", "start"))
    results = {"disk": [1, 0], "web": [1, 1]}
    world.behave = lambda request: Behaviour(result=AgentResult(rc=results[request.resource.id].pop(0)))
    assert leave(world) == ["web stop", "disk stop", "web stop", "disk stop"]
    assert world.to_rmd == [ResourcesStopped(failed=["web"])]


def test_a_hanging_stop_blocks_the_others_until_its_timeout_and_is_reported() -> None:
    world = started(order("disk", "start"), order("web", "start"))
    world.behave = lambda request: Behaviour(duration_ms=None if request.resource.id == "web" else 10)
    assert leave(world, 120_000) == ["web stop", "disk stop", "web stop"]
    assert world.to_rmd == [ResourcesStopped(failed=["web"])]


def test_a_node_with_only_fence_devices_finishes_immediately() -> None:
    world = started(order("fence", "start", agent_class="stonith"))
    assert leave(world, 0) == []
    assert world.to_rmd == DONE


def test_the_stop_request_is_idempotent() -> None:
    world = started(order("web", "start"))
    world.behave = lasting({"stop": 500})
    world.stop_order = StopOrder()
    world.rmd_says(StopResources())
    world.rmd_says(StopResources())
    world.advance(1_000)
    world.rmd_says(StopResources())
    assert (world.ran(), world.to_rmd) == (["web stop"], DONE * 2)


def test_a_restarted_lrmd_resumes_when_rmd_repeats_the_request() -> None:
    world = started(order("disk", "start"), order("web", "start"))
    world.behave = lasting({"stop": 500})
    world.stop_order = StopOrder()
    world.rmd_says(StopResources())
    world.advance(100)
    world.restart()
    leave(world)
    assert world.ran() == ["web stop", "disk stop"]
    assert world.to_rmd == DONE


def test_only_rmd_may_request_an_emergency_stop() -> None:
    world = started(order("web", "start"))
    world.crmd_says(StopResources())  # type: ignore[arg-type]
    world.give(Received(Client("ha", 1, 0), StopResources()))
    world.advance(1_000)
    assert (world.ran(), world.to_rmd) == ([], [])


@pytest.mark.parametrize("is_restarted", [False, True])
def test_a_resource_that_was_cleaned_up_and_not_probed_since_is_stopped(is_restarted: bool) -> None:
    world = started(order("web", "start", parameters={"port": "80"}), order("db", "start"), order("db", "stop"))
    world.crmd_says(ForgetResource(resource_id="web"), ForgetResource(resource_id="db"))
    if is_restarted:
        world.restart()
    assert leave(world) == ["web stop"]
    assert world.results()[-1].parameters == {"port": "80"}
    assert world.to_rmd == DONE


def test_stops_run_in_parallel_where_the_ordering_constraints_allow() -> None:
    """Sequential stops would take longer than takeover-grace."""
    world = started(*(order(name, "start") for name in ("web", "ip:0", "ip:1", "disk", "mail", "deleted")))
    world.behave = lasting({"stop": 30_000})
    waits_for = {"disk": ["ip"], "ip": ["elsewhere"], "elsewhere": ["web"], "web": [], "mail": []}
    timeouts_ms = {name: {"stop": 60_000} for name in (*waits_for, "deleted")}
    world.stop_order = StopOrder(waits_for=waits_for, timeouts_ms=timeouts_ms)
    world.rmd_says(StopResources())
    for wave in (["deleted", "mail", "web"], ["ip:0", "ip:1"], ["disk"]):
        assert sorted(world.ran()) == [f"{name} stop" for name in wave]
        world.runs.clear()
        world.advance(30_000)
    assert world.to_rmd == DONE


def test_a_validation_of_another_agent_does_not_change_what_is_stopped() -> None:
    world = started(order("web", "start"), order("web", "validate-all", agent_class="lsb"))
    assert leave(world) == ["web stop"]
    assert [result.resource.agent_class for result in world.results()] == ["ocf"]

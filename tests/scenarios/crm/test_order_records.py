# SPDX-License-Identifier: GPL-2.0-or-later
"""Without fencing, a start is recorded in the status before its agent runs (guarantee: single instance)."""

from __future__ import annotations

import pytest

from ha.lrm.msg import OperationResult
from tests.scenarios.crm.policy import Plan, decide, operation
from tests.scenarios.crm.test_cluster import RESOURCES, active_on, options
from tests.scenarios.crm.test_crashes import check_single_copies
from tests.scenarios.crm.world import World

UNFENCED = options(stonith_enabled="false") + RESOURCES


def starting(configuration: str, agent_ms: int = 5) -> World:
    world = World("n1", "n2", "n3", decide=decide)
    world.agent_ms = agent_ms
    world.configure(configuration)
    for name in world.names:
        world.start(name)
    world.agree(*world.names)
    return world


def last_status(world: World) -> str | None:
    return world.operations("n1", "A").get("A_last_0", {}).get("op-status")


def test_without_fencing_a_start_is_recorded_before_it_begins() -> None:
    world = starting(UNFENCED)
    world.run_until(lambda: ("n1", "A_start_0") in world.ran)
    assert last_status(world) == "-1"
    world.settle()
    assert last_status(world) == "0" and active_on(world, "A") == ["n1"]


def test_with_fencing_only_a_slow_start_is_recorded_as_pending() -> None:
    world = starting(RESOURCES, agent_ms=2_000)
    world.run_until(lambda: ("n1", "A_start_0") in world.ran)
    assert last_status(world) == "0", "the status of the probe"
    world.run(600)
    assert last_status(world) == "-1"
    world.settle()
    assert last_status(world) == "0" and active_on(world, "A") == ["n1"]


def test_a_start_cancelled_by_the_lrm_is_rescheduled() -> None:
    world = starting(UNFENCED)
    world.run_until(lambda: ("n1", "A_start_0") in world.ran)
    node = world.nodes["n1"]
    key, order = next((k, o) for k, o in node.running.items() if o.operation == "start" and o.resource.id == "A")
    del node.running[key]
    refusal = OperationResult(
        resource=order.resource, operation="start", interval_ms=0, call_id=99, rc=193, status="cancelled", user_data=key
    )
    world.give("n1", "lrmd", refusal)
    world.settle()
    assert last_status(world) == "0" and active_on(world, "A") != []


@pytest.mark.heavy_repeats("n2")
@pytest.mark.parametrize("victim", ["n1", "n2"])
def test_a_crash_while_an_unfenced_cluster_starts(victim: str) -> None:
    calm = starting(UNFENCED)
    calm.settle()
    for number in range(1, calm.effects[victim] + 1):
        world = starting(UNFENCED)
        world.crash = (victim, number)
        world.run(100)
        world.settle()
        check_single_copies(world)
        assert len(active_on(world, "A")) == 1 and len(active_on(world, "B")) == 1, world.story()


@pytest.mark.parametrize(("action", "called"), [("reload", "A_reload_0"), ("reload-agent", "A_reload-agent_0")])
def test_a_reload_uses_the_advertised_action(action: str, called: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """This also holds for a crmd that has not read the agent's metadata yet."""
    parameter = '<parameter name="state" unique="0" reloadable="1"/>'
    metadata = f'<r><parameters>{parameter}</parameters><actions><action name="{action}"/></actions></r>'
    monkeypatch.setattr("tests.scenarios.crm.world.METADATA", metadata)
    world = starting(RESOURCES)
    world.settle()
    world.kill("n1")
    world.start("n1")
    plan = Plan()
    plan.add(operation("reload-agent", "A", "n1"))
    graphs = [plan.graph()]
    world.decide = lambda root: graphs.pop() if graphs and "n1" in active_on(world, "A") else "<transition_graph/>"
    world.settle()
    assert [what for node, what in world.ran if "reload" in what] == [called]
    assert world.operations("n1", "A")["A_last_0"]["operation"] == "start"

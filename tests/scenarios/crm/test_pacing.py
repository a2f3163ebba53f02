# SPDX-License-Identifier: GPL-2.0-or-later
"""The options node-action-limit and transition-delay."""

import pytest

from ha.crm.core.dc.triggers import MAX_DELAYS
from tests.scenarios.crm.policy import decide
from tests.scenarios.crm.test_cluster import active_on, cluster, options
from tests.scenarios.crm.test_flow_control import resources
from tests.scenarios.crm.world import World

NODES = ("n1", "n2", "n3")
DELAYED = options(transition_delay="4s")


def test_a_node_can_override_the_action_limit():
    world = World(*NODES, decide=decide)
    world.action_limits = {"n2": 3, "n3": 0}
    world.configure(options(node_action_limit="2") + resources(6))
    for name in NODES:
        world.start(name)
    world.agree(*NODES)
    world.run_until(lambda: all(node.running for node in world.nodes.values()))
    world.run(world.agent_ms // 2)
    assert [len(node.running) for node in world.nodes.values()] == [2, 3, 6]
    paced = [{each.is_paced for each in node.running.values()} for node in world.nodes.values()]
    assert paced == [{True}, {True}, {False}]


@pytest.mark.parametrize(("changes", "wait_ms"), [(1, 4_000), (3, 10_000), (20, MAX_DELAYS * 4_000)])
def test_each_event_restarts_the_delay_up_to_a_bound(changes, wait_ms):
    world = cluster(*NODES, configuration=DELAYED + resources(0))
    for number in range(changes):
        world.at(number * 3_000, lambda count=number + 1: world.configure(DELAYED + resources(count)))
    assert wait_ms <= world.run_until(lambda: world.ran) < wait_ms + 100


def test_without_quorum_neither_option_delays_the_stops():
    paced = options(transition_delay="4s", node_action_limit="1", stonith_enabled="false")
    world = cluster(*NODES, configuration=paced + resources(3))
    assert active_on(world, "r0") == ["n1"]
    world.agent_ms = 1_000
    world.agree("n1", quorate=False)
    world.run(500)
    assert sorted(world.ran) == [("n1", f"r{number}_stop_0") for number in range(3)]


def test_the_dc_reports_that_it_waits_for_the_delay():
    world = cluster(*NODES, configuration=DELAYED + resources(0))
    world.configure(DELAYED + resources(1))
    world.run(1_500)
    assert world.nodes["n1"].crmd.dc.waits.describe(world.now) == ("transition-delay ends in 3 s",)

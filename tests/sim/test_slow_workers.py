# SPDX-License-Identifier: GPL-2.0-or-later
"""A scenario can make the steps of one worker cost virtual time."""

from pathlib import Path

from ha.sim.scenario import Scenario
from ha.sim.stack import make_world


def after(commands):
    scenario = Scenario(make_world, Path())
    scenario.run(f"cluster 2\nstart n1 n2\nrun until idle\n{commands}")
    return scenario


def seconds_for_ten_queries(cluster, node):
    began_us = cluster.world.agenda.now_us
    for _ in range(10):
        cluster.query(node)
    return (cluster.world.agenda.now_us - began_us) / 1e6


def test_requests_wait_for_a_slow_worker_on_its_node_only():
    cluster = after("slow n2 cib to 100000 us a step").cluster
    assert seconds_for_ten_queries(cluster, "n2") >= 0.9
    assert seconds_for_ten_queries(cluster, "n1") <= 0.2


def test_a_step_beyond_the_deadline_gets_the_worker_replaced():
    cluster = after("slow n2 cib to 0 us a step and 2000000 us an effect").cluster
    before = cluster.process("n2", "cib")
    cluster.query("n2")
    cluster.world.run_for(1_100)
    assert cluster.process("n2", "cib") is not before


def test_an_unknown_worker_is_named():
    assert "there is no worker cob" in str(after("slow n2 cob to 1 us a step").world.lines()[-1])

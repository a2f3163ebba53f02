# SPDX-License-Identifier: GPL-2.0-or-later
"""A node that cannot launch agents keeps its resources, and nothing starts elsewhere meanwhile."""

from ha.sim.adapters.lrm import spool
from ha.sim.configuration import to_xml
from tests.sim.test_node_reports import cluster_with

WEB = "primitive web ocf:heartbeat:Dummy op monitor interval=10s"


def running_on(cluster):
    return [name for name in ("n1", "n2", "n3") if cluster.node(name).host.agents.may_be_active("web")]


def test_an_unlaunched_stop_delays_a_move_beyond_the_timeout_of_its_transition():
    cluster = cluster_with([WEB, "location home web 100: n2"])
    spool(cluster.node("n2").host).launch_error = "no memory"
    cluster.configure("n1", to_xml(["location away web 200: n1"]))
    cluster.world.run_for(110_000)
    assert running_on(cluster) == ["n2"]
    spool(cluster.node("n2").host).launch_error = ""
    cluster.world.run_for(5_000)
    assert running_on(cluster) == ["n1"]


def test_an_unlaunched_probe_lets_the_resource_start_nowhere():
    cluster = cluster_with(["primitive other ocf:heartbeat:Dummy"])
    spool(cluster.node("n2").host).launch_error = "no memory"
    cluster.configure("n1", to_xml([WEB, "location home web 100: n1"]))
    cluster.world.run_for(10_000)
    cluster.configure("n1", to_xml(["primitive third ocf:heartbeat:Dummy"]))  # aborts the transition
    cluster.world.run_for(100_000)
    assert running_on(cluster) == []
    spool(cluster.node("n2").host).launch_error = ""
    cluster.world.run_for(5_000)
    assert running_on(cluster) == ["n1"]

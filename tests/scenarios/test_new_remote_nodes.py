# SPDX-License-Identifier: GPL-2.0-or-later
"""A remote node that was never connected is not fenced, because the cluster has started nothing there."""

import pytest

from ha.sim import stack
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.remote.hosts import add_remote_host

pytestmark = pytest.mark.heavy_repeats

CONNECTION = "primitive r1 ocf:pacemaker:remote {} op monitor interval=2s timeout=4s op start interval=0 timeout=4s"
SERVICE = ("primitive web ocf:heartbeat:Dummy", "location far web 100: r1")


def apply(cluster, *lines):
    cluster.configure("n1", to_xml(list(lines)))
    cluster.world.run_for(30_000)


def is_fenced(cluster):
    return any("fencing r1" in line.text for line in cluster.world.lines())


@pytest.fixture
def cluster():
    cluster = Cluster(stack.make_world(["n1", "n2"], {}, seed=1))
    add_remote_host(cluster.world, "r1")
    cluster.start(["n1", "n2"])
    cluster.run_until_idle()
    apply(cluster, "primitive switch stonith:fence_switch")
    return cluster


@pytest.mark.parametrize("settings", ["", "params reconnect_interval=10s", "meta target-role=Stopped"])
def test_an_unreachable_new_node_is_not_fenced_by_any_dc(cluster, settings):
    apply(cluster, CONNECTION.format(settings), *SERVICE)
    cluster.kill(cluster.state("n1").dc, "crmd")
    cluster.world.run_for(30_000)
    assert not is_fenced(cluster)
    assert cluster.places()["web"] in (["n1"], ["n2"])


def test_it_is_fenced_as_usual_after_its_first_connection(cluster):
    apply(cluster, CONNECTION.format(""), *SERVICE)
    cluster.start(["r1"])
    cluster.world.run_for(2_000)
    cluster.clean_up("r1", "n1", only_failed=True)
    cluster.world.run_for(10_000)
    assert (is_fenced(cluster), cluster.places()["web"]) == (False, ["r1"])
    cluster.power_off("r1")
    cluster.world.run_for(30_000)
    assert is_fenced(cluster)


def test_a_node_that_comes_in_maintenance_may_be_running_another_managers_resources(cluster):
    apply(cluster, "property maintenance-mode=true", CONNECTION.format(""), *SERVICE)
    apply(cluster, "property maintenance-mode=false")
    assert is_fenced(cluster)

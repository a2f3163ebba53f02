# SPDX-License-Identifier: GPL-2.0-or-later
"""An operator's own moves and restarts are no restart loop. A real loop is found, and a cleanup ends its report."""

import pytest

from ha.cib.msg import Write
from ha.sim.agents import Misbehaviour
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.stack import make_world

pytestmark = pytest.mark.heavy_repeats

NODES = ["n1", "n2", "n3"]
VIP = "primitive vip ocf:heartbeat:Dummy"
WEB = "primitive web ocf:heartbeat:Dummy op monitor interval=1s"
GROUP = "group shop vip web"


@pytest.fixture
def cluster():
    cluster = Cluster(make_world(NODES, {}, 1))
    cluster.start(NODES)
    cluster.run_until_idle()
    configure(cluster, "property stonith-enabled=false", VIP, WEB, GROUP, "location home shop 100: n2")
    return cluster


def configure(cluster, *lines):
    assert cluster.configure("n1", to_xml(list(lines), cluster.node_ids("n1"))).rc == 0
    cluster.run_until_idle()


def loops(cluster):
    return [(loop.resource_id, loop.node) for loop in cluster.state(cluster.state("n1").dc).restart_loops]


def test_moves_that_fail_and_fall_back_are_no_loop(cluster):
    cluster.misbehave(Misbehaviour("fails", "web", "start", "n1"))
    for _ in range(4):
        configure(cluster, "location cli-prefer-shop shop inf: n1")
        assert (cluster.places()["web"], loops(cluster)) == (["n2"], [])
        xpath = "//rsc_location[@id='cli-prefer-shop']"
        cluster.write("n1", Write(request_id=cluster.request_id(), operation="delete", xpath=xpath))
        cluster.clean_up("web", "n1", only_failed=True)
        cluster.run_until_idle()


@pytest.mark.parametrize(
    ("away", "back"),
    [
        ([f"{VIP} meta target-role=Stopped", WEB, GROUP], [f"{VIP} meta target-role=Started", WEB, GROUP]),
        (["node n2 standby=on"], ["node n2 standby=off"]),
    ],
    ids=["restart", "standby"],
)
def test_restarts_by_order_are_no_loop(cluster, away, back):
    for _ in range(4):
        configure(cluster, *away)
        assert "n2" not in cluster.places().get("web", [])
        configure(cluster, *back)
        assert (cluster.places()["web"], loops(cluster)) == (["n2"], [])


def test_failures_between_orders_are_a_loop(cluster):
    for standby in ("on", "off", "on"):
        configure(cluster, f"node n3 standby={standby}")
        cluster.node("n2").agents.break_resource("web")
        cluster.world.run_for(1_500)
    assert loops(cluster) == [("web", "n2")]


def test_a_loop_without_failures_is_found_after_an_order_and_a_cleanup_ends_it(cluster):
    configure(cluster, "node n3 standby=on")
    for number in range(4):
        configure(cluster, f"{VIP} params state={number}", WEB, GROUP)
    assert loops(cluster) == [("vip", "n2"), ("web", "n2")]
    cluster.clean_up("web", "n1", only_failed=True)
    assert loops(cluster) == [("vip", "n2")]
    cluster.clean_up("", "n1", only_failed=True)
    assert loops(cluster) == []

# SPDX-License-Identifier: GPL-2.0-or-later
"""A node with the older release becomes the DC, but only when it has joined and has the CIB."""

import pytest

from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.stack import make_world

pytestmark = pytest.mark.heavy_repeats

CONFIGURATION = ["primitive switch stonith:fence_switch", "primitive web ocf:heartbeat:Dummy"]


def after_a_stop_of_the_older_node(names, layer):
    """Return a cluster whose last node has the older release, and has been stopped. web runs on n1, the DC."""
    cluster = Cluster(make_world(names, {"ground": layer, "older": names[-1]}, seed=1))
    cluster.start(names)
    cluster.run_until_idle()
    assert cluster.configure("n1", to_xml([*CONFIGURATION, "location home web 50: n1"])).outcome == "committed"
    cluster.run_until_idle()
    assert cluster.state("n1").dc == names[-1]
    cluster.shut_down(names[-1])
    cluster.world.run_for(5_000)
    assert (cluster.state("n1").dc, cluster.places()["web"]) == ("n1", ["n1"])
    return cluster


@pytest.mark.parametrize("layer", ["heartbeat", "corosync"])
@pytest.mark.parametrize("delay_ms", [*range(116, 128, 2), 102, 110, 4, 8])
def test_a_split_while_the_older_node_joins_leaves_the_service_running(layer, delay_ms):
    """A node that wins the fence race without the CIB has no quorum, and its peer cannot return through the split.

    The delays cover the election, the join and the handover. `make test` has the first.
    """
    cluster = after_a_stop_of_the_older_node(["n1", "n2"], layer)
    seen = len(cluster.world.trace)
    cluster.start_workers("n2")

    def has_no_common_view():
        return not any("(n1, n2)" in line.text for line in cluster.world.trace[seen:])

    assert cluster.world.run_while(has_no_common_view, 10_000, poll_ms=1)
    cluster.world.run_for(delay_ms)
    cluster.cut("n1", "n2")
    cluster.world.run_for(30_000)
    assert len(cluster.places().get("web", [])) == 1


def test_an_older_node_that_restores_quorum_reports_no_outage_of_the_whole_cluster():
    """It has just started, and no member runs a resource. But n2 has stayed up, and has seen the loss of n1."""
    cluster = after_a_stop_of_the_older_node(["n1", "n2", "n3"], "heartbeat")
    cluster.power_off("n1")
    cluster.world.run_for(3_000)
    cluster.start_workers("n3")
    cluster.world.run_for(30_000)
    assert (cluster.state("n2").dc, len(cluster.places()["web"])) == ("n3", 1)
    assert not [line for line in cluster.world.trace if "the cluster went down" in line.text]

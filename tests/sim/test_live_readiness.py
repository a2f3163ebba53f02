# SPDX-License-Identifier: GPL-2.0-or-later
"""Every node reports a dead link and a node that has never joined, until the fault is repaired."""

import pytest

from ha.sim.cluster import Cluster
from ha.sim.stack import MEDIA, make_world
from ha.sim.verdicts import Verdicts

NODES = ["n1", "n2", "n3"]
pytestmark = [pytest.mark.heavy_repeats, pytest.mark.parametrize("layer", ["heartbeat", "corosync"])]


def on_two_networks(layer):
    return Cluster(make_world(NODES, {"ground": layer, "media": "2"}, 1))


def warnings(cluster, nodes=NODES):
    """Return the readiness warnings by id, which must be the same on these nodes."""
    statuses = (Verdicts(cluster.world).status_on(cluster.node(name)) for name in nodes)
    first, *others = (
        {each.id: each.text for each in found.problems if each.check == "readiness"} for found in statuses
    )
    assert all(each == first for each in others)
    return first


@pytest.mark.parametrize("was_up", [True, False])
def test_a_dead_link_between_two_other_nodes_is_a_warning(layer, was_up):
    cluster = on_two_networks(layer)
    if not was_up:
        for other in ("n1", "n2"):
            cluster.cut(other, "n3", medium=MEDIA[1])
    cluster.start(NODES)
    cluster.run_until_idle()
    cluster.cut("n2", "n3", medium=MEDIA[1])
    cluster.world.run_for(15_000)
    ((name, text),) = warnings(cluster).items()
    assert name == ("link-down:eth1" if layer == "heartbeat" else "link-down:1")
    assert "between n2 and n3" in text
    cluster.heal()
    cluster.world.run_for(5_000)
    assert warnings(cluster) == {}


def test_a_node_that_fails_and_returns_raises_no_warning_about_its_links(layer):
    cluster = on_two_networks(layer)
    cluster.start(NODES)
    cluster.run_until_idle()
    cluster.world.run_for(15_000)
    for act in (cluster.power_off, lambda name: cluster.start([name])):
        act("n3")
        for _ in range(40):
            cluster.world.run_for(250)
            assert not any(name.startswith("link-down") for name in warnings(cluster, ["n1"]))


def test_a_configured_node_is_a_warning_until_it_joins(layer):
    cluster = on_two_networks(layer)
    cluster.start(NODES[:2])
    cluster.world.run_for(60_000)
    assert list(warnings(cluster, NODES[:2])) == ["node-never-joined:n3"]
    cluster.start(["n3"])
    cluster.world.run_for(15_000)
    assert warnings(cluster) == {}

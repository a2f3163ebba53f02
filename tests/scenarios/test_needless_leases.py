# SPDX-License-Identifier: GPL-2.0-or-later
"""A node holds its watchdog's lease only where a peer can rely on it, also while that changes."""

import pytest

from ha.sim.agents import Misbehaviour
from ha.sim.power import SwitchFault
from ha.sim.verdicts import Verdicts
from tests.scenarios.watchdog_cluster import WAIT_S, WithWatchdogs

pytestmark = pytest.mark.heavy

SWITCH = "primitive switch stonith:fence_switch"
NO_FENCING = "property stonith-enabled=false"
COROSYNC = {"ground": "corosync"}


def holders(cluster):
    return [node.name for node in cluster.powered() if node.supervisor.watchdog.leased]


@pytest.mark.parametrize(("options", "restarted"), [({}, "stonithd"), (COROSYNC, "crmd")])
def test_the_survivor_of_a_pair_keeps_its_service_while_the_fencing_fails(options, restarted):
    cluster = WithWatchdogs(2, "n1", SWITCH, **options)
    assert not [each for each in cluster.fencing_status().findings if "fence itself" in each.what]
    cluster.break_switch(SwitchFault("fails"))
    cluster.power_off("n2")
    cluster.run(5)
    if restarted:
        cluster.kill("n1", restarted)
    cluster.run(WAIT_S)
    assert (cluster.resets(), cluster.calls) == ([], [])


@pytest.mark.parametrize(
    ("count", "lines", "options", "expected"),
    [
        (2, [], {}, []),
        (1, [], {}, ["n1"]),
        (2, [], {"tie_breaker": "register"}, ["n1", "n2"]),
        (2, [], {**COROSYNC, "qdevice": "yes"}, ["n1", "n2"]),
        (2, [], {"weights": "n1:2"}, ["n2"]),
        (3, [], {"weights": "n1:2"}, ["n2", "n3"]),
        (3, ["primitive dog stonith:fence_watchdog params pcmk_host_list=n2"], {}, ["n2"]),
        (3, [SWITCH, "fencing_topology n1: switch", "fencing_topology n2: switch watchdog"], {}, ["n2", "n3"]),
        (2, [NO_FENCING], {}, []),
        (2, [NO_FENCING, "property no-quorum-policy=ignore"], {}, ["n1", "n2"]),
        (3, [NO_FENCING], {}, ["n1", "n2", "n3"]),
    ],
)
def test_the_nodes_with_a_lease_are_those_on_which_the_peers_rely(count, lines, options, expected):
    cluster = WithWatchdogs(count, "n1", *lines, **options)
    assert holders(cluster) == cluster.armed() == expected


def test_a_resource_that_starts_without_quorum_or_fencing_needs_the_lease():
    cluster = WithWatchdogs(2, "n1", NO_FENCING)
    cluster.change("primitive web ocf:heartbeat:Dummy meta requires=nothing")
    assert holders(cluster) == ["n1", "n2"]


def test_a_pair_without_a_fence_device_is_told_why_its_watchdogs_do_not_count():
    cluster = WithWatchdogs(2, "n1")
    texts = [each.text for each in Verdicts(cluster.world).status_on(cluster.node("n1")).problems]
    assert any("only a partition with quorum may rely on its watchdog" in text for text in texts)


def test_the_leases_begin_with_a_third_node_and_end_without_it():
    cluster = WithWatchdogs(3, "n1", listed="2")
    assert holders(cluster) == []
    cluster.start(["n3"])
    assert cluster.change_nodes("add", "n3", "n1") == "done"
    cluster.run(10)
    assert holders(cluster) == cluster.armed() == ["n1", "n2", "n3"]
    cluster.shut_down("n3")
    cluster.run(3)
    cluster.power_off("n3")
    assert cluster.change_nodes("delete", "n3", "n1") == "done"
    cluster.run(3)
    assert (holders(cluster), cluster.calls) == ([], [])


def test_a_lease_lasts_until_the_peers_have_stored_that_it_is_no_longer_needed():
    cluster = WithWatchdogs(3, "n3", SWITCH)
    cluster.misbehave(Misbehaviour("hangs", "web", "stop"))
    cluster.break_switch(SwitchFault("fails"))
    for name in ("n1", "n2"):
        cluster.node(name).supervisor.stop("stonithd")
    cluster.change("fencing_topology n3: switch")
    assert cluster.logged("this node does not fence itself") == ["n3/crmd"] and "n3" in holders(cluster)
    cluster.isolate("n3")
    cluster.run(WAIT_S)
    assert cluster.resets() == ["n3"]

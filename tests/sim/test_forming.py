# SPDX-License-Identifier: GPL-2.0-or-later
"""While a cluster forms, the traffic between two nodes does not grow with the number of nodes, even if all are slow."""

from collections import Counter

import pytest

from ha.heartbeat.model.wire import unpack
from ha.lib.machine import Packet, Received, Remote
from ha.sim.cluster import Cluster
from ha.sim.host import Slowness
from ha.sim.stack import keys, make_world
from ha.sim.world import Watcher


class Traffic(Watcher):
    """Counts the received packets, and the messages from other nodes, by type."""

    def __init__(self):
        self.counts = Counter()

    def stepped(self, process, event, effects):
        if isinstance(event, Received) and isinstance(event.message, Packet):
            self.counts.update(("packets", unpack(event.message.data, keys()).text("t")))
        elif isinstance(event, Received) and isinstance(event.sender, Remote):
            self.counts[type(event.message).__name__] += 1


def boot(nodes, *, absent=0, step_us=0, **options):
    """Start the nodes in quick succession. Return the cluster and its growing counts."""
    names = [f"n{number}" for number in range(1, nodes + absent + 1)]
    cluster, traffic = Cluster(make_world(names, {"profile": "vm", "medium": "ucast", **options}, seed=1)), Traffic()
    cluster.world.watch(traffic)
    for name in names[:nodes]:
        if step_us:
            cluster.slow_down(name, "heartbeat", Slowness(step_us, 0))
        cluster.start([name])
        cluster.world.run_for(30)
    return cluster, traffic.counts


@pytest.mark.heavy
def test_a_booting_node_causes_no_broadcasts_from_the_others():
    per_pair = {nodes: boot(nodes, layers="ground")[1]["status"] / (nodes * (nodes - 1)) for nodes in (9, 16)}
    assert per_pair[16] <= per_pair[9] + 0.5


def test_no_reports_are_repeated_while_all_nodes_wait_for_an_absent_one():
    cluster, counts = boot(8, absent=1, layers="ground")
    cluster.world.run_for(1_000)
    before = counts["Reach"]
    cluster.world.run_for(5_000)
    assert counts["Reach"] == before > 0


@pytest.mark.heavy
def test_slow_nodes_form_a_cluster_without_a_storm_of_repeats():
    nodes = 17
    pairs = nodes * (nodes - 1)
    cluster, counts = boot(nodes, step_us=2_500)
    assert cluster.world.run_while(lambda: counts["JoinConfirm"] < nodes - 1, limit_ms=8_000)
    assert counts["packets"] < 85 * pairs
    assert counts["AskLeader"] < 1.5 * pairs
    assert counts["AskTable"] < 1.5 * pairs

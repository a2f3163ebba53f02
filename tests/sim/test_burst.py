# SPDX-License-Identifier: GPL-2.0-or-later
"""A burst of resources slows a cluster of slow workers down, but does not make it work against itself."""

from collections import Counter

import pytest

from ha.lib.machine import Members, Remote, Send
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.guarantees import unbatched
from ha.sim.host import Slowness
from ha.sim.stack import make_world
from ha.sim.world import Watcher

pytestmark = pytest.mark.heavy

NODES = ["n1", "n2", "n3", "n4"]
RESOURCES = 60
ACTIONS = RESOURCES * (len(NODES) + 2)
"""Each resource is probed on every node, started and monitored."""

SLOW_WORKERS = {
    "heartbeat": Slowness(step_us=500, effect_us=100),
    "crmd": Slowness(step_us=10_000, effect_us=1_000),
    "cib": Slowness(step_us=5_000, effect_us=1_000),
    "lrmd": Slowness(step_us=5_000, effect_us=1_000),
    "tengine": Slowness(step_us=2_500, effect_us=1_000),
}
"""The cluster is small so that the test is quick. Its workers are slow enough to build the queues of a large one."""

LIMIT_S = 60
MESSAGES_PER_ACTION = 6


class Traffic(Watcher):
    """Counts the processes of each worker, and the messages that crmd and cib send to the cluster, by type.

    Each message in a batch counts, so that batching cannot hide resends.
    """

    def __init__(self, cluster):
        self.processes = Counter(process.label for node in cluster.powered() for process in node.processes.values())
        self.messages = Counter()

    def spawned(self, process):
        self.processes[process.label] += 1

    def carrying_out(self, process, effect):
        if process.name in ("crmd", "cib") and isinstance(effect, Send) and isinstance(effect.to, Remote | Members):
            self.messages.update(f"{process.name} {type(message).__name__}" for message in unbatched(effect))


def begin_burst():
    """Return an idle cluster with slow workers that has just been given all its resources, its DC and its Traffic."""
    cluster = Cluster(make_world(NODES, {}, seed=1))
    cluster.start(NODES)
    cluster.run_until_idle()
    cluster.configure("n1", to_xml(["property stonith-enabled=false takeover-grace=0"]))
    cluster.run_until_idle()
    dc = cluster.state("n1").dc
    for node in NODES:
        for worker, slowness in SLOW_WORKERS.items():
            cluster.slow_down(node, worker, slowness)
    traffic = Traffic(cluster)
    cluster.world.watch(traffic)
    lines = [f"primitive r{number} ocf:heartbeat:Dummy op monitor interval=120s" for number in range(RESOURCES)]
    assert cluster.configure("n1", to_xml(lines)).outcome == "committed"
    return cluster, dc, traffic


def run_until_active(cluster, traffic, count):
    """Run until `count` resources are active. Stop early at the limit for messages, since a collapse is slow."""

    def is_waiting():
        return len(cluster.places()) < count and traffic.messages.total() <= MESSAGES_PER_ACTION * ACTIONS

    cluster.world.run_while(is_waiting, LIMIT_S * 1000, poll_ms=100)
    figures = f"{len(cluster.places())} active at {cluster.world.agenda.now_us / 1e6:.1f} s; {traffic.messages}"
    assert len(cluster.places()) >= count, figures


def settle(cluster, traffic):
    """Assert that every resource runs once, with no worker replaced and few messages. Return the DC."""
    run_until_active(cluster, traffic, RESOURCES)
    cluster.run_until_idle(LIMIT_S * 1000)
    assert [len(nodes) for nodes in cluster.places().values()] == [1] * RESOURCES
    assert [label for label, count in traffic.processes.items() if count > 1] == []
    assert traffic.messages.total() <= MESSAGES_PER_ACTION * ACTIONS, traffic.messages
    (dc,) = {cluster.state(node.name).dc for node in cluster.powered()}
    return dc


def test_all_resources_of_a_burst_run_under_the_same_dc():
    cluster, dc, traffic = begin_burst()
    assert settle(cluster, traffic) == dc


def test_a_node_that_loses_power_during_a_burst_is_recovered():
    """The DC may change here: the new view starts an election, which does not wait for a crmd with a long queue."""
    cluster, dc, traffic = begin_burst()
    run_until_active(cluster, traffic, RESOURCES // 3)
    cluster.power_off(next(nodes[0] for nodes in cluster.places().values() if nodes != [dc]))
    assert settle(cluster, traffic) in {node.name for node in cluster.powered()}

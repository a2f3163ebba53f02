# SPDX-License-Identifier: GPL-2.0-or-later
"""The workers that only react to changes take no step in an idle cluster."""

from collections import Counter

from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.stack import make_world
from ha.sim.world import Watcher

NODES = ["n1", "n2", "n3"]


class Steps(Watcher):
    def __init__(self):
        self.by_worker = Counter()

    def stepped(self, process, event, effects):
        self.by_worker[process.name] += 1


def test_an_idle_cluster_wakes_neither_the_cib_nor_its_users():
    cluster = Cluster(make_world(NODES, {}, seed=1))
    cluster.start(NODES)
    cluster.run_until_idle()
    lines = ["property stonith-enabled=false", "primitive web ocf:heartbeat:Dummy op monitor interval=10s"]
    cluster.configure("n1", to_xml(lines))
    cluster.run_until_idle()
    cluster.world.run_while(lambda: True, 5_000)
    steps = Steps()
    cluster.world.watch(steps)
    cluster.world.run_while(lambda: True, 30_000)
    assert steps.by_worker["lrmd"]
    assert not steps.by_worker.keys() & {"attrd", "cib", "pengine", "stonithd", "tengine"}

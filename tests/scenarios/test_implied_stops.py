# SPDX-License-Identifier: GPL-2.0-or-later
"""Every fencing is followed by the notifications of the instances that it has ended."""

import pytest

from ha.lib.machine import Received
from ha.lrm.msg import RunOperation
from ha.sim.agents import Misbehaviour
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.remote.hosts import add_remote_host
from ha.sim.stack import make_world
from ha.sim.world import Watcher
from tests.sim.recovering import dc_of

pytestmark = pytest.mark.heavy_repeats

CONFIGURATION = [
    "property stonith-enabled=true",
    "primitive switch stonith:fence_switch",
    "primitive db ocf:pacemaker:Stateful op notify timeout=60s",
    "clone dbs db meta promotable=true notify=true",
    "primitive lock ocf:heartbeat:Dummy op notify timeout=60s",
    "clone locks lock meta notify=true",
]
STOP = ["pre-stop", "post-stop"]


class Notified(Cluster, Watcher):
    """An idle cluster that records its notifications and fencings from now on. Its DC is n1."""

    def __init__(self, count, primary="n1", remote=""):
        self.names = [f"n{number + 1}" for number in range(count)]
        super().__init__(make_world(self.names, {}, seed=1))
        connections = []
        if remote:
            add_remote_host(self.world, remote)
            self.start([remote])
            connections = [f"primitive {remote} ocf:pacemaker:remote params reconnect_interval=10min"]
        self.start(self.names)
        self.world.run_for(8_000)
        scores = [f"location on-{n} dbs role=Promoted {50 if n == primary else 10}: {n}" for n in self.names]
        self.configure("n1", to_xml([*CONFIGURATION, *scores, *connections]))
        self.run_until_idle()
        assert dc_of(self) == "n1"
        self.operations, self.switched_off = [], []
        self.world.watch(self)

    def stepped(self, process, event, effects):
        if process.name == "lrmd" and isinstance(event, Received) and isinstance(event.message, RunOperation):
            self.operations.append((process.host.name, event.message))

    def powered_off(self, node):
        self.switched_off.append(node.name)

    def settle(self, duration_ms=15_000):
        self.world.run_for(duration_ms)
        self.run_until_idle(limit_ms=10_000)

    def events(self, node, resource, about):
        """Return the node's promotions, and its notifications of the demotion and stop on the node `about`."""
        found = []
        for place, operation in self.operations:
            if (place, operation.resource.id) != (node, resource):
                continue
            task = operation.meta.get("notify_operation")
            if operation.operation == "promote":
                found.append("promote")
            elif task in ("demote", "stop") and about in operation.meta[f"notify_{task}_uname"].split():
                found.append(f"{operation.meta['notify_type']}-{task}")
        return found

    def assert_nothing_is_repeated(self, at):
        self.operations.clear()
        self.configure(at, to_xml(["primitive more ocf:heartbeat:Dummy"]))
        self.run_until_idle()
        assert "notify" not in [operation.operation for _, operation in self.operations]


@pytest.mark.parametrize("count", [2, 3, 5])
def test_a_replica_that_is_fenced_by_hand(count):
    cluster = Notified(count)
    cluster.fence("n2", at="n1")
    cluster.settle()
    for node in set(cluster.names) - {"n2"}:
        assert cluster.events(node, "db", "n2") == cluster.events(node, "lock", "n2") == STOP
    assert cluster.switched_off == ["n2"]
    cluster.assert_nothing_is_repeated("n1")


@pytest.mark.parametrize(("count", "primary", "survivor"), [(2, "n2", "n1"), (2, "n1", "n2"), (3, "n1", "n2")])
def test_the_successor_of_a_fenced_primary_is_notified_before_its_promotion(count, primary, survivor):
    cluster = Notified(count, primary)
    cluster.fence(primary, at=survivor)
    cluster.settle()
    events = [cluster.events(node, "db", primary) for node in cluster.names if node != primary]
    notifications = ["pre-demote", "post-demote", *STOP]
    assert sorted(events) == [notifications] * (count - 2) + [[*notifications, "promote"]]
    assert cluster.switched_off == [primary]


def test_a_stalled_member():
    cluster = Notified(3)
    cluster.process("n3", "crmd").freeze()
    cluster.configure("n1", to_xml(["primitive extra ocf:heartbeat:Dummy"]))
    cluster.settle(90_000)
    assert cluster.switched_off == ["n3"]
    assert cluster.events("n1", "db", "n3") == cluster.events("n2", "lock", "n3") == STOP


@pytest.mark.parametrize("by_hand", [True, False])
def test_the_next_dc_sends_what_its_predecessor_has_not(by_hand):
    cluster = Notified(3)
    cluster.misbehave(Misbehaviour("slow", "lock", "notify", extra_ms=3_000))
    if by_hand:
        cluster.fence("n3", at="n2")
    else:
        cluster.power_off("n3")
    state = "/cib/status/node_state[@uname='n3']"
    assert cluster.world.run_while(lambda: 'expected="down"' not in cluster.query("n2", state).xml, 30_000)
    cluster.kill("n1", "crmd")
    cluster.operations.clear()
    cluster.settle(30_000)
    assert cluster.events("n1", "lock", "n3") == cluster.events("n2", "lock", "n3") == STOP
    cluster.assert_nothing_is_repeated("n2")


def test_a_fencing_in_the_graph_is_not_notified_again():
    cluster = Notified(3)
    cluster.power_off("n3")
    cluster.settle()
    assert cluster.events("n2", "lock", "n3").count("pre-stop") == 1
    cluster.assert_nothing_is_repeated("n1")


def test_a_failed_notification_is_not_repeated():
    cluster = Notified(3)
    cluster.misbehave(Misbehaviour("fails", "lock", "notify"))
    cluster.fence("n3", at="n1")
    cluster.settle()
    assert cluster.events("n2", "lock", "n3") == STOP
    cluster.assert_nothing_is_repeated("n1")


def test_the_notifications_wait_for_the_end_of_a_maintenance():
    cluster = Notified(3)
    cluster.configure("n1", to_xml(["property maintenance-mode=true"]))
    cluster.fence("n3", at="n1")
    cluster.settle()
    assert cluster.events("n2", "db", "n3") == []
    cluster.configure("n1", to_xml(["property maintenance-mode=false"]))
    cluster.settle()
    assert cluster.events("n2", "db", "n3") == STOP


def test_a_remote_node_that_is_fenced_by_hand():
    cluster = Notified(3, remote="r1")
    cluster.fence("r1", at="n1")
    cluster.world.run_for(5_000)
    assert cluster.events("n2", "lock", "r1") == STOP

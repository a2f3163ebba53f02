# SPDX-License-Identifier: GPL-2.0-or-later
"""A fenced primary boots while its successor is still being notified."""

import pytest

from ha.crm.core.dc.returning_primaries import MAX_POSTPONEMENT_MS
from ha.sim.agents import Misbehaviour
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.stack import make_world
from ha.sim.world import Watcher

pytestmark = pytest.mark.heavy_repeats

CONFIGURATION = [
    "property stonith-enabled=true",
    "primitive switch stonith:fence_switch",
    "primitive db ocf:pacemaker:Stateful op notify timeout=60s",
    "clone dbs db meta promotable=true notify=true",
    "primitive address ocf:heartbeat:Dummy",
    "order then dbs address first-action=promote then-action=start",
    "colocation beside inf: address dbs with-rsc-role=Promoted",
]


class Failover(Cluster, Watcher):
    """`primary` has lost its power for 8 s, and each notification takes `notify_ms`."""

    def __init__(self, count, primary, notify_ms, layer="heartbeat"):
        names = [f"n{number + 1}" for number in range(count)]
        super().__init__(make_world(names, {"ground": layer}, seed=1))
        self.start(names)
        self.world.run_for(8_000)
        scores = [f"location on-{name} dbs role=Promoted {50 if name == primary else 10}: {name}" for name in names]
        self.configure("n1", to_xml([*CONFIGURATION, *scores]))
        self.run_until_idle()
        assert self.places()["address"] == [primary]
        self.events = []
        self.world.watch(self)
        self.misbehave(Misbehaviour("slow", "db", "notify", extra_ms=notify_ms))
        self.power_off(primary)
        self.world.run_for(8_000)
        self.start([primary])

    def agent_begins(self, node, call):
        self.events.append((call.operation, call.resource_id.partition(":")[0], node.name))

    def powered_on(self, node):
        self.events.append(("boot", "", node.name))

    def first(self, operation, resource):
        return next(place for place, event in enumerate(self.events) if event[:2] == (operation, resource))


@pytest.mark.parametrize(
    ("count", "primary", "layer"),
    [(3, "n1", "heartbeat"), (3, "n3", "heartbeat"), (2, "n2", "heartbeat"), (3, "n3", "corosync")],
)
def test_it_is_started_only_after_the_recovery(count, primary, layer):
    cluster = Failover(count, primary, 2_000, layer)
    cluster.world.run_for(30_000)
    cluster.run_until_idle()
    assert cluster.first("boot", "") < cluster.first("promote", "db"), "the test needs slower notifications"
    recovery = cluster.events[: cluster.first("start", "address") + 1]
    assert [event[0] for event in recovery if event[2] == primary] == ["boot"]
    assert ("start", "db", primary) in cluster.events


def test_it_joins_in_the_end_although_the_recovery_goes_on():
    cluster = Failover(3, "n3", 30_000)
    cluster.world.run_for(MAX_POSTPONEMENT_MS // 2)
    state = "/cib/status/node_state[@uname='n3']"
    assert 'join="down"' in cluster.query("n1", state).xml
    cluster.world.run_for(MAX_POSTPONEMENT_MS)
    assert 'join="member"' in cluster.query("n1", state).xml
    assert ("promote", "db") not in [event[:2] for event in cluster.events]

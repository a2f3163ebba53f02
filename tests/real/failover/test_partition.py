# SPDX-License-Identifier: GPL-2.0-or-later
"""No split brain without fencing: a partitioned node stops its service before another node starts it.

The agents' own log is the evidence.
"""

from __future__ import annotations

import pytest

from tests.real.support import cluster
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

GRACE_S = 3
CONFIGURATION = """\
<configuration>
  <crm_config><cluster_property_set id="cib-bootstrap-options">
    <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
    <nvpair id="cib-bootstrap-options-takeover-grace" name="takeover-grace" value="{grace}s"/>
  </cluster_property_set></crm_config>
  <resources>{slow}</resources>
</configuration>
"""


def test_a_start_on_a_partitioned_node_ends_before_the_next_one_begins() -> None:
    with cluster.running(3) as c:
        c.load(CONFIGURATION.format(grace=GRACE_S, slow=c.recorder("slow", start_delay=3 * GRACE_S)))
        (first,) = wait_for(c.events, "the service starts")
        home, *others = sorted(c.layout.nodes, key=lambda node: node != first.node)
        assert "Starting" in wait_for(lambda: displayed(c, others[0]), "everybody sees that it starts")
        for command in (("ha", "status"), ("ha", "explain", "slow"), ("crm_resource", "--why")):
            waits = c.run(others[0], *command).stdout.partition("The DC is waiting:\n")[2]
            assert f"  - start of slow on {home} (timeout" in waits  # the fence device may still be starting, too
        for other in others:
            c.order(f"cut {home} {other}")
        wait_for(lambda: "started" in [event.action for event in c.events()], "it runs", 5 * GRACE_S + 30)
        events = c.events()
    told = [(event.node == home, event.action) for event in events]
    assert told == [(True, "start"), (False, "start"), (False, "started")], (
        "the first start would have completed long ago"
    )
    assert events[1].at_s - events[0].at_s > GRACE_S


def test_maintenance_seen_only_by_a_partitioned_node_leaves_nothing_running() -> None:
    with cluster.running(3) as c:
        c.load(CONFIGURATION.format(grace=3 * GRACE_S, slow=c.recorder("slow")))
        (first,) = wait_for(lambda: [event for event in c.events() if event.action == "started"], "the service runs")
        home, *others = sorted(c.layout.nodes, key=lambda node: node != first.node)
        for other in others:
            c.order(f"cut {home} {other}")
        c.run(home, "attrd_updater", "--name", "maintenance", "--update", "true")
        wait_for(lambda: any(event.node != home for event in c.events()), "another node starts it", 5 * GRACE_S + 30)
        told = [(event.node == home, event.action) for event in c.events()]
        assert 'name="maintenance"' in c.run(home, "cibadmin", "--query").stdout
    assert told[2:5] == [(True, "stop"), (True, "stopped"), (False, "start")]


def test_a_dc_that_wakes_up_decides_nothing_beside_its_successor() -> None:
    """The guarantee "single DC". The former DC still has a configuration in which the service must run."""
    with cluster.running(3) as c:
        former = dc_seen_by(c, "n1")
        home, other = (node for node in c.layout.nodes if node != former)
        c.load(CONFIGURATION.format(grace=0, slow=c.recorder("slow")))
        c.run(home, "crm_resource", "--resource", "slow", "--move", "--node", home)
        wait_for(lambda: c.where("slow") == [home], "the service runs beside the DC")
        c.settle()
        c.order(f"freeze {former}")
        wait_for(lambda: dc_seen_by(c, home) == dc_seen_by(c, other) in (home, other), "the others elect a DC", 60)
        c.settle(home, other)
        c.run(other, "crm_resource", "--resource", "slow", "--meta", "--set-parameter", "target-role", "-v", "Stopped")
        wait_for(lambda: c.events()[-1].action == "stopped", "the new DC stops the service")
        before = c.events()
        c.order(f"thaw {former}")
        wait_for(lambda: len({dc_seen_by(c, node) for node in c.layout.nodes}) == 1, "all nodes name one DC")
        c.settle()
        assert len({dc_seen_by(c, node) for node in c.layout.nodes} - {""}) == 1
        assert (c.events(), c.where("slow")) == (before, [])


def dc_seen_by(c: cluster.TestCluster, node: str) -> str:
    return c.run(node, "crmadmin", "--dc_lookup", "--quiet", check=False).stdout.strip()


def displayed(c: cluster.TestCluster, node: str) -> str:
    text = c.run(node, "crm_mon", "-1").stdout
    return text if "slow" in text.partition("Active Resources")[2] else ""

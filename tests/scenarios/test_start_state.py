# SPDX-License-Identifier: GPL-2.0-or-later
"""PCMK_node_start_state in simulated clusters. The resource web prefers n1, the only node with the setting."""

from __future__ import annotations

from functools import partial

import pytest
from lxml import etree

import ha.crm.core.building
from ha.crm.core.member.start_state import StartState
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.host import Slowness
from ha.sim.stack import make_world
from ha.sim.world import Watcher

pytestmark = pytest.mark.heavy_repeats

NODES = ["n1", "n2", "n3"]
RESOURCES = [
    "primitive switch stonith:fence_switch",
    "primitive web ocf:heartbeat:Dummy op monitor interval=10s",
    "location home web 100: n1",
]


class Starts(Watcher):
    """Collects the nodes on which web was started."""

    def __init__(self):
        self.nodes = []

    def agent_begins(self, node, call):
        if (call.resource_id, call.operation) == ("web", "start"):
            self.nodes.append(node)


class Site(Cluster):
    """An idle cluster that has web on n1. `start_state` applies from the next boot of n1."""

    def __init__(self, monkeypatch, layer="heartbeat", properties="stonith-enabled=true"):
        super().__init__(make_world(NODES, {"ground": layer}, seed=1))
        self.start_state = ""
        monkeypatch.setattr(ha.crm.core.building, "build", partial(self._build, ha.crm.core.building.build))
        self.start(NODES)
        self.settle()
        self.configure("n1", to_xml([f"property {properties}", *RESOURCES]))
        self.settle()
        assert self.places()["web"] == ["n1"]
        self.starts = Starts()
        self.world.watch(self.starts)

    def _build(self, build, *, node, **settings):
        state = self.start_state if node == "n1" else ""
        return build(node=node, start_state=state, start_id=f"start-{self.node(node).boot}", **settings)

    def settle(self):
        self.world.run_for(15_000)
        self.run_until_idle()

    def reboot(self, start_state):
        self.power_off("n1")
        self.settle()
        self.start_state = start_state
        self.start(["n1"])

    def power_off_all(self, start_state):
        for node in NODES:
            self.power_off(node)
        self.start_state = start_state

    def set_standby(self, value):
        """Set the attribute with the ids that crmsh chooses."""
        pair = f'<instance_attributes id="n1-attrs"><nvpair id="n1-standby" name="standby" value="{value}"/>'
        node = f'<node id="{self.node_ids("n2")["n1"]}" uname="n1">{pair}</instance_attributes></node>'
        assert self.configure("n2", f"<configuration><nodes>{node}</nodes></configuration>").outcome == "committed"
        self.settle()

    def standby(self):
        """Return the permanent and the transient values of n1's attribute."""
        cib = etree.fromstring(self.query("n1").xml)
        tags = ("node", "node_state")
        return tuple(cib.xpath(f"//{tag}[@uname='n1']//nvpair[@name='standby']/@value") for tag in tags)


@pytest.fixture
def site(monkeypatch):
    return partial(Site, monkeypatch)


@pytest.mark.parametrize(("layer", "is_dc_older"), [("heartbeat", True), ("corosync", False)])
def test_a_fenced_node_comes_back_in_standby(site, monkeypatch, layer, is_dc_older):
    if is_dc_older:  # it does not know this field of the messages
        monkeypatch.setattr(StartState, "awaits_standby", False)
    cluster = site(layer)
    cluster.reboot("Standby")
    cluster.slow_down("n1", "cib", Slowness(step_us=150_000))
    cluster.settle()
    assert (cluster.standby(), "n1" in cluster.starts.nodes) == ((["on"], []), False)


@pytest.mark.heavy
@pytest.mark.parametrize(("state", "value"), [("online", "off"), ("default", "on"), ("typo", "on")])
def test_only_online_ends_a_standby(site, state, value):
    cluster = site()
    cluster.set_standby("on")
    cluster.reboot(state)
    cluster.settle()
    assert (cluster.standby(), cluster.places()["web"] == ["n1"]) == (([value], []), state == "online")


@pytest.mark.heavy
def test_the_state_is_applied_once_for_each_start(site):
    cluster = site()
    cluster.set_standby("off")
    cluster.reboot("standby")
    cluster.settle()
    cluster.set_standby("off")
    for worker in ("crmd", "cib", "attrd"):
        cluster.kill("n1", worker)
        cluster.settle()
    assert (cluster.standby(), cluster.places()["web"]) == ((["off"], []), ["n1"])
    cluster.reboot("standby")
    cluster.settle()
    assert cluster.standby() == (["on"], [])


@pytest.mark.heavy
@pytest.mark.parametrize("properties", ["stonith-enabled=true", "stonith-enabled=false takeover-grace=0"])
def test_the_node_gets_no_resource_when_the_whole_cluster_starts(site, properties):
    cluster = site(properties=properties)
    cluster.power_off_all("standby")
    cluster.start(NODES)
    cluster.settle()
    assert (cluster.standby(), len(cluster.starts.nodes), "n1" in cluster.starts.nodes) == ((["on"], []), 1, False)


@pytest.mark.heavy
@pytest.mark.parametrize(("layer", "policy"), [("heartbeat", "ignore"), ("corosync", "stop")])
def test_without_quorum_the_standby_is_transient_until_it_can_be_stored(site, layer, policy):
    cluster = site(layer, f"stonith-enabled=false takeover-grace=0 no-quorum-policy={policy}")
    cluster.power_off_all("standby")
    cluster.start(["n1"])
    cluster.world.run_for(60_000)
    assert cluster.standby() == ([], ["on"])
    cluster.kill("n1", "crmd")
    cluster.settle()
    cluster.start(["n2", "n3"])
    cluster.settle()
    assert (cluster.standby(), len(cluster.starts.nodes), "n1" in cluster.starts.nodes) == ((["on"], []), 1, False)


@pytest.mark.heavy
@pytest.mark.parametrize("state", ["standby", "online"])
def test_a_node_without_quorum_can_shut_down(site, state):
    cluster = site()
    cluster.power_off_all(state)
    cluster.start(["n1"])
    cluster.world.run_for(60_000)
    cluster.shut_down("n1")
    cluster.world.run_for(5_000)
    assert not cluster.node("n1").processes


@pytest.mark.heavy
@pytest.mark.parametrize("cib_step_us", [0, 50_000])
def test_a_new_node_joins_in_standby_and_is_not_fenced(site, cib_step_us):
    """With a slow cib, the DC's wait for joins ends before the DC has loaded the CIB."""
    cluster = site()
    cluster.power_off("n1")
    cluster.settle()
    assert cluster.change_nodes("delete", "n1", "n2") == "done"
    assert cluster.change_nodes("add", "n1", "n2") == "done"
    cluster.start_state = "standby"
    for node in NODES:
        cluster.slow_down(node, "cib", Slowness(step_us=cib_step_us))
    cluster.start(["n1"])
    boot = cluster.node("n1").boot
    cluster.settle()
    assert cluster.node("n1").powered and cluster.node("n1").boot == boot
    assert (cluster.standby(), "n1" in cluster.starts.nodes) == ((["on"], []), False)

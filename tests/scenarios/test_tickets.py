# SPDX-License-Identifier: GPL-2.0-or-later
"""A site's tickets through power cuts, restarts, partitions and merges, on both cluster layers.

The resource web prefers n1, and needs the ticket main. The tests run the real crm_ticket on simulated nodes.
"""

from __future__ import annotations

import pytest
from lxml import etree

from ha.cib.msg import Write
from ha.cli.compat import crm_ticket
from ha.client.errors import ClientError
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.power import SwitchFault
from ha.sim.stack import make_world
from ha.sim.world import Watcher

pytestmark = pytest.mark.heavy_repeats

RESOURCES = [
    "primitive switch stonith:fence_switch",
    "primitive web ocf:heartbeat:Dummy op monitor interval=10s",
    "location home web 100: n1",
]
NEEDS_TICKET = '<constraints><rsc_ticket id="t" rsc="web" ticket="main" loss-policy="stop"/></constraints>'
GRANT = "-g --force -S owner --attr-value=7 -S expires --attr-value=4000000000 -S term --attr-value=1"
REVOKE = "-r --force -S owner --attr-value=-1 -S expires --attr-value=0 -S term --attr-value=2"
"""booth's command lines."""


class Starts(Watcher):
    def __init__(self):
        self.count = 0

    def agent_begins(self, node, call):
        self.count += (call.resource_id, call.operation) == ("web", "start")


class NodeCib:
    """What crm_ticket needs of a node's CIB."""

    def __init__(self, cluster, node):
        self._cluster, self._node = cluster, node

    def read(self):
        return self._cluster.query(self._node).xml.encode()

    def write(self, operation, **fields):
        return self._cluster.write(
            self._node, Write(request_id=self._cluster.request_id(), operation=operation, **fields)
        )


class Site(Cluster):
    """An idle cluster that has the ticket and runs web. `starts` counts the later starts of web."""

    def __init__(self, layer, count=3, properties="no-quorum-policy=stop"):
        self.names = [f"n{number}" for number in range(1, count + 1)]
        super().__init__(make_world(self.names, {"ground": layer}, seed=1))
        self.start(self.names)
        self.settle()
        self.configure("n1", to_xml([f"property {properties}", *RESOURCES]))
        self.configure("n1", NEEDS_TICKET)
        self.ticket("n1", GRANT)
        self.settle()
        assert self.places()["web"] == ["n1"]
        self.starts = Starts()
        self.world.watch(self.starts)

    def settle(self, seconds=8):
        self.world.run_for(seconds * 1000)

    def ticket(self, node, arguments, now=1):
        options = crm_ticket.parser().parse_args(["-t", "main", *arguments.split()])
        assert crm_ticket.run_command(NodeCib(self, node), options, now=now).code == 0

    def state_on(self, node):
        return crm_ticket.states(etree.fromstring(self.query(node).xml))["main"]

    def isolate(self, node):
        """Partition a node, as a failed switch does that the fence device is behind too."""
        self.break_switch(SwitchFault("fails"))
        for other in set(self.names) - {node}:
            self.cut(node, other)

    def merge(self):
        self.heal()
        self.settle(5)
        self.behave()
        self.settle()

    def cut_power(self, *nodes):
        for node in nodes or self.names:
            self.power_off(node)


@pytest.fixture(params=["heartbeat", pytest.param("corosync", marks=pytest.mark.heavy)])
def layer(request):
    return request.param


@pytest.mark.parametrize(("now", "is_kept"), [(3_999_999_999, True), (4_000_000_000, False)])
def test_a_grant_by_hand_removes_an_expiry_that_has_passed(now, is_kept):
    site = Site("heartbeat", 1)
    site.ticket("n1", "-g --force", now)
    state = site.state_on("n1")
    assert (state["granted"], state["owner"], "expires" in state) == ("true", "7", is_kept)


@pytest.mark.parametrize("count", [1, 2, 3])
def test_a_site_that_has_lost_power_starts_nothing_until_the_next_grant(layer, count):
    site = Site(layer, count)
    site.cut_power()
    site.start(site.names)
    site.settle(20)
    assert site.starts.count == 0 and [site.state_on(node) for node in site.names] == [{}] * count
    site.ticket("n1", GRANT)
    site.settle()
    assert site.places()["web"] == ["n1"]


@pytest.mark.heavy
@pytest.mark.parametrize("policy", ["stop", "ignore"])
def test_nodes_that_boot_one_by_one_and_restart_their_cib_forget_the_ticket(layer, policy):
    site = Site(layer, properties=f"no-quorum-policy={policy} stonith-enabled=false")
    site.cut_power()
    for node in reversed(site.names):
        site.start([node])
        site.settle(2)
        site.kill(node, "cib")
        site.settle(20)
    assert site.starts.count == 0 and site.state_on("n1") == {}


def test_a_rolling_reboot_keeps_the_ticket(layer):
    site = Site(layer)
    for node in site.names:
        site.cut_power(node)
        site.settle()
        site.start([node])
        site.settle()
    assert site.places()["web"] == ["n1"] and site.state_on("n3")["owner"] == "7"


@pytest.mark.heavy
def test_restarts_of_all_workers_and_of_all_nodes_without_a_boot_keep_the_ticket(layer):
    site = Site(layer)
    for node in site.names:
        site.kill(node, "cib")
        site.kill(node, "crmd")
    site.settle()
    assert site.starts.count == 0 and site.places()["web"] == ["n1"]
    for node in site.names:
        site.shut_down(node)
    site.settle(20)
    for node in site.names:
        site.start_workers(node)
    site.settle(20)
    assert site.places()["web"] == ["n1"]


@pytest.mark.heavy
def test_one_node_that_stays_up_keeps_the_ticket_although_another_has_booted_alone(layer):
    site = Site(layer, properties="no-quorum-policy=freeze")
    site.isolate("n3")
    site.cut_power("n2", "n3")
    site.start(["n3"])
    site.settle(20)
    assert site.state_on("n3") == {}
    site.merge()
    assert site.starts.count == 0 and site.places()["web"] == ["n1"] and site.state_on("n3")["granted"] == "true"


@pytest.mark.heavy
def test_a_node_that_returns_late_does_not_bring_a_forgotten_ticket_back(layer):
    site = Site(layer)
    site.shut_down("n3")
    site.settle()
    site.cut_power("n1", "n2")
    site.start(["n1", "n2"])
    site.settle(20)
    site.start_workers("n3")
    site.settle(20)
    assert site.starts.count == 0 and site.state_on("n3") == {}


@pytest.mark.parametrize("count", [2, 3])
@pytest.mark.parametrize(("withdrawal", "undoing"), [(REVOKE, GRANT), ("--standby", "--activate")])
def test_a_frozen_node_stops_the_service_and_the_merge_keeps_it_stopped(layer, count, withdrawal, undoing):
    site = Site(layer, count, "no-quorum-policy=freeze")
    site.isolate("n1")
    site.settle()
    assert site.places()["web"] == ["n1"]
    site.ticket("n1", withdrawal)
    site.settle(2)
    assert "web" not in site.places()
    withdrawn = site.state_on("n1")
    with pytest.raises(ClientError, match="no quorum"):
        site.ticket("n1", undoing)
    site.merge()
    assert site.starts.count == 0 and [site.state_on(node) for node in site.names] == [withdrawn] * count
    site.ticket("n2", undoing)
    site.settle()
    assert site.places()["web"] == ["n1"]


@pytest.mark.heavy
@pytest.mark.parametrize(("withdrawal", "undoing"), [(REVOKE, "--grant --force"), ("--standby", "--activate")])
def test_a_later_grant_or_activation_in_the_majority_prevails_even_if_it_changes_nothing_there(
    layer, withdrawal, undoing
):
    site = Site(layer)
    site.isolate("n3")
    site.settle()
    site.ticket("n3", withdrawal)
    site.settle(1)
    site.ticket("n1", undoing)
    site.merge()
    assert site.starts.count == 0 and site.places()["web"] == ["n1"]


@pytest.mark.heavy
def test_an_earlier_grant_and_a_later_attribute_in_the_majority_do_not_undo_a_revocation(layer):
    site = Site(layer)
    site.isolate("n3")
    site.settle()
    site.ticket("n1", GRANT)
    site.settle(1)
    site.ticket("n3", "--revoke --force")
    site.settle(1)
    site.ticket("n1", "-S colour -v red")
    site.merge()
    assert "web" not in site.places() and site.state_on("n1")["colour"] == "red"


@pytest.mark.heavy
def test_a_revocation_survives_a_wrong_clock_and_a_power_cut_of_its_node(layer):
    site = Site(layer)
    site.node("n3").set_clock(-3_600_000)
    site.isolate("n3")
    site.settle()
    site.ticket("n3", REVOKE)
    site.node("n3").disk.is_lazy = True
    site.cut_power("n3")
    site.start(["n3"])
    site.settle(20)
    site.merge()
    assert "web" not in site.places()


@pytest.mark.heavy
def test_a_revocation_waits_for_the_next_dc_of_a_partition_without_quorum(layer):
    site = Site(layer, 5, "no-quorum-policy=freeze")
    site.break_switch(SwitchFault("fails"))
    for inside in ("n1", "n2"):
        for outside in ("n3", "n4", "n5"):
            site.cut(inside, outside)
    site.settle()
    dc = site.state("n1").dc
    other = "n2" if dc == "n1" else "n1"
    site.kill(dc, "crmd")
    site.world.run_for(2)
    site.ticket(other, REVOKE)
    site.settle(5)
    assert "web" not in site.places()

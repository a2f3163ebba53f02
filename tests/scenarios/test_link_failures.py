# SPDX-License-Identifier: GPL-2.0-or-later
"""Failures of an address whose interface goes away, in simulated clusters. The address prefers n1."""

from __future__ import annotations

import pytest
from lxml import etree

from ha.attrd.model import Interface
from ha.cib.language.history import GENERIC_ERROR, INVALID_PARAMETER, NOT_CONFIGURED, NOT_INSTALLED
from ha.client.status.observations import Observations
from ha.client.status.verdict import judge
from ha.pe.core.engine import schedule
from ha.pe.view import view_of
from ha.sim import stack
from ha.sim.agents import Misbehaviour
from ha.sim.clock import EPOCH_MS
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml

pytestmark = pytest.mark.heavy_repeats

NODES = ["n1", "n2", "n3"]
OWN = ("192.0.2.1/24",)
PRESENT = (Interface("eth1", True, True, OWN),)
OUTAGES = {"deleted": (), "off": (Interface("eth1", False, False, OWN),), "flushed": (Interface("eth1", True, True),)}


def address(params="", meta="migration-threshold=1"):
    settings = f"params ip=192.0.2.100 {params} meta {meta}"
    return f"primitive vip ocf:heartbeat:IPaddr2 {settings} op monitor interval=10s"


GROUP = ["primitive web ocf:heartbeat:Dummy", "group site vip web", "location home site 100: n1"]


class Site(Cluster):
    def __init__(self, monkeypatch, configuration):
        self._interfaces = dict.fromkeys(NODES, PRESENT)
        self._watches, self._rules = {}, {}
        monkeypatch.setattr(stack, "_watch_interfaces", self._watch)
        super().__init__(stack.make_world(NODES, {}, seed=1))
        self.start(NODES)
        self.settle()
        self.configure("n1", to_xml(["primitive switch stonith:fence_switch", *configuration]))
        self.settle()

    def _watch(self, world, process, operation, request):
        name = process.host.name
        if self._interfaces[name] == request.known:
            self._watches[name] = (world, process, operation, request)
        else:
            process.finish(operation, self._interfaces[name])

    def show(self, node, interfaces):
        self._interfaces[node] = interfaces
        if node in self._watches:
            self._watch(*self._watches.pop(node))

    def lose_address(self, node):
        if self.computer(node).agents.state("vip") == "started":
            self.computer(node).agents.break_resource("vip")

    def take_away(self, node, outage="deleted", rc=NOT_CONFIGURED):
        """Remove the address from the node, and let its starts fail there. With None, attrd does not see it yet."""
        self._rules[node] = Misbehaviour("fails", "vip", "start", node, rc=rc)
        self.misbehave(self._rules[node])
        self.lose_address(node)
        if outage is not None:
            self.show(node, OUTAGES[outage])

    def bring_back(self, node):
        self._rules.pop(node).count = 0
        self.show(node, PRESENT)

    def settle(self, duration_ms=25_000):
        """Let time pass, and return the nodes of the address."""
        self.world.run_for(duration_ms)
        self.run_until_idle()
        return " ".join(sorted(self.places().get("vip", ())))

    def counts(self):
        pairs = etree.fromstring(self.query("n2").xml).xpath("//nvpair[starts-with(@name, 'fail-count-')]")
        return {
            (next(each.iterancestors("node_state")).get("uname"), each.get("name")[11:]): each.get("value")
            for each in pairs
        }

    def now_s(self):
        return EPOCH_MS // 1000 + self.world.agenda.now_us // 10**6

    def shown_failures(self):
        cluster = schedule(self.query("n2").xml.encode(), self.now_s()).cluster
        assert all(node.online for node in cluster.nodes)
        return [(each.node.name, each.key) for each in cluster.failed]

    def assert_well(self, nodes="n1"):
        assert (self.settle(), self.counts(), self.shown_failures()) == (nodes, {}, [])
        assert "vip_last_failure_0" not in self.query("n2").xml


@pytest.mark.parametrize(("outage", "params", "rc", "duration_ms"), [
    ("deleted", "nic=eth1", NOT_CONFIGURED, 12_000), ("deleted", "", NOT_INSTALLED, 180_000),
    ("off", "", GENERIC_ERROR, 1_000), ("flushed", "", GENERIC_ERROR, 12_000),
    ("flushed", "nic=eth1", GENERIC_ERROR, 12_000), ("flushed", "nic=eth1", GENERIC_ERROR, 1_000),
])  # fmt: skip
def test_an_outage_on_each_node_and_then_on_all_leaves_no_failure(monkeypatch, outage, params, rc, duration_ms):
    site = Site(monkeypatch, [address(params), *GROUP])
    for nodes in (["n1"], ["n2"], NODES):
        for node in nodes:
            site.take_away(node, outage, rc)
        site.world.run_for(duration_ms)
        for node in nodes:
            site.bring_back(node)
        site.assert_well()
        assert site.places()["web"] == ["n1"]


@pytest.mark.heavy
def test_a_failure_that_arrives_before_the_change_of_the_link_stops_no_other_instance(monkeypatch):
    site = Site(monkeypatch, [address(meta=""), "clone all vip"])
    site.take_away("n1", None)
    while ("n1", "vip#start_0") not in site.counts():
        assert {"n2", "n3"} <= set(site.places()["vip"])
        site.world.run_for(200)
    site.world.run_for(500)
    assert {"n2", "n3"} <= set(site.places()["vip"])
    site.show("n1", ())
    assert site.settle() == "n2 n3"
    site.bring_back("n1")
    site.assert_well("n1 n2 n3")


@pytest.mark.heavy
@pytest.mark.parametrize("worker", ["crmd", "attrd"])
def test_the_failure_ends_although_the_workers_have_restarted(monkeypatch, worker):
    site = Site(monkeypatch, [address("nic=eth1", meta=""), *GROUP])
    for node in NODES:
        site.take_away(node, "flushed")
    assert site.settle() == ""
    problems = judge(view_of(site.query("n2").xml.encode(), site.now_s()), Observations()).problems
    remedies = {each.remedy for each in problems if each.code in ("operation-failed", "failed-too-often")}
    assert remedies == {"restore the link for eth1 on n1, n2, n3; the failure then ends by itself"}
    for node in NODES:
        site.kill(node, worker)
        assert site.settle(5_000) == ""
    for node in NODES:
        site.bring_back(node)
    site.assert_well()


@pytest.mark.heavy
def test_the_failures_that_the_link_does_not_explain_keep_counting(monkeypatch):
    site = Site(monkeypatch, [address(meta="migration-threshold=3"), *GROUP])
    site.lose_address("n1")
    site.settle()
    site.take_away("n1")
    site.world.run_for(12_000)
    site.bring_back("n1")
    assert (site.settle(), site.counts()) == ("n1", {("n1", "vip#monitor_10000"): "1"})
    site.lose_address("n1")
    assert (site.settle(), site.counts()) == ("n1", {("n1", "vip#monitor_10000"): "2"})
    assert site.shown_failures() == [("n1", "vip_monitor_10000")]


@pytest.mark.heavy
def test_a_start_that_also_fails_with_the_link_is_repeated_at_most_twice(monkeypatch):
    site = Site(monkeypatch, [address(meta=""), *GROUP])
    for node in NODES:
        site.take_away(node)
    site.settle()
    rule = Misbehaviour("fails", "vip", "start", count=100)
    site.misbehave(rule)
    for node in NODES:
        site.bring_back(node)
    assert site.settle(60_000) == "" and 100 - rule.count <= 2 * len(NODES)
    assert site.counts() == {(node, "vip#start_0"): "INFINITY" for node in NODES}
    site.show("n1", ())
    site.settle()
    site.show("n1", PRESENT)
    assert site.settle() == "" and len(site.counts()) == len(NODES)


@pytest.mark.heavy
def test_a_failed_stop_is_not_excused(monkeypatch):
    site = Site(monkeypatch, [address() + " op stop interval=0 on-fail=block", *GROUP])
    site.misbehave(Misbehaviour("fails", "vip", "stop", "n1", count=1))
    site.take_away("n1")
    site.world.run_for(12_000)
    site.bring_back("n1")
    site.world.run_for(30_000)
    assert site.counts() == {("n1", "vip#stop_0"): "INFINITY"} and site.shown_failures() == [("n1", "vip_stop_0")]


@pytest.mark.heavy
@pytest.mark.parametrize("rc", [NOT_INSTALLED, INVALID_PARAMETER, NOT_CONFIGURED])
def test_a_probe_that_fails_without_the_interface_bans_the_node_only_until_it_is_back(monkeypatch, rc):
    site = Site(monkeypatch, [])
    site.show("n1", ())
    site.misbehave(Misbehaviour("fails", "vip", "monitor", "n1", rc=rc, count=1))
    site.configure("n1", to_xml([address("nic=eth1"), *GROUP]))
    assert site.settle() in ("n2", "n3")
    site.show("n1", PRESENT)
    site.assert_well()


@pytest.mark.parametrize(
    ("wrong", "right"), [("nic=ens18", "nic=eth1"), ("ip=192.0.3.100", "ip=192.0.2.100")], ids=["nic", "ip"]
)
def test_the_remedies_name_a_mistyped_parameter_and_its_correction_starts_the_address(monkeypatch, wrong, right):
    site = Site(monkeypatch, [])
    site.misbehave(Misbehaviour("fails", "vip", "start", rc=NOT_INSTALLED))
    definition = "primitive vip ocf:heartbeat:IPaddr2 params {} meta requires-link=auto"
    site.configure("n1", to_xml([definition.format(wrong)]))
    assert site.settle() == ""
    problems = judge(view_of(site.query("n2").xml.encode(), site.now_s()), Observations()).problems
    command = f"ha resource set vip {wrong.partition('=')[0]}="
    assert {each.code for each in problems if command in each.remedy} == {
        "no-interface",
        "operation-failed",
        "failed-too-often",
    }
    site.behave()
    site.configure("n1", to_xml([definition.format(right)]))
    assert site.settle() in NODES

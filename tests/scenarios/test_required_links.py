# SPDX-License-Identifier: GPL-2.0-or-later
"""requires-link in simulated clusters. The resource web requires eth1, and prefers n1."""

from __future__ import annotations

import pytest
from lxml import etree

from ha.attrd.model import Interface
from ha.cib.language.required_links import CARRIERS, LOSS_MS, RETURN_MS
from ha.cib.msg import Write
from ha.sim import stack
from ha.sim.agents import Misbehaviour
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml

pytestmark = pytest.mark.heavy_repeats

NODES = ["n1", "n2", "n3"]
CONFIGURATION = [
    "primitive switch stonith:fence_switch",
    "primitive web ocf:heartbeat:Dummy meta requires-link=eth1 op monitor interval=10s",
    "location home web 100: n1",
]


class Site(Cluster):
    def __init__(self, monkeypatch, layer):
        self.pulled: set[str] = set()
        self._watches = {}
        monkeypatch.setattr(stack, "_watch_interfaces", self._watch)
        super().__init__(stack.make_world(NODES, {"ground": layer}, seed=1))
        self.start(NODES)
        self.settle()
        self.configure("n1", to_xml(CONFIGURATION))
        assert self.settle() == "n1"

    def _watch(self, world, process, operation, request):
        name = process.host.name
        interfaces = (Interface("eth1", True, name not in self.pulled),)
        if interfaces == request.known:
            self._watches[name] = (world, process, operation, request)
        else:
            process.finish(operation, interfaces)

    def pull(self, *names):
        """Pull the cables of just these nodes."""
        self.pulled = set(names)
        watches, self._watches = self._watches, {}
        for watch in watches.values():
            self._watch(*watch)

    def settle(self, duration_ms=RETURN_MS + 5_000):
        """Let time pass, and return the nodes of web."""
        self.world.run_for(duration_ms)
        self.run_until_idle()
        return " ".join(self.places().get("web", ()))

    def reports(self):
        return etree.fromstring(self.query("n2").xml).xpath(f"//nvpair[@name='{CARRIERS}']/@value")


@pytest.mark.parametrize("layer", ["heartbeat", "corosync"])
def test_only_a_lasting_loss_on_some_nodes_moves_the_resource(monkeypatch, layer):
    site = Site(monkeypatch, layer)
    history = [(["n1"], LOSS_MS - 1_000), (NODES, 60_000), (["n1"], RETURN_MS - 1_000), ([], 2 * RETURN_MS)]
    for pulled, duration_ms in history:
        site.pull(*pulled)
        assert site.settle(duration_ms) == "n1"
    site.pull("n1", "n2")
    assert site.settle() == "n3"


@pytest.mark.heavy
def test_the_ban_of_a_failed_check_holds_no_resource_on_a_pulled_cable(monkeypatch):
    site = Site(monkeypatch, "heartbeat")
    for node in ("n2", "n3"):
        site.misbehave(Misbehaviour("fails", "proxy", "check", node))
    proxy = "primitive proxy ocf:heartbeat:Dummy meta check-command=ready op start interval=0 timeout=1s"
    tried_first = [f"location on-{node} web 1000: {node}" for node in ("n2", "n3")]
    site.configure("n1", to_xml([proxy, "colocation with-web INFINITY: proxy web", *tried_first]))
    assert site.settle() == "n1"
    site.behave()
    site.pull("n1")
    assert site.settle() == site.places()["proxy"][0] != "n1"


@pytest.mark.heavy
def test_the_reports_survive_restarts_and_end_with_the_key(monkeypatch):
    site = Site(monkeypatch, "heartbeat")
    for node in NODES:
        site.kill(node, "attrd")
    site.pull("n1", "n2")
    assert site.settle() == "n3"
    site.shut_down("n1")
    site.settle()
    site.power_off("n1")
    site.start(["n1"])
    assert site.settle() == "n3" and len(site.reports()) == 3

    site.write("n2", Write(request_id="end", operation="delete-all", xpath="//nvpair[@name='requires-link']"))
    assert site.settle() == "n1" and site.reports() == []

# SPDX-License-Identifier: GPL-2.0-or-later
"""Idle clusters that are made from YAML forms, and can then be changed like running ones."""

from __future__ import annotations

from lxml import etree
from msgspec.structs import replace

from ha.cib.model.version import version_of
from ha.client.forecast.baseline import settle
from ha.client.forecast.digest import digest_of
from ha.client.forecast.making import make_forecast
from ha.client.rehearsal.source import read_source
from ha.client.status.observations import Observations
from ha.client.status.verdict import judge
from ha.crm.msg import State
from ha.pe.simulate.edited_cib import EditedCib, Result
from ha.pe.view import view_of
from ha.root import Root
from tests.unit.rehearsal.test_rehearsal import DUMMY, NOW_S, form_of
from tests.unit.rehearsal.test_rehearsal import sections as form_sections

PAIR = ("n1", "n2")
DATABASE = {"agent": "ocf:heartbeat:Stateful", "promotable": True}
REPLICATED = {
    "resources": {"db": DATABASE, "web": DUMMY},
    "constraints": [
        {"location": {"resource": "db", "node": "n1", "role": "Promoted", "score": 100}},
        {"colocation": {"resource": "web", "with": "db", "with-role": "Promoted"}},
    ],
}
"""`web` runs with the promoted instance of `db`, on n1."""


class Idle:
    """A cluster whose DC is n1. Each change returns the cluster, which has then done all that follows."""

    def __init__(self, folder, nodes=PAIR, *, settings=None, sections=None, **given):
        """`given` are the arguments of `form_sections`, and `sections` replace what that returns."""
        source = read_source(Root.choose(str(folder)), form_of(form_sections(nodes, **given) | (sections or {})))
        self.settings, self.cib = replace(source.settings, **(settings or {})), EditedCib(source.cib)
        self.cib.root.set("dc-uuid", self.cib.node_state("n1").get("id"))
        self.settled()

    def settled(self):
        self.cib = EditedCib(settle(self.cib.text(), self.settings, NOW_S).cib)
        return self

    def set(self, node, name, value):
        """Set a transient attribute, or delete it if the value is None."""
        pair = self.cib.set_transient(self.cib.node_state(node), name, value or "")
        if value is None:
            pair.getparent().remove(pair)
        return self.settled()

    def stop(self, node):
        self.cib.set_node(node, up=False).set("crm-debug-origin", "left")
        self.cib.forget_node(node)
        return self.settled()

    def disable(self, resource):
        meta = etree.SubElement(self.cib.root.find(f".//primitive[@id='{resource}']"), "meta_attributes", id="off")
        etree.SubElement(meta, "nvpair", id="off-role", name="target-role", value="Stopped")
        return self.settled()

    def uninstall(self, node, *resources):
        """Let the probes of these resources find no agent on the node."""
        for name in resources:
            self.cib.record(
                self.cib.histories(self.cib.node_state(node))[name], Result(name, "monitor", 0, node, 5, 7, None)
            )
        return self.settled()

    def view(self, now_s=NOW_S):
        return view_of(self.cib.text(), now_s)

    def digest(self, fencing=None):
        return digest_of(self.view(), fencing)

    def forecast(self):
        return make_forecast(self.view(), self.settings, self.digest())

    def warnings(self):
        return {each.id: f"{each.text}; {each.remedy}" for each in self.forecast().warnings}

    def status(self, stored=None, *, waits=(), now_s=NOW_S, **observed):
        dc = State(request_id="", node="n1", fsm="S_IDLE", dc="n1", idle=not waits, version=version_of(self.cib.root))
        observed = {"read_settings": lambda: self.settings, **observed}
        return judge(
            self.view(now_s), Observations(node="n1", dc=replace(dc, waits=waits), forecast=stored, **observed)
        )

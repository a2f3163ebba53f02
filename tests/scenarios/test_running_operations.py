# SPDX-License-Identifier: GPL-2.0-or-later
"""The status shows slow operations as pending, unless they have record-pending=false."""

from __future__ import annotations

import pytest
from lxml import etree
from msgspec.structs import replace

from ha.client.source.pending_operations import without_hidden_operations
from ha.pe.view import role_text, view_of
from ha.sim.agents import Misbehaviour
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.host import Slowness
from ha.sim.stack import make_world

pytestmark = pytest.mark.heavy_repeats

NODES = ["n1", "n2", "n3"]
NOW_S = 1_700_000_000
HIDDEN = (
    '<configuration><op_defaults><meta_attributes id="d"><nvpair id="d-p" name="record-pending" value="false"/>'
    "</meta_attributes></op_defaults></configuration>"
)


class Site(Cluster):
    """An idle cluster that has web on n2. n1 is the DC."""

    def __init__(self, *, fencing=True):
        super().__init__(make_world(NODES, {}, seed=1))
        self.start(NODES)
        self.run_until_idle()
        self.set(
            f"property stonith-enabled={str(fencing).lower()}",
            "primitive switch stonith:fence_switch",
            "primitive web ocf:heartbeat:Dummy op monitor interval=10s",
            "location home web 100: n2",
        )
        self.run_until_idle()

    def set(self, *lines):
        self.configure("n2", to_xml(list(lines)))

    def run_slowly(self, operation):
        """Stop and start web as far as needed, and return one second into the given operation."""
        self.misbehave(Misbehaviour(resource_id="web", kind="slow", operation=operation, extra_ms=8_000))
        self.set("property stop-all-resources=true")
        if operation != "stop":
            self.run_until_idle()
            self.set("property stop-all-resources=false")
        self.world.run_for(1_000)

    def cib(self):
        xml = self.query("n2").xml
        return xml.encode() if isinstance(xml, str) else xml

    def pending(self):
        return etree.fromstring(self.cib()).xpath("//lrm_rsc_op[@op-status='-1']/@operation_key")

    def displayed(self):
        return role_text(without_hidden_operations(view_of(self.cib(), NOW_S)).find("web"))


@pytest.mark.parametrize(
    ("operation", "key", "role"),
    [
        ("stop", "web_stop_0", "Stopping"),
        ("start", "web_start_0", "Starting"),
        ("monitor", "web_monitor_10000", "Started"),
    ],
)
def test_a_slow_operation_is_shown_until_it_ends(operation, key, role):
    site = Site()
    site.run_slowly(operation)
    assert (site.pending(), site.displayed()) == ([key], role)
    site.run_until_idle()
    assert site.pending() == []


@pytest.mark.parametrize("fencing", [True, False])
@pytest.mark.parametrize(("operation", "role"), [("stop", "Started"), ("start", "Stopped")])
def test_record_pending_false_hides_an_operation_but_keeps_the_record_of_an_unfenced_start(operation, role, fencing):
    site = Site(fencing=fencing)
    site.configure("n2", HIDDEN)
    site.run_slowly(operation)
    assert site.displayed() == role
    assert site.pending() == (["web_start_0"] if operation == "start" and not fencing else [])


@pytest.mark.parametrize(
    "disturb",
    [
        pytest.param(lambda site: site.set("property batch-limit=10"), id="abort"),
        pytest.param(lambda site: site.kill("n1", "crmd"), id="crmd"),
        pytest.param(lambda site: site.kill("n1", "cib"), id="cib"),
        pytest.param(lambda site: site.kill("n1", "tengine"), id="tengine"),
        pytest.param(lambda site: site.power_off("n1"), id="dc"),
    ],
)
def test_a_stop_is_shown_once_after_a_disturbance_and_leaves_nothing_behind(disturb):
    site = Site()
    site.run_slowly("stop")
    disturb(site)
    site.world.run_for(5_000)
    assert site.pending() == ["web_stop_0"]
    site.run_until_idle()
    assert site.pending() == []


def test_an_entry_that_a_reload_of_the_status_has_missed_is_deleted():
    """A ticket makes the DC read the status again, while its write of the entry is not committed yet."""
    site = Site()
    site.misbehave(Misbehaviour(resource_id="web", kind="slow", operation="stop", extra_ms=850))
    site.slow_down("n3", "cib", Slowness(step_us=30_000))
    for delay_ms in range(480, 720, 30):
        site.set("property stop-all-resources=true")
        site.world.run_for(delay_ms)
        ticket = f'<status><tickets><ticket_state id="main" last-granted="{delay_ms}"/></tickets></status>'
        site.write("n1", replace(site.merging(ticket), scope="status"))
        site.run_until_idle()
        assert site.pending() == [], f"with a ticket after {delay_ms} ms"
        site.set("property stop-all-resources=false")
        site.run_until_idle()

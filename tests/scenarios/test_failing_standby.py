# SPDX-License-Identifier: GPL-2.0-or-later
"""A probe or start that fails on one node does not stop the copy that runs well on another."""

from __future__ import annotations

import pytest

from ha.cib.language.history import NOT_CONFIGURED
from ha.sim.agents import Misbehaviour
from ha.sim.configuration import to_xml
from tests.scenarios.test_first_starts import TARGET, Site

pytestmark = pytest.mark.heavy_repeats

SHOP = (
    "primitive disk ocf:heartbeat:Dummy", TARGET, "primitive ip ocf:heartbeat:Dummy", "group shop disk target ip",
    "primitive report ocf:heartbeat:Dummy", "order late shop report", "colocation near inf: report shop",
    "location home shop 100: n2",
)  # fmt: skip
PROBES = {
    "not configured": {"kind": "fails", "rc": NOT_CONFIGURED},
    "error": {"kind": "fails"},
    "timeout": {"kind": "hangs"},
}


def calls_after_reboot(site, node, *rules):
    """Reboot the node with these faults. Return the starts and stops that follow, except those of web."""
    site.shut_down(node)
    site.world.run_for(5_000)
    site.power_off(node)
    begin = len(site.world.trace)
    for rule in rules:
        site.misbehave(rule)
    site.start([node])
    site.settle()
    calls = (line for line in site.world.trace[begin:] if line.kind == "agent" and not line.text.startswith("web"))
    return [f"{line.text} on {line.source}" for line in calls if line.text.endswith((" start", " stop"))]


def failing_probe(how, resource="target", node="n1"):
    return Misbehaviour(resource_id=resource, operation="monitor", node=node, count=1, **PROBES[how])


@pytest.fixture
def site():
    site = Site(3)
    site.apply(*SHOP)
    return site


@pytest.mark.parametrize("how", PROBES)
def test_a_failed_probe_is_followed_only_by_a_stop_on_the_standby(site, how):
    assert calls_after_reboot(site, "n1", failing_probe(how)) == ["target stop on n1"]
    site.power_off("n2")
    site.world.run_for(30_000)
    assert site.places()["target"] in ([["n3"]] if how == "not configured" else [["n1"], ["n3"]])


@pytest.mark.parametrize(("how", "fencings", "blocks"), [("not configured", 0, 1), ("error", 1, 0)])
def test_the_good_copy_also_outlasts_the_failure_of_that_stop(site, how, fencings, blocks):
    calls = calls_after_reboot(site, "n1", failing_probe(how), Misbehaviour("fails", "target", "stop", "n1"))
    assert (calls, site.fencings, len(site.blocks())) == (["target stop on n1"], fencings, blocks)


@pytest.mark.heavy
def test_the_stops_on_the_standby_keep_their_order(site):
    calls = calls_after_reboot(site, "n1", *(failing_probe("error", name) for name in ("disk", "ip", "report")))
    assert calls == ["report stop on n1", "ip stop on n1", "disk stop on n1"]


@pytest.mark.parametrize(
    ("change", "places"),
    [
        ("location away shop 1000: n3", ["n2"]),
        ("\n".join(SHOP[:4]).replace("fake=1", "fake=2"), None),
        ("node n2 standby=on", None),
    ],
    ids=["preference", "restart", "standby"],
)
def test_nothing_is_started_while_the_standby_is_blocked(site, change, places):
    calls_after_reboot(site, "n1", failing_probe("not configured"), Misbehaviour("fails", "target", "stop", "n1"))
    site.apply(to_xml(change.splitlines(), site.node_ids("n2")))
    assert site.places().get("target") == places
    assert site.places().get("report") == places


@pytest.mark.parametrize("stop", ["slow", "hangs"])
def test_a_failover_waits_until_the_standby_has_stopped_or_is_fenced(site, stop):
    site.misbehave(failing_probe("error"))
    site.misbehave(Misbehaviour(stop, "target", "stop", "n1", extra_ms=10_000, count=1))
    site.node("n1").agents.states["target"] = "starting"  # the simulator now checks that no other copy starts
    site.clean_up("target", "n1", only_failed=False)
    assert site.world.run_while(lambda: site.node("n1").agents.state("target") != "stopping", 10_000)
    site.apply("location home shop -inf: n2", "location away shop -inf: n1")
    assert (site.places()["target"], site.fencings) == (["n3"], int(stop == "hangs"))


@pytest.mark.parametrize("operation", ["start", "monitor"])
def test_a_misconfigured_instance_leaves_the_rest_of_its_clone_running(operation):
    site = Site(3)
    site.apply(TARGET, "clone targets target")
    calls = calls_after_reboot(site, "n1", Misbehaviour("fails", "target", operation, "n1", rc=NOT_CONFIGURED))
    assert all(each.endswith(" on n1") for each in calls)
    assert site.places()["target"] == ["n2", "n3"]

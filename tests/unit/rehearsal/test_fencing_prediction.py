# SPDX-License-Identifier: GPL-2.0-or-later
"""Whether a node can be fenced, by the configuration, the history of its devices and stonithd's status."""

from __future__ import annotations

import pytest
from lxml import etree
from msgspec.structs import replace

from ha.client.fence_state.prediction import Fence, Fencer
from ha.client.problems import Problem
from ha.sim.configuration import to_xml
from ha.stonith.model.device import Device
from ha.stonith.model.device_test import definition
from ha.stonith.model.execution import FenceMetadata
from ha.stonith.msg import DeviceDrill, DrillCheck, FenceEvent, FencingStatus, Finding, NodeFencing

NODES = ("n1", "n2", "n3")
POWER = "primitive power stonith:fence_x params pcmk_host_list=n1,n2,n3"
WATCHDOG = "property stonith-watchdog-timeout=30s"
FENCED = Fence(60_000, ("power",))


def cib_of(*lines, level="", histories=None):
    cib = etree.fromstring(f'<cib dc-uuid="n1">{to_xml([*(f"node {n}" for n in NODES), *lines])}<status/></cib>')
    if level:
        topology = etree.SubElement(cib[0], "fencing-topology")
        etree.SubElement(topology, "fencing-level", id="level", index="1", target="n3", devices=level)
    for node in NODES:
        lrm = etree.SubElement(etree.SubElement(cib[1], "node_state", id=node, uname=node), "lrm")
        history = etree.SubElement(etree.SubElement(lrm, "lrm_resources"), "lrm_resource", id="power")
        history.set("class", "stonith")
        for call, (operation, rc) in enumerate((histories or {}).get(node, ())):
            values = {"operation": operation, "rc-code": str(rc), "op-status": "0", "call-id": str(call)}
            entry_id = "power_last_failure_0" if rc else "power_last_0"
            etree.SubElement(history, "lrm_rsc_op", {**values, "last-rc-change": "500"}, id=entry_id)
    return cib


def status(drills=(), findings=(), watchdogs=None):
    return FencingStatus(
        request_id="", enabled=True, nodes=[NodeFencing(node, []) for node in NODES], drills=list(drills),
        findings=list(findings), drill_interval_ms=0, watchdogs=watchdogs or {},
    )  # fmt: skip


def drill(node, action="monitor", target="", *, ok=False, at_s=900, hosts="n1,n2,n3"):
    digest = definition(Device("power", "fence_x", {"pcmk_host_list": hosts}))
    return DeviceDrill("power", node, digest, at_s, 0, [DrillCheck(action, ok, target, "" if ok else "no answer")])


def loss_of_n3(cib, reported=None, **more):
    return Fencer(cib, 1_000, reported, **more).after_loss_of("n3", NODES)


@pytest.mark.parametrize(
    ("cib", "reported", "text"),
    [
        (cib_of(POWER.replace(",n3", "")), None, "no fence device covers it"),
        (cib_of(f"{POWER} meta target-role=Stopped"), None, "no fence device covers it"),
        (cib_of(POWER, "location a power -inf: n1", "location b power -inf: n2"), None, "no remaining node can use"),
        (cib_of(POWER, level="power,gone"), None, "needs gone, which is disabled or not configured"),
        (cib_of(POWER.replace(",n3", ""), level="power"), None, "needs power, which does not cover it"),
        (cib_of(POWER, "property fencing-disarmed-until=2000"), None, "disarmed"),
        (cib_of(POWER, histories={"n1": [("start", 1), ("stop", 0)]}), None, "the start of power has failed on n1"),
        (cib_of(POWER, histories={"n1": [("start", 1)], "n3": [("start", 0)]}), None, "has failed on n1"),
        (cib_of(POWER, histories={"n1": [("start", 1)]}), status([drill("n1", ok=True, at_s=100)]), "has failed"),
        (cib_of(POWER), status([drill("n1"), drill("n2")]), "the last test of power from n1 failed: no answer"),
        (cib_of(POWER), status([drill("n2", "list", "n3")]), "the last test of power from n2 failed"),
        (cib_of(WATCHDOG), status(watchdogs={"n1": 30_000}), "it has no active watchdog"),
        (cib_of(WATCHDOG, level="watchdog"), status(), "its watchdog is not known to be active"),
        (
            cib_of(POWER.replace("fence_x", "fence_sbd")),
            status(findings=[Finding("", "", "n3", "power", "missing")]),
            "no sbd daemon watches the disk",
        ),
    ],
)
def test_a_node_that_cannot_be_fenced(cib, reported, text):
    result = loss_of_n3(cib, reported)
    assert isinstance(result, Problem)
    assert result.text.startswith("n3 ")
    assert text in result.text
    assert "confirm" not in result.remedy


@pytest.mark.parametrize(
    ("failure", "changes", "works"),
    [
        (drill("n1"), {}, True),
        (None, {}, True),
        (drill("n1"), {"device": "other,power"}, True),
        (drill("n1"), {"at_s": 800}, False),
        (None, {"at_s": 400}, False),
        (drill("n1"), {"state": "failed"}, False),
        (drill("n1"), {"device": "other"}, False),
        (drill("n1", "list", "n3"), {}, False),
    ],
)
def test_a_device_that_has_fenced_since_its_failure_works(failure, changes, works):
    event = replace(FenceEvent("n2", "reboot", "crmd", "n1", "power", "n1", "success", 950), **changes)
    reported = replace(status([failure] if failure else []), nodes=[NodeFencing("n2", [], event)])
    cib = cib_of(POWER, histories=None if failure else {"n1": [("start", 1)]})
    assert isinstance(loss_of_n3(cib, reported), Fence) is works


@pytest.mark.parametrize(
    ("cib", "reported", "expected"),
    [
        (cib_of(POWER), status(), FENCED),
        (cib_of(POWER, histories={"n3": [("start", 1)]}), None, FENCED),
        (cib_of(POWER, histories={"n1": [("monitor", 1), ("start", 0)]}), None, FENCED),
        (cib_of(POWER, histories={"n1": [("start", 1)]}), status([drill("n1", ok=True)]), FENCED),
        (cib_of(POWER, histories={"n1": [("start", 1)], "n2": [("start", 0)]}), None, Fence(120_000, ("power",))),
        (cib_of(POWER), status([drill("n1", "status", "n2"), drill("n2", "list")]), FENCED),
        (cib_of(POWER), status([drill("n1", hosts="n1")]), FENCED),
        (cib_of(WATCHDOG), None, Fence(30_000, ("watchdog",))),
        (cib_of(POWER, WATCHDOG), status([drill("n1")], watchdogs={"n3": 40_000}), Fence(160_000, ("watchdog",))),
    ],
)
def test_a_node_that_can_be_fenced(cib, reported, expected):
    assert replace(loss_of_n3(cib, reported), uses=()) == expected


def test_the_bound_includes_the_host_check_that_the_metadata_implies():
    metadata = {"fence_x": FenceMetadata(parameters=("plug",), actions=("reboot", "list"))}
    assert loss_of_n3(cib_of("primitive power stonith:fence_x"), metadata=metadata).bound_ms == 120_000


def test_a_device_without_a_host_list_is_sure_only_after_a_test():
    cib, digest = cib_of("primitive power stonith:fence_x"), definition(Device("power", "fence_x"))
    passed = DeviceDrill("power", "n1", digest, 900, 0, [DrillCheck("list", True, "n3")])
    assert [loss_of_n3(cib, status(drills)).is_sure for drills in ([], [passed])] == [False, True]


@pytest.mark.parametrize(
    ("rule", "dc", "is_fenced"), [("n1", "n1", True), ("n2", "n1", False), ("n1", "n3", False), ("n1 n2", "n3", True)]
)
def test_rules_among_the_parameters_are_evaluated_for_each_possible_dc(rule, dc, is_fenced):
    cib = cib_of(POWER.replace(",n3", ""))
    cib.set("dc-uuid", dc)
    tests = "".join(f'<expression id="e{n}" attribute="#uname" operation="eq" value="{n}"/>' for n in rule.split())
    special = (
        f'<instance_attributes id="s" score="9"><rule id="r" score="1" boolean-op="or">{tests}</rule>'
        '<nvpair id="p" name="pcmk_host_list" value="n3"/></instance_attributes>'
    )
    cib.find(".//primitive").insert(0, etree.fromstring(special))
    assert isinstance(loss_of_n3(cib), Fence) == is_fenced

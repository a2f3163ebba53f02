# SPDX-License-Identifier: GPL-2.0-or-later
"""A resource that has never started with its parameters gets at most one node fenced. Its name here is target."""

from __future__ import annotations

import pytest
from lxml import etree

from ha.cib.language.history import FIRST_STARTS
from ha.cib.msg import Write
from ha.client.status.resources import resource_problems, resource_statuses
from ha.pe.view import view_of
from ha.sim import stack
from ha.sim.agents import Misbehaviour
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml

pytestmark = pytest.mark.heavy_repeats

NOW_S = 1_700_000_000
TARGET = "primitive target ocf:heartbeat:Dummy params fake=1 op monitor interval=10s"
BY_NODE = """<configuration><resources><primitive id="target" class="ocf" provider="heartbeat" type="Dummy">{}
</primitive></resources></configuration>"""
ON_NODE = """<instance_attributes id="on-{0}"><rule id="if-{0}" score="1">
<expression id="is-{0}" attribute="#uname" operation="eq" value="{0}"/></rule>
<nvpair id="fake-{0}" name="fake" value="{0}"/></instance_attributes>"""


class Site(Cluster):
    def __init__(self, count, options=None):
        self.names = [f"n{number}" for number in range(1, count + 1)]
        super().__init__(stack.make_world(self.names, options or {}, seed=1))
        self.start(self.names)
        self.run_until_idle()
        self.apply("primitive switch stonith:fence_switch", "primitive web ocf:heartbeat:Dummy")

    @property
    def entry(self):
        return self.powered()[0].name

    def apply(self, *lines):
        self.configure(self.entry, lines[0] if lines[0].startswith("<") else to_xml(list(lines)))
        self.settle()

    def settle(self):
        """Let time pass, and boot the nodes that are off."""
        for _ in range(2):
            self.world.run_for(20_000)
            self.start(name for name in self.names if self.node(name) not in self.powered())
        self.world.run_for(20_000)

    def break_target(self, *operations):
        for operation in operations:
            self.misbehave(Misbehaviour("fails", "target", operation))

    @property
    def fencings(self):
        return sum("off (fenced)" in str(line) for line in self.world.lines())

    def blocks(self):
        return self.problems("resource-blocked")

    def problems(self, code):
        cluster = view_of(self.query(self.entry).xml.encode(), NOW_S)
        problems = resource_problems(cluster, resource_statuses(cluster))
        return list({each.id: each for each in problems if each.code == code}.values())

    def marks(self):
        return " ".join(etree.fromstring(self.query(self.entry).xml).xpath(f"//node_state/@{FIRST_STARTS}"))


@pytest.mark.parametrize("count", [2, 3])
@pytest.mark.parametrize("first", ["start", "monitor"])
def test_the_limit_outlasts_cleanups_and_a_power_cut_and_the_remedy_works(count, first):
    site = Site(count)
    site.break_target(first, "stop")  # a failed probe makes the stop fail on all nodes at once
    site.apply(TARGET)
    (problem,) = site.blocks()
    assert (site.fencings, problem.severity) == (1, "error")
    assert "never started" in problem.text
    assert problem.remedy.endswith("ha resource cleanup target")
    assert "web" in site.places()

    site.clean_up("target", site.entry, only_failed=True)
    site.settle()
    for name in site.names:
        site.power_off(name)
    site.settle()
    assert (site.fencings, len(site.blocks())) == (1, 1)

    site.behave()
    site.apply(TARGET.replace("fake=1", "fake=2"))
    assert (site.fencings, len(site.blocks())) == (1, 1), "a correction must not fence the node of the failed stop"
    site.clean_up("target", site.entry, only_failed=True)
    site.settle()
    assert (site.fencings, site.blocks(), len(site.places()["target"])) == (1, [], 1)
    assert "!" not in site.marks()


@pytest.mark.heavy
@pytest.mark.parametrize(
    "lines",
    [[TARGET, "clone targets target"], [BY_NODE.format("".join(map(ON_NODE.format, ("n1", "n2", "n3"))))]],
    ids=["clone", "parameters by node"],
)
def test_all_instances_share_the_limit(lines):
    site = Site(3)
    site.break_target("start", "stop")
    site.apply(*lines)
    assert (site.fencings, len(site.blocks())) == (1, 1)


@pytest.mark.heavy
def test_a_second_mistake_gets_no_second_node_fenced():
    site = Site(3)
    site.break_target("start", "stop")
    site.apply(TARGET)
    site.apply(TARGET.replace("fake=1", "fake=2"))
    site.clean_up("target", site.entry, only_failed=True)
    site.settle()
    assert (site.fencings, len(site.blocks())) == (1, 1)


@pytest.mark.parametrize("is_by_node", [False, pytest.param(True, marks=pytest.mark.heavy)])
def test_a_correction_during_the_second_start_fences_no_second_node(is_by_node):
    mistaken = BY_NODE.format("".join(map(ON_NODE.format, ("n1", "n2", "n3")))) if is_by_node else to_xml([TARGET])
    site = Site(3)
    site.misbehave(Misbehaviour("hangs", "target", "start"))
    site.break_target("stop")
    site.configure(site.entry, mistaken)
    assert site.world.run_while(lambda: not (site.fencings and site.places().get("target")), 120_000, 500)
    site.configure(site.entry, mistaken.replace('name="fake" value="', 'name="fake" value="corrected'))
    site.settle()
    assert (site.fencings, len(site.blocks())) == (1, 1)


@pytest.mark.heavy
@pytest.mark.parametrize("has_started", [True, False], ids=["started before a power cut", "on-fail=fence"])
def test_each_node_is_fenced(has_started):
    site = Site(3)
    if has_started:
        site.apply(TARGET)
        site.apply(f"{TARGET} meta target-role=Stopped")
        for name in site.names:
            site.power_off(name)
        site.settle()
    site.break_target("start", "stop")
    site.apply(f"{TARGET} meta target-role=Started" if has_started else f"{TARGET} op stop interval=0 on-fail=fence")
    site.settle()
    assert (site.fencings, len(site.blocks())) == ((3, 1) if has_started else (6, 0)), "a last try blocks by default"


@pytest.mark.heavy
@pytest.mark.parametrize("departure", ["isolate", "shut_down"])
def test_a_blocked_resource_starts_elsewhere_only_after_the_fencing_of_its_node(departure):
    site = Site(3)
    site.break_target("start", "stop")
    site.apply(TARGET)
    (node,) = site.places()["target"]
    site.behave()
    site.misbehave(Misbehaviour("fails", "target", "stop", node))
    site.apply("property shutdown-escalation=1min")
    getattr(site, departure)(node)
    assert site.world.run_while(lambda: site.places().get("target", [node]) == [node], 5 * 60_000, 1_000)
    assert site.node(node) not in site.powered() or site.fencings == 2


@pytest.mark.heavy
def test_the_marks_of_a_deleted_resource_are_removed():
    site = Site(2)
    site.apply(TARGET)
    assert "target=" in site.marks()
    site.write("n1", Write(request_id=site.request_id(), operation="delete", xpath="//primitive[@id='target']"))
    site.settle()
    site.apply("primitive other ocf:heartbeat:Dummy")
    assert sorted(word.partition("=")[0] for word in site.marks().split()) == ["other", "switch", "web"]

# SPDX-License-Identifier: GPL-2.0-or-later
"""When the DC drills, and how a finding begins and ends in the status."""

import time

import pytest
from lxml import etree

from ha.cib.msg import Version
from ha.client.check.shared_result import NodeCheck
from ha.client.drill import background, running
from ha.client.drill.asking import Gap
from ha.client.source import shared_records
from ha.client.status import drills
from ha.crm.msg import State
from ha.drill.model import Facts, NodeFacts, Outcome, Report
from ha.root import Root
from tests.unit.drill.samples import ADDRESS, after, cluster_of

HOURLY = "options: {resource-drill-interval: 1h}\n"
OFF = "options: {resource-drill-interval: 0}\n"
TWO = after(ADDRESS)
MASKED = Facts(unit_state="masked")
WARNING = "unit-unusable:app,n2"


class Dc:
    """A DC with a clock, a stored record, and nodes that answer with `facts` or `gaps`."""

    def __init__(self, monkeypatch):
        self.now, self.epoch, self.stored = int(time.time()), 0, None
        self.facts, self.gaps, self.unfit, self.asked = {}, {}, {}, []
        self.nodes = {}
        monkeypatch.setattr(time, "time", lambda: self.now)
        monkeypatch.setattr(drills, "load", lambda _: self.stored and shared_records.decode(self.stored, drills.Record))
        monkeypatch.setattr(drills, "store", lambda _, record: setattr(self, "stored", shared_records.encode(record)))
        monkeypatch.setattr(background, "dc_state", self._state)
        monkeypatch.setattr(running, "unfit_nodes", lambda *_: dict(self.unfit))
        monkeypatch.setattr(running, "run_jobs", self._run_jobs)
        for module in (background, running):
            monkeypatch.setattr(module, "read_cib", lambda *_: etree.tostring(self.view().document.root))

    def configure(self, text, **options):
        self.epoch += 1
        self.view = lambda: cluster_of(text, **options)
        return self

    def refresh(self, after_s=0):
        """Return the resources that n2 was asked about."""
        self.now += after_s
        self.asked = []
        assert 0 < background.refresh(Root("")) <= background.CALL_EVERY_S
        return self.asked

    def findings(self, settled_s=0):
        found = drills.drill_findings(self.view(), drills.load(None), settled_s)
        return [each.id for each in found]

    def texts(self):
        return [each.text for each in drills.drill_findings(self.view(), drills.load(None), 0)]

    def _state(self, _):
        return State(request_id="", node="n1", fsm="S_IDLE", idle=True, version=Version(0, self.epoch, 0))

    def _run_jobs(self, _, plans, deadline):
        names = {node: [each.resource.id for each in plan.subjects] for node, plan in plans.items()}
        self.asked += names.get("n2", [])
        facts = {node: {name: self.facts.get((name, node), Facts()) for name in names[node]} for node in plans}
        return {
            node: self.gaps.get(node) or Report(facts[node], node=self.nodes.get(node, NodeFacts(layer_file="ha.cf")))
            for node in plans
        }


@pytest.fixture
def dc(monkeypatch):
    return Dc(monkeypatch).configure(TWO + HOURLY)


def test_all_are_drilled_every_interval_and_a_changed_one_at_once(dc):
    assert (dc.findings(), dc.refresh(), dc.refresh(3_599), dc.refresh(1)) == ([], ["p0", "app"], [], ["p0", "app"])
    assert dc.configure(after(ADDRESS, app="agent: 'ocf:acme:app', meta: {priority: 1}") + HOURLY).refresh() == []
    assert dc.configure(after(ADDRESS, app="agent: 'ocf:acme:app', params: {a: 1}") + HOURLY).refresh() == ["app"]
    assert dc.refresh(-7_200) == ["p0", "app"]  # the clock was set back


def test_a_cluster_that_has_never_set_the_option_is_drilled_hourly(dc):
    dc.facts["p0", "n2"] = MASKED
    assert (dc.configure(TWO).refresh(), dc.findings()) == (["p0", "app"], ["unit-unusable:p0,n2"])
    dc.facts.clear()
    assert (dc.refresh(60), dc.refresh(3_539), dc.refresh(1)) == (["p0"], [], ["p0", "app"])


def test_an_excuse_is_listed_as_not_checked_and_is_not_drilled_every_minute(dc):
    dc.facts["app", "n2"] = Facts(validation=Outcome("failed", "no address", names_supplied=True))
    dc.refresh()
    assert (dc.findings(), dc.refresh(60)) == (["drill-excused:n2"], [])
    assert dc.texts() == ["the drill cannot test all of app on n2; for the reasons: ha resource drill"]
    dc.facts["app", "n2"] = Facts(validation=Outcome("postponed"))
    assert (dc.refresh(3_600), dc.findings()) == (["p0", "app"], ["drill-excused:n2"])
    dc.facts.clear()
    assert (dc.refresh(3_600), dc.findings()) == (["app", "p0"], [])


def test_a_finding_about_the_nodes_lasts_until_its_repair_and_needs_no_resource(dc):
    dc.nodes["n3"] = NodeFacts(layer_file="ha.cf", clock_s=7_200)
    dc.configure("resources: {}\n").refresh()
    assert dc.findings() == ["clocks-differ"]
    dc.gaps["n3"] = Gap("its job has failed")
    dc.refresh(60)
    assert dc.findings() == ["clocks-differ"]
    assert dc.configure("resources: {}\n", offline=["n3"]).findings() == []
    dc.nodes, dc.gaps = {}, {}
    dc.configure("resources: {}\n").refresh(60)
    assert dc.findings() == []


def test_a_finding_is_drilled_every_minute_until_it_is_repaired(dc):
    dc.facts["app", "n2"] = MASKED
    dc.refresh()
    assert (dc.findings(), dc.refresh(59), dc.refresh(1), dc.findings()) == ([WARNING], [], ["app"], [WARNING])
    dc.facts.clear()
    assert (dc.refresh(60), dc.findings(), dc.refresh(60)) == (["app"], [], [])


def test_while_the_drill_is_off_only_the_findings_of_one_by_hand_are_followed(dc):
    assert (dc.configure(TWO + OFF).refresh(), dc.findings(settled_s=9_999)) == ([], ["drill-off"])
    dc.facts["app", "n2"] = MASKED
    running.drill(Root.choose())
    assert (dc.findings(), dc.refresh(60)) == ([WARNING, "drill-off"], ["app"])
    dc.now += drills.GRACE_S  # as under a DC of an earlier release
    assert dc.findings() == ["drill-off"]
    dc.facts.clear()
    assert (dc.refresh(), dc.findings(), dc.refresh(3_600)) == (["app"], ["drill-off"], [])


@pytest.mark.parametrize(("text", "options"), [
    ("resources: {}\n", {}), (after(ADDRESS, app="agent: IPaddr2"), {}), (TWO, {"on": "n2"}),
    (TWO, {"offline": ["n2"]}), (after(ADDRESS, app="agent: 'ocf:acme:app', meta: {target-role: Stopped}"), {}),
])  # fmt: skip
def test_a_finding_ends_without_a_drill(dc, text, options):
    dc.facts["app", "n2"] = MASKED
    dc.refresh()
    assert dc.configure(text + HOURLY, **options).findings() == []


@pytest.mark.parametrize(("later_s", "is_missing", "count"), [(1, False, 0), (1, True, 1), (-1, False, 1)])
def test_a_later_check_of_the_node_ends_the_warning_about_an_agent(dc, later_s, is_missing, count):
    dc.facts["app", "n2"] = Facts(missing="gone")
    dc.refresh()
    record = drills.load(None)
    check = NodeCheck(checked_at_s=dc.now + later_s, findings=(record.findings[0].coded,) if is_missing else ())
    assert len(drills.without_repaired(record, {"n2": check}).findings) == count


def test_a_node_that_fails_to_answer_is_not_checked_and_keeps_its_finding(dc):
    dc.facts["app", "n2"] = MASKED
    dc.refresh()
    dc.gaps["n2"] = Gap("its job has failed")
    dc.refresh(60)
    assert dc.findings() == [WARNING, "drill-unanswered:n2"]
    assert dc.texts()[1] == "the resource drill has left out n2: its job has failed"
    dc.gaps, dc.facts = {}, {}
    assert (dc.refresh(60), dc.findings()) == (["app", "p0"], [])


def test_a_finding_returns_with_its_node(dc):
    dc.facts["app", "n2"] = MASKED
    dc.configure(TWO + OFF)
    running.drill(Root.choose())
    dc.configure(TWO + OFF, offline=["n2"]).refresh(60)
    assert dc.findings() == ["drill-off"]
    assert (dc.configure(TWO + OFF).refresh(60), dc.findings()) == (["app"], [WARNING, "drill-off"])


def test_what_a_job_has_left_out_is_stored(dc):
    dc.facts["app", "n2"] = Facts(unchecked=("late",), unchecked_codes=("drill-out-of-time",))
    dc.refresh()
    assert dc.findings() == ["drill-out-of-time:app,n2"]
    record = shared_records.decode(dc.stored, dict)
    assert dc.texts() == [record["findings"][0]["finding"]] == ["the drill of app on n2: late"]


def test_an_interrupted_drill_records_nothing(dc):
    dc.gaps["n2"] = Gap("a start", is_interrupted=True)
    dc.refresh()
    assert dc.stored is None


def test_an_overdue_drill_is_not_checked(dc):
    assert "overdue" in dc.findings(settled_s=drills.GRACE_S + 1)[0]
    dc.refresh()
    dc.now += 3_600 + drills.GRACE_S + 1
    assert "overdue" in dc.findings()[0]
    running.drill(Root.choose())
    assert dc.findings() == []


def test_the_next_drill_validates_first_what_the_budget_has_left_out(dc):
    dc.facts["app", "n2"] = Facts(validation=Outcome("postponed"))
    assert (dc.refresh(), dc.findings(), dc.refresh(3_600)) == (["p0", "app"], [], ["app", "p0"])

# SPDX-License-Identifier: GPL-2.0-or-later
"""A resource whose check has failed on every node is tried again after growing pauses. No other ban is lifted."""

from itertools import pairwise

import pytest
from lxml import etree

from ha.client.forecast.making import make_forecast
from ha.client.forecast.settings import Settings
from ha.client.status.observations import Observations
from ha.client.status.verdict import judge
from ha.config.timing_conditions import Timing
from ha.pe.view import view_of
from ha.sim.adapters.cib import segments
from ha.sim.agents import Misbehaviour
from ha.sim.clock import EPOCH_MS
from ha.sim.configuration import to_xml
from tests.sim.test_node_reports import NODES, cluster_with

pytestmark = pytest.mark.heavy_repeats

START_S = 2
SETTINGS = Settings(dict.fromkeys(NODES, 1), Timing())
HOME = "location home web 100: n2"
ONLY_N2 = ["location not1 web -INFINITY: n1", "location not3 web -INFINITY: n3"]


def web(meta="", start="", monitor=""):
    operations = f"op monitor interval=1s {monitor} op start interval=0 timeout={START_S}s {start}"
    return f"primitive web ocf:heartbeat:Dummy meta check-command=ready {meta} {operations}"


class Outage:
    """A cluster in which the check of web fails on `nodes` from now on. `starts` has each start's time and node."""

    def __init__(self, lines, nodes=NODES, layer="heartbeat"):
        self.cluster = cluster_with(["property takeover-grace=0", *lines], layer=layer)
        self.rules = {node: Misbehaviour("fails", "web", "check", node) for node in nodes}
        self.starts, self._elapsed_s, self._starting = [], 0, set()
        for rule in self.rules.values():
            self.cluster.misbehave(rule)

    def run(self, seconds):
        for _ in range(seconds * 2):
            self.cluster.world.run_for(500)
            self._elapsed_s += 0.5
            starting = set(self.cib().xpath("//lrm_rsc_op[@operation_key='web_start_0'][@op-status='-1']/@on_node"))
            self.starts += ((self._elapsed_s, node) for node in sorted(starting - self._starting))
            self._starting = starting
        return self

    def end(self, *nodes):
        for node in nodes or self.rules:
            self.rules[node].count = 0
        return self

    def cib(self):
        shared = segments(self.cluster.powered()[0].host)
        return etree.fromstring(shared.kept[shared.newest].xml)

    def view(self):
        latest_s = max(map(int, self.cib().xpath("//nvpair[starts-with(@name, 'last-failure-')]/@value")))
        return view_of(etree.tostring(self.cib()), latest_s + 1)

    def where(self, name="web"):
        return [node for node in self.cluster.places().get(name, ()) if node not in self._starting]

    def tried(self):
        return [node for _, node in self.starts]

    def pauses_s(self):
        return [later - earlier - START_S for (earlier, _), (later, _) in pairwise(self.starts)]

    def has_lifted(self):
        return any("lifting the ban" in line.text for line in self.cluster.world.trace)

    def dc(self):
        return self.cluster.state("n1").dc


@pytest.mark.heavy
def test_the_pauses_grow_to_their_limit_and_end_when_the_check_passes():
    outage = Outage([web(), *ONLY_N2]).run(78)
    assert outage.pauses_s() == pytest.approx([10, 20, 30], abs=1.5)
    assert outage.end().run(32).where() == ["n2"]
    assert outage.cib().xpath("//nvpair[starts-with(@name, 'fail-count-')]/@name") == ["fail-count-web#monitor_1000"]


@pytest.mark.heavy
@pytest.mark.parametrize("layer", ["heartbeat", "corosync"])
def test_every_node_is_tried_before_a_pause_and_after_it(layer):
    outage = Outage([web(), HOME], layer=layer).run(30)
    assert outage.tried()[0] == "n2" and sorted(outage.tried()[:3]) == sorted(outage.tried()[3:]) == NODES
    assert outage.pauses_s() == pytest.approx([0, 0, 10, 0, 0], abs=1.5)
    assert outage.end("n3").run(25).where() == ["n3"]


def test_the_status_has_the_time_of_the_next_try():
    view = Outage([web(), HOME]).run(12).view()
    status = judge(view, Observations())
    problems = {each.code: each for each in status.problems}
    assert problems["check-retry"].text.endswith("the cluster tries n1, n2, n3 again in 9 s")
    assert "may not run" not in problems["failed-too-often"].text
    assert status.resources[0].retry_at_s == view.now + 9


def test_a_ban_stays_while_another_node_runs_the_resource_and_does_not_prevent_a_failover():
    outage = Outage([web(), HOME, ONLY_N2[0]], nodes=["n2"]).run(8).end().run(15)
    assert (outage.tried(), outage.where()) == (["n2"], ["n3"])
    view = outage.view()
    view.now += 15
    assert all(each.survives for each in make_forecast(view, SETTINGS, "").losses)
    outage.cluster.power_off("n3")
    assert outage.run(5).where() == ["n2"]


@pytest.mark.heavy
def test_a_new_dc_continues_the_pauses():
    outage = Outage([web(), *ONLY_N2]).run(20)
    assert outage.dc() == "n1"
    outage.cluster.power_off("n1")
    assert outage.run(22).pauses_s() == pytest.approx([10, 20], abs=1.5)


@pytest.mark.heavy
def test_a_lift_that_attrd_has_not_received_is_repeated_by_the_next_dc():
    outage = Outage([web(), *ONLY_N2]).run(8).end()
    world, due_s = outage.cluster.world, judge(outage.view(), Observations()).resources[0].retry_at_s
    world.run_for(due_s * 1000 - EPOCH_MS - world.agenda.now_us // 1000 - 100)
    outage.cluster.freeze("n1", "attrd")
    world.run_for(300)
    assert outage.has_lifted() and outage.where() == []
    outage.cluster.power_off("n1")
    assert outage.run(10).where() == ["n2"]


@pytest.mark.heavy
@pytest.mark.parametrize("lines", [
    [web("migration-threshold=1")], [web("migration-threshold=3"), "property start-failure-is-fatal=false"],
    [web("migration-threshold=2")], [web("failure-timeout=1h")], [web(start="on-fail=restart")],
])  # fmt: skip
def test_other_settings_do_not_prevent_the_recovery(lines):
    outage = Outage([*lines, *ONLY_N2]).run(12)
    assert outage.where() == []
    assert outage.end().run(22).where() == ["n2"]


@pytest.mark.heavy
@pytest.mark.parametrize("line", [
    web(start="on-fail=stop"), web(start="on-fail=block"), web("migration-threshold=1", monitor="on-fail=stop"),
])  # fmt: skip
def test_an_explicit_on_fail_holds(line):
    outage = Outage([line, *ONLY_N2]).run(8).end().run(20)
    assert not outage.has_lifted()
    assert not any(each.running for each in judge(outage.view(), Observations()).resources)


@pytest.mark.heavy
def test_other_bans_stay():
    outage = Outage([web(), HOME, "location cli-ban-web-on-n1 web -INFINITY: n1"], nodes=["n2"])
    outage.cluster.misbehave(Misbehaviour("fails", "web", "start", "n3", count=1))
    assert set(outage.run(45).tried()) == {"n2"} and outage.where() == []


@pytest.mark.heavy
def test_the_agents_own_failures_still_count():
    outage = Outage([web("migration-threshold=2"), *ONLY_N2], nodes=[])
    outage.cluster.misbehave(Misbehaviour("fails", "web", "monitor", count=2))
    assert outage.run(15).where() == []


@pytest.mark.heavy
def test_the_ban_of_a_failed_stop_stays():
    outage = Outage([web(), *ONLY_N2]).run(4)
    outage.cluster.misbehave(Misbehaviour("fails", "web", "stop", count=1))
    outage.run(5).end().run(15)
    counts = outage.cib().xpath("//nvpair[starts-with(@name, 'fail-count-web#st')]/@value")
    assert (outage.tried(), counts) == (["n2"], ["INFINITY", "INFINITY"])


@pytest.mark.heavy
@pytest.mark.parametrize(("pause", "resume"), [
    ("property maintenance-mode=true", "property maintenance-mode=false"),
    (web("target-role=Stopped"), web("target-role=Started")), (web("is-managed=false"), web("is-managed=true")),
])  # fmt: skip
def test_no_ban_is_lifted_while_the_operator_holds_the_resource(pause, resume):
    outage = Outage([web(), *ONLY_N2]).run(8).end()
    outage.cluster.configure("n1", to_xml([pause]))
    assert outage.run(15).cib().xpath("//nvpair[@name='fail-count-web#start_0']/@value") == ["INFINITY"]
    outage.cluster.configure("n1", to_xml([resume]))
    assert outage.run(3).where() == ["n2"]


@pytest.mark.heavy
@pytest.mark.parametrize("binding", ["group g db web last", "colocation c INFINITY: web db"])
def test_a_resource_that_has_to_follow_stays_on_the_node_that_served_last(binding):
    lines = [web(), *(f"primitive {name} ocf:heartbeat:Dummy" for name in ("db", "last")), binding]
    outage = Outage([*lines, "rsc_defaults resource-stickiness=100"])
    home = outage.where("db")
    outage.run(40).starts.clear()
    assert set(outage.run(130).tried()) == {*home} == {*outage.where("db")}
    outage.end(*home).run(32)
    assert outage.where() == outage.where("db") != [] != outage.where("last")


@pytest.mark.heavy
@pytest.mark.parametrize("clone", [
    "clone c web meta promotable=true notify=true",
    "clone c web", "clone c web meta globally-unique=true",
])  # fmt: skip
def test_each_instance_of_a_clone_returns(clone):
    def running():
        return judge(outage.view(), Observations()).resources[0].running

    outage = Outage([web(), clone]).run(8).end("n1", "n2").run(13)
    assert running() == 2
    outage.end().run(22)
    assert running() == 3

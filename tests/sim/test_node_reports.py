# SPDX-License-Identifier: GPL-2.0-or-later
"""A program on any node gets each member's report of its workers and operations, or the reason why there is none."""

import pytest

import ha
from ha.cib.msg import Write
from ha.client.source.member_reports import reports_from
from ha.crm.msg import GetState, State
from ha.lib.machine import Arm, Received
from ha.lrm.msg import GetAccount
from ha.sim.agents import Misbehaviour
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.remote.hosts import add_remote_host
from ha.sim.stack import make_world
from tests.sim.planted import Planted

pytestmark = pytest.mark.heavy_repeats

NODES = ["n1", "n2", "n3"]
WEB = ["primitive web ocf:heartbeat:Dummy op monitor interval=10s timeout=4s", "location home web 100: n2"]


def cluster_with(lines, bug=None, layer="heartbeat"):
    def wrap(node, worker, machine):
        return bug(machine, node) if bug and (node, worker) == ("n2", bug.worker) else machine

    cluster = Cluster(make_world(NODES, {"ground": layer}, 1, wrap))
    add_remote_host(cluster.world, "r1")
    cluster.start([*NODES, "r1"])
    cluster.run_until_idle()
    cluster.configure("n1", to_xml(["property stonith-enabled=false", *lines]))
    cluster.run_until_idle()
    return cluster


def ask(cluster, node):
    """Return the entry for `node` that a program on n3 gets."""
    requests = {name: GetState(request_id=cluster.request_id(), node=name, with_report=True) for name in (node, "n3")}
    states = {name: cluster.ask("n3", "crmd", request, State) for name, request in requests.items()}
    return reports_from("n3", [node], states)[node]


@pytest.mark.parametrize("layer", ["heartbeat", "corosync"])
def test_a_report_has_the_age_of_the_last_run_although_its_result_is_unchanged(layer):
    cluster = cluster_with(WEB, layer=layer)
    calls = cluster.node("n2").agents.monitor_calls
    cluster.world.run_while(lambda: calls["web", 10_000] < 3, 60_000)
    cluster.world.run_for(2_000)
    found = ask(cluster, "n2")
    (line,) = found.report.recurring
    assert (found.gap, found.release, found.report.silent) == (None, ha.__version__, ())
    assert (line.resource_id, line.interval_ms, line.running_ms, line.is_overdue) == ("web", 10_000, None, False)
    assert line.last_run_ms == pytest.approx(2_000, abs=50)
    assert {"lrmd", "crmd", "cib"} <= {each.worker for each in found.report.workers}
    assert ask(cluster, "n1").report.recurring == ()


@pytest.mark.parametrize("layer", ["heartbeat", "corosync"])
def test_a_report_has_the_links_of_its_node_on_request(layer):
    cluster = cluster_with([], layer=layer)
    cluster.world.run_for(5_000)
    request = GetState(request_id=cluster.request_id(), node="n2", with_report=True, with_links=True)
    peers = cluster.ask("n3", "crmd", request, State).report.peers
    assert {line.node: set(line.links.values()) for line in peers} == {"n1": {True}, "n2": set(), "n3": {True}}
    assert ask(cluster, "n2").report.peers is None


@pytest.mark.parametrize("layer", ["heartbeat", "corosync"])
def test_a_report_has_the_votes_of_its_node_on_request(layer):
    cluster = cluster_with([], layer=layer)
    request = GetState(request_id=cluster.request_id(), node="n2", with_report=True, with_votes=True)
    voting = cluster.ask("n3", "crmd", request, State).report.voting
    assert (voting.votes, voting.device, voting.tie_breaker) == (dict.fromkeys(NODES, 1), None, "")
    assert ask(cluster, "n2").report.voting is None


def test_running_operations_have_their_age():
    cluster = cluster_with(WEB)
    cluster.misbehave(Misbehaviour("hangs", "web", ""))
    running = cluster.node("n2").agents.running
    cluster.world.run_while(lambda: not running, 20_000)
    cluster.world.run_for(3_000)
    assert ask(cluster, "n2").report.recurring[0].running_ms == pytest.approx(3_000, abs=50)
    cluster.world.run_for(6_000)
    (stop,) = ask(cluster, "n2").report.operations
    (action,) = cluster.state(cluster.state("n1").dc).running
    assert (stop.operation, stop.is_running, stop.timeout_ms) == ("stop", True, 20_000)
    assert (action.resource_id, action.operation, action.node, action.timeout_ms) == ("web", "stop", "n2", 20_000)
    assert [stop.age_ms, action.age_ms] == pytest.approx([5_000, 5_000], abs=200)


class LosesTimers(Planted):
    worker = "lrmd"

    def filter_effects(self, event, effects, now):
        return [each for each in effects if not (isinstance(each, Arm) and each.timer.startswith("recur "))]


def test_a_monitor_that_does_not_run_becomes_overdue():
    cluster = cluster_with(WEB, LosesTimers)
    assert not ask(cluster, "n2").report.recurring[0].is_overdue
    cluster.world.run_for(20_000)
    assert ask(cluster, "n2").report.recurring[0].is_overdue


@pytest.mark.heavy
def test_a_restarted_lrmd_claims_no_run_and_is_not_overdue():
    cluster = cluster_with(["primitive web ocf:heartbeat:Dummy op monitor interval=1h", WEB[1]])
    cluster.kill("n2", "lrmd")
    cluster.world.run_for(40_000)
    (line,) = ask(cluster, "n2").report.recurring
    assert (line.last_run_ms, line.is_overdue) == (None, False)


@pytest.mark.heavy
def test_fence_devices_connections_and_remote_nodes_are_included():
    cluster = cluster_with([
        "primitive fence stonith:fence_switch op monitor interval=60s", "location f fence 100: n2",
        "primitive r1 ocf:pacemaker:remote op monitor interval=30s", "location r r1 100: n2",
        WEB[0], "location home web 100: r1",
    ])  # fmt: skip
    report = ask(cluster, "n2").report
    found = {(line.resource_id, line.node, line.last_run_ms is not None) for line in report.recurring}
    assert found == {("fence", "", True), ("r1", "", True), ("web", "r1", False)}
    assert report.remote_nodes == ("r1",)
    cluster.freeze("n2", "connectd")
    assert ask(cluster, "n2").report.silent == ("connectd",)


class IgnoresQuestions(Planted):
    worker = "lrmd"

    def filter_event(self, event):
        return None if isinstance(event, Received) and isinstance(event.message, GetAccount) else event


def test_an_lrmd_that_does_not_answer_is_named():
    report = ask(cluster_with(WEB, IgnoresQuestions), "n2").report
    assert (report.silent, report.recurring, bool(report.workers)) == (("lrmd",), (), True)


@pytest.mark.parametrize("layer", ["heartbeat", "corosync"])
def test_stopped_and_frozen_workers_are_named(layer):
    cluster = cluster_with(WEB, layer=layer)
    cluster.node("n2").supervisor.stop("lrmd")
    cluster.world.run_for(500)
    assert ask(cluster, "n2").report.silent == ("lrmd",)
    cluster.freeze("n2", "crmd")
    assert ask(cluster, "n2").gap == "crmd silent"
    cluster.node("n2").supervisor.stop("crmd")
    cluster.world.run_for(500)
    assert ask(cluster, "n2").gap == "crmd down"
    assert ask(cluster, "n9").gap == "not a member"


def test_without_the_own_crmd_nothing_is_claimed_about_the_others():
    assert [each.gap for each in reports_from("n1", ["n1", "n2"], {}).values()] == ["crmd silent", "not asked"]
    found = reports_from("n1", ["n1", "n2"], {}, is_own_crmd_down=True)
    assert [each.gap for each in found.values()] == ["crmd down", "not asked"]


@pytest.mark.heavy
def test_the_dc_forgets_the_restarts_of_a_deleted_resource():
    lines = ["primitive web ocf:heartbeat:Dummy op monitor interval=1s", WEB[1]]
    cluster = cluster_with(lines)
    dc = cluster.state("n1").dc
    for _ in range(12):
        cluster.node("n2").agents.break_resource("web")
        cluster.world.run_for(1_500)
    assert [loop.resource_id for loop in cluster.state(dc).restart_loops] == ["web"]
    for xpath in ("//rsc_location[@id='home']", "//primitive[@id='web']"):
        cluster.write("n1", Write(request_id=cluster.request_id(), operation="delete", xpath=xpath))
    cluster.run_until_idle()
    cluster.configure("n1", to_xml(lines))
    cluster.world.run_for(1_000)
    assert (cluster.places(), cluster.state(dc).restart_loops) == ({"web": ["n2"]}, ())

# SPDX-License-Identifier: GPL-2.0-or-later
"""After a power cut of all nodes, the status never shows the stored state, and the time line has the outage."""

import re

import pytest

from ha.client.alerts.cases import reviewed
from ha.client.alerts.evidence import Evidence
from ha.client.alerts.model import History
from ha.client.timeline.incidents import incidents_in
from ha.client.timeline.titles import title_of
from ha.sim.clock import EPOCH_MS
from ha.sim.verdicts import Verdicts
from tests.sim.test_outages import LoggedCluster, long_parts

pytestmark = pytest.mark.heavy_repeats
LAYERS = pytest.mark.parametrize("options", ["", " ground=corosync"], ids=["heartbeat", "corosync"])
CUT = "power off n1 n2 n3\nrun 30 s"
WHOLE = "the whole cluster went down"


def status_on(cluster, node):
    world = cluster.scenario.world
    return Verdicts(world).status_on(world.nodes[node])


def titles(cluster):
    return [title_of(each) for each in incidents_in(cluster.lines)]


@LAYERS
@pytest.mark.parametrize(("back", "awaited"), [("n2", "n1, n3"), ("n1 n2", "n3")])
def test_the_status_names_the_wait(back, awaited, options):
    cluster = LoggedCluster("n2", options=options)
    cluster.run(f"{CUT}\nstart {back}\nrun 4 s")
    status = status_on(cluster, "n2")
    (problem,) = status.problems
    assert re.search(f"runs no resource: it waits for {awaited} for up to [67] s", problem.text), problem.text
    assert (problem.code, status.passes_check, status.readiness) == ("cluster-starting", False, "not-ready")
    assert [(each.state, each.running) for each in status.resources if each.id == "web"] == [("stopped", 0)]
    assert status.nodes[2].state == "offline"


@LAYERS
@pytest.mark.parametrize("back", ["n1 n2", "n1 n2 n3"])
def test_the_check_fails_until_the_service_runs(back, options):
    cluster = LoggedCluster("n2", options=options)
    before_ms = cluster.last("web start: rc 0")
    cluster.run(f"{CUT}\nstart {back}")
    node = cluster.scenario.world.nodes["n2"]
    passes = []
    while cluster.last("web start: rc 0") == before_ms:
        if "crmd" in node.processes and status_on(cluster, "n2").resources:
            passes.append(status_on(cluster, "n2").passes_check)
        cluster.run("run 20 ms" if len(passes) < 40 else "run 1 s")
    assert passes and not any(passes)


@LAYERS
def test_a_node_that_restarts_behind_a_broken_link_claims_no_outage(options):
    cluster = LoggedCluster("n2", options=options)
    cluster.run("cut n3 n1\ncut n3 n2\npower off n3\nrun 20 s\nstart n3\nrun 4 s")
    status = status_on(cluster, "n3")
    assert [(each.state, each.nodes) for each in status.resources if each.id == "web"] == [("unknown", ("n2",))]
    assert status.problems[0].text.endswith("unless on another node that has stayed up")
    cluster.run("run 20 s\nheal\nrun 30 s")
    assert status_on(cluster, "n3").passes_check
    assert titles(cluster) == ["n3 lost"]


def test_a_restart_of_every_crmd_is_no_outage():
    cluster = LoggedCluster("n2")
    cluster.run("kill n1 crmd\nkill n2 crmd\nkill n3 crmd")
    for _ in range(40):
        cluster.run("run 50 ms")
        assert "cluster-starting" not in [each.code for each in status_on(cluster, "n2").problems]
    cluster.run("run 20 s")
    assert not any(WHOLE in each for each in titles(cluster))


@LAYERS
def test_the_outage_is_not_appended_to_an_incident_that_never_ended(options):
    cluster = LoggedCluster("n2", options=options)
    cluster.run("power off n2\nrun 3 s")
    cut_ms = cluster.break_by(f"{CUT}\nstart n1 n2 n3")
    older, outage = incidents_in(cluster.lines)
    assert (title_of(older), older.outcome.state) == ("n2 lost", "unknown")
    assert (title_of(outage), outage.outcome.state, outage.outage.accuracy) == (WHOLE, "recovered", "at-most")
    assert 0 <= outage.outage.duration_ms - (cluster.last("web start: rc 0") - cut_ms) < 3_000


@LAYERS
def test_a_long_wait_for_quorum_belongs_to_the_outage(options):
    cluster = LoggedCluster("n2", options=options)
    started_ms = cluster.last("web start: rc 0")
    cluster.run(f"{CUT}\nstart n2\nrun 30 s")
    assert titles(cluster) == ["n2 went down and started again, without quorum so far"]
    cluster.run("power off n2\nstart n2\nrun 30 s\nstart n1 n3\nrun 30 s")
    assert titles(cluster) == [WHOLE]
    assert set(long_parts(cluster.outage())) == {"waiting", "starting"}
    assert cluster.outage().duration_ms >= cluster.last("web start: rc 0") - started_ms - 1_000


def test_a_planned_stop_of_all_nodes_is_no_incident():
    cluster = LoggedCluster("n2")
    cluster.run(
        f"shut down n1\nshut down n2\nshut down n3\nrun 30 s\n{CUT}\nstart n1 n2 n3\nrun 30 s\nexpect web on n2"
    )
    assert titles(cluster) == []


@LAYERS
def test_a_node_that_stays_alone_runs_nothing_and_awaits_no_fencing(options):
    cluster = LoggedCluster("n2", options=options)
    cluster.run(f"{CUT}\nstart n1\nrun 30 s")
    problems = {each.id: each for each in status_on(cluster, "n1").problems}
    assert problems["no-quorum"].text.endswith("it runs no resource, and waits for n2, n3")
    assert problems["node-unclean:n2"].remedy.startswith("start n2 or repair the network")
    assert problems["resource-not-running:web"].text == "web was last seen on n2 and does not run here"


def test_the_alert_is_over_when_a_slow_service_runs_and_has_the_outage_of_the_time_line():
    cluster, history = LoggedCluster("n2"), History()
    agenda = cluster.scenario.world.agenda
    cluster.run(f"agent web takes 15 s longer to start\n{CUT}\nstart n1\nrun 20 s\nstart n2")
    since_ms = EPOCH_MS + agenda.now_us // 1000 - 20_000
    for _ in range(15):
        cluster.run("run 3 s")
        own = incidents_in(line for line in cluster.lines if line.node == "n1")
        evidence = Evidence("n1", EPOCH_MS + agenda.now_us // 1000, status_on(cluster, "n1"), own)
        history = reviewed(history, evidence, since_ms)
    first, *_, last = history.unsent
    assert (first.cause, last.state, last.incident) == (WHOLE, "over", first.incident)
    assert last.at_ms > cluster.last("web start: rc 0") and last.duration_ms == own[-1].outage.duration_ms > 65_000

# SPDX-License-Identifier: GPL-2.0-or-later
"""The losses, the rehearsal, a plan and a roll all respect a warning that a start would fail. `web` runs on n1."""

from functools import partial

import pytest
from msgspec.structs import replace

from ha.admin.roll import cluster as roll_cluster
from ha.attrd.msg import NODE_CHECK
from ha.cib.language.acceptances import Acceptance, pair_name, pair_value
from ha.cli.render.losses import loss_lines
from ha.cli.render.screen import Screen
from ha.client import nodes, resources
from ha.client.check.shared_result import NodeCheck
from ha.client.drill.model import Drill, result_of
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.forecast import stored
from ha.client.forecast.baseline import settle
from ha.client.forecast.making import make_forecast
from ha.client.outages import playing
from ha.client.outages.assessing import assess
from ha.client.outages.model import Assessment
from ha.client.problems import not_checked, warning
from ha.client.rehearsal import background, run
from ha.client.rehearsal.absence import rehearse_absence, rehearse_return
from ha.client.rehearsal.cases import Fault, Stage
from ha.client.source import shared_records
from ha.client.status import drills, losses
from ha.client.status.failing_starts import Evidence, drill_warnings, failing_starts
from tests.unit.fake_node import running_node
from tests.unit.forecast.clusters import REPLICATED, Idle
from tests.unit.rehearsal.test_rehearsal import DUMMY, NODES, NOW_S, PoolInThisProcess, form_of, sections

THEN_N2 = [{"location": {"resource": "web", "node": "n2", "score": 50}}]


@pytest.fixture
def idle(short_path):
    return partial(Idle, short_path)


def missing(resource="web", node="n2", code="program-missing"):
    return warning(code, [resource, node], f"{resource} could not start on {node}", "install it")


def record_of(cluster, *problems):
    parts = drills.instances_by_id(cluster.view())
    places = ((each, each.subjects[0], each.subjects[-1] if each.subjects[1:] else "n1") for each in problems)
    return drills.Record(
        tuple(
            drills.Found(name, node, drills.definition_of(parts[name][0]), True, NOW_S, x) for x, name, node in places
        )
    )


def failing(cluster, *problems):
    return failing_starts(cluster.view(), Evidence(record_of(cluster, *problems)))


def status_with(cluster, *problems, forecast=None):
    return cluster.status(forecast, failing_starts=failing(cluster, *problems), readiness=problems)


def stage_of(cluster, *problems):
    settings = replace(cluster.settings, failing_starts=failing(cluster, *problems))
    return Stage(settle(cluster.cib.text(), settings, NOW_S))


def accept(cluster, problem):
    acceptance = Acceptance(problem.id, problem.subjects, "root", NOW_S)
    cluster.cib.set_option(pair_name(problem.id), pair_value(acceptance))


def results(loss):
    return {each.resource: (each.result, *each.nodes) for each in loss.effects if each.resource != "power"}


def warned(status):
    return [each.id for each in status.problems if each.check == "readiness"]


def test_the_loss_is_an_outage_for_which_the_drills_warning_is_the_only_one(idle):
    needs_web = [{"colocation": {"resource": "app", "with": "web"}}, {"order": {"first": "web", "then": "app"}}]
    status = status_with(idle(resources={"web": DUMMY, "app": DUMMY}, constraints=needs_web), missing())
    assert [each.survives for each in status.losses] == [False, True] and warned(status) == [missing().id]
    assert results(status.losses[0]) == {"web": ("stopped",), "app": ("stopped",)}
    assert [each.reasons for each in status.losses[0].effects if each.is_problem] == [(missing(),)] * 2


def test_the_later_members_of_a_group_stay_down_too(idle):
    group = {"web": {"group": {"ip": DUMMY, "app": DUMMY, "proxy": DUMMY}}}
    loss = status_with(idle(resources=group), missing("app")).losses[0]
    down = {each.resource: each.reasons for each in loss.effects if each.is_problem}
    assert loss.survives is False and down["app"] == down["proxy"] == (missing("app"),)


def test_a_group_that_starts_in_part_is_listed_by_its_members_and_no_colocation_is_blamed(idle):
    services = {"web": {"group": {"ip": DUMMY, "proxy": DUMMY}}, "app": DUMMY}
    cluster = idle(NODES, resources=services, constraints=[{"colocation": {"resource": "app", "with": "web"}}])
    (home,) = next(each.nodes for each in cluster.status().resources if each.id == "app")
    warnings = [missing("proxy", node) for node in NODES if node != home]
    loss = next(each for each in status_with(cluster, *warnings).losses if each.node == home)
    assert set(next(each.reasons for each in loss.effects if each.resource == "app")) == set(warnings)
    row = " ".join(loss_lines([loss], Screen()))
    assert "stopped: proxy, app; " in row and " ip" in row and "web" not in row


def test_a_third_node_takes_over_after_the_failed_start(idle):
    cluster = idle(NODES, constraints=THEN_N2)
    healthy, loss = cluster.status().losses[0], status_with(cluster, missing()).losses[0]
    assert (results(healthy), results(loss)) == ({"web": ("moved", "n2")}, {"web": ("moved", "n3")})
    assert loss.survives and loss.recovery_ms > healthy.recovery_ms and missing().text in loss.notes[-1]


def test_many_failing_starts_do_not_use_up_the_transitions(idle):
    names = tuple(f"n{number}" for number in range(1, 16))
    cluster = idle(names, fencing={"devices": {"power": {"agent": "stonith:fence_imaginary"}}})
    case = stage_of(cluster, *(missing(node=name) for name in names[:-1])).play(Fault(("n1",), "web"))
    assert [(each.result, each.after) for each in case.outcomes] == [("moved", ("n15",))] and not case.is_problem


def test_a_start_that_is_retried_for_ever_is_an_outage(idle):
    cluster = idle(NODES, constraints=THEN_N2)
    cluster.cib.set_option("start-failure-is-fatal", "false")
    loss = status_with(cluster, missing()).losses[0]
    assert loss.survives is False and loss.effects[0].reasons[0] == missing()
    assert results(status_with(cluster, missing(code="agent")).losses[0]) == {"web": ("moved", "n3")}


def test_an_instance_that_runs_already_needs_no_start(idle):
    cluster = idle(**REPLICATED)
    assert status_with(cluster, missing("db")).losses == cluster.status().losses


def test_a_difference_and_what_was_not_checked_fail_no_start(idle):
    cluster, difference = idle(), missing(code="files-differ")
    invalid = warning("preflight-failed", ["web"], "the preflight cannot run")
    assert failing(cluster, difference, invalid, not_checked("agent", ["web", "n2"], "")) == ()
    assert drill_warnings(cluster.view(), Evidence(record_of(cluster, difference))) == [difference]


def test_a_finding_about_a_node_alone_fails_every_start_there(idle, monkeypatch):
    found = drills.Found("", "n2", "", False, NOW_S, missing(""))
    monkeypatch.setattr(drills, "current_findings", lambda *_: [found])
    starts = failing_starts(idle(resources={"web": DUMMY, "app": DUMMY}).view(), Evidence(drills.Record((found,))))
    assert [(each.resource, each.node) for each in starts] == [("app", "n2"), ("web", "n2")]


def test_an_agent_that_a_nodes_own_check_misses_counts_without_a_drill(idle):
    lacks = NodeCheck(expires_at_s=NOW_S + 9, findings=(warning("agent", ["web", "type"], "not on this node"),))
    evidence = Evidence(None, {"n1": replace(lacks, findings=()), "n2": lacks})
    (start,) = failing_starts(idle().view(), evidence)
    assert (start.resource, start.node, start.warning.id) == ("web", "n2", "agent:web,type,n2")
    assert failing_starts(idle().view(NOW_S + 10), evidence) == ()


def test_after_an_acceptance_the_loss_is_not_known_and_no_warning_is_left(idle):
    accept(cluster := idle(), missing())
    status = status_with(cluster, missing())
    assert (status.losses[0].survives, results(status.losses[0])) == (None, {"web": ("unknown", "n2")})
    assert not warned(status) and status.unchecked == cluster.status().unchecked
    assert not stage_of(cluster, missing()).lose(("n1",)).is_problem
    assert drill_warnings(cluster.view(), Evidence(record_of(cluster, missing()))) == []


def test_a_stored_forecast_is_outdated_when_a_finding_begins_or_ends(idle, monkeypatch):
    monkeypatch.setattr(losses, "SMALL", 0)
    cluster = idle()
    settings = replace(cluster.settings, failing_starts=failing(cluster, missing()))
    healthy, broken = cluster.forecast(), make_forecast(cluster.view(), settings, cluster.digest())

    def shown(forecast, *problems):
        return [(each.survives, each.is_current) for each in status_with(cluster, *problems, forecast=forecast).losses]

    assert shown(healthy, missing()) == [(None, False), (True, False)]
    assert shown(broken, replace(missing(), text="in other words")) == [(False, True), (True, True)]
    assert shown(broken) == [(False, False), (True, False)]


def test_an_absence_has_the_starts_of_the_move_and_of_the_move_back(idle):
    cluster = idle()

    def of_web(rehearsed):
        return {node for name, node in rehearsed(settle(cluster.cib.text(), cluster.settings, NOW_S)) if name == "web"}

    assert of_web(lambda baseline: rehearse_absence(baseline, "n1").starts) == {"n1", "n2"}
    assert of_web(lambda baseline: rehearse_absence(baseline, "n2").starts) == set()
    cluster.set("n1", "standby", "on")
    assert of_web(lambda baseline: rehearse_absence(baseline, "n1").starts) == set()
    assert of_web(lambda baseline: rehearse_return(baseline, "n1")) == {"n1"}


@pytest.fixture
def node(idle, short_path, monkeypatch):
    """A running cluster whose drill has found that `web` could not start on n2."""
    cluster = idle()
    cluster.cib.set_option("resource-drill-interval", "1h")
    monkeypatch.setattr(run, "Pool", PoolInThisProcess)
    with running_node(short_path, cluster.cib.text()) as made:
        made.root.ha_cf.write_text("node n1 n2\nbcast lo\ncrm yes\n")
        drills.store(made.root, record_of(cluster, missing()))
        made.attributes["n2", NODE_CHECK] = shared_records.encode(NodeCheck())
        yield made


def test_only_the_rehearsal_of_the_running_definition_fails(node):
    report = run.rehearse(node.root)
    assert not report.passed and [x.reasons for x in report.cases[0].outcomes if x.is_problem] == [(missing(),)]
    assert not run.rehearse(node.root, form_of(sections(("n1", "n2")))).passed
    changed = {"web": {**DUMMY, "params": {"state": "/run/web"}}}
    assert run.rehearse(node.root, form_of(sections(("n1", "n2"), resources=changed))).passed
    assert run.rehearse(node.root, node.cib).passed


def test_the_dc_rehearses_again_when_a_finding_ends(node):
    def refreshed():
        return background.refresh(node.root), stored.load(node.root).losses[0].survives

    assert refreshed() == (background.FAILING_START_INTERVAL_S, False)
    drills.store(node.root, drills.Record())
    assert refreshed() == (background.INTERVAL_S, True)


def test_a_plan_with_that_start_repeats_the_warning_if_the_service_can_return(node):
    expected = Assessment(warnings=(f"a start in this plan would fail: {missing().text}",))
    assert assess(node.root, resources.move(node.root, "web", "n2").plan) == expected
    assert assess(node.root, nodes.standby(node.root, ["n2"]).plan) == Assessment()


def test_a_standby_is_refused_only_if_a_new_drill_confirms_that_the_start_fails(node, monkeypatch):
    def assessed_after(*problems):
        fresh = Drill((result_of("web", "n2", problems),), problems)
        monkeypatch.setattr(playing, "drill", lambda *_, **__: fresh)
        return assess(node.root, nodes.standby(node.root, ["n1"]).plan)

    (harm,) = assessed_after(missing()).harms
    assert harm.subjects == ("web",) and missing().text in harm.text and missing().remedy in harm.remedy
    assert assessed_after() == Assessment()


def test_a_finding_that_cannot_be_tested_again_refuses_nothing(node, monkeypatch):
    def refuse(*_, **__):
        raise ClientError(Exit.TIMEOUT, "no answer")

    monkeypatch.setattr(playing, "drill", refuse)
    found = assess(node.root, nodes.standby(node.root, ["n1"]).plan)
    assert not found.harms and "could not test it again: no answer" in found.warnings[0]


def test_a_roll_goes_by_the_record_if_its_drill_fails(node, monkeypatch):
    def refuse(*_, **__):
        raise ClientError(Exit.TIMEOUT, "no answer")

    monkeypatch.setattr(roll_cluster, "drill", refuse)
    found = roll_cluster.LiveCluster(node.root).findings(60)
    assert (found.ids, found.gaps) == ((missing().id,), ["the resource drill has failed: no answer"])
    node.cib = node.cib.replace(b'value="1h"', b'value="0"')
    assert roll_cluster.LiveCluster(node.root).findings(60).gaps == []

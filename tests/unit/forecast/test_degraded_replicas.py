# SPDX-License-Identifier: GPL-2.0-or-later
"""What the status, the rehearsal, the roll and a move make of the problems that a database's agent reports."""

import pytest
from lxml import etree

from ha.cib.language.acceptances import Acceptance
from ha.client import resources
from ha.client.errors import ClientError
from ha.client.explanation import explain_cib
from ha.client.forecast.baseline import settle
from ha.client.proposals import commit
from ha.client.rehearsal.absence import rehearse_absence
from ha.client.status.verdict import concluded
from ha.pe.simulate.edited_cib import Result
from tests.unit.fake_node import running_node
from tests.unit.forecast.databases import LONELY, database, lonely_replica, report
from tests.unit.rehearsal.test_rehearsal import NOW_S

QUOTED = f"on n2: the agent of db reports: {LONELY}"


def test_a_resource_that_cannot_work_is_an_error_which_no_acceptance_covers(short_path):
    cluster = report(database(short_path), "n1", "the archive is behind")
    (warning,) = (each for each in cluster.status().problems if each.subjects == ("db", "n1"))
    accepted = [Acceptance(warning.id, warning.subjects, "ann", NOW_S)]
    assert cluster.status().passes_check and not concluded(cluster.status(), [warning], accepted).problems

    status = report(cluster, "n1", "unavailable: the disk is full").status()
    (error,) = concluded(status, [each for each in status.problems if "db" in each.subjects], accepted).problems
    assert (error.severity, error.id) == ("error", "resource-unavailable:db,n1")
    assert error.text == "db is unavailable on n1: the disk is full"
    assert (status.verdict, status.readiness, status.planned) == ("error", "not-ready", 0)
    assert report(cluster, "n1", None).status().passes_check


def test_a_service_that_works_unsafely_is_an_error_in_those_words(short_path):
    problems = report(database(short_path), "n1", "unsafe: a failover can lose writes").status().problems
    assert ("error", "db is unsafe on n1: a failover can lose writes") in [
        (each.severity, each.text) for each in problems
    ]


def test_a_lasting_problem_outlives_the_failure_timeout(short_path):
    cluster = report(database(short_path), "n1", "unavailable: the disk is full")
    assert "resource-unavailable:db,n1" in [each.id for each in cluster.status(now_s=NOW_S + 3600).problems]


def test_a_degraded_result_does_not_hide_an_earlier_failure(short_path):
    cluster = report(database(short_path), "n1", "the archive is behind")
    assert "operation-failed" not in [each.code for each in cluster.status().problems]
    cluster.cib.set_transient(cluster.cib.node_state("n1"), "fail-count-db#monitor_10000", "1")
    (failure,) = (each for each in cluster.status().problems if each.code == "operation-failed")
    assert failure.text == "monitor of db failed on n1: the log has the reason"


def test_the_warning_about_a_standby_quotes_the_replica(short_path):
    cluster = lonely_replica(short_path)
    assert cluster.warnings()["failover-suspended:n3"].startswith(
        f"if n1 fails, db-clone, web stay down: n3 is in standby; {QUOTED}; "
    )
    assert cluster.status().readiness == "not-ready"


def test_a_missing_failover_has_its_own_warning_with_the_latest_reason(short_path):
    cluster = report(database(short_path), "n3", "replay is paused", score="-INFINITY")
    before = report(cluster, "n2", "the login is refused", score="-1").digest()
    assert report(cluster, "n2", LONELY).digest() != before
    assert cluster.warnings()["no-failover:db-clone"].startswith(
        "if n1 fails, db-clone, web stay down: the promotion score of db-clone on n2, n3 does not allow a promotion; "
    )
    assert QUOTED in cluster.warnings()["no-failover:db-clone"]
    assert "on n3: the agent of db reports: replay is paused" in cluster.warnings()["no-failover:db-clone"]


@pytest.mark.parametrize("preferred", [None, "n2"])
def test_a_roll_may_not_take_the_primary_whatever_node_is_preferred(short_path, preferred):
    cluster = lonely_replica(short_path, preferred=preferred)
    baseline = settle(cluster.cib.text(), cluster.settings, NOW_S)
    first, *_ = rehearse_absence(baseline, "n1").obstacles
    assert first.startswith("db would be left without a promoted instance") and QUOTED in first
    assert not rehearse_absence(baseline, "n3").obstacles


def test_explain_quotes_only_a_reason_that_goes_with_a_negative_score(short_path):
    cluster = report(database(short_path), "n3", "an old version still runs")
    report(cluster, "n2", LONELY, score="-1")
    (note,) = (each for each in explain_cib(cluster.cib.text(), "db", "n1", NOW_S).notes if "reports" in each)
    assert "unpromoted on n2" in note and note.endswith(f"Its agent reports: {LONELY}")


def test_explain_calls_a_degraded_result_no_failure(short_path):
    cluster = report(database(short_path), "n1", "unavailable: the disk is full")
    (verdict,) = explain_cib(cluster.cib.text(), "db", "n1", NOW_S).nodes
    assert verdict.failures == ("db is unavailable on n1: the disk is full",)


@pytest.mark.parametrize("target", ["n2", None])
def test_a_switchover_goes_to_a_replica_that_only_lacks_others(short_path, target):
    with running_node(short_path / "node", lonely_replica(short_path).cib.text()) as node:
        proposal = resources.move(node.root, "db", target)
        result = commit(node.root, proposal)
        assert (proposal.warnings, result.failures) == ((), ())
        assert "promote db n2" in node.calls and "start web n2" in node.calls


@pytest.mark.parametrize("target", ["n2", None])
def test_no_switchover_goes_to_an_unfit_replica(short_path, target):
    cluster = report(lonely_replica(short_path), "n2", "replay is paused", score="-INFINITY")
    with running_node(short_path / "node", cluster.cib.text()) as node, pytest.raises(ClientError) as refusal:
        resources.move(node.root, "db", target)
    assert refusal.value.code == 113


def test_the_score_of_another_agent_is_overruled_only_for_a_named_node(short_path):
    cluster = lonely_replica(short_path, agent="Stateful")
    with running_node(short_path / "node", cluster.cib.text()) as node, pytest.raises(ClientError, match="no other"):
        resources.move(node.root, "db")


@pytest.mark.parametrize("pin", [False, True])
def test_a_move_to_a_replica_without_a_score_is_refused_with_the_reason(short_path, pin):
    cluster = report(database(short_path).set("n2", "master-db", None), "n2", "it cannot follow n1")
    reason = "its agent has set no promotion score"
    with running_node(short_path / "node", cluster.cib.text()) as node, pytest.raises(ClientError) as refusal:
        resources.move(node.root, "db", "n2", pin=pin)
    assert refusal.value.code == 113
    assert f"cannot move db to n2: {reason}; the agent reports: it cannot follow n1" in str(refusal.value)
    assert any("on n2" in each and reason in each for each in explain_cib(cluster.cib.text(), "db", "n2", NOW_S).notes)


def test_a_move_to_a_node_whose_promotion_has_failed_needs_a_cleanup(short_path):
    cluster = database(short_path).set("n2", "fail-count-db#promote_0", "1")
    reason = "promotion has failed there"
    with running_node(short_path / "node", cluster.cib.text()) as node, pytest.raises(ClientError, match=reason):
        resources.move(node.root, "db", "n2")
    assert any("on n2" in each and reason in each for each in explain_cib(cluster.cib.text(), "db", "n2", NOW_S).notes)


def test_a_move_without_a_target_does_not_ban_the_primary(short_path):
    cluster = database(short_path).set("n2", "master-db", "5")
    with running_node(short_path / "node", cluster.cib.text()) as node:
        commit(node.root, resources.move(node.root, "db", pin=True))
        assert "promote db n3" in node.calls
        moves = etree.fromstring(node.configuration).xpath("constraints/*[starts-with(@id, 'cli-')]")
        assert [(each.get("node"), each.get("score")) for each in moves] == [("n3", "INFINITY")]


@pytest.mark.parametrize("is_pending", [False, True])
def test_a_promotion_that_has_not_succeeded_makes_no_primary(short_path, is_pending):
    cluster = database(short_path)
    history = cluster.cib.histories(cluster.cib.node_state("n1"))["db"]
    del history[:]
    cluster.cib.record(history, Result("db", "promote", 0, "n1", 0 if is_pending else 1, 0, None))
    if is_pending:
        history[0].attrib.update({"op-status": "-1", "rc-code": "193", "call-id": "-1"})
        history[0].set("transition-magic", f"-1:193;{history[0].get('transition-key')}")
    status = cluster.status()
    assert [each.promoted for each in status.resources if each.id == "db"] == [()]
    assert [each.severity for each in status.problems if each.code == "not-promoted"] == ["error"]


def test_the_error_after_the_loss_of_the_primary_names_the_standby(short_path):
    cluster = database(short_path).set("n3", "standby", "on").set("n2", "master-db", "-1")
    parameters = etree.SubElement(cluster.cib.root.find(".//primitive[@id='db']"), "instance_attributes", id="db-p")
    etree.SubElement(parameters, "nvpair", id="db-p-nodes", name="node_list", value="n1 n2 n3")
    cluster.cib.set_node("n1", up=False)
    cluster.cib.forget_node("n1")
    (error,) = (each for each in cluster.status().problems if each.code == "not-promoted")
    assert "on n2: its promotion score allows only a switchover" in error.text
    assert "n3, which is in standby" in error.text and "ha node online n3" in error.remedy

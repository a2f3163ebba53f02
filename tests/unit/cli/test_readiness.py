# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster is "ready" only if every part of that was checked, and accepted warnings do not count."""

import pytest
from msgspec.structs import replace

from ha.cib.language.acceptances import Acceptance, pair_name, pair_value
from ha.cli.render.screen import Screen
from ha.cli.render.status import status_lines
from ha.client.forecast.record import Effect, NodeLoss
from ha.client.problems import error, not_checked, warning
from ha.client.source.member_reports import MemberReport
from tests.unit.cli.test_verdict import STOPPED_A, cluster, member, status, worker
from tests.unit.pe.small_cib import NOW

THREAT = warning("link-down", ["n2"], "a link is down", "repair it")
SILENT = MemberReport("n3", gap="crmd silent")


def accepting(problem_id, *subjects):
    pair = {pair_name(problem_id): pair_value(Acceptance(problem_id, subjects, "root", NOW))}
    return cluster(options={"stonith-enabled": "true", **pair})


def test_a_healthy_cluster_is_ready():
    assert status().readiness == "ready"


@pytest.mark.parametrize(
    "judged",
    [
        lambda: status(readiness=(not_checked("drill-overdue", (), "the drill has not run"),)),
        lambda: status(cluster(resources=STOPPED_A), dc={"idle": False}),
        lambda: status(fencing=None),
        lambda: status(None, SILENT),
        lambda: status(node=None, reports={}),
        lambda: status(is_cib_partial=True),
    ],
    ids=["drill", "busy", "no stonithd", "silent member", "file", "ACLs"],
)
def test_readiness_is_unknown_while_a_part_was_not_checked(judged):
    assert judged().readiness == "unknown"


@pytest.mark.parametrize(
    "judged",
    [
        lambda: status(readiness=(THREAT, not_checked("drill-overdue", (), "the drill has not run"))),
        lambda: status(readiness=(THREAT,), is_cib_partial=True),
        lambda: status(cluster(fenced="n1 n2")),
        lambda: status(cluster(options={"stonith-enabled": "true", "fencing-disarmed-until": str(NOW + 60)})),
        lambda: status(None, member("n3", workers=(worker("lrmd", "FATAL"),))),
    ],
    ids=["warning", "ACLs", "unfenceable", "disarmed", "worker down"],
)
def test_a_known_threat_is_not_ready(judged):
    assert judged().readiness == "not-ready"


def test_a_cluster_with_only_accepted_warnings_is_well_and_ready():
    found = status(accepting(THREAT.id, "n2"), readiness=(THREAT,))
    assert (found.verdict, found.readiness, found.problems) == ("well", "ready", ())
    assert list(status_lines(found, Screen()))[-3:] == ["    a link is down", "", "All is well."]


def test_an_accepted_warning_that_becomes_an_error_counts_again():
    found = status(accepting(THREAT.id, "n2"), other_findings=(error(THREAT.code, ["n2"], "worse"),))
    assert (found.verdict, found.accepted_warnings) == ("error", ())
    assert "    counts again, because it has become an error" in status_lines(found, Screen())


def test_accepting_that_a_node_does_not_answer_does_not_check_it():
    found = status(accepting("node-not-answering", "n3"), SILENT)
    assert (found.verdict, found.readiness, found.problems) == ("unchecked", "unknown", ())
    (item,), (accepted,) = found.unchecked_items, found.accepted_warnings
    assert (item.id, found.unchecked) == (accepted.id, (accepted.text,))


def test_a_user_under_acls_sees_no_acceptance_of_a_warning_that_may_be_hidden():
    text = accepting("resource-unmanaged:secret", "secret")
    assert len(status(text).accepted) == 1 and status(text, is_cib_partial=True).accepted == ()


def test_only_the_full_status_shows_what_the_loss_of_each_node_would_do():
    moved = tuple(Effect(name, "moved", "shop", ("n3",)) for name in ("db", "app"))
    losses = (
        NodeLoss("n1", True),
        NodeLoss("n2", False, (Effect("sql", "demoted", "sql-clone", is_problem=True), *moved), omitted=2),
    )
    found = replace(status(), losses=losses)
    assert list(status_lines(found, Screen())) == list(status_lines(replace(found, losses=()), Screen()))
    assert list(status_lines(found, Screen(), full=True))[-5:-2] == [
        "IF LOST  CLUSTER   SERVICES",
        "n1       survives  none is affected",
        "n2       outage    demoted: sql-clone; moved to n3: shop; 2 more resources",
    ]

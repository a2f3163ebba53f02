# SPDX-License-Identifier: GPL-2.0-or-later
"""When the status uses the stored forecast, when it rehearses by itself, and what the digest covers."""

from functools import partial

import pytest
from lxml import etree
from msgspec.structs import replace

from ha.admin.roll.problems import of_status
from ha.attrd.model import STOPPING
from ha.client.forecast import stored
from ha.client.forecast.baseline import settle
from ha.client.forecast.record import MAX_EFFECTS
from ha.client.forecast.settings import VoteQuorum
from ha.client.forecast.stage import LossStage
from ha.client.source import shared_records
from ha.client.source.arbiter import Arbiter, Obstacle
from ha.client.source.roll_record import ATTRIBUTE, NodeProgress, Record
from ha.client.status import losses
from ha.stonith.msg import DeviceDrill, DrillCheck, FencingStatus
from tests.unit.forecast.clusters import REPLICATED, Idle
from tests.unit.rehearsal.test_rehearsal import DUMMY, NOW_S

NO_VOTE = Arbiter({"n2": Obstacle("the quorum device does not vote for n2", "start it")})


@pytest.fixture
def idle(short_path):
    return partial(Idle, short_path)


@pytest.fixture
def large(monkeypatch):
    """No cluster is small."""
    monkeypatch.setattr(losses, "SMALL", 0)


def warned(status):
    return [each.id for each in status.problems if each.check == "readiness"]


def unfit(idle):
    return idle(**REPLICATED).set("n2", "master-db", "-INFINITY")


def test_a_small_cluster_is_rehearsed_at_once(idle):
    cluster = idle(**REPLICATED)
    healthy = cluster.forecast()
    status = cluster.set("n2", "master-db", "-INFINITY").status(healthy)
    assert warned(status) == ["no-failover:db-clone"] and status.readiness == "not-ready" and status.passes_check
    assert [(each.survives, each.is_current) for each in status.losses] == [(False, True), (True, True)]
    assert losses.PENDING not in status.unchecked_items


def test_a_large_cluster_keeps_its_warnings_until_the_next_rehearsal(idle, large):
    cluster = unfit(idle)
    forecast = cluster.forecast()
    fitting = cluster.status(forecast)
    assert warned(fitting) == ["no-failover:db-clone"] and losses.PENDING not in fitting.unchecked_items
    status = cluster.set("n1", "master-db", "7").status(forecast)
    assert warned(status) == ["no-failover:db-clone"] and losses.PENDING in status.unchecked_items
    assert not any(each.is_current for each in status.losses)
    assert losses.PENDING in cluster.status(None).unchecked_items


def test_while_actions_run_no_warning_comes_or_goes(idle):
    healthy, broken = idle(**REPLICATED), unfit(idle)
    assert warned(broken.status(healthy.forecast(), waits=("a start",))) == []
    assert warned(healthy.status(broken.forecast(), waits=("a start",))) == ["no-failover:db-clone"]


@pytest.mark.parametrize("change", [lambda each: each.stop("n2"), lambda each: each.set("n2", "standby", "on")])
def test_an_earlier_warning_ends_with_its_cause(idle, large, change):
    changed = change(idle())
    forecast = changed.forecast()
    assert len(warned(changed.set("n1", "master-other", "1").status(forecast))) == 1
    assert warned(idle().status(forecast)) == []


def test_a_rehearsal_that_fails_leaves_the_rest_of_the_status(idle):
    status = idle().status(read_settings=lambda: 1 / 0)
    assert status.resources and status.readiness == "unknown"
    assert "the loss of each node could not be rehearsed: ZeroDivisionError: division by zero" in status.unchecked


def test_no_forecast_for_one_node_or_under_acls(idle):
    cluster = unfit(idle)
    for status in (idle(("n1",)).status(), cluster.status(cluster.forecast(), is_cib_partial=True)):
        assert (status.losses, warned(status)) == ((), []) and losses.PENDING not in status.unchecked_items


def test_the_digest_covers_only_the_attributes_that_the_scheduler_reads(idle):
    rule = {"score": 5, "all": [{"attribute": "fast", "operation": "defined"}]}
    cluster = idle(constraints=[{"location": {"resource": "web", "rule": rule}}])
    seen = [cluster.digest()]
    cluster.cib.set_option("ha-accepted-1", "x")
    assert cluster.set("n2", "xlog-location", "0A").digest() == seen[0]
    for name in ("fast", "master-web", "fail-count-web#monitor_10000", "standby"):
        seen.append(cluster.set("n2", name, "1").digest())
    cluster.cib.set_ticket("main", "granted", True)
    seen.append(cluster.digest())
    cluster.cib.set_option("no-quorum-policy", "freeze")
    seen += [cluster.digest(), cluster.uninstall("n2", "web").digest(), cluster.stop("n2").digest()]
    assert len(set(seen)) == len(seen)


def test_the_digest_covers_only_the_device_tests_that_change_the_prediction(idle):
    def digest(*results):
        drills = [DeviceDrill("power", "n2", "", at_s, 1, [DrillCheck("monitor", ok)]) for at_s, ok in results]
        status = FencingStatus(request_id="", enabled=True, nodes=[], drills=drills, findings=[], drill_interval_ms=0)
        return cluster.digest(status)

    cluster = idle()
    assert digest() == digest((1, True)) == digest((2, True)) != digest((3, False)) == digest((4, False))


def test_a_date_rule_gives_the_forecast_an_expiry(idle):
    cluster = idle()
    assert cluster.forecast().expires_at_s is None
    rule = (
        '<rule id="late" score="-INFINITY"><date_expression id="d" operation="gt" start="2200-01-01T00:00:00Z"/></rule>'
    )
    cluster.cib.root.find("configuration/constraints").append(
        etree.fromstring(f'<rsc_location id="l" rsc="web">{rule}</rsc_location>')
    )
    forecast = cluster.forecast()
    assert forecast.fits(cluster.digest(), 7_258_118_399) and not forecast.fits(cluster.digest(), 7_258_118_401)


def test_a_stored_forecast_is_bounded(idle):
    forecast = idle(resources={"web": DUMMY, **{f"r{number}": DUMMY for number in range(110)}}).forecast()
    loss = forecast.losses[0]
    assert len(loss.effects) == MAX_EFFECTS and loss.omitted > 0
    limit = len(shared_records.encode(forecast)) - 100
    text = shared_records.encode(stored.shortened(forecast, limit))
    shorter = shared_records.decode(text, stored.Forecast).losses[0]
    assert len(text) <= limit and len(shorter.effects) + shorter.omitted == MAX_EFFECTS + loss.omitted


def test_a_rehearsal_knows_that_the_quorum_device_has_no_vote(idle):
    cluster = idle(settings={"has_tie_breaker": True, "corosync": VoteQuorum(), "tie_votes": NO_VOTE})
    stage = LossStage(settle(cluster.cib.text(), cluster.settings, NOW_S))
    case = stage.lose(("n1",))
    assert case.is_problem and not case.has_quorum and stage.lose(("n2",)).has_quorum
    assert any(reason.remedy == "start it" for each in case.outcomes for reason in each.reasons)


@pytest.mark.parametrize(("arbiter", "ids"), [(NO_VOTE, []), (Arbiter({}, ("n1", "n2"), True), ["no-failover:n1"])])
def test_the_status_adds_the_live_votes_and_warns_once(idle, monkeypatch, arbiter, ids):
    cluster = idle(settings={"has_tie_breaker": True})
    monkeypatch.setattr(losses, "arbiter_of", lambda reports: arbiter)
    status = cluster.status(cluster.forecast())
    assert [each.survives for each in status.losses] == [False, True] and warned(status) == ids


@pytest.mark.parametrize(
    ("name", "value", "remedy"),
    [
        ("other", "1", "ha node online n2"),
        (ATTRIBUTE, Record("job", current=NodeProgress("n2")).to_text(), "ha node online n2"),
        (ATTRIBUTE, Record("job", current=NodeProgress("n2", ends_standby=True)).to_text(), "when the node is done"),
        (STOPPING, "true", "run it again"),
    ],
)
def test_a_commands_own_standby_is_left_to_it(idle, name, value, remedy):
    status = idle().set("n2", name, value).set("n2", "standby", "on").status()
    remedies = [each.remedy for each in status.problems if each.code in ("node-standby", "failover-suspended")]
    assert len(remedies) == 2 and all(each.endswith(remedy) for each in remedies)


def test_a_warning_of_the_forecast_does_not_stop_a_roll(idle):
    status = unfit(idle).status()
    assert warned(status) and not warned(replace(status, problems=tuple(of_status(status))))

# SPDX-License-Identifier: GPL-2.0-or-later
"""Cleanup, refresh and `crm_resource --fail`. What they select and count was recorded from Pacemaker 2.1.5."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from ha.attrd.msg import ClearFailures, CountFailure
from ha.crm import msg
from ha.lib.machine import Client, Remote, Reply
from ha.lrm.msg import ForgetResource, Forgotten
from ha.remote.msg import RemoteHistory, SessionBegun
from tests.unit.crm import test_remote_member as member
from tests.unit.crm.test_controller import sent
from tests.unit.crm.test_remote_nodes import R1, WEB, Cluster

TOOL = Client(program="crm_resource", serial=1, uid=0, gid=0, pid=1)
PLACES = pytest.mark.parametrize("remote", ["", "r1"], ids=["cluster node", "remote node"])


def ask(cluster, request):
    cluster.give(TOOL, request)
    (answer,) = (each.message for each in cluster.effects if isinstance(each, Reply))
    return answer


def clean_up(cluster, **fields):
    return ask(cluster, msg.Cleanup(request_id="c", **fields))


def entries(cluster, node="n2", name="web"):
    record = cluster.dc.status.copy.find(node, name)
    return sorted(record.operations) if record else []


def running(remote=""):
    """Return a cluster in which web was started through n2."""
    cluster = Cluster()
    cluster.report("n2", cluster.result(WEB, "start", node=remote))
    return cluster


def earlier_key(cluster):
    return f"1:{cluster.machine.member.transitions.latest}:0:{cluster.machine.member.context.te_uuid}"


def pending_key(cluster):
    (order,) = sent(cluster.effects, msg.Order)
    return order.message.transition_key


# Results that a cleanup overtakes ------------------------------------------------------------------------------------


@PLACES
@pytest.mark.parametrize("from_this_dc", [True, False])
@pytest.mark.parametrize(
    ("operation", "interval_ms", "rc"),
    [
        ("monitor", 1_000, 0),
        ("monitor", 1_000, 7),
        ("monitor", 0, 0),
        ("start", 0, 0),
        ("stop", 0, 0),
        ("promote", 0, 1),
    ],
)
def test_a_late_result_leaves_the_resource_to_be_probed(operation, interval_ms, rc, from_this_dc, remote):
    cluster = running(remote)
    key = earlier_key(cluster) if from_this_dc else "1:99:0:another-dc"
    clean_up(cluster, resource_id="web", only_failed=False)
    cluster.give(Remote("n2", "crmd"), msg.OrderDone(transition_key=pending_key(cluster)))
    cluster.report("n2", cluster.result(WEB, operation, rc, interval_ms=interval_ms, user_data=key, node=remote))
    assert cluster.dc.status.copy.find(remote or "n2", "web").operations == {}


@PLACES
def test_the_results_of_later_transitions_are_recorded(remote):
    cluster = running(remote)
    clean_up(cluster, resource_id="web", only_failed=False)
    cluster.report("n2", cluster.result(WEB, "monitor", node=remote))
    cluster.report("n2", cluster.result(WEB, "monitor", interval_ms=1_000, node=remote))
    assert entries(cluster, remote or "n2") == ["web_last_0", "web_monitor_1000"]


def test_a_cleanup_affects_no_late_result_of_another_node():
    cluster = running()
    clean_up(cluster, resource_id="web", node="n2", only_failed=False)
    cluster.report("n3", cluster.result(WEB, "stop", user_data=earlier_key(cluster)))
    assert entries(cluster, "n3") == ["web_last_0"]


def test_a_repeated_cleanup_deletes_the_history_again():
    """A restarted lrmd does not recognise the request, and cancels the monitor that has begun since."""
    cluster = running()
    clean_up(cluster, resource_id="web", only_failed=False)
    cluster.give(Remote("n2", "crmd"), msg.OrderSeen(transition_key=pending_key(cluster)))
    cluster.report("n2", cluster.result(WEB, "monitor", interval_ms=1_000))
    cluster.request_join("n2", cluster.serials["n2"][0])
    assert (entries(cluster), cluster.dc.cleanups.delays_scheduling) == ([], True)


@PLACES
def test_a_member_reports_a_result_as_deleted_until_its_cleanup_has_ended(remote):
    """The DC may have changed since it requested the cleanup."""
    node, worker = member.Follower(), member.CONNECTD if remote else member.LRMD
    node.order(ForgetResource(resource_id="web", user_data="key", node=remote))
    node.receive(worker, member.result(remote), member.result(remote, replace(member.WEB, id="db")))
    node.receive(worker, Forgotten(resource_id="web", user_data="key", node=remote), member.result(remote, call_id=2))
    assert [each.deleted for each in node.reported()] == [True, False, False]


def test_a_join_deletes_the_monitors_that_a_remote_session_no_longer_has():
    """The previous DC had requested a refresh, and was lost before it had written the status."""
    cluster = running("r1")
    cluster.on_r1("monitor", interval_ms=1_000)
    kept = cluster.on_r1("monitor", interval_ms=2_000)
    history = RemoteHistory(begun=SessionBegun(node="r1", session="s1"), results=[kept], running=[])
    cluster.join("n2", [cluster.result(R1, "start")], [history])
    assert entries(cluster, "r1") == ["web_last_0", "web_monitor_2000"]


# What is selected ----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("interval_ms", "expected_rc", "rc", "status", "is_cleaned"),
    [
        (0, 7, 0, "done", False),
        (0, 7, 8, "done", False),
        (0, 0, 7, "done", False),
        (0, 7, 1, "done", True),
        (0, 7, 5, "done", True),
        (0, 7, 0, "timeout", True),
        (0, 7, 190, "done", True),
        (1_000, 0, 0, "done", False),
        (1_000, 0, 190, "done", True),
        (1_000, 8, 0, "done", True),
        (1_000, 0, 7, "done", True),
    ],
)
def test_a_cleanup_selects_what_the_status_shows_as_failed(interval_ms, expected_rc, rc, status, is_cleaned):
    cluster = Cluster()
    key = cluster.key(expected_rc)
    cluster.report("n2", cluster.result(WEB, "monitor", rc, interval_ms=interval_ms, user_data=key, status=status))
    clean_up(cluster)
    assert (entries(cluster) == []) is is_cleaned


@pytest.mark.parametrize(
    ("fields", "is_cleaned", "counts_of"),
    [
        ({"operation": "monitor", "interval_ms": 2_000}, True, "monitor"),
        ({"operation": "monitor"}, False, "monitor"),
        ({"operation": "start"}, False, "start"),
        ({"interval_ms": 7_000}, True, ""),
        ({"operation": "start", "only_failed": False}, True, ""),
    ],
)
def test_history_and_fail_counts_are_selected_alike(fields, is_cleaned, counts_of):
    cluster = running()
    cluster.report("n2", cluster.result(WEB, "monitor", 1, interval_ms=2_000))
    clean_up(cluster, resource_id="web", **fields)
    assert (entries(cluster) == []) is is_cleaned
    assert [each.message.operation for each in sent(cluster.effects, ClearFailures)] == [counts_of]


def test_the_cleanup_of_a_unique_clone_clears_the_fail_counts_of_its_instances():
    cluster = Cluster()
    cluster.report("n2", cluster.result(replace(WEB, id="web:1"), "start", 1))
    clean_up(cluster, resource_id="web")
    assert [each.message.resource_id for each in sent(cluster.effects, ClearFailures)] == ["web", "web:1"]


# crm_resource --fail -------------------------------------------------------------------------------------------------


def fail(cluster, node="n2"):
    return ask(cluster, msg.FailResource(request_id="f", resource_id="web", node=node))


@PLACES
@pytest.mark.parametrize("is_monitored", [True, False])
def test_a_reported_failure_is_counted(is_monitored, remote):
    cluster = running(remote)
    if is_monitored:
        cluster.report("n2", cluster.result(WEB, "monitor", interval_ms=1_000, node=remote))
    fail(cluster, remote.upper() or "n2")
    (count,) = (each.message for each in sent(cluster.effects, CountFailure))
    assert (count.node, count.operation, count.interval_ms, count.fatal) == (remote or "n2", "asyncmon", 0, False)


def test_a_reported_failure_keeps_the_role_and_outlasts_a_join():
    cluster = Cluster()
    cluster.report("n2", promote := cluster.result(WEB, "promote"))
    fail(cluster)
    cluster.join("n2", [promote])
    operations = cluster.dc.status.copy.find("n2", "web").operations
    found = {name: entry["operation"] for name, entry in operations.items()}
    assert found == {"web_last_0": "promote", "web_last_failure_0": "asyncmon"}


def test_a_later_failure_replaces_a_reported_one_at_a_join():
    cluster = running()
    fail(cluster)
    cluster.join("n2", [cluster.result(WEB, "stop", 1, call_id=100)])
    assert cluster.dc.status.copy.find("n2", "web").operations["web_last_failure_0"]["operation"] == "stop"


def test_no_failure_is_recorded_for_a_node_that_is_not_online():
    cluster = running()
    cluster.dc.joins.drop(["n2"])
    assert (fail(cluster).rc, entries(cluster)) == (102, ["web_last_0"])

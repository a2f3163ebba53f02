# SPDX-License-Identifier: GPL-2.0-or-later
"""The operations of resources on a remote node, in connectd's core."""

import pytest
from msgspec.structs import replace

from ha.ccm.msg import ViewId
from ha.lrm.model.admission import MAX_WAITING_TASKS
from ha.lrm.msg import Cancelled, CancelOperation, ForgetResource, Forgotten, OperationResult
from ha.remote.core.calls import GUARD_MARGIN_MS, MAX_EARLY_RESULTS
from ha.remote.core.session import MAX_RECURRING
from ha.remote.model import frames
from ha.remote.msg import ConnectionLost, GetRemoteHistories, RemoteHistories
from tests.unit.remote.scripted_host import WEB, Bench

CANCELLED = 1


@pytest.fixture
def bench():
    return Bench()


@pytest.fixture
def host(bench):
    return bench.connect()


def parameters_of(request):
    return dict(request.find(".//attributes").attrib)


def test_the_agent_gets_the_variables_that_lrmd_would_give_it(bench, host):
    meta = {"clone-max": "2", "op_target_rc": "0", "crm_feature_set": "3.16.2", "OCF_CHECK_LEVEL": "10"}
    request = bench.run("start", parameters={"state": "/run/web"}, meta=meta)
    assert parameters_of(host.last("exec")) == {
        "state": "/run/web",
        "CRM_meta_clone_max": "2",
        "crm_feature_set": "3.16.2",
        "OCF_CHECK_LEVEL": "10",
    }
    report = host.begin()
    bench.advance(3_000)
    report(1, rsc_exit_reason="no disk", exec_time=2_000, rsc_userdata_str="forged", run_time=5)
    (result,) = bench.take(OperationResult)
    assert (result.node, result.user_data, result.meta) == ("r1", request.user_data, meta)
    assert (result.rc, result.exit_reason, result.exec_ms, result.queue_ms) == (1, "no disk", 2_000, 1_000)
    assert result.last_run_s == 1_700_000_002


@pytest.mark.parametrize("parameters", [{"a=b": "c"}, {"a": "\x00"}, {"a": "\x1b"}])
def test_a_parameter_that_cannot_be_sent_fails_only_its_operation(bench, host, parameters):
    bench.run("start", parameters=parameters)
    bench.run("stop")
    host.begin()()
    assert bench.results() == [("start", "invalid", 2), ("stop", "done", 0)]


def test_a_repeated_request_runs_once(bench, host):
    request = bench.run("start")
    bench.ask(request)
    host.begin()()
    bench.ask(request)
    assert (bench.results(), host.actions()) == ([("start", "done", 0)] * 2, ["start"])


def test_an_equal_request_of_a_later_transition_gets_the_pending_result(bench, host):
    bench.run("start")
    later = bench.run("start")
    host.begin()()
    assert ([each.user_data for each in bench.take(OperationResult)], host.actions()) == ([later.user_data], ["start"])


def test_a_request_of_an_older_view_is_rejected(bench, host):
    bench.run("monitor", view=ViewId(5, "n1"))
    bench.run("start", view=ViewId(4, "n2"))
    host.begin()(7)
    assert (bench.results(), host.actions()) == ([("start", "cancelled", 1), ("monitor", "done", 7)], ["monitor"])


def test_a_stop_cancels_a_start_that_has_not_been_sent(bench, host):
    bench.run("start", start_delay_ms=5_000)
    bench.run("stop")
    bench.advance(10_000)
    assert (bench.results(), host.actions()) == ([("start", "cancelled", 1)], ["stop"])


def test_a_stop_uses_the_agent_and_parameters_of_the_start(bench, host):
    bench.run("start", parameters={"ip": "old"})
    host.begin()()
    bench.run("stop", parameters={"ip": "new"}, resource=replace(WEB, agent_type="Other"))
    assert (parameters_of(host.last("exec")), len(host.all("rsc_register"))) == ({"ip": "old"}, 1)


def test_a_delayed_monitor_holds_up_nothing(bench, host):
    bench.run("monitor", interval_ms=1_000, start_delay_ms=5_000)
    bench.run("notify")
    host.begin()()
    bench.advance(4_999)
    assert host.actions() == ["notify"]
    bench.advance(1)
    assert host.actions() == ["notify", "monitor"]


def test_a_monitor_reports_changes_until_a_change_of_role(bench, host):
    bench.run("monitor", interval_ms=1_000)
    monitor = host.begin()
    for rc in (0, 0, 7, 0):
        monitor(rc)
    results = bench.take(OperationResult)
    assert [each.rc for each in results] == [0, 7, 0]
    assert len({each.last_rc_change_s for each in results}) == 3
    bench.run("promote")
    assert [each.get("lrmd_op") for each in host.requests[-2:]] == ["lrmd_rsc_cancel", "lrmd_rsc_exec"]
    monitor(8)
    assert bench.results() == []


def test_a_degraded_monitor_reports_each_new_reason(bench, host):
    bench.run("monitor", interval_ms=1_000)
    monitor = host.begin()
    for reason in ("cut", "cut", "broken"):
        monitor(190, rsc_exit_reason=reason)
    assert [each.exit_reason for each in bench.take(OperationResult)] == ["cut", "broken"]


def test_a_monitor_requested_during_a_migration_is_cancelled(bench, host):
    bench.run("migrate_to")
    bench.run("migrate_to", meta={"migrate_target": "r3"})
    bench.run("monitor", interval_ms=1_000)
    host.begin()()
    assert bench.results() == [("migrate_to", "done", 0), ("monitor", "cancelled", 1), ("migrate_to", "cancelled", 1)]
    assert host.actions() == ["migrate_to"]


def test_a_resource_that_has_migrated_is_not_migrated_again(bench, host):
    bench.run("migrate_to")
    host.begin()()
    bench.run("migrate_to")
    assert (bench.results(), host.actions()) == (
        [("migrate_to", "done", 0), ("migrate_to", "cancelled", 1)],
        ["migrate_to"],
    )


def test_a_cancelled_monitor_is_not_resent(bench, host):
    bench.run("monitor", interval_ms=1_000)
    monitor = host.begin()
    bench.ask(CancelOperation(resource_id="web", operation="monitor", interval_ms=1_000, node="r1"))
    monitor(status=CANCELLED)
    bench.advance(200_000)
    assert ([each.node for each in bench.take(Cancelled)], bench.results(), host.actions()) == (["r1"], [], ["monitor"])


def test_a_monitor_that_the_daemon_cancels_by_itself_is_resent(bench, host):
    bench.run("monitor", interval_ms=1_000)
    monitor = host.begin()
    monitor()
    monitor(status=CANCELLED)
    bench.advance(1_000)
    host.begin()(7)
    assert bench.results() == [("monitor", "done", 0), ("monitor", "done", 7)]


def test_the_monitors_of_earlier_sessions_are_cancelled(bench, host):
    bench.run("monitor", interval_ms=1_000)
    before = len(host.requests)
    listed = "".join(f'<lrmd_rsc_op lrmd_rsc_action="monitor" lrmd_rsc_interval="{ms}"/>' for ms in (1_000, 2_000))
    host.reply(host.last("get_recurring"), 0, f'<lrmd_rsc lrmd_rsc_id="web">{listed}</lrmd_rsc>')
    assert [each[0][0].get("lrmd_rsc_interval") for each in host.requests[before:]] == ["2000"]


@pytest.mark.parametrize("forged", [{"callid": 999}, {"rsc_id": "db"}, {"rsc_interval": 5}])
def test_a_result_that_nobody_requested_is_ignored(bench, host, forged):
    bench.run("stop")
    host.begin()(**forged)
    assert bench.results() == []


def test_a_host_cannot_answer_for_another(bench, host):
    other = bench.connect("r2")
    bench.run("stop")
    host.reply(host.last("exec"), 50)
    other.notify("lrmd_rsc_exec", rsc_id="web", rsc_interval=0, callid=50, exec_rc=0, exec_op_status=0)
    assert bench.results() == []


def test_a_result_is_read_although_the_daemon_did_not_escape_its_text(bench, host):
    bench.run("start")
    host.reply(host.last("exec"), 50)
    payload = (
        '<lrmd_notify lrmd_rsc_interval="0" lrmd_exec_rc="1" lrmd_exec_op_status="0" lrmd_callid="50" '
        'lrmd_op="lrmd_rsc_exec" lrmd_rsc_id="web" lrmd_rsc_exit_reason="é "a" <b>" lrmd_rsc_output="é"&" '
        'lrmd_remote_msg_id="0" lrmd_remote_msg_type="notify"/>'
    )
    host.send(b"".join(frames.encode(payload.encode(), 1)))
    assert [(each.rc, each.exit_reason) for each in bench.take(OperationResult)] == [(1, 'é "a" <b>')]


def test_a_flood_of_monitor_results_ends_the_connection(bench, host):
    bench.run("monitor", interval_ms=1_000)
    monitor = host.begin()
    for count in range(3 * MAX_EARLY_RESULTS):
        bench.advance(1_000)
        monitor(count % 2)
    bench.results()
    while not host.is_closed:
        monitor(len(bench.sent) % 2)
    assert bench.take(ConnectionLost)
    assert len(bench.results()) < MAX_EARLY_RESULTS


def test_a_rejected_operation_fails_and_the_resource_is_registered_again(bench, host):
    bench.run("start")
    host.reply(host.last("exec"), -19)
    (result,) = bench.take(OperationResult)
    assert (result.status, result.exit_reason) == ("error", "pacemaker-remoted rejected the operation (ENODEV)")
    bench.run("stop")
    assert len(host.all("rsc_register")) == 2


def test_an_operation_that_never_ends_times_out(bench, host):
    bench.run("start")
    start = host.begin()
    bench.run("stop")
    bench.advance(20_000 + GUARD_MARGIN_MS)
    start()
    assert (bench.results(), host.actions()) == ([("start", "timeout", 1)], ["start", "stop"])


def test_too_many_operations_for_a_resource_are_rejected(bench, host):
    for _ in range(MAX_WAITING_TASKS + 2):
        bench.run("notify")
    assert bench.results() == [("notify", "invalid", 1)]


def test_too_many_recurring_operations_are_rejected_but_a_stop_is_not(bench, host):
    for interval_s in range(1, MAX_RECURRING + 2):
        bench.run("monitor", interval_ms=interval_s * 1_000)
    assert bench.results() == [("monitor", "invalid", 1)]
    bench.run("stop")
    assert host.actions()[-1] == "stop"


def test_a_cleanup_waits_for_the_running_operation_and_runs_once(bench, host):
    bench.run("start")
    start = host.begin()
    bench.run("notify")
    cleanup = bench.ask(ForgetResource(resource_id="web", user_data="cleanup", node="r1"))
    bench.run("monitor")
    assert (bench.results(), bench.take(Forgotten)) == ([("notify", "cancelled", 1)], [])
    start()
    assert [each.deleted for each in bench.take(OperationResult)] == [True]
    host.begin()()
    bench.ask(cleanup)
    bench.ask(GetRemoteHistories())
    assert [each.operation for each in bench.take(RemoteHistories)[0].histories[0].results] == ["monitor"]
    assert (len(bench.take(Forgotten)), len(host.all("unregister"))) == (2, 1)


def test_the_history_has_results_and_sent_operations_but_no_waiting_promotion(bench, host):
    bench.run("start")
    host.begin()()
    notify = bench.run("notify")
    bench.run("promote")
    bench.ask(GetRemoteHistories())
    (history,) = bench.take(RemoteHistories)[0].histories
    assert ([(each.operation, each.node) for each in history.results], history.running) == ([("start", "r1")], [notify])
    assert bench.results() == [("start", "done", 0), ("promote", "cancelled", 1)]


def test_without_a_connection_only_operations_fail(bench):
    bench.run("stop")
    bench.ask(ForgetResource(resource_id="web", node="r1"))
    assert bench.results() == [("stop", "not connected", 1)]
    assert bench.sent == [Forgotten(resource_id="web", node="r1")]

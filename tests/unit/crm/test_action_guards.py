# SPDX-License-Identifier: GPL-2.0-or-later
"""When the DC does not schedule, does not send an action, or does not take a result for the end of one."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from ha.attrd.msg import CountFailure
from ha.ccm.msg import MembershipEvent
from ha.crm import msg
from ha.crm.core.dc.dispatcher import RECORD_TIMER
from ha.crm.core.dc.status_writer import BURST_ACTIONS
from ha.crm.model.status import GRACE
from ha.lib.machine import Arm, Note
from ha.lrm.msg import ARRIVES_FROM, RunOperation
from ha.pe.msg import Schedule, Scheduled
from ha.remote.msg import SessionBegun
from ha.te.msg import ActionDone, StartTransition
from tests.unit.crm.lone_dc import CONNECTION, FENCING, THREE, TWO, LoneDc
from tests.unit.crm.test_fencing_guards import connected, failures
from tests.unit.pe.small_cib import operation

GRAPH = "<transition_graph><synapse/></transition_graph>"
N2_TO_N3 = {"migrate_source": "n2", "migrate_target": "n3"}


def outcomes(dc):
    return [each.ok for each in dc.take(ActionDone)]


# The CIB -------------------------------------------------------------------------------------------------------------


def test_the_scheduler_does_not_run_while_the_cib_is_reloaded():
    dc = LoneDc(options=FENCING)
    dc.become_primary()
    dc.take(Schedule)
    dc.dc.cib.mark_stale()
    dc.dc.triggers.request_run("a test")
    dc.fire("schedule/batch")
    assert dc.take(Schedule) == []
    dc.load()
    dc.commit()
    assert dc.take(Schedule)


def test_the_scheduler_does_not_run_until_a_node_has_acknowledged_a_cleanup():
    dc = LoneDc(options=FENCING)
    dc.become_primary()
    dc.take(Schedule)
    dc.dc.cleanups.request("n2", "web")
    dc.dc.triggers.request_run("a cleanup")
    dc.fire("schedule/batch")
    assert dc.take(Schedule) == []
    (order,) = dc.take(msg.Order)
    dc.dc.on_action_acknowledged("n2", order.transition_key)
    dc.fire("schedule/batch")
    assert dc.take(Schedule)


def test_a_blocking_failure_enters_the_commitment_once_it_is_committed():
    dc = LoneDc()
    dc.become_primary()
    dc.report("n2", dc.result("web", "stop", 1))
    dc.dc.on_configuration_change()
    n2 = dc.dc.status.copy.nodes["n2"]
    assert n2.commitment.unmanaged == set()
    dc.commit()
    assert n2.commitment.unmanaged == {"web"}


@pytest.mark.parametrize(("grace", "sent"), [("0", ["start web"]), ("auto", [])])
def test_without_fencing_a_start_waits_for_its_record_unless_the_takeover_grace_is_zero(grace, sent):
    dc = LoneDc(options={"takeover-grace": grace})
    dc.request("start", "web", "n2")
    assert dc.orders() == sent


def test_the_loss_of_a_node_is_written_at_once_during_a_burst():
    dc = LoneDc(options=FENCING)
    dc.become_primary()
    for number in range(BURST_ACTIONS):
        dc.request("stop", f"web{number}", "n2")
    dc.dc.nodes.set_lost("n3")
    dc.fire("schedule/batch")
    assert not dc.dc.status.copy.has_changes


def test_a_scheduler_run_has_its_first_trigger_as_its_reason():
    triggers = LoneDc().dc.triggers
    triggers.on_run_began()
    for reason in ("first", "second"):
        triggers.request_run(reason)
    assert triggers.reason == "first"


def test_a_slow_start_is_recorded_as_pending():
    dc = LoneDc(options=FENCING)
    dc.request("start", "web", "n2")
    (timer,) = (each.timer for each in dc.effects if isinstance(each, Arm) and each.timer == RECORD_TIMER)
    dc.fire(timer)
    assert dc.dc.status.copy.find("n2", "web").pending_keys == {dc.last_key}


# Views ---------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("is_in_doubt", [False, True])
def test_a_graph_is_discarded_while_quorum_is_in_doubt(is_in_doubt):
    dc = LoneDc()
    dc.dc.scheduler.run(1)
    if is_in_doubt:
        dc.give("ccm", MembershipEvent(event="NOT_PRIMARY", view=dc.view))
    dc.give("pengine", Scheduled(request_id=dc.machine.member.scheduler_runs.latest, generation=1, graph=GRAPH))
    assert len(dc.take(StartTransition)) == (not is_in_doubt)


def test_no_action_is_sent_during_an_election():
    dc = LoneDc(options=FENCING)
    dc.begin_transition()
    dc.change_view("n1", "n2", "n3")
    dc.request("stop", "web", "n2")
    dc.dc.courier.send_due()
    dc.machine.member.context.batches.send_all()
    assert dc.dc.actions.by_key and dc.machine.member.context.take() == []


def test_a_change_of_quorum_during_an_election_writes_nothing():
    dc = LoneDc(options=FENCING)
    dc.change_view(*TWO)
    writes = set(dc.dc.cib.pending_writes)
    dc.give("ccm", MembershipEvent(event="INVALID", view=replace(dc.view, quorate=False)))
    assert set(dc.dc.cib.pending_writes) == writes


@pytest.mark.parametrize("is_busy", [False, True])
def test_a_frozen_partition_without_fencing_drops_the_state_of_its_dc_only_if_an_action_is_pending(is_busy):
    dc = LoneDc(options={"no-quorum-policy": "freeze"})
    before = dc.dc
    if is_busy:
        dc.request("start", "web", "n1")
    dc.change_view("n1")
    assert (dc.dc is not before) == is_busy


def test_a_node_in_its_takeover_grace_gets_no_action():
    dc = LoneDc()
    dc.enter(*TWO)
    assert dc.request("stop", "web", "n3") == "n3 is unreachable"


# Results -------------------------------------------------------------------------------------------------------------


def test_only_the_node_of_an_action_can_end_it():
    dc = LoneDc(options=FENCING)
    dc.request("stop", "web", "n2")
    result = dc.result("web", "stop", user_data=dc.last_key)
    dc.report("n3", result)
    assert outcomes(dc) == []
    dc.report("n2", result)
    assert outcomes(dc) == [True]


def test_a_cancelled_operation_has_not_succeeded():
    dc = LoneDc(options=FENCING)
    dc.request("stop", "web", "n2")
    dc.report("n2", dc.result("web", "stop", user_data=dc.last_key, status="cancelled"))
    assert outcomes(dc) == [False]


def test_a_failure_that_is_reported_twice_is_counted_once():
    dc = LoneDc(options=FENCING)
    failure = dc.result("web", "start", 1)
    for _ in range(2):
        dc.report("n2", failure)
    assert len(dc.take(CountFailure)) == 1


def test_a_stop_keeps_a_pending_entry_whose_transition_is_unknown():
    dc = LoneDc(options=FENCING)
    stop = dc.result("db", "stop")
    promotion = RunOperation(resource=stop.resource, operation="promote", timeout_ms=1, user_data="no transition key")
    dc.dc.history.record_pending("n2", promotion)
    dc.report("n2", stop)
    assert dc.dc.status.copy.find("n2", "db").pending_keys == {"no transition key"}


def test_a_failure_that_a_joining_node_no_longer_has_is_deleted():
    dc = LoneDc(options=FENCING)
    start = dc.result("web", "start")
    dc.report("n2", start)
    dc.report("n2", dc.result("web", "monitor", 1, interval_ms=10_000))
    dc.join("n2", [start])
    assert list(dc.dc.status.copy.nodes["n2"].failures()) == []


# Live migration ------------------------------------------------------------------------------------------------------


def test_a_stop_on_the_target_of_a_pending_migration_still_expects_the_resource():
    dc = LoneDc(options=FENCING)
    resource = dc.result("vm", "start").resource
    migration = RunOperation(resource=resource, operation="migrate_to", timeout_ms=1, user_data=dc.key(), meta=N2_TO_N3)
    dc.dc.history.record_pending("n2", migration)
    dc.request("stop", "vm", "n3")
    assert dc.dc.actions.by_key[dc.last_key].content.meta.get(ARRIVES_FROM) == "n2"


def test_the_probe_of_a_migration_target_is_followed_by_a_scheduler_run():
    dc = LoneDc(options=FENCING)
    dc.report("n2", dc.result("vm", "migrate_to", meta=N2_TO_N3))
    dc.request("monitor", "web", "n3")
    assert not dc.dc.triggers.follow_up
    dc.request("monitor", "vm", "n3")
    assert dc.dc.triggers.follow_up


# Recovery without fencing --------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("task", "is_urgent"), [("stop", True), ("monitor", False)])
def test_without_quorum_only_stops_and_demotions_are_urgent(task, is_urgent):
    dc = LoneDc(members=("n1",), lost=("n2", "n3"))
    dc.request(task, "web", "n1")
    assert dc.dc.actions.by_key[dc.last_key].content.urgent == is_urgent


def test_a_node_that_is_lost_during_its_shutdown_is_expected_to_stop_everything():
    dc = LoneDc()
    dc.has_run("n2", "web", "start")
    dc.dc.nodes.record_left_running("n2")
    dc.dc.departures.on_unreachable("n2", GRACE)
    assert dc.dc.status.copy.nodes["n2"].attributes["left_running"] == ""


def test_a_failed_stop_on_a_node_that_is_down_does_not_block_the_recovery_of_another():
    failure = operation("web", "stop", "n5", rc=1, name="web_last_failure_0")
    history = [{"n4": {"web": operation("web", "start", "n4")}, "n5": {"web": failure}}]
    dc = LoneDc(nodes=(*THREE, "n4", "n5"), members=(*THREE, "n4"), down=("n5",), history=history)
    dc.enter(*THREE)
    n4 = dc.dc.status.copy.nodes["n4"]
    assert n4.is_pending_recovery and not n4.attributes.get("left_running")


def test_the_operator_is_asked_once_to_confirm_that_a_node_is_down():
    dc = LoneDc(options={"no-quorum-policy": "freeze"})
    dc.enter(*TWO)
    dc.fire("grace/n3")
    assert sum(isinstance(each, Note) and "ha fencing confirm n3" in each.text for each in dc.effects) == 1


# Shutdowns -----------------------------------------------------------------------------------------------------------


def test_a_node_may_not_leave_by_a_graph_that_probes_it():
    refusal = LoneDc(options=FENCING).request_event("do_shutdown", "n2", node_is_probed=True)
    assert refusal == "the node's resources have not been probed yet"


@pytest.mark.parametrize("is_leaving", [False, True])
def test_an_old_request_to_shut_down_is_deleted_when_its_node_joins(is_leaving):
    dc = LoneDc(late=("n2",), transient={"n2": {"shutdown": "1"}})
    dc.join("n2", leaving=is_leaving)
    assert dc.dc.status.copy.nodes["n2"].shutting_down == is_leaving


def test_a_node_in_maintenance_by_a_transient_attribute_may_leave_its_resources_running():
    dc = LoneDc(options=FENCING, transient={"n2": {"maintenance": "true"}})
    for node in ("n2", "n3"):
        dc.request_event("do_shutdown", node)
    assert [each.what.in_maintenance for each in dc.take(msg.Order)] == [True, False]


# Remote nodes --------------------------------------------------------------------------------------------------------


def test_a_remote_node_is_reached_through_the_source_of_an_abandoned_migration():
    dc = LoneDc(options=FENCING)
    dc.report("n2", dc.result("r1", "start", agent=CONNECTION))
    dc.report("n2", SessionBegun(node="r1", session="s1"))
    dc.report("n3", dc.result("r1", "monitor", 7, CONNECTION, user_data=dc.key(7), meta={ARRIVES_FROM: "n2"}))
    dc.report("n2", dc.result("r1", "migrate_to", agent=CONNECTION, meta=N2_TO_N3))
    assert dc.request("stop", "web", "r1", router="n3") == ""
    assert dc.dc.actions.by_key[dc.last_key].member == "n2"


def test_a_result_on_a_remote_node_does_not_hide_a_start_that_is_pending_there():
    dc = connected()
    dc.request("stop", "web", "r1", router="n3")
    stop = dc.result("web", "stop", node="r1", user_data=dc.last_key)
    dc.request("start", "web", "r1", router="n3")
    dc.report("n3", stop)
    assert dc.dc.status.copy.find("r1", "web").pending_keys == {dc.last_key}


def test_a_failed_stop_of_a_connection_is_not_excused_by_maintenance():
    dc = connected()
    dc.dc.remote_nodes.on_maintenance({"r1": True})
    dc.report("n3", dc.result("r1", "stop", 1, CONNECTION))
    assert failures(dc, "n3") == [("r1", "stop")]

# SPDX-License-Identifier: GPL-2.0-or-later
"""The parts of the DC refuse a caller that breaks one of their invariants."""

from __future__ import annotations

import pytest

from ha.ccm.msg import MembershipEvent
from ha.crm.core.dc.triggers import Demand
from ha.crm.model.configuration import Configuration
from ha.crm.model.recovery.commitments import commitments_for
from ha.crm.model.recovery.verdict import Loss, RecoverNow, RecoverySettings, recovery_verdict
from ha.crm.model.status import NodeRecord
from tests.unit.crm.lone_dc import FENCING, LoneDc

LOST = Loss(1_000, was_clean=False)
SETTINGS = RecoverySettings((Configuration(),), skew_ms=0, watchdog_wait_ms=0)


def test_no_transition_starts_in_doubt():
    dc = LoneDc()
    dc.give("ccm", MembershipEvent(event="NOT_PRIMARY", view=dc.view))
    with pytest.raises(AssertionError, match="quorum is in doubt"):
        dc.begin_transition()


def test_an_action_is_dispatched_once():
    dc = LoneDc()
    dc.request("stop", "web", "n2")
    with pytest.raises(AssertionError, match="dispatched twice"):
        dc.dc.dispatcher.run_operation(dc.dc.actions.by_key[dc.last_key].request)


def test_a_start_that_must_be_recorded_is_not_sent_without_its_entry():
    dc = LoneDc()
    dc.request("start", "web", "n2")
    action = dc.dc.actions.recording[dc.last_key]
    action.is_recorded, action.blocking_writes = False, frozenset()
    with pytest.raises(AssertionError, match="without a pending entry"):
        dc.dc.dispatcher.send_recorded()


def test_only_the_host_of_the_session_reports_for_a_remote_node():
    dc = LoneDc()
    with pytest.raises(AssertionError, match="n2 does not have the session of r1"):
        dc.dc.remote_nodes.record_result("n2", dc.result("web", "stop", node="r1"), None)


def test_a_result_of_the_scheduler_needs_a_run_that_no_failure_has_overtaken():
    triggers = LoneDc().dc.triggers
    with pytest.raises(AssertionError, match="no scheduler run is pending"):
        triggers.accept_result()
    triggers.on_run_began()
    triggers.request_run("a failure")
    triggers.demand = Demand.NONE
    with pytest.raises(AssertionError, match="has overtaken the result"):
        triggers.accept_result()


def test_neither_a_member_nor_an_unfenced_node_is_recovered():
    dc = LoneDc(options=FENCING).dc
    with pytest.raises(AssertionError, match="n2 is a member"):
        dc.recovery._decide(dc.status.copy.nodes["n2"], LOST)
    with pytest.raises(AssertionError, match="n2 must be fenced"):
        dc.recovery._recover("n2", RecoverNow(0, ()))


def test_a_verdict_is_for_a_cluster_node_that_has_been_lost():
    with pytest.raises(AssertionError, match="no takeover grace covers it"):
        recovery_verdict(LOST, NodeRecord("r1", "r1", {"remote_node": "true"}), [], SETTINGS, now=2_000)
    with pytest.raises(AssertionError, match="in the future"):
        recovery_verdict(LOST, NodeRecord("n2", "n2"), [], SETTINGS, now=999)


def test_a_commitment_is_for_a_member():
    with pytest.raises(AssertionError, match="outside the cluster"):
        commitments_for([NodeRecord("n2", "n2")], Configuration(), with_new_failures=False)

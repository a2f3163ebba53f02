# SPDX-License-Identifier: GPL-2.0-or-later
"""The starts and promotions that the DC holds back, although the scheduler has asked for them."""

from __future__ import annotations

import pytest

from ha.remote.msg import SessionBegun
from tests.unit.crm.lone_dc import CONNECTION, FENCING, LoneDc

UNREPORTED = "n3 has not reported its resources yet"


def test_a_promotion_waits_for_a_member_that_has_not_rejoined():
    dc = LoneDc(late=("n3",), options=FENCING)
    dc.has_run("n2", "db", "start")
    assert dc.request("promote", "db", "n2") == UNREPORTED
    assert dc.orders() == []


def test_a_promoted_instance_may_be_promoted_again_while_a_member_has_not_rejoined():
    dc = LoneDc(late=("n3",), options=FENCING)
    dc.has_run("n2", "db", "start", "promote")
    dc.begin_transition()
    dc.has_run("n2", "db", "demote")
    assert dc.request("promote", "db", "n2") == ""
    assert dc.orders() == ["promote db"]


def test_a_remote_node_vouches_for_its_resources_only_while_its_host_is_joined():
    def restart(*, is_host_joined):
        dc = LoneDc(late=("n3",), options=FENCING)
        dc.report("n2", dc.result("r1", "start", agent=CONNECTION))
        dc.report("n2", SessionBegun(node="r1", session="s1"))
        dc.report("n2", dc.result("web", "start", node="r1"))
        if not is_host_joined:
            dc.request_join("n2", "restarted")
        return dc.request("start", "web", "r1", router="n2")

    assert restart(is_host_joined=True) == ""
    assert restart(is_host_joined=False) == "n2 has not reported its resources yet"


@pytest.mark.parametrize(
    ("task", "rc", "refusal"),
    [("start", 0, ""), ("monitor", 1, "there is no quorum, and it may be active on a lost node")],
)
def test_a_frozen_partition_restarts_only_what_it_certainly_runs(task, rc, refusal):
    dc = LoneDc(members=("n1",), lost=("n2", "n3"), options={**FENCING, "no-quorum-policy": "freeze"})
    dc.dc.history.record_result("n1", dc.result("web", task, rc))
    assert dc.request("start", "web", "n1") == refusal


def test_what_a_member_has_run_is_no_longer_permitted_once_that_member_is_missing_too():
    dc = LoneDc(late=("n3",), options=FENCING)
    dc.has_run("n2", "web", "start")
    dc.begin_transition()
    dc.dc.transition.on_ended()
    dc.has_run("n2", "web", "stop")
    dc.request_join("n2", "restarted")
    assert dc.request("start", "web", "n1") == "n2 has not reported its resources yet"


def test_a_stop_does_not_wait_for_a_member_that_has_not_rejoined():
    assert LoneDc(late=("n3",), options=FENCING).request("stop", "web", "n2") == ""


@pytest.mark.parametrize(
    ("options", "refusal"), [(FENCING, "n2 has not reported yet whether sbd runs there"), ({}, "")]
)
def test_a_start_waits_for_sbd_only_with_fencing(options, refusal):
    dc = LoneDc(options=options, resources='<primitive id="disk" class="stonith" type="fence_sbd"/>')
    dc.join("n2", reports_sbd=True)
    assert dc.request("start", "web", "n2") == refusal

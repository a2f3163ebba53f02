# SPDX-License-Identifier: GPL-2.0-or-later
"""The starts and promotions that the DC holds back, although the scheduler has asked for them."""

from __future__ import annotations

from tests.unit.crm.lone_dc import FENCING, LoneDc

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

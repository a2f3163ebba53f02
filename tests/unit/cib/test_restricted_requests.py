# SPDX-License-Identifier: GPL-2.0-or-later
"""What the workers without a CIB answer to a user under ACLs."""

import pytest

from ha.attrd.msg import NODE_CHECK, Attribute, Attributes, UpdateAttribute
from ha.crm.msg import Cleanup, FollowDrill, FollowTrial, GetState, State, TryChecks, WatchTimeline
from ha.ipc.restricted_requests import has_details, is_open, refusal, without_details
from ha.logd.msg import GetEvidence
from ha.lrm.msg import GetActivities
from ha.stonith.msg import ConfirmFenced, DeviceDrill, DrillCheck, FencingStatus, Finding

REACHES = ("everything", "whole CIB", "part of the CIB")


@pytest.mark.parametrize(
    ("worker", "message", "served"),
    [
        ("logd", GetEvidence(request_id="1", node="n2", seconds=60), REACHES[:1]),
        ("crmd", FollowTrial(request_id="1", node="n2", trial="t", resources=()), REACHES[:1]),
        ("crmd", TryChecks(request_id="1", node="n2", trials=(), within_ms=1), REACHES[:1]),
        ("crmd", FollowDrill(request_id="1", node="n2", drill="d"), REACHES[:1]),
        ("attrd", UpdateAttribute(request_id="1", node="#readiness", name="resource-drill", value="x"), REACHES[:1]),
        ("attrd", UpdateAttribute(request_id="1", name=NODE_CHECK, value=None), REACHES[:1]),
        ("attrd", UpdateAttribute(request_id="1", name="#health-disk", value="red"), REACHES),
        ("lrmd", GetActivities(), REACHES[:2]),
        ("crmd", WatchTimeline(request_id="1"), REACHES[:2]),
        ("crmd", GetState(request_id="1"), REACHES),
        ("crmd", Cleanup(request_id="1"), REACHES),
        ("stonithd", ConfirmFenced(request_id="1", target="n2"), REACHES),
    ],
)
def test_a_request_is_served_as_far_as_its_user_may_read(worker, message, served):
    assert tuple(reach for reach in REACHES if is_open(worker, message) or not refusal(message, reach)) == served


def test_the_state_of_the_crmd_names_no_resource():
    state = State(request_id="1", node="n1", fsm="S_IDLE", dc="n1", idle=True, waits=("payroll is stopping",))
    assert without_details(state) == State(request_id="1", node="n1", fsm="S_IDLE", dc="n1", idle=True)


def test_the_fencing_status_keeps_a_failure_without_its_reason_or_digest():
    check = DrillCheck("monitor", False, reason="hidden-address refuses", remedy="check hidden-address")
    status = FencingStatus(
        request_id="1", enabled=True, nodes=[], drills=[DeviceDrill("power", "n1", "hidden-digest", 0, 0, [check])],
        findings=[Finding("hidden-address refuses", "check hidden-address", device="power")], drill_interval_ms=0,
    )  # fmt: skip
    reduced = without_details(status)
    assert "hidden-" not in repr(reduced)
    assert [drill.ok for drill in reduced.drills] == [False]
    assert [finding.device for finding in reduced.findings] == ["power"]


def test_attrd_withholds_the_shared_records():
    plain = Attributes(request_id="", attributes=[Attribute("n1", "pingd", "1")])
    both = Attributes(request_id="", attributes=[*plain.attributes, Attribute("#forecast", "#losses", "x")])
    assert has_details(both) and not has_details(plain) and without_details(both) == plain

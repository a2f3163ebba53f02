# SPDX-License-Identifier: GPL-2.0-or-later
"""A member passes the trial of checks to lrmd, and always answers."""

from ha.crm import msg
from ha.lib.machine import Lost
from ha.lrm.msg import CheckOutcome, CheckTrial, CheckTrialsEnded, RunCheckTrials
from tests.unit.crm.test_remote_member import LRMD, Follower

TRIALS = (CheckTrial("web", {"command": "ready"}),)
RELAY = msg.Relay(serial=1, request=msg.TryChecks(request_id="r", node="n1", trials=TRIALS, within_ms=10_000))


def test_the_outcomes_go_to_the_caller_alone():
    node, outcomes = Follower(linked=False), (CheckOutcome("failed", "exit code 1"),)
    node.receive(node.dc, RELAY)
    (run,) = node.take(RunCheckTrials, LRMD)
    node.receive(LRMD, CheckTrialsEnded(serial=run.serial, outcomes=outcomes))
    assert run.trials == TRIALS
    assert [each.answer.outcomes for each in node.take(msg.Relayed)] == [outcomes]
    assert node.reported() == []


def test_the_caller_learns_that_lrmd_is_gone():
    node = Follower(linked=False)
    node.receive(node.dc, RELAY)
    node.give(Lost(LRMD))
    node.receive(node.dc, RELAY)
    assert [each.answer.failure for each in node.take(msg.Relayed)] == ["lrmd has exited", "lrmd is not running"]

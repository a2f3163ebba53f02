# SPDX-License-Identifier: GPL-2.0-or-later
"""A check that is tried before it is configured counts for nothing, delays nothing, and ends in time."""

import pytest

from ha.lib.machine import Lost
from ha.lrm.core.check_trials import MAX_PARALLEL
from ha.lrm.model.peers import CRMD
from ha.lrm.msg import CheckOutcome, CheckTrial, CheckTrialsEnded, RunCheckTrials
from tests.unit.lrm.test_checks import OWN_ERROR, PASSES, REFUSED, STUCK, Checked
from tests.unit.lrm.world import order, told

WEB = CheckTrial("web", {"tcp": "127.0.0.1:80"})


def request(*trials):
    return RunCheckTrials(serial=7, trials=trials, within_ms=10_000)


def outcomes(world):
    return [each.outcomes for each in world.sent if isinstance(each, CheckTrialsEnded)]


def test_each_check_is_tried_once_and_no_result_is_reported():
    world = Checked(REFUSED).run(request(*[WEB] * 20), 20_000)
    assert outcomes(world) == [(CheckOutcome("failed", REFUSED),) * 20]
    assert (len(world.attempts), told(world), world.records) == (20, [], {})


@pytest.mark.parametrize("values", [
    {"command": "../x"}, {}, {"tcp": "[:80"}, {"http": "http://[a/"}, {"command": "x", "timeout": "9" * 5_000},
    {"command": "x", "later": "key"},
])  # fmt: skip
def test_an_invalid_check_is_not_run(values):
    world = Checked(PASSES).run(request(CheckTrial("web", values), WEB))
    assert [each.verdict for each in outcomes(world)[0]] == ["cannot run", "passed"]
    assert len(world.attempts) == 1


def test_an_error_of_lrmd_is_no_verdict_on_the_check():
    assert outcomes(Checked(OWN_ERROR).run(request(WEB))) == [(CheckOutcome("unknown", OWN_ERROR),)]


def test_checks_that_hang_delay_no_operation_and_are_killed_at_the_deadline():
    world = Checked(STUCK).run(request(*[WEB] * 300))
    world.run(order("web", "start"), 9_000)
    assert (told(world), outcomes(world), len(world.attempts)) == (["web start 0 done"], [], MAX_PARALLEL)
    world.advance(1_000)
    assert outcomes(world) == [(CheckOutcome("unknown", "no result within 10 s"),) * 300]
    assert world.killed == world.attempts
    world.service = PASSES
    assert outcomes(world.run(request(WEB)))[1] == (CheckOutcome("passed"),)


def test_the_next_crmd_gets_no_answer_to_its_predecessor():
    world = Checked(STUCK).run(request(WEB))
    world.give(Lost(CRMD))
    world.advance(20_000)
    assert (outcomes(world), len(world.killed)) == ([], 1)

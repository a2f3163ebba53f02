# SPDX-License-Identifier: GPL-2.0-or-later
"""A failure that was cleared stays in the node's history, and never counts as new again."""

import pytest
from msgspec.structs import replace

from ha.lrm.model.queue import ResourceQueue
from ha.lrm.msg import History, RunOperation
from tests.unit.crm.test_controller import crmd
from tests.unit.crm.test_history_recorder import VM, ended, recorder

FAILED_START = replace(ended("start", 5, "1:1:0:dc"), rc=1)
STOP, START = ended("stop", 6, "1:2:0:dc"), ended("start", 7, "1:3:0:dc")
MONITOR = replace(ended("monitor", 8, "2:3:0:dc"), interval_ms=1_000)
FAILED_MONITOR, RECOVERED = replace(MONITOR, rc=1, last_rc_change_s=20), replace(MONITOR, last_rc_change_s=30)


def past(result):
    return replace(result, is_past=True)


def pending(result):
    return RunOperation(resource=VM, operation=result.operation, timeout_ms=1, user_data=result.user_data)


def recorded(*operations):
    history, status = recorder()
    for each in operations:
        (history.record_pending if isinstance(each, RunOperation) else history.record_result)("n2", each)
    history.clear_failure("n2", "vm")
    return history, status.copy


def test_lrmd_marks_a_failure_as_past_once_another_result_has_followed():
    queue = ResourceQueue(VM)
    queue.remember(FAILED_START, None)
    assert queue.results() == [FAILED_START]
    queue.remember(STOP, None)
    assert queue.results() == [past(FAILED_START), STOP]


def test_a_member_reports_a_missed_result_but_no_past_failure():
    member = crmd().member
    member.executor.on_history([past(FAILED_START), START], goes_to_dc=False)
    assert member.reports.has(START.user_data) and not member.reports.has(FAILED_START.user_data)


def test_a_restarted_crmd_reports_nothing_that_its_join_will_carry():
    member = crmd().member
    member.on_history(History(results=[FAILED_START], running=[]), is_transition_running=False)
    assert member.reports.unacknowledged_count == 0


CLEARED = {
    "stopped since": ([FAILED_START, STOP], [past(FAILED_START), STOP]),
    "starting again": ([FAILED_START, STOP, pending(START)], [past(FAILED_START), START]),
    "still the last operation": ([FAILED_START], [FAILED_START]),
    "the history was deleted": ([], [past(FAILED_START), STOP]),
    "the monitor has recovered": ([START, FAILED_MONITOR, RECOVERED], [START, past(FAILED_MONITOR), RECOVERED]),
    "the monitor is cancelled": ([START, MONITOR, FAILED_MONITOR], [START, past(FAILED_MONITOR)]),
}


@pytest.mark.parametrize(("before", "sent"), CLEARED.values(), ids=CLEARED)
def test_a_join_does_not_bring_a_cleared_failure_back(before, sent):
    history, status = recorded(*before)
    assert history.replace_history("n2", sent, []) == []
    operations = status.find("n2", "vm").operations
    assert "vm_last_0" in operations and "vm_last_failure_0" not in operations


MISSED = {
    "the present state": ([START], FAILED_MONITOR, [START]),
    "after the recorded run": ([START, MONITOR], past(FAILED_MONITOR), [START, RECOVERED]),
    "of the pending operation": ([pending(FAILED_START)], past(FAILED_START), [STOP]),
}


@pytest.mark.parametrize(("before", "failure", "others"), MISSED.values(), ids=MISSED)
def test_a_join_counts_a_failure_that_no_dc_has_recorded(before, failure, others):
    history, _ = recorded(*before)
    assert history.replace_history("n2", [failure, *others], []) == [failure]


def test_the_dc_ignores_a_failure_that_is_reported_again():
    history, status = recorded(FAILED_START, STOP)
    assert not history.record_result("n2", FAILED_START)
    assert not status.is_active("n2", "vm")


def test_a_monitor_may_fail_in_the_same_second_as_a_later_probe():
    history, _ = recorded(START, MONITOR, ended("monitor", 20, "1:4:0:dc"))
    assert history.record_result("n2", FAILED_MONITOR)

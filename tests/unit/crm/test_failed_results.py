# SPDX-License-Identifier: GPL-2.0-or-later
"""How the DC records and counts degraded results, ignored failures, failed reloads and demotions."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from ha.attrd.msg import CountFailure, UpdateAttribute
from ha.cib.language.history import DIGESTS_OF, is_cancelled
from ha.lib.machine import Send
from tests.unit.crm.test_controller import crmd, view
from tests.unit.crm.test_history_recorder import ended, recorder

MONITOR = replace(ended("monitor", 5, "1:1:0:dc"), interval_ms=1_000)


def updates(result, **options):
    machine = crmd()
    view(machine, "n1")
    machine.dc.fail_counts.count("n2", result, **options)
    return [each.message for each in machine.member.context.take() if isinstance(each, Send)]


@pytest.mark.parametrize(
    ("interval_ms", "is_first_run", "kind"),
    [(0, False, UpdateAttribute), (1_000, True, UpdateAttribute), (1_000, False, CountFailure)],
)
def test_an_ignored_failure_counts_only_in_a_later_run_of_a_monitor(interval_ms, is_first_run, kind):
    result = ended("monitor" if interval_ms else "start", 5, "1:1:0:dc", on_fail="ignore")
    [update] = updates(replace(result, rc=1, interval_ms=interval_ms), is_first_run=is_first_run)
    assert isinstance(update, kind)
    assert kind is CountFailure or update.name == f"last-failure-vm#{result.operation}_{interval_ms}"


def test_a_reload_that_returns_an_error_counts_as_a_failed_start():
    [update] = updates(replace(ended("reload-agent", 5, "1:1:0:dc"), rc=1))
    assert (update.operation, update.fatal) == ("start", True)


@pytest.mark.parametrize(("rc", "failures"), [(190, []), (191, [("vm", "monitor")])])
def test_a_degraded_result_stays_listed_and_is_a_failure_only_in_the_wrong_role(rc, failures):
    history, status = recorder()
    history.record_result("n2", replace(MONITOR, rc=rc))
    assert list(status.copy.nodes["n2"].failures()) == failures
    history.record_result("n2", MONITOR)
    assert status.copy.find("n2", "vm").operations["vm_last_failure_0"]["rc-code"] == str(rc)


@pytest.mark.parametrize("interval_ms", [1_000, 2_000])
def test_a_cancellation_marks_only_the_failure_of_its_own_operation(interval_ms):
    history, status = recorder()
    history.record_result("n2", replace(MONITOR, rc=1))
    history.record_cancelled("n2", "vm", "monitor", interval_ms)
    assert is_cancelled(status.copy.find("n2", "vm").operations["vm_last_failure_0"]) == (interval_ms == 1_000)


@pytest.mark.parametrize("is_reported", [True, False], ids=["reported", "learnt at a join"])
def test_a_demotion_keeps_the_digest_of_the_promotion_also_across_a_join(is_reported):
    history, status = recorder()
    history.record_result("n2", replace(ended("promote", 5, "1:1:0:dc"), parameters={"port": "1"}))
    digest = status.copy.find("n2", "vm").operations["vm_last_0"]["op-digest"]
    demotion = replace(ended("demote", 6, "1:2:0:dc"), parameters={"port": "2"})
    if is_reported:
        assert history.record_result("n2", demotion) and not history.record_result("n2", demotion)
    history.replace_history("n2", [demotion], [])
    last = status.copy.find("n2", "vm").operations["vm_last_0"]
    assert (last["operation"], last[DIGESTS_OF], last["op-digest"]) == ("demote", "promote", digest)

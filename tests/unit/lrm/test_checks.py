# SPDX-License-Identifier: GPL-2.0-or-later
"""A resource's check holds back its start, fails its monitor, and never delays its stop."""

import pytest

from ha.cib.language.checks import IN_OPERATION, for_operation
from ha.lib.machine import Finished
from ha.lrm.core.emergency_stop import STOP_ORDER_WAIT_MS
from ha.lrm.model.execution import CHECK_JOB_PREFIX, AgentResult, AwaitUnitEnd, CheckResult, Done, KillAgent, RunCheck
from ha.lrm.msg import Account, CancelOperation, ForgetResource, GetAccount
from ha.rmd.msg import ResourcesStopped, StopResources
from tests.unit.lrm.world import Behaviour, World, order, told

META = for_operation({"check-http": "http://me:hunter2@127.0.0.1/ready?k=v", "check-timeout": "2s"})
START = order("web", "start", meta=META)
MONITOR = order("web", "monitor", interval_ms=10_000, meta=META)
PASSES, REFUSED, HANGS, STUCK = "", "refused", "no answer", "stuck"
OWN_ERROR = "its runner died"


class Checked(World):
    """`service` says how each attempt ends: at once, at its timeout (HANGS), or never (STUCK)."""

    def __init__(self, service, rc=0):
        self.service, self.attempts, self.killed = service, [], []
        super().__init__(lambda request: Behaviour(result=AgentResult(rc=rc)))

    def execute(self, operation, request):
        if isinstance(request, RunCheck):
            self.attempts.append(request.job)
            ended = Finished(operation, CheckResult(failure=self.service, is_own_error=self.service == OWN_ERROR))
            if self.service != STUCK:
                duration_ms = request.check.timeout_ms if self.service == HANGS else 1
                self.schedule(self.now + duration_ms, lambda: self.give(ended))
        elif isinstance(request, AwaitUnitEnd):
            self.unit_watch = operation
        elif isinstance(request, KillAgent) and request.job.startswith((CHECK_JOB_PREFIX, "unit-end")):
            self.killed.append(request.job)
            self.give(Finished(operation, Done()))
        else:
            super().execute(operation, request)

    def run(self, request, duration_ms=100):
        self.crmd_says(request)
        self.advance(duration_ms)
        return self

    def monitors(self, *services):
        for self.service in services:
            self.advance(10_011)


@pytest.mark.parametrize("restarts", [False, True])
def test_a_start_ends_when_the_check_first_passes(restarts):
    world = Checked(REFUSED).run(START, 3_000)
    if restarts:
        world.restart()
    world.run(START, 2_000)
    assert told(world) == []
    world.service = PASSES
    world.advance(600)
    assert (told(world), world.ran(), world.jobs) == (["web start 0 done"], ["web start"], {})
    assert world.results()[0].exec_ms >= 5_000


@pytest.mark.parametrize("service", [REFUSED, HANGS, OWN_ERROR])
def test_a_start_keeps_its_timeout_through_a_restart_of_lrmd(service):
    world = Checked(service).run(START, 10_000)
    world.restart()
    world.advance(9_900)
    assert told(world) == []
    world.advance(1_200)
    assert told(world) == ["web start 1 timeout"]
    reason = f"check http://127.0.0.1/ready did not pass within the start's timeout: {service}"
    assert world.results()[0].exit_reason == reason


@pytest.mark.parametrize(("rc", "failed"), [(0, 1), (190, 1), (8, 9), (191, 9)])
def test_a_monitor_fails_after_three_failures_in_a_row(rc, failed):
    world = Checked(PASSES, rc).run(MONITOR)
    world.monitors(REFUSED, REFUSED, PASSES, REFUSED, REFUSED)
    assert [each.rc for each in world.results()] == [rc]
    world.monitors(REFUSED)
    assert world.results()[1].exit_reason == "check http://127.0.0.1/ready failed 3 times in a row: refused"
    world.restart()
    world.monitors(REFUSED, REFUSED, REFUSED, PASSES)
    assert [each.rc for each in world.results()] == [rc, failed, rc]


def test_errors_of_lrmd_count_only_when_they_last_for_the_stall_timeout():
    world = Checked(PASSES).run(MONITOR)
    world.monitors(*[OWN_ERROR] * 11, PASSES, *[OWN_ERROR] * 11)
    assert told(world) == ["web monitor 0 done"]
    world.monitors(OWN_ERROR, OWN_ERROR)
    assert world.results()[1].exit_reason == f"cannot run check http://127.0.0.1/ready: {OWN_ERROR}"


def test_an_error_of_lrmd_clears_no_failure_of_the_service():
    world = Checked(PASSES).run(MONITOR)
    world.monitors(REFUSED, REFUSED, OWN_ERROR)
    assert told(world) == ["web monitor 0 done"]
    world.monitors(REFUSED, OWN_ERROR)
    assert told(world) == ["web monitor 0 done", "web monitor 1 done"]


def test_the_account_has_a_failing_check_until_it_passes_or_counts():
    def failing():
        world.crmd_says(GetAccount(serial=1))
        account = next(each for each in reversed(world.sent) if isinstance(each, Account))
        return [(each.check, each.failures, each.limit, each.reason) for each in account.failing_checks]

    world = Checked(REFUSED).run(MONITOR)
    assert failing() == [("check http://127.0.0.1/ready", 1, 3, "refused")]
    world.restart()
    assert failing()
    world.monitors(PASSES)
    assert not failing()
    world.monitors(REFUSED, REFUSED, REFUSED)
    assert not failing()
    world.monitors(PASSES, REFUSED)
    assert failing()
    world.run(order("web", "stop", meta=META))
    assert not failing()


def test_a_new_monitor_counts_from_zero():
    world = Checked(REFUSED).run(MONITOR)
    world.monitors(REFUSED)
    world.run(order("web", "monitor", "again", interval_ms=10_000, meta=META)).monitors(REFUSED)
    assert (len(world.attempts), told(world)) == (4, ["web monitor 0 done"] * 2)


@pytest.mark.parametrize("service", [HANGS, STUCK])
def test_a_slow_check_is_never_a_timeout_of_the_monitor(service):
    world = Checked(service).run(order("web", "monitor", interval_ms=10_000, timeout_ms=500, meta=META), 140_000)
    assert told(world) == ["web monitor 0 done"] * (service == HANGS) + ["web monitor 1 done"]


@pytest.mark.parametrize(("request_", "rc"), [
    *((order("web", name, meta=META), 0) for name in ("monitor", "stop", "promote", "demote", "notify")),
    (START, 1), (MONITOR, 7), (order("web", "start", meta={IN_OPERATION: "command ../../bin/true 1s 1"}), 0),
])  # fmt: skip
def test_other_operations_failed_agents_and_invalid_checks_run_no_check(request_, rc):
    world = Checked(REFUSED, rc).run(request_)
    assert (world.attempts, [each.rc for each in world.results()]) == ([], [rc])


@pytest.mark.parametrize("urgent", [False, True])
@pytest.mark.parametrize(("first", "service", "after_ms"), [
    (START, STUCK, 5), (START, HANGS, 100), (START, REFUSED, 100), (MONITOR, STUCK, 5), (MONITOR, HANGS, 100),
])  # fmt: skip
def test_a_stop_does_not_wait_for_the_check(first, service, after_ms, urgent):
    results = ["web start 1 cancelled"] if first is START else []
    world = Checked(service).run(first, after_ms).run(order("web", "stop", urgent=urgent), 20)
    assert told(world) == [*results, "web stop 0 done"]
    world.advance(60_000)
    assert (told(world), world.jobs) == ([*results, "web stop 0 done"], {})
    assert world.killed == ([] if service == REFUSED else world.attempts)


@pytest.mark.parametrize("message", [
    CancelOperation(resource_id="web", operation="monitor", interval_ms=10_000), ForgetResource(resource_id="web"),
])  # fmt: skip
def test_a_cancellation_does_not_wait_for_the_check(message):
    world = Checked(STUCK).run(MONITOR).run(message, 0)
    assert (len(world.sent), len(world.killed), told(world), world.jobs) == (1, 1, [], {})


def test_an_emergency_stop_does_not_wait_for_the_check():
    world = Checked(STUCK).run(START).run(order("db", "start", meta=META))
    world.rmd_says(StopResources())
    world.advance(STOP_ORDER_WAIT_MS + 100)
    assert (world.to_rmd, world.ran()[2:]) == ([ResourcesStopped(failed=[])], ["db stop", "web stop"])


@pytest.mark.parametrize("service", [REFUSED, HANGS])
def test_the_end_of_a_unit_fails_its_start_at_once_and_is_no_failure_of_the_check(service):
    world = Checked(service).run(order("web", "start", meta=META, agent_class="systemd"), 1_000)
    world.give(Finished(world.unit_watch, AgentResult(rc=7, exit_reason="it exited with status 1")))
    world.advance(1)
    (result,) = world.results()
    assert (result.rc, result.status, result.exit_reason) == (1, "done", "it exited with status 1")
    assert not result.failed_checks and not world.jobs

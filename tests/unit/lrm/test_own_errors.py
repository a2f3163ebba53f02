# SPDX-License-Identifier: GPL-2.0-or-later
"""An attempt that shows nothing about the resource is repeated, and fails the operation only if that lasts."""

import errno

import pytest
from msgspec.structs import replace

from ha.cib.language.tolerance import IN_OPERATION
from ha.lib.machine import Local, Received
from ha.lrm.core.emergency_stop import STOP_ORDER_WAIT_MS
from ha.lrm.io.results import agent_result
from ha.lrm.model.execution import AgentResult
from ha.lrm.msg import ForgetResource, GetAccount, WithdrawBeginnings
from ha.rmd.model import STALL_TIMEOUT_MS
from ha.rmd.msg import ResourcesStopped, StopResources
from ha.runner.model import End
from ha.stonith.msg import DeviceOperationDone
from tests.unit.lrm.world import Behaviour, World, order, told

OK = AgentResult(rc=0)
UNLAUNCHED = agent_result("ocf", "monitor", End(fate="not started", code=errno.ENOMEM))
LOST = agent_result("ocf", "monitor", End(fate="lost"))
MONITOR = order("web", "monitor", interval_ms=10_000)


class Node(World):
    """Each attempt ends with `outcome`."""

    def __init__(self, outcome):
        self.outcome = outcome
        super().__init__(lambda request: Behaviour(result=self.outcome))

    def run(self, request, duration_ms=100):
        self.crmd_says(request)
        self.advance(duration_ms)
        return self

    def then(self, outcome, duration_ms):
        self.outcome = outcome
        self.advance(duration_ms)

    def obstacles(self):
        self.crmd_says(GetAccount(serial=1))
        return [line.obstacle for line in (*self.sent[-1].recurring, *self.sent[-1].operations) if line.obstacle]


@pytest.mark.parametrize("error", [UNLAUNCHED, LOST])
def test_a_monitor_is_a_warning_until_its_cause_ends_or_the_time_is_over(error):
    node = Node(OK).run(MONITOR)
    for _ in range(2):
        node.then(error, STALL_TIMEOUT_MS)
        assert node.obstacles() == [error.exit_reason]
        node.then(OK, 1_100)
        assert (told(node), node.obstacles(), node.jobs) == (["web monitor 0 done"], [], {})
    node.then(error, STALL_TIMEOUT_MS + 11_000)
    assert told(node) == ["web monitor 0 done", "web monitor 1 error"]


@pytest.mark.parametrize("error", [UNLAUNCHED, LOST])
@pytest.mark.parametrize("operation", ["monitor", "stop"])
def test_a_probe_or_stop_has_no_result_until_its_agent_gives_one(operation, error):
    node = Node(error).run(order("web", operation), STALL_TIMEOUT_MS - 2_000)
    assert (told(node), node.obstacles()) == ([], [error.exit_reason])
    node.then(OK, 1_100)
    assert (told(node), node.evidence) == ([f"web {operation} 0 done"], [])
    assert told(Node(error).run(order("web", operation), STALL_TIMEOUT_MS + 100)) == [f"web {operation} 1 error"]


def test_a_start_is_repeated_only_if_it_was_not_launched_and_only_for_its_timeout():
    node = Node(UNLAUNCHED).run(order("web", "start"), 19_900)
    assert told(node) == []
    node.advance(200)
    assert told(node) == ["web start 1 error"]
    node = Node(LOST).run(order("web", "start"))
    assert (told(node), node.ran()) == (["web start 1 error"], ["web start"])


@pytest.mark.parametrize(("code", "result"), [(errno.ENOENT, "5 not installed"), (errno.EACCES, "4 error")])
def test_an_agent_that_is_missing_or_not_executable_fails_at_once(code, result):
    node = Node(agent_result("ocf", "monitor", End(fate="not started", code=code))).run(order("web", "monitor"))
    assert told(node) == [f"web monitor {result}"]


def test_tolerated_timeouts_do_not_multiply_the_time():
    node = Node(OK).run(replace(MONITOR, meta={IN_OPERATION: "3"}))
    node.then(AgentResult(rc=1, status="timeout", is_inconclusive=True), STALL_TIMEOUT_MS + 11_000)
    assert told(node) == ["web monitor 0 done", "web monitor 1 error"]


@pytest.mark.parametrize("first", [order("web", "monitor"), order("web", "start"), MONITOR])
def test_a_stop_does_not_wait_for_the_repeats_of_another_operation(first):
    node = Node(UNLAUNCHED).run(first, 5_000)
    node.behave = lambda request: Behaviour(result=OK if request.operation == "stop" else UNLAUNCHED)
    node.run(order("web", "stop"), 1_100)
    assert told(node)[-1] == "web stop 0 done"
    assert {each.status for each in node.results()[:-1]} <= {"cancelled"}


@pytest.mark.parametrize("message", [WithdrawBeginnings(), ForgetResource(resource_id="web", user_data="f")])
def test_a_start_that_is_no_longer_wanted_is_not_repeated(message):
    node = Node(UNLAUNCHED).run(order("web", "start"), 5_000).run(message, 0)
    attempts = len(node.runs)
    node.then(OK, 30_000)
    assert (told(node), len(node.runs)) == (["web start 1 cancelled"], attempts)


def test_an_emergency_stop_waits_for_the_launch_of_its_stop():
    node = Node(OK).run(order("web", "start"))
    node.rmd_says(StopResources())
    node.then(UNLAUNCHED, STOP_ORDER_WAIT_MS + 5_000)
    assert node.to_rmd == []
    node.then(OK, 1_100)
    assert node.to_rmd == [ResourcesStopped(failed=[])]


@pytest.mark.parametrize("after_ms", [5, 50])
def test_a_restart_of_lrmd_invents_no_result(after_ms):
    node = Node(UNLAUNCHED).run(order("web", "monitor"), after_ms)
    node.restart()
    node.run(order("web", "monitor"), 5_000)
    assert told(node) == []
    node.then(OK, 1_100)
    assert told(node) == ["web monitor 0 done"]


def test_a_fence_device_whose_agent_was_not_launched_has_not_failed():
    node = Node(OK).run(order("power", "start", agent_class="stonith"))
    for rc in (1, 1, 0):
        done = DeviceOperationDone(request_id=node.to_stonithd.pop().request_id, rc=rc, is_own_error=rc != 0)
        node.give(Received(Local("stonithd"), done))
        node.advance(1_100)
    assert told(node) == ["power start 0 done"]


def test_waiting_operations_hold_no_slot():
    node = Node(OK)
    node.behave = lambda request: Behaviour(result=OK if request.resource.id == "web" else UNLAUNCHED)
    for number in range(20):
        node.run(order(f"other{number}", "monitor", interval_ms=10_000), 0)
    assert told(node.run(MONITOR, 200)) == ["web monitor 0 done"]

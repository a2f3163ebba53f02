# SPDX-License-Identifier: GPL-2.0-or-later
"""`tolerate-timeouts` turns that many timeouts in a row of a recurring monitor into warnings, and nothing else."""

import pytest

from ha.lrm.model.execution import AgentResult
from ha.lrm.model.tolerance import limit_of
from ha.lrm.msg import Account, GetAccount, Resource
from tests.unit.lrm.world import Behaviour, World, order, told

INTERVAL_MS = 10_000
TWO = {"tolerate_timeouts": "2"}
WELL, ERROR, TIMEOUT = AgentResult(rc=0), AgentResult(rc=1), AgentResult(rc=1, status="timeout")


class Monitored(World):
    """Every operation after the start ends with `result`."""

    def __init__(self):
        self.result = WELL
        super().__init__(lambda request: Behaviour(result=self.result))
        self.processes["web"] = 100
        self.run(order("web", "start"), WELL)

    def run(self, request, result):
        self.result = result
        self.crmd_says(request)
        self.advance(20)
        return self

    def monitor(self, result, key="1:1:0:dc", meta=TWO):
        return self.run(order("web", "monitor", key, interval_ms=INTERVAL_MS, meta=meta), result)

    def after(self, *results):
        """Let the monitor run once for each result, and return what the crmd has received since the start."""
        for self.result in results:
            count = len(self.ran())
            while len(self.ran()) == count:
                self.advance(5)
            self.advance(20)
        return [line.removeprefix("web monitor ") for line in told(self)[1:]]

    def timeouts(self):
        self.crmd_says(GetAccount(serial=1))
        (line,) = next(each for each in reversed(self.sent) if isinstance(each, Account)).recurring
        return line.timeouts, line.tolerated_timeouts


def test_the_third_timeout_in_a_row_is_a_failure():
    world = Monitored().monitor(WELL)
    assert (world.after(TIMEOUT, TIMEOUT), world.timeouts()) == (["0 done"], (2, 2))
    assert (world.after(WELL), world.timeouts()) == (["0 done"], (0, 2))
    assert world.after(TIMEOUT, TIMEOUT) == ["0 done"]
    assert (world.after(TIMEOUT), world.timeouts()) == (["0 done", "1 timeout"], (0, 2))
    assert world.results()[-1].silent_ms >= 3 * INTERVAL_MS
    assert (world.after(TIMEOUT), world.timeouts(), world.jobs) == (["0 done", "1 timeout"], (0, 2), {})


def test_the_count_outlasts_a_restart_of_lrmd():
    world = Monitored().monitor(WELL)
    for result in (TIMEOUT, WELL, TIMEOUT, TIMEOUT):
        assert world.after(result) == ["0 done"]
        world.restart()
    assert world.after(TIMEOUT) == ["0 done", "1 timeout"]


@pytest.mark.parametrize("expected", [0, 7, 8])
def test_a_first_run_that_times_out_reports_the_expected_role_and_counts(expected):
    world = Monitored().monitor(TIMEOUT, f"1:1:{expected}:dc", TWO | {"op_target_rc": str(expected)})
    assert world.after() == world.after(TIMEOUT) == [f"{expected} done"]
    assert world.after(TIMEOUT) == [f"{expected} done", "1 timeout"]


def test_a_first_run_does_not_hide_a_known_failure():
    world = Monitored().monitor(ERROR).monitor(TIMEOUT, "1:2:0:dc")
    assert world.after() == ["1 done", "1 timeout"]
    world.run(order("web", "stop"), WELL).run(order("web", "start", "again"), WELL)
    assert world.monitor(TIMEOUT, "1:3:0:dc").after()[-1] == "0 done"


def test_an_error_is_a_failure_at_once():
    assert Monitored().monitor(WELL).after(TIMEOUT, ERROR) == ["0 done", "1 done"]


@pytest.mark.parametrize("restarts", [False, True])
def test_a_timeout_after_the_death_of_the_process_is_a_failure_at_once(restarts):
    world = Monitored().monitor(WELL)
    world.after(TIMEOUT)
    world.process_dies("web")
    if restarts:
        world.restart()
    world.advance(100)
    assert world.after() == ["0 done", "1 timeout"]


def test_timeouts_are_tolerated_again_when_a_daemon_has_only_changed_its_process():
    world = Monitored().monitor(WELL)
    world.process_dies("web")
    world.processes["web"] = 101
    world.advance(100)
    assert world.after(TIMEOUT, TIMEOUT) == ["0 done"]


@pytest.mark.parametrize("meta", [{}, {"tolerate_timeouts": "0"}, {"tolerate_timeouts": "often"}])
def test_without_a_valid_value_the_first_timeout_is_a_failure(meta):
    assert Monitored().monitor(WELL, meta=meta).after(TIMEOUT) == ["0 done", "1 timeout"]


@pytest.mark.parametrize(("operation", "interval_ms"), [("monitor", 0), ("start", 0), ("stop", 0), ("backup", 5_000)])
def test_no_other_operation_is_tolerated(operation, interval_ms):
    world = Monitored().run(order("web", operation, "other", interval_ms=interval_ms, meta=TWO), TIMEOUT)
    assert told(world)[1:] == [f"web {operation} 1 timeout"]


def test_a_fence_device_tolerates_timeouts():
    world = World()
    world.stonithd_connects()
    world.crmd_says(order("switch", "monitor", interval_ms=INTERVAL_MS, agent_class="stonith", meta=TWO))
    world.advance(120_000)  # stonithd never answers
    assert told(world) == ["switch monitor 0 done", "switch monitor 1 timeout"]


def test_the_connection_to_a_remote_node_tolerates_none():
    connection = Resource("far", "ocf", "remote", "pacemaker")
    assert limit_of(order("far", "monitor", interval_ms=INTERVAL_MS, meta=TWO, resource=connection)) == 0

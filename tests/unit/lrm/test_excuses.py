# SPDX-License-Identifier: GPL-2.0-or-later
"""The timeouts of monitors that the crmd has excused, because the peer in a two-node cluster is not fenced."""

from __future__ import annotations

import pytest

from ha.lrm.model.execution import AgentResult
from ha.lrm.msg import ExcuseTimeouts, GetHistory
from tests.unit.lrm.world import Behaviour, World, order, told

TIMEOUT = Behaviour(4_000, AgentResult(rc=1, status="timeout"))
PASSED, TIMED_OUT = "db monitor 0 done", "db monitor 1 timeout"


@pytest.fixture
def world():
    """Return an lrmd whose monitor has passed once. It then times out 5, 10, 15, ... s from now."""
    world = World()
    world.crmd_says(order("db", "monitor", interval_ms=1_000, timeout_ms=4_000))
    world.advance(20)
    world.behave = lambda request: TIMEOUT
    return world


def excuse(world, duration_ms):
    world.crmd_says(ExcuseTimeouts(until=world.now + duration_ms))


def test_the_excuse_ends_by_itself_with_the_last_run_that_overlaps_it(world):
    world.advance(2_000)
    excuse(world, 10_000)
    world.advance(17_000)
    world.crmd_says(GetHistory())
    assert told(world) == [PASSED] and [result.status for result in world.sent[-1].results] == ["done"]
    assert sum("not a failure" in note.text for note in world.notes) == 1
    world.advance(2_000)
    assert told(world) == [PASSED, TIMED_OUT]


def test_the_crmd_ends_the_excuse_early(world):
    excuse(world, 15_000)
    world.advance(2_000)
    excuse(world, 0)
    world.advance(9_000)
    assert told(world) == [PASSED, TIMED_OUT]


def test_other_failures_and_other_operations_count(world):
    excuse(world, 60_000)
    world.behave = lambda request: Behaviour(result=AgentResult(rc=7)) if request.interval_ms else TIMEOUT
    world.crmd_says(order("web", "monitor"), order("ip", "stop"))
    world.advance(15_000)
    assert {"db monitor 7 done", "web monitor 1 timeout", "ip stop 1 timeout"} <= set(told(world))

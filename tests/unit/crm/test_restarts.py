# SPDX-License-Identifier: GPL-2.0-or-later
"""The DC reports resources that keep restarting, and no others."""

from __future__ import annotations

import pytest

from ha.client.status.local import restart_problems
from ha.crm.core.dc.restarts import Restarts
from ha.lrm.msg import OperationResult, Resource

RECHECK_MS = 15 * 60_000
WEB = Resource(id="web", agent_class="ocf", provider="heartbeat", agent_type="Dummy")


def report(restarts, at_ms, operation, rc=0, node="n1"):
    interval_ms = 1_000 if operation == "monitor" else 0
    result = OperationResult(
        resource=WEB, operation=operation, interval_ms=interval_ms, call_id=1, rc=rc, status="done"
    )
    restarts.on_result(node, result, at_ms, RECHECK_MS)


def restarted(times, period_ms):
    restarts = Restarts()
    report(restarts, 0, "start")
    for number in range(1, times + 1):
        report(restarts, number * period_ms - 10, "stop")
        report(restarts, number * period_ms, "start")
    return restarts


@pytest.mark.parametrize("period_ms", [100, RECHECK_MS])
def test_the_third_restart_is_reported_until_the_loop_has_ended(period_ms):
    assert restarted(2, period_ms).loops(2 * period_ms) == ()
    restarts = restarted(3, period_ms)
    (loop,) = restarts.loops(4 * period_ms)
    assert (loop.resource_id, loop.node, loop.restarts, loop.failed_operation) == ("web", "n1", 3, "")
    assert restarts.loops(5 * period_ms + 60_000) == ()


def test_a_restart_every_day_is_not_a_loop():
    day_ms = 86_400_000
    assert restarted(5, day_ms).loops(5 * day_ms) == ()


def test_one_restart_after_a_loop_has_ended_is_not_a_loop():
    restarts = restarted(5, 100)
    report(restarts, 600_000, "stop")
    report(restarts, 600_010, "start")
    assert restarts.loops(600_010) == ()


@pytest.mark.parametrize("failing", [False, True])
def test_moves_between_nodes_count_only_after_failures(failing):
    restarts = Restarts()
    for number in range(8):
        node, at_ms = f"n{number % 2 + 1}", number * 120_000
        report(restarts, at_ms, "start", node=node)
        report(restarts, at_ms + 119_000, "monitor", rc=7 if failing else 0, node=node)
        report(restarts, at_ms + 119_500, "stop", node=node)
    problems = [problem.text for problem in restart_problems(restarts.loops(960_000))]
    assert problems == ["web keeps restarting on n1, n2: 6 times in 721 s, last after a failed monitor"] * failing


def test_a_cleanup_clears_the_report():
    restarts = restarted(3, 100)
    restarts.clear("web", "n2")
    assert len(restarts.loops(400)) == 1
    restarts.clear("web", "n1")
    assert restarts.loops(400) == ()

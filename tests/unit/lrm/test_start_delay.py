# SPDX-License-Identifier: GPL-2.0-or-later
"""start-delay postpones non-recurring operations, but neither an urgent stop nor another resource."""

from __future__ import annotations

import pytest

from tests.unit.lrm.world import World, order, told

DELAY_MS = 8_000


@pytest.mark.parametrize("operation", ["start", "stop", "promote", "demote", "monitor", "migrate_to", "notify"])
def test_an_operation_waits_for_its_delay(operation):
    world = World()
    world.crmd_says(order("web", operation, start_delay_ms=DELAY_MS, timeout_ms=1_000))
    world.advance(DELAY_MS - 1)
    assert world.ran() == []
    world.advance(1_000)
    assert told(world) == [f"web {operation} 0 done"]


def test_a_repeated_request_does_not_restart_the_delay():
    world = World()
    for key in ("first", "first", "second"):
        world.crmd_says(order("web", "start", key, start_delay_ms=DELAY_MS))
        world.advance(3_000)
    assert [result.user_data for result in world.results()] == ["second"]


def test_a_delayed_operation_takes_no_slot():
    world = World()
    world.crmd_says(*(order(f"web{n}", "start", start_delay_ms=DELAY_MS) for n in range(100)), order("db", "start"))
    world.advance(1_000)
    assert world.ran() == ["db start"]


def test_a_stop_cancels_a_delayed_start():
    world = World()
    world.crmd_says(order("web", "start", start_delay_ms=DELAY_MS), order("web", "stop"))
    world.advance(1_000)
    assert world.ran() == ["web stop"]
    world.advance(DELAY_MS)
    assert world.ran() == ["web stop"]


@pytest.mark.parametrize("earlier", ["stop", "demote", "notify"])
def test_an_urgent_stop_ignores_delays(earlier):
    world = World()
    world.crmd_says(order("web", earlier, "earlier", start_delay_ms=DELAY_MS))
    world.crmd_says(order("web", "stop", start_delay_ms=DELAY_MS, urgent=True))
    world.advance(1_000)
    assert told(world)[-1] == "web stop 0 done"

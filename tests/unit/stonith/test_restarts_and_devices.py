# SPDX-License-Identifier: GPL-2.0-or-later
"""stonithd is killed after each effect in turn; and it starts, stops and monitors fence devices for lrmd."""

from __future__ import annotations

import pytest

from ha.ccm.msg import MembershipEvent
from ha.stonith.model.execution import FenceAgentResult, RunFenceAgent
from tests.unit.stonith.world import FAILS, HANGS, OK, POWER, Behaviour, Killed, World, primitive

BAN = '<rsc_location id="l" rsc="power" node="n1" score="-INFINITY"/>'


def fence_with_a_kill(victim: str, kill_at: int, constraints: str) -> World:
    """Have n1 fence n3, kill the stonithd of `victim` after `kill_at` effects, and repeat the request."""
    world = World(POWER, constraints=constraints)
    world.lose("n3")
    node = world.nodes[victim]
    node.effects_left = kill_at
    try:
        world.nodes["n1"].fences("n3")
        world.advance(5_000)
    except Killed:
        node.start()
        world.nodes["n1"].fences("n3")
        world.advance(60_000)
    return world


@pytest.mark.heavy_repeats
@pytest.mark.parametrize("constraints", ["", BAN], ids=["done here", "done elsewhere"])
@pytest.mark.parametrize("victim", ["n1", "n2"])
def test_a_kill_after_any_effect_fences_exactly_once(victim: str, constraints: str) -> None:
    for kill_at in range(1, 40):
        world = fence_with_a_kill(victim, kill_at, constraints)
        assert len(world.called()) == 1, f"killed after effect {kill_at}"
        assert world.nodes["n1"].fenced(), f"killed after effect {kill_at}"
        assert all(told.ok for told in world.nodes["n1"].fenced())
        assert all(node.left_jobs() == [] for node in world.nodes.values()), f"killed after effect {kill_at}"


def test_a_failed_adopted_job_is_retried_on_another_member() -> None:
    world = World(POWER, behave=lambda node, request: FAILS if node == "n1" else OK)
    world.lose("n3")
    node = world.nodes["n1"]
    node.fences("n3")
    node.start()
    node.fences("n3")
    world.advance(10_000)
    assert world.called() == ["n1: power reboot n3", "n2: power reboot n3"]
    assert all(call.request.agent == "fence_test" for call in world.calls)
    assert node.fenced()[0].executor == "n2"


def test_fencing_requested_before_the_first_view_is_a_valid_confirmation(monkeypatch: pytest.MonkeyPatch) -> None:
    """The crmd can reconnect to a restarted stonithd before ccm does."""
    world = World(POWER)
    node, told = world.nodes["n1"], world.membership()

    def membership() -> MembershipEvent:
        node.fences("n3")
        return told

    monkeypatch.setattr(world, "membership", membership)
    node.start()
    world.advance(1_000)
    assert [(fenced.ok, fenced.is_back) for fenced in node.fenced()] == [(True, False)]


def test_malformed_spool_records_are_logged() -> None:
    world = World(POWER)
    node = world.nodes["n1"]
    node.records = {"outcomes": b"\xc1", "registered": b"x"}
    node.durable = {"view": b"junk", "history": b"\x00\x00"}
    node.start()
    assert len([note for note in node.notes if note.level == "error"]) == 3
    node.fences("n3")
    world.advance(1_000)
    assert node.fenced()[0].ok


# For the LRM ---------------------------------------------------------------------------------------------------------


def test_start_tests_the_device_and_registers_it() -> None:
    world = World(POWER)
    node = world.nodes["n1"]
    node.device("monitor", "probe")
    node.device("start", "s")
    node.device("start", "s")
    world.advance(1_000)
    node.device("monitor", "m")
    world.advance(1_000)
    assert [(done.request_id, done.rc) for done in node.lrmd] == [("probe", 7), ("s", 0), ("m", 0)]
    node.start()
    node.device("monitor", "m2")
    world.advance(1_000)
    assert node.lrmd[-1].rc == 0
    node.device("stop", "x")
    node.device("monitor", "m3")
    assert [(done.request_id, done.rc) for done in node.lrmd[-2:]] == [("x", 0), ("m3", 7)]


@pytest.mark.parametrize(
    ("how", "rc", "timed_out"),
    [
        (FAILS, 1, False),
        (HANGS, 1, True),
        (Behaviour(result=FenceAgentResult(ok=False, fate="not installed", reason="no")), 5, False),
    ],
)
def test_a_device_that_cannot_be_used_is_not_registered(how: Behaviour, rc: int, timed_out: bool) -> None:
    world = World(POWER, behave=lambda node, request: how)
    node = world.nodes["n1"]
    node.device("start", "s", timeout_ms=1_000)
    world.advance(2_000)
    (done,) = node.lrmd
    assert (done.rc, done.timed_out) == (rc, timed_out)
    assert done.exit_reason
    node.device("monitor", "m")
    assert node.lrmd[-1].rc == 7


def test_a_device_supports_the_migration_operations() -> None:
    """With allow-migrate in rsc_defaults, migrate_to and migrate_from run before the stop on the source."""
    world = World(POWER)
    source, target = world.nodes["n1"], world.nodes["n2"]
    source.device("start", "s")
    world.advance(1_000)
    source.device("migrate_to", "to")
    target.device("migrate_from", "from")
    world.advance(1_000)
    target.device("monitor", "m")
    target.device("migrate_to", "absent", device="other")
    world.advance(1_000)
    assert [(done.request_id, done.rc) for done in (*source.lrmd, *target.lrmd)] == [
        ("s", 0), ("to", 0), ("from", 0), ("absent", 7), ("m", 0),
    ]  # fmt: skip


def test_an_unknown_operation_is_reported_as_unimplemented() -> None:
    world = World(POWER)
    world.nodes["n1"].device("promote", "p")
    assert world.nodes["n1"].lrmd[0].rc == 3


def test_a_fence_does_not_wait_for_a_hanging_monitor() -> None:
    calls = []

    def behave(node: str, request: RunFenceAgent) -> Behaviour:
        calls.append(request.action)
        return HANGS if request.action == "monitor" and calls.count("monitor") == 1 else OK

    world = World(POWER, behave=behave)
    node = world.nodes["n1"]
    node.device("start", "s")
    world.advance(100)
    world.lose("n3")
    node.fences("n3")
    world.advance(200)
    assert node.fenced()[0].ok
    world.advance(1_000)
    assert calls == ["monitor", "reboot", "monitor"]
    assert node.lrmd[-1].rc == 0


def test_actions_of_a_device_run_one_at_a_time() -> None:
    world = World(POWER)
    node = world.nodes["n1"]
    node.fences("n2", key="a")
    node.fences("n3", key="b")
    assert len(world.called()) == 1
    world.advance(150)
    assert len(world.called()) == 2
    world.advance(1_000)
    assert len(node.fenced()) == 2


def test_a_job_that_the_previous_stonithd_had_not_begun_runs_immediately() -> None:
    world = World(POWER)
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.calls[-1].result = FenceAgentResult(ok=False, fate="revoked")
    world.restart("n1")
    world.nodes["n1"].fences("n3")
    world.advance(1_000)
    assert [told.ok for told in world.nodes["n1"].fenced()] == [True]


def test_a_list_that_always_hangs_fails_no_operation_and_is_not_repeated_for_ever() -> None:
    world = World(primitive("power"), behave=lambda _, request: HANGS if request.action == "list" else OK)
    node = world.nodes["n1"]
    for number, operation in enumerate(("start", "monitor", "monitor"), start=1):
        node.device(operation, str(number))
        world.advance(6_000)
        assert [done.rc for done in node.lrmd] == [0] * number
    actions = [call.request.action for call in world.calls if call.node == "n1"]
    assert actions == ["list", "monitor", "list", "monitor", "monitor"]

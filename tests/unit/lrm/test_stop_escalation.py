# SPDX-License-Identifier: GPL-2.0-or-later
"""The escalation after a failed stop, which succeeds only if the agent confirms it."""

from __future__ import annotations

import pytest

from ha.lib.machine import Note
from ha.lrm.model.execution import AgentResult, GatherEvidence, RunAgent
from tests.unit.lrm.world import Behaviour, Killed, World, order, sequence, told

ALLOWED = {"CRM_meta_kill_if_stop_fails": "true"}
FAILED = AgentResult(rc=1, exit_reason="busy")
DONE = AgentResult(rc=0)
STOPPED = AgentResult(rc=7)


def stopping(results: list[AgentResult], members: int = 2, **more: object) -> World:
    world = World(behave=sequence(results))
    world.members["web"] = members
    world.crmd_says(order("web", "stop", **more))
    world.advance(60_000)
    return world


def test_by_default_evidence_is_saved_and_no_process_is_killed() -> None:
    world = stopping([FAILED])
    assert told(world) == ["web stop 1 done"]
    assert len(world.evidence) == 1
    assert "reason: busy" in world.evidence[0]
    assert world.members == {"web": 2}


@pytest.mark.parametrize("more", [{"meta": ALLOWED}, {"parameters": {"kill-if-stop-fails": "yes"}}])
def test_processes_are_killed_and_the_stop_is_retried_and_verified(more: dict[str, object]) -> None:
    world = stopping([FAILED, DONE, STOPPED], **more)
    assert world.ran() == ["web stop", "web stop", "web monitor"]
    assert told(world) == ["web stop 0 done"]
    assert "2 processes were killed" in world.results()[0].exit_reason
    assert world.jobs == {}


def test_a_systemd_unit_gets_evidence_and_is_never_killed() -> None:
    world = stopping([FAILED], agent_class="systemd", meta=ALLOWED)
    assert (told(world), len(world.evidence), world.members) == (["web stop 1 done"], 1, {"web": 2})


def test_a_stop_timeout_is_escalated_too() -> None:
    world = stopping([AgentResult(rc=1, status="timeout"), DONE, STOPPED], meta=ALLOWED)
    assert told(world) == ["web stop 0 done"]


def test_a_failure_of_the_second_stop_is_reported() -> None:
    world = stopping([FAILED, FAILED], meta=ALLOWED)
    assert told(world) == ["web stop 1 done"]
    assert "not stopped, although" in world.results()[0].exit_reason


@pytest.mark.parametrize("said", [DONE, FAILED, AgentResult(rc=1, status="timeout"), AgentResult(rc=8)])
def test_a_stop_fails_unless_the_monitor_confirms_it(said: AgentResult) -> None:
    world = stopping([FAILED, DONE, said], meta=ALLOWED)
    assert world.results()[0].rc == 1


def test_a_stop_fails_if_a_process_cannot_be_killed() -> None:
    world = World(behave=sequence([FAILED]), unkillable=1)
    world.members["web"] = 2
    world.crmd_says(order("web", "stop", meta=ALLOWED))
    world.advance(60_000)
    assert told(world) == ["web stop 1 done"]
    assert any("cannot kill all processes" in note.text for note in world.notes if isinstance(note, Note))


def test_the_stop_is_retried_even_if_no_process_remains() -> None:
    """A previous lrmd may have killed the processes just before it died."""
    assert told(stopping([FAILED, DONE, STOPPED], members=0, meta=ALLOWED)) == ["web stop 0 done"]
    assert told(stopping([FAILED, FAILED], members=0, meta=ALLOWED)) == ["web stop 1 done"]


def test_other_operations_and_fence_devices_are_not_escalated() -> None:
    world = World(behave=lambda request: Behaviour(result=FAILED))
    world.crmd_says(order("web", "start"), order("fence", "stop", agent_class="stonith"))
    world.advance(100)
    assert world.evidence == []


def test_the_next_operation_waits_until_the_escalation_ends() -> None:
    world = World(behave=sequence([FAILED, DONE, STOPPED, DONE]))
    world.members["web"] = 1
    world.crmd_says(order("web", "stop", meta=ALLOWED), order("web", "start"))
    world.advance(60_000)
    assert world.ran() == ["web stop", "web stop", "web monitor", "web start"]


@pytest.mark.parametrize("effects", range(1, 30))
def test_killing_lrmd_at_any_escalation_step_gives_the_same_result(effects: int) -> None:
    """The crmd repeats an unanswered request. World asserts that the agent calls never overlap."""
    world = World(behave=_agent)
    world.members["web"] = 2
    world.effects_left = effects
    stop = order("web", "stop", meta=ALLOWED)
    try:
        world.crmd_says(stop)
        world.advance(60_000)
    except Killed:
        world.restart()
        world.crmd_says(stop)
        world.advance(60_000)
    assert set(told(world)) == {"web stop 0 done"}
    assert world.jobs == {}


def _agent(request: RunAgent) -> Behaviour:
    """Fail the first stop and pass the retry, which is recognized by its shorter timeout."""
    if request.operation == "monitor":
        return Behaviour(result=STOPPED)
    return Behaviour(result=FAILED if request.timeout_ms > 10_000 else DONE)


def test_a_failed_stop_is_reported_even_if_gathering_evidence_hangs() -> None:
    class DeadDisk(World):
        def execute(self, operation: str, request: object) -> None:
            if not isinstance(request, GatherEvidence):
                super().execute(operation, request)

    world = DeadDisk(behave=sequence([AgentResult(rc=1, exit_reason="busy")]))
    world.crmd_says(order("db", "stop"))
    world.advance(15_000)
    assert told(world) == ["db stop 1 done"]

# SPDX-License-Identifier: GPL-2.0-or-later
"""The production cores keep their guarantees on the second cluster layer too (docs/internals/cluster-layer.md)."""

from __future__ import annotations

from pathlib import Path

import pytest

from ha.ccm.msg import MembershipEvent
from ha.machine import Effect, Event, Instant, Machine, Received
from ha.sim.__main__ import parser, run_seed
from ha.sim.plan import GIVING_UP_SEEDS, LONG_PARTITION_SEEDS
from ha.sim.scenario import Scenario, ScenarioError
from ha.sim.stack import make_world

SCENARIOS = Path(__file__).parents[1] / "scenarios"
SEEDS = (*range(1, 18), GIVING_UP_SEEDS, GIVING_UP_SEEDS + 1, LONG_PARTITION_SEEDS)


@pytest.mark.parametrize("seed", SEEDS)
def test_the_swarm_is_green(seed: int) -> None:
    result = run_seed(seed, "rings")
    assert result.ok, "\n".join([result.failure, *result.trace[-60:]])


def test_a_seed_is_reproducible_and_differs_between_cluster_layers(
    capsys: pytest.CaptureFixture[str],
) -> None:
    options = parser().parse_args(["replay", "2", "--ground", "rings"])
    assert options.run(options) == 0
    said = capsys.readouterr().out
    assert run_seed(2, "rings").fingerprint in said
    assert run_seed(2).fingerprint not in said


class Late:
    """A ccm that does not report the loss of quorum while the partition lasts."""

    def __init__(self, door: Machine) -> None:
        self.door = door

    def step(self, event: Event, now: Instant) -> list[Effect]:
        match event:
            case Received(_, MembershipEvent(event="INVALID")):
                return []
        return self.door.step(event, now)


def test_without_fencing_single_instance_depends_on_the_documented_time_limit() -> None:
    def wrap(node: str, worker: str, machine: Machine) -> Machine:
        return Late(machine) if worker == "ccm" else machine

    scenario = Scenario(lambda names, options, seed: make_world(names, options, seed, wrap), SCENARIOS)
    with pytest.raises(ScenarioError, match="single instance: web starts on n2 while it is started on n1"):
        scenario.run((SCENARIOS / "rings-partition.txt").read_text(encoding="utf-8"))


@pytest.mark.parametrize(
    ("options", "refusal"),
    [
        ("ground=rings tie_breaker=ping", "does not support tie_breaker"),
        ("ground=rings listed=1", "does not support listed"),
        ("ground=sand", "unknown cluster layer sand"),
    ],
)
def test_unsupported_features_are_refused(options: str, refusal: str) -> None:
    with pytest.raises(ScenarioError, match=refusal):
        Scenario(make_world, SCENARIOS).run(f"cluster 2 {options}\n")

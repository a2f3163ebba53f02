# SPDX-License-Identifier: GPL-2.0-or-later
"""The swarm finds each planted bug."""

from __future__ import annotations

from functools import cache

import pytest

from ha.sim.rounds import swarm_for
from ha.sim.seed_ranges import (
    ARBITER_SEEDS,
    PAIR_SEEDS,
    PARTIAL_SEEDS,
    PLANNED_ACTION_SEEDS,
    PLANNED_STOP_SEEDS,
    ROUND_SEEDS,
)
from ha.sim.stack import make_world, swarm_configuration
from ha.sim.swarm import Result
from ha.sim.workers import Wrap
from ha.sim.world import World
from tests.sim import planted, planted_disks, planted_pairs, planted_progress, planted_proofs, planted_stops
from tests.sim.planted import Plant

pytestmark = pytest.mark.heavy

PLANTS = (
    *planted.PLANTS,
    *planted_disks.DISK_PLANTS,
    *planted_progress.PLANTS,
    *planted_proofs.PLANTS,
    *planted_pairs.PLANTS,
    *planted_stops.PLANTS,
)


def run(seed: int, *, cluster_layer_only: bool, wrap: Wrap | None) -> Result:
    def make(names: list[str], options: dict[str, str], seed: int) -> World:
        return make_world(names, {**options, "layers": "ground"} if cluster_layer_only else options, seed, wrap)

    return swarm_for(seed)(seed, make, lambda plan: [] if cluster_layer_only else swarm_configuration(plan)).run()


@cache
def passes_without_a_bug(seed: int, cluster_layer_only: bool) -> bool:
    return run(seed, cluster_layer_only=cluster_layer_only, wrap=None).ok


@pytest.mark.parametrize("plant", PLANTS, ids=lambda plant: plant.name)
def test_the_swarm_finds_the_planted_bug(plant: Plant) -> None:
    """Some seed violates the expected guarantee with the bug, and passes without it."""
    found: list[str] = []
    starts = (1, ROUND_SEEDS, PARTIAL_SEEDS, PAIR_SEEDS, ARBITER_SEEDS, PLANNED_STOP_SEEDS, PLANNED_ACTION_SEEDS)
    first = max(start for start in starts if start <= plant.likely)
    for seed in (plant.likely, *range(first, first + plant.seeds)):
        result = run(seed, cluster_layer_only=plant.cluster_layer_only, wrap=plant.wrap)
        found.append(result.guarantee)
        if result.guarantee == plant.guarantee and passes_without_a_bug(seed, plant.cluster_layer_only):
            return
    pytest.fail(f"{plant.seeds} seeds have not shown {plant.name}; they showed {found}")

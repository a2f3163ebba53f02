# SPDX-License-Identifier: GPL-2.0-or-later
"""Builds simulations of only the cluster layer: heartbeat and ccm, with a stub in place of all other modules."""

from __future__ import annotations

from ha.sim.plan import Plan
from ha.sim.stack import make_world
from ha.sim.swarm import Result, Swarm
from ha.sim.world import World


def make_cluster_layer(names: list[str], options: dict[str, str], seed: int) -> World:
    return make_world(names, {**options, "layers": "ground"}, seed)


def nothing(plan: Plan) -> list[str]:
    return []


def cluster_layer_run(seed: int) -> Result:
    return Swarm(seed, make_cluster_layer, nothing).run()

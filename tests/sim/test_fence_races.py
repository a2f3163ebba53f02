# SPDX-License-Identifier: GPL-2.0-or-later
"""In a split, two nodes do not fence each other if their agents are faster than the lead that one of them gets."""

from __future__ import annotations

import pytest

from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.stack import make_world
from ha.stonith.msg import FenceNode
from tests.sim.fence_races import NODES, Split, fenced_nodes
from tests.sim.planted import Plant
from tests.sim.planted_pairs import Misinformed

SPLITS = (
    Split(34, deadtime_ms=30_000, keepalive_ms=2_000, cut="both ways", delay_max_s=15, agent_ms=2_494),
    Split(28, deadtime_ms=15_000, keepalive_ms=1_000, cut="to the DC", delay_max_s=5, agent_ms=7_098),
    Split(1, deadtime_ms=15_000, keepalive_ms=1_000, cut="from the DC", delay_max_s=0, agent_ms=6_900),
    Split(2, deadtime_ms=66_000, keepalive_ms=1_000, cut="both ways", delay_max_s=0, agent_ms=6_900),
    Split(3, deadtime_ms=1_000, keepalive_ms=200, cut="both ways", delay_max_s=0, agent_ms=8_000),
)


class EagerStonith(Misinformed):
    worker, kind, changes = "stonithd", FenceNode, (("race", None),)


@pytest.mark.heavy_repeats("34-heartbeat", "34-corosync")
@pytest.mark.parametrize("layer", ["heartbeat", "corosync"])
@pytest.mark.parametrize("split", SPLITS, ids=lambda split: str(split.seed))
def test_only_one_node_is_fenced(split, layer):
    assert fenced_nodes(split, layer) == 1


def test_without_its_lead_the_winner_is_fenced_too():
    assert fenced_nodes(SPLITS[-1], wrap=Plant("EagerStonith", EagerStonith, "").wrap) == 2


def running_after_pause(paused, seed):
    """Pause a node of a pair beyond deadtime, resume it while its peer waits to fence it, and return who still runs."""
    world = make_world(NODES, {}, seed)
    cluster = Cluster(world)
    cluster.start(NODES)
    cluster.run_until_idle()
    cluster.configure("n1", to_xml([f"primitive fence stonith:fence_switch params pcmk_delay_base={paused}:10s"]))
    cluster.run_until_idle()
    cluster.node(paused).pause()
    world.run_for(world.chance("pause").randrange(2_000, 5_000))
    cluster.node(paused).resume()
    world.run_for(12_000)
    return [node.name for node in cluster.powered()]


@pytest.mark.parametrize(("paused", "seed"), [("n1", 4), ("n2", 1)])
def test_a_node_that_resumes_does_not_fence_the_peer_that_it_hears(paused, seed):
    assert running_after_pause(paused, seed) == NODES

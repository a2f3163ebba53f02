# SPDX-License-Identifier: GPL-2.0-or-later
"""In a split, two nodes do not fence each other if their agents are faster than the lead that one of them gets."""

from __future__ import annotations

import pytest

from ha.stonith.msg import FenceNode
from tests.sim.fence_races import Split, fenced_nodes
from tests.sim.planted import Plant
from tests.sim.planted_pairs import Misinformed

SPLITS = (
    Split(34, deadtime_ms=30_000, keepalive_ms=2_000, cut="both ways", delay_max_s=15, agent_ms=2_494),
    Split(28, deadtime_ms=15_000, keepalive_ms=1_000, cut="to the DC", delay_max_s=5, agent_ms=7_098),
    Split(1, deadtime_ms=15_000, keepalive_ms=1_000, cut="from the DC", delay_max_s=0, agent_ms=6_900),
    Split(2, deadtime_ms=66_000, keepalive_ms=1_000, cut="both ways", delay_max_s=0, agent_ms=6_900),
    Split(3, deadtime_ms=1_000, keepalive_ms=200, cut="both ways", delay_max_s=0, agent_ms=1_700),
)
"""In each of these, only one node is fenced with a race delay of two whole deadtimes too."""


class EagerStonith(Misinformed):
    worker, kind, changes = "stonithd", FenceNode, (("race_delay_ms", 0),)


class GamblingStonith(Misinformed):
    """Waits for the random part of pcmk_delay_max even if it is to win the race."""

    worker, kind, changes = "stonithd", FenceNode, (("wins_race", False),)


@pytest.mark.heavy_repeats("34-heartbeat", "34-corosync")
@pytest.mark.parametrize("layer", ["heartbeat", "corosync"])
@pytest.mark.parametrize("split", SPLITS, ids=lambda split: str(split.seed))
def test_only_one_node_is_fenced(split, layer):
    assert fenced_nodes(split, layer) == 1


@pytest.mark.parametrize(("bug", "split"), [(GamblingStonith, SPLITS[0]), (EagerStonith, SPLITS[-1])])
def test_without_its_lead_the_winner_is_fenced_too(bug, split):
    assert fenced_nodes(split, wrap=Plant(bug.__name__, bug, "").wrap) == 2

# SPDX-License-Identifier: GPL-2.0-or-later
"""Counts how often two nodes fence each other in a split: python -m tests.sim.fence_races SPLITS [LAYER]

The switch has a request as soon as the agent begins, and cuts the power when it ends. That is the worst case: both
nodes lose their power whenever the two calls overlap.
"""

from __future__ import annotations

import sys
from collections import Counter
from dataclasses import dataclass
from random import Random

from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.power import SWITCH_MS, SwitchFault
from ha.sim.stack import make_world
from ha.sim.workers import Wrap

NODES = ["n1", "n2"]
AGENT_LIMIT_MS = 8_000
TIMES_MS = ((1_000, 200), (3_000, 200), (3_000, 1_000), (6_000, 500), (15_000, 1_000), (30_000, 2_000), (66_000, 1_000))
"""Deadtimes with their keepalives."""
CUTS = ("both ways", "both ways", "to the DC", "from the DC")
DELAYS_MAX_S = (0, 0, 5, 15)


@dataclass(frozen=True)
class Split:
    seed: int
    deadtime_ms: int
    keepalive_ms: int
    cut: str
    delay_max_s: int
    agent_ms: int


def split_of(seed: int) -> Split:
    chance = Random(f"{seed}/split")
    times = chance.choice(TIMES_MS)
    return Split(
        seed, *times, chance.choice(CUTS), chance.choice(DELAYS_MAX_S), chance.randrange(SWITCH_MS, AGENT_LIMIT_MS)
    )


def fenced_nodes(split: Split, layer: str = "heartbeat", wrap: Wrap | None = None) -> int:
    """Split an idle pair, and return how many nodes lose their power."""
    options = {"ground": layer, "deadtime": f"{split.deadtime_ms}ms", "keepalive": f"{split.keepalive_ms}ms"}
    world = make_world(NODES, {**options, "warntime": f"{split.deadtime_ms // 2}ms"}, split.seed, wrap)
    cluster, chance = Cluster(world), world.chance("split")
    for node in world.nodes.values():
        node.clock.skew_ms = chance.randrange(split.keepalive_ms)  # keepalives follow the wall clock
    cluster.start(NODES)
    cluster.run_until_idle()
    delay = f" params pcmk_delay_max={split.delay_max_s}s" if split.delay_max_s else ""
    assert cluster.configure("n1", to_xml([f"primitive fence stonith:fence_switch{delay}"])).outcome == "committed"
    cluster.run_until_idle()
    dc = cluster.state("n1").dc
    (other,) = set(NODES) - {dc}
    world.run_for(chance.randrange(split.keepalive_ms))
    cluster.break_switch(SwitchFault("queued", extra_ms=split.agent_ms - SWITCH_MS))
    cluster.cut(*((other, dc) if split.cut == "to the DC" else (dc, other)), both_ways=split.cut == "both ways")
    assert world.run_while(lambda: len(cluster.powered()) == 2, 6 * split.deadtime_ms + 60_000, poll_ms=100), split
    world.run_for(split.agent_ms)
    return 2 - len(cluster.powered())


def main(count: str, layer: str = "heartbeat") -> None:
    splits = [split_of(seed) for seed in range(int(count))]
    mutual = [split for split in splits if fenced_nodes(split, layer) == 2]
    print(*mutual, sep="\n")
    for name in ("deadtime_ms", "cut", "delay_max_s"):
        totals, counts = (Counter(getattr(split, name) for split in some) for some in (splits, mutual))
        print(f"{name}:", ", ".join(f"{value}: {counts[value]} of {totals[value]}" for value in sorted(totals)))
    print(f"the nodes fenced each other in {len(mutual)} of {len(splits)} splits")


if __name__ == "__main__":
    main(*sys.argv[1:])

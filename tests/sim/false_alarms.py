# SPDX-License-Identifier: GPL-2.0-or-later
"""Prints a table of false failure reports against detection time: `python -m tests.sim.false_alarms [--minutes 20]`

It simulates only heartbeat and ccm. For each kind of fault, every detector gets the same random numbers. The table
counts healthy nodes that were excluded from a quorate view, separately for those that were silent for less than the
table's shortest deadtime and those that were frozen for longer. Then the last node loses power repeatedly while the
fault continues, and the time until all others have a view without it is measured.
"""

from __future__ import annotations

import argparse
import statistics
import sys
from collections.abc import Callable
from dataclasses import dataclass, field
from random import Random

from ha.ccm.msg import MembershipEvent
from ha.lib.machine import Effect, Send
from ha.sim.cluster import Cluster
from ha.sim.process import Process
from ha.sim.stack import make_world
from ha.sim.world import Watcher, World

DETECTORS = {
    "deadtime alone, 1 s": {"deadtime": "1", "warntime": "1"},
    "fixed, 1 s": {"deadtime": "1", "detector": "fixed"},
    "adaptive, 1 to 3 s": {"deadtime": "3", "detector": "adaptive 1"},
}
SHORTEST_MS, KEEPALIVE_MS = 1_000, 200
LEARNING_MS = 60_000
BETWEEN_CRASHES_MS = 20_000


class Removals(Watcher):
    """Records the nodes that were excluded from each quorate view."""

    def __init__(self, world: World) -> None:
        self.world = world
        self.lost: dict[tuple[int, str], int] = {}
        """By (instance, node): when the exclusion was first reported, in ms."""
        self.told: dict[str, tuple[int, tuple[str, ...]]] = {}
        """By node: when it received its current view, and the members."""

    def carrying_out(self, process: Process, effect: Effect) -> None:
        if process.name != "ccm" or not isinstance(effect, Send) or not isinstance(effect.message, MembershipEvent):
            return
        event, now_ms = effect.message, self.world.agenda.now_us // 1000
        if event.event == "NEW_MEMBERSHIP" and event.view is not None:
            self.told[process.host.name] = (now_ms, event.view.names())
            for node in event.view.lost:
                self.lost.setdefault((event.view.id.instance, node), now_ms)


@dataclass
class Standstills:
    """Freezes machines now and then. `waits` draws (ms until the next freeze, the node, the duration)."""

    cluster: Cluster
    chance: Random
    waits: Callable[[Random, list[str]], tuple[int, str, int]]
    long_ones: dict[str, list[tuple[int, int]]] = field(default_factory=dict)
    """By node: the start and end of each freeze that may have silenced it for SHORTEST_MS."""

    def next(self) -> None:
        wait_ms, name, lasts_ms = self.waits(self.chance, list(self.cluster.world.nodes))
        self.cluster.world.agenda.after(wait_ms * 1000, lambda: self._pause(name, lasts_ms))

    def _pause(self, name: str, lasts_ms: int) -> None:
        world = self.cluster.world
        node = world.nodes[name]
        if node.powered and not node.paused:
            now_ms = world.agenda.now_us // 1000
            if KEEPALIVE_MS + lasts_ms >= SHORTEST_MS:
                self.long_ones.setdefault(name, []).append((now_ms, now_ms + lasts_ms))
            node.pause()
            world.agenda.after(lasts_ms * 1000, node.resume)
        self.next()


def _pauses(chance: Random, names: list[str]) -> tuple[int, str, int]:
    """Freeze one machine for 0.1 to 2 s about every ten seconds."""
    return chance.randrange(5_000, 15_000), chance.choice(names), chance.randrange(100, 2_000)


def _overload(chance: Random, names: list[str]) -> tuple[int, str, int]:
    """The first node gets the processor for moments only, between waits that are mostly short."""
    return chance.randrange(5, 400), names[0], min(int(chance.expovariate(1 / 120)) + 5, 2_000)


TROUBLES: dict[str, tuple[float, Callable[[Random, list[str]], tuple[int, str, int]] | None]] = {
    "none": (0.0, None),
    "1 % loss": (0.01, None),
    "5 % loss": (0.05, None),
    "10 % loss": (0.10, None),
    "20 % loss": (0.20, None),
    "pauses of 0.1 to 2 s": (0.0, _pauses),
    "one host overloaded": (0.0, _overload),
}


@dataclass(frozen=True)
class Figures:
    wrong: int
    long_pauses: int
    detection_ms: list[int]


def measure(count: int, context: str, detector: str, minutes: int, crashes: int) -> Figures:
    names = [f"n{number}" for number in range(1, count + 1)]
    world = make_world(names, {"layers": "ground", **DETECTORS[detector]}, 1)
    world.network.quality.jitter_us = 200
    removals = Removals(world)
    world.watch(removals)
    cluster = Cluster(world)
    cluster.start(names)
    world.run_for(15_000)
    loss, waits = TROUBLES[context]
    world.network.quality.loss = loss
    standstills = Standstills(cluster, Random(f"{context}/standstills"), waits or _pauses)
    if waits is not None:
        standstills.next()
    world.run_for(LEARNING_MS)
    removals.lost.clear()
    world.run_for(minutes * 60_000)
    long_pauses = sum(
        any(began <= at_ms <= ended + SHORTEST_MS for began, ended in standstills.long_ones.get(node, ()))
        for (_, node), at_ms in removals.lost.items()
    )
    wrong = len(removals.lost) - long_pauses
    return Figures(wrong, long_pauses, [_crash(cluster, removals, names) for _ in range(crashes)])


def _crash(cluster: Cluster, removals: Removals, names: list[str]) -> int:
    """Power off the last node, measure the time until all others have a view without it, and start it again."""
    world, last = cluster.world, names[-1]
    world.run_for(removals.world.chance("crashes").randrange(1_000))
    began_ms = world.agenda.now_us // 1000
    cluster.power_off(last)
    others = [name for name in names if name != last]
    world.run_while(lambda: any(last in removals.told[name][1] for name in others), 60_000, poll_ms=10)
    took_ms = max(removals.told[name][0] for name in others) - began_ms
    cluster.start([last])
    world.run_for(BETWEEN_CRASHES_MS)
    return took_ms


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.sim.false_alarms", description=__doc__.split("\n")[0])
    parser.add_argument("--nodes", type=int, default=5)
    parser.add_argument("--minutes", type=int, default=20, help="of virtual time per cell (default: 20)")
    parser.add_argument("--crashes", type=int, default=10, help="to measure the detection by (default: 10)")
    parser.add_argument("--trouble", default="", help="only troubles whose name has this in it")
    parser.add_argument("--detector", default="", help="only detectors whose name has this in it")
    options = parser.parse_args(arguments)
    print("| trouble | detector | wrongly removed | removed in longer pauses | death noticed after, ms | at worst |")
    print("|---|---|---|---|---|---|")
    for context in TROUBLES:
        for detector in DETECTORS:
            if options.context in context and options.detector in detector:
                row = measure(options.nodes, context, detector, options.minutes, options.crashes)
                median = f"{statistics.median(row.detection_ms):.0f} | {max(row.detection_ms)}"
                print(f"| {context} | {detector} | {row.wrong} | {row.long_pauses} | {median} |", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

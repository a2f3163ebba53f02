# SPDX-License-Identifier: GPL-2.0-or-later
"""Prints a table of membership stability under partial failures: `python -m tests.sim.stability [N ...] [--fast]`

It simulates only heartbeat and ccm, on 3 to 128 nodes and one medium with 0.3 ms of delay and 0.2 ms of jitter. For
each cluster size and fault, the table shows:

* how many healthy nodes were ever excluded from a quorate view;
* the most quorate views that a healthy node received (ideally one for a loss, and one more for the return);
* the time from the fault until the last healthy node has an agreed view, including deadtime;
* the bytes that a node sent per second, when idle and during the fault.
"""

from __future__ import annotations

import argparse
import gc
import multiprocessing
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass

from ha.ccm.msg import MembershipEvent
from ha.lib.machine import Effect, Packet, Send
from ha.sim.cluster import Cluster
from ha.sim.process import Process
from ha.sim.stack import make_world
from ha.sim.world import Watcher, World

SIZES = (3, 8, 16, 32, 64, 128)
REST_MS = 2_000
START_LIMIT_MS = 15_000


class Views(Watcher):
    """Records the views that each node has received, and the bytes that each heartbeat has sent."""

    def __init__(self, world: World) -> None:
        self.world = world
        self.told: list[tuple[int, str, MembershipEvent]] = []
        self.bytes: dict[str, int] = dict.fromkeys(world.nodes, 0)

    def carrying_out(self, process: Process, effect: Effect) -> None:
        if not isinstance(effect, Send):
            return
        if isinstance(effect.message, Packet):
            self.bytes[process.host.name] += len(effect.message.data)
        elif process.name == "ccm" and isinstance(effect.message, MembershipEvent):
            self.told.append((self.world.agenda.now_us // 1000, process.host.name, effect.message))


@dataclass
class Case:
    """A fault: `act` injects it, `sick` are the affected nodes, and the run continues for `lasts_ms`."""

    name: str
    act: Callable[[Cluster], None]
    sick: Callable[[list[str]], set[str]]
    lasts_ms: int = 10_000


@dataclass(frozen=True)
class Figures:
    left_out: int
    views: int
    agreed_ms: int | None
    event_bytes_s: float


def _names(cluster: Cluster) -> list[str]:
    return list(cluster.world.nodes)


def _one_way(cluster: Cluster) -> None:
    """Cut the link from the last node to the first, in that direction only."""
    names = _names(cluster)
    cluster.cut(names[-1], names[0], both_ways=False)


def _flip_flop(cluster: Cluster) -> None:
    """Disconnect and reconnect the last node three times, for 20 s each."""
    names = _names(cluster)
    last = names[-1]

    def out() -> None:
        for name in names[:-1]:
            cluster.cut(last, name)

    for turn in range(3):
        cluster.world.agenda.after(turn * 40_000_000, out)
        cluster.world.agenda.after(turn * 40_000_000 + 20_000_000, cluster.heal)


def _loss(name: str, rank: int) -> Case:
    def act(cluster: Cluster) -> None:
        cluster.world.network.lossy_nodes[_names(cluster)[rank]] = 0.8

    return Case(name, act, lambda names: {names[rank]}, lasts_ms=30_000)


def _crashes(cluster: Cluster) -> None:
    """Power off up to a quarter of the nodes at once, leaving a majority."""
    for name in _crashing(_names(cluster)):
        cluster.power_off(name)


def _crashing(names: list[str]) -> list[str]:
    return names[-max(1, len(names) // 4) :]


def _switch_reboots(cluster: Cluster) -> None:
    """Drop all packets for 30 s."""
    cluster.world.network.quality.loss = 1.0

    def back() -> None:
        cluster.world.network.quality.loss = 0.0

    cluster.world.agenda.after(30_000_000, back)


CASES = (
    Case("one-way loss", _one_way, lambda names: {names[-1], names[0]}),
    Case("flip-flop of 20 s", _flip_flop, lambda names: {names[-1]}, lasts_ms=110_000),
    _loss("80 % loss on one node", -1),
    _loss("80 % loss on the coordinator", 0),
    Case("a quarter crashes at once", _crashes, lambda names: set(_crashing(names))),
    Case("switch reboots, 30 s", _switch_reboots, lambda names: set(), lasts_ms=40_000),
)


def settle(count: int, profile: str) -> tuple[Cluster, Views, float]:
    """Return a cluster with one view, its watcher, and the bytes that an idle node sends per second."""
    names = [f"n{number}" for number in range(1, count + 1)]
    world = make_world(names, {"layers": "ground", "profile": profile}, 1)
    world.network.quality.jitter_us = 200
    views = Views(world)
    world.watch(views)
    cluster = Cluster(world)
    cluster.start(names)
    world.run_while(lambda: not (views.told and world.is_quiet(REST_MS)), START_LIMIT_MS)
    whole = [event for _, _, event in views.told if event.view is not None and len(event.view.members) == count]
    assert len({event.view.id for event in whole if event.view}) == 1, f"{count} nodes do not begin in one view"
    before = sum(views.bytes.values())
    world.run_for(REST_MS)
    return cluster, views, (sum(views.bytes.values()) - before) / count / (REST_MS / 1000)


def measure(case: Case, cluster: Cluster, views: Views) -> Figures:
    world, names = cluster.world, _names(cluster)
    started_ms = world.agenda.now_us // 1000
    views.told.clear()
    before = sum(views.bytes.values())
    case.act(cluster)
    world.run_for(case.lasts_ms)
    event_bytes = sum(views.bytes.values()) - before
    healthy = set(names) - case.sick(names)
    return Figures(
        left_out=_left_out(views, healthy),
        views=_most_views(views, healthy),
        agreed_ms=_agreed_ms(views, healthy, started_ms),
        event_bytes_s=event_bytes / len(names) / (case.lasts_ms / 1000),
    )


def _quorate(views: Views, healthy: set[str]) -> list[tuple[int, str, MembershipEvent]]:
    return [told for told in views.told if told[1] in healthy and told[2].event == "NEW_MEMBERSHIP"]


def _left_out(views: Views, healthy: set[str]) -> int:
    gone = [healthy - set(event.view.names()) for _, _, event in _quorate(views, healthy) if event.view is not None]
    return len(set().union(*gone))


def _most_views(views: Views, healthy: set[str]) -> int:
    told = [name for _, name, _ in _quorate(views, healthy)]
    return max((told.count(name) for name in healthy), default=0)


def _agreed_ms(views: Views, healthy: set[str], started_ms: int) -> int | None:
    first: dict[str, int] = {}
    for at_ms, name, _ in _quorate(views, healthy):
        first.setdefault(name, at_ms - started_ms)
    return max(first.values()) if first else None


def show(case: Case, cluster: Cluster, views: Views, rest_bytes_s: float) -> None:
    row, count = measure(case, cluster, views), len(cluster.world.nodes)
    print(
        f"| {count} | {case.name} | {row.left_out} | {row.views} | {row.agreed_ms or '-'} | {rest_bytes_s:.0f} "
        f"| {row.event_bytes_s:.0f} |", flush=True,
    )  # fmt: skip
    print(f"{count} {case.name}: {time.process_time():.0f} s", file=sys.stderr, flush=True)


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.sim.stability", description=__doc__.split("\n")[0])
    parser.add_argument("sizes", metavar="N", type=int, nargs="*", help="numbers of nodes (default: 3 to 128)")
    parser.add_argument("--fast", action="store_true", help="profile fast")
    parser.add_argument("--case", default="", help="only cases whose name has this in it")
    options = parser.parse_args(arguments)
    print("| nodes | event | healthy left out | views | agreed after, ms | bytes/s a node, at rest | through it |")
    print("|---|---|---|---|---|---|---|")
    gc.disable()  # a simulation creates almost no garbage, and scanning a large one is slow
    for count in options.sizes or SIZES:
        settled = settle(count, "fast" if options.fast else "default")
        for case in (case for case in CASES if options.case in case.name):
            # Each fault is injected into a copy, because starting a large cluster takes longer than most faults.
            copy = multiprocessing.get_context("fork").Process(target=show, args=(case, *settled))
            copy.start()
            copy.join()
            if copy.exitcode:
                return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

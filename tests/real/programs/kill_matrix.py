# SPDX-License-Identifier: GPL-2.0-or-later
"""Kills, freezes and crashes every worker on every node in turn. Each must recover, and no service may be affected.

    python -m tests.real.programs.kill_matrix [--mode idle] [--rounds 3] [--nodes 3] [--profile default]
                                              [--worker W] [--seed 1] [--clusters 1]

The modes are:

    idle         nothing else happens
    load         every processor is kept busy
    transition   the fault is injected during the stop or start of a slow service that an operator moves
    dc-change    the DC's crmd is killed at the same time

The agents' own log is the evidence: nothing may start twice, or stop or move unless requested. Prints each worker's
recovery time. Several clusters can share the rounds, which is faster but makes the times noisier.
"""

from __future__ import annotations

import argparse
import os
import random
import re
import select
import signal
import statistics
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from concurrent.futures import ProcessPoolExecutor
from datetime import datetime
from functools import partial
from typing import Literal, TypeAlias

from ha.crm.core.member.engines import ENGINES
from ha.ipc.links import WORKERS
from ha.rmd.core.restarts import WELL_MS
from tests.real.support import cluster
from tests.real.support.cpu_hogs import hogs
from tests.real.support.waiting import wait_for

Mode: TypeAlias = Literal["idle", "load", "transition", "dc-change"]
MODES: tuple[Mode, ...] = ("idle", "load", "transition", "dc-change")
SIGNALS = (signal.SIGKILL, signal.SIGSTOP, signal.SIGSEGV)
Figures: TypeAlias = dict[tuple[str, str], list[float]]
"""(signal, worker) -> seconds until a new process was ready."""

SERVICE = "service"
MOVED = "moved"
AGENT_DELAY_S = 0.7
"""How long the moved service takes to start or stop."""
BACK_TIMEOUT_S = 20
DONE_TIMEOUT_S = 60
MAX_DELAY_S = 0.4
"""The longest delay between the concurrent activity and the injected fault."""

BUDGET_MS = 50
"""The allowed median time from a worker's death until its replacement is ready."""

CRMD_REST_S = 4.5
"""The pause between two kills of the DC's crmd in this mode, each of which may be followed by its regular turn.

Its stanza allows 30 restarts in 60 s. Beyond that, the node would correctly leave the cluster.
"""


class Matrix:
    """Injects the faults. `service` is a recorder resource that must stay untouched."""

    def __init__(self, c: cluster.TestCluster, service: str, mode: Mode, chance: random.Random) -> None:
        self.c = c
        self.service = service
        self.mode = mode
        self.chance = chance
        self.next_kill_at_s = 0.0
        self.well_at_s: dict[tuple[str, str], float] = {}
        """By node and worker: if the worker dies again before this time, rmd suspects a failed start and backs off."""
        c.settle()
        self.home = c.where(service)
        assert len(self.home) == 1, self.home
        self.untouched = self.events(service)

    def events(self, resource: str) -> list[tuple[str, str]]:
        return [(event.node, event.action) for event in self.c.events() if event.resource == resource]

    def one(self, node: str, worker: str, number: signal.Signals) -> float | None:
        """Return the worker's recovery time in seconds, or None if it did not run there (pengine, tengine: DC only)."""
        pause(max(0.0, self.well_at_s.get((node, worker), 0) - time.monotonic()))
        if self.mode in ("idle", "load"):  # in other modes the node may still be recovering
            wait_for(lambda: self.ready_pid(node, "crmd"), f"{node} has started its workers", BACK_TIMEOUT_S)
        judge = self.order_a_move() if self.mode == "transition" else lambda: None
        if self.mode == "dc-change":
            self.kill_the_dcs_crmd()
        pid = self.ready_pid(node, worker)
        took = strike(self.c, node, worker, pid, number) if pid else None
        self.well_at_s[node, worker] = time.monotonic() + WELL_MS / 1000
        self.c.settle(timeout_s=DONE_TIMEOUT_S)
        judge()
        events = self.events(self.service)
        assert events == self.untouched, f"the service was affected: {events[len(self.untouched) :]}"
        assert self.c.where(self.service) == self.home, f"the service runs on {self.c.where(self.service)}"
        return took

    def ready_pid(self, node: str, worker: str) -> int:
        """Return the worker's pid once it is ready, or 0 if it does not run there.

        A worker frozen before its first heartbeat gets the start deadline. That is longer than deadtime, so the peers
        would correctly fence the node.
        """
        log = self.c.layout.root(node).log_dir / "rmd.log"
        pid = 0

        def beats() -> bool:
            nonlocal pid
            pid = self.c.pid_of(node, worker)
            return not pid or worker == "rmd" or f"{worker} (pid {pid}) ready after" in log.read_text()

        wait_for(beats, f"{worker} on {node} beats", BACK_TIMEOUT_S)
        return pid

    def order_a_move(self) -> Callable[[], None]:
        """Request a move, and return when the fault is due. The returned function checks that the move ran exactly
        once.
        """
        (was,) = self.c.where(MOVED)
        nodes = self.c.layout.nodes
        target = nodes[(nodes.index(was) + 1) % len(nodes)]
        before = self.events(MOVED)
        self.c.run(was, "crm_resource", "--move", "-r", MOVED, "--node", target)
        expected = [(was, "stop"), (was, "stopped"), (target, "start"), (target, "started")]
        phase = self.chance.choice([None, *expected[:3]])
        if phase is not None:
            wait_for(lambda: phase in self.events(MOVED)[len(before) :], f"{MOVED} comes to {phase}")
        pause(self.chance.uniform(0, MAX_DELAY_S))

        def judge() -> None:
            wait_for(lambda: self.c.where(MOVED) == [target], f"{MOVED} runs on {target}", DONE_TIMEOUT_S)
            wait_for(lambda: self.events(MOVED)[-1] == expected[-1], "its agent says so", DONE_TIMEOUT_S)
            done = self.events(MOVED)[len(before) :]
            assert done == expected, f"{MOVED}, ordered from {was} to {target}, hit at {phase}: {done}"

        return judge

    def kill_the_dcs_crmd(self) -> None:
        pause(max(0.0, self.next_kill_at_s - time.monotonic()))
        self.next_kill_at_s = time.monotonic() + CRMD_REST_S
        node = self.c.layout.nodes[0]
        dc = self.c.run(node, "crmadmin", "-D").stdout.split()[-1]
        os.kill(self.c.pid_of(dc, "crmd"), signal.SIGKILL)
        pause(self.chance.uniform(0, MAX_DELAY_S))


def pause(seconds: float) -> None:
    select.select([], [], [], seconds)


def strike(c: cluster.TestCluster, node: str, worker: str, pid: int, hit: signal.Signals) -> float | None:
    """Inject the fault. Return the seconds until the new process first beats (for rmd: the new heartbeat worker).

    The time comes from rmd's log, because polling is slower than the restart and would delay it. Return None
    if pengine or tengine is no longer needed on the node."""
    ready = re.compile(rf"^(\S+ \S+) INFO {'heartbeat' if worker == 'rmd' else worker} \(pid \d+\) ready after", re.M)
    said = ""

    def is_over() -> bool:
        nonlocal said
        said += log.read()
        return bool(ready.search(said)) or (worker in ENGINES and f"stopped: {worker} " in said)

    with (c.layout.root(node).log_dir / "rmd.log").open() as log:
        log.seek(0, os.SEEK_END)
        began = time.time()
        try:
            os.kill(pid, hit)
        except ProcessLookupError:
            return None  # it was being stopped, because the DC changed
        wait_for(is_over, f"{worker} on {node} is back after {hit.name}", BACK_TIMEOUT_S)
    found = ready.search(said)
    return datetime.fromisoformat(found[1]).timestamp() + 0.0005 - began if found else None  # the log rounds down


def run(
    c: cluster.TestCluster,
    rounds: int,
    tell: Callable[[str], None] = lambda text: None,
    *,
    nodes: Sequence[str] = (),
    workers: Sequence[str] = WORKERS,
    signals: Sequence[signal.Signals] = SIGNALS[:2],
    service: str = "",
    mode: Mode = "idle",
    seed: int = 1,
) -> Figures:
    """Run the matrix. Raises AssertionError as soon as a guarantee is violated.

    `service` names an existing recorder resource. By default one is created.
    """
    if not service:
        service = SERVICE
        c.load(f"<configuration><resources>{c.recorder(service)}{moved(c)}</resources></configuration>")
    matrix = Matrix(c, service, mode, random.Random(seed))
    figures: Figures = defaultdict(list)
    for number in range(rounds):
        for node in nodes or c.layout.nodes:
            for hit in signals:
                for worker in workers:
                    try:
                        took = matrix.one(node, worker, hit)
                    except AssertionError as error:
                        error.add_note(f"{mode}, round {number + 1}: {hit.name} of {worker} on {node}")
                        raise
                    if took is not None:
                        tell(f"{node} {worker} {hit.name}: back after {took * 1000:.0f} ms")
                        figures[hit.name, worker].append(took)
            tell(f"round {number + 1}, {node}: the service did not notice")
    return figures


def moved(c: cluster.TestCluster) -> str:
    return c.recorder(MOVED, start_delay=AGENT_DELAY_S, stop_delay=AGENT_DELAY_S)


def print_table(figures: Figures) -> None:
    print(f"{'worker':<12}{'signal':<10}{'median ms':>10}{'worst ms':>10}{'times':>7}")
    for (hit, worker), took in sorted(figures.items(), key=lambda item: (item[0][1], item[0][0])):
        print(f"{worker:<12}{hit:<10}{statistics.median(took) * 1000:>10.0f}{max(took) * 1000:>10.0f}{len(took):>7}")
    deaths = [took for (hit, _), times in figures.items() if hit != signal.SIGSTOP.name for took in times]
    if deaths:
        print(f"after a death, of all together: median {statistics.median(deaths) * 1000:.1f} ms (budget {BUDGET_MS})")
    print(f"{sum(map(len, figures.values()))} blows: all came back, and no service was touched without an order")


def share_of_cluster(options: argparse.Namespace, number: int) -> Figures:
    with cluster.running(options.nodes, options.profile) as c:
        return run(
            c,
            len(range(number, options.rounds, options.clusters)),
            tell=lambda text: print(text, flush=True),
            workers=options.worker or WORKERS,
            signals=[signal.Signals[name] for name in options.signal] if options.signal else SIGNALS,
            mode=options.mode,
            seed=options.seed + number,
        )


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--mode", default="idle", choices=MODES)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--worker", action="append", choices=WORKERS, help="only this one; may be repeated")
    parser.add_argument("--signal", action="append", choices=[s.name for s in SIGNALS], help="only this one")
    parser.add_argument("--profile", default="default", choices=["default", "fast"])
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--clusters", type=int, default=1, help="side by side")
    options = parser.parse_args()
    figures: Figures = defaultdict(list)
    with hogs(per_core=int(options.mode == "load")), ProcessPoolExecutor(options.clusters) as pool:
        for share in pool.map(partial(share_of_cluster, options), range(options.clusters)):
            for cell, times in share.items():
                figures[cell] += times
    print_table(figures)
    return 0


if __name__ == "__main__":
    sys.exit(main())

# SPDX-License-Identifier: GPL-2.0-or-later
"""Failover time on lab hosts, compared with other cluster stacks in the same run. Needs root.

    python -m tests.bench.failover [--reps 20] [--stack NAME ...] [--fault NAME ...] [--samples FILE]

The faults are `power` (power off), `process` (all processes of the cluster manager are killed), `link` (the network
link goes down) and `freeze` (the whole host is paused). Time runs from the fault to the agent's start on another host.
Only the stacks `ours` and `ours-fast` fence. The others do not wait for the host either, so with them every fault
except `power` causes split brain. Prints milliseconds: min / median / p99 (with 100 samples or more) / max.

Most of a repetition is waiting, so most stacks run several clusters. All are repaired together, and then fail in quick
succession once they are idle. No host boots during a measurement.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import random
import signal
import statistics
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from tests.bench.lab_stack import Power, prepare
from tests.bench.restart_latency import pause
from tests.lab import measure
from tests.lab.hosts import quiet

WHO = {"other": "not the DC", "dc": "the DC", "any": ""}
WITHOUT_AGENT, TO_ORDER = PARTS = "less the fence agent's time", "of that, loss known to start ordered"
P99_FROM = 100
TIMEOUT_S = 40
MEND_ATTEMPTS = 3
APART_S = 0.2
"""The mean time between the faults of one round. It is longer than the work of one recovery."""


@dataclass(frozen=True)
class Contender:
    """A stack to measure. `labs` is the number of parallel clusters: higher for stacks that mostly wait and idle
    cheaply.
    """

    stack: str
    settings: tuple[str, ...]
    labs: int
    hosts: int = 3
    victims: tuple[str, ...] = ("other", "dc")
    rest_s: float = 1
    """The wait between reporting idle and the first fault. The stack is queried twice in that time."""


HEARTBEAT_TIMES = ("keepalive=100ms", "warntime=300ms", "deadtime=500ms", "initdead=2")
CONTENDERS = {
    "ours": Contender("ours", ("fencing=yes",), labs=8, rest_s=0.4),
    "ours-fast": Contender("ours", ("fencing=yes", "profile=fast"), labs=1, rest_s=0.15),
    "ours-grace-0": Contender("ours", ("fencing=no",), labs=8, rest_s=0.4),
    "ours-fast-grace-0": Contender("ours", ("fencing=no", "profile=fast"), labs=1, rest_s=0.15),
    "pacemaker": Contender("pacemaker", (), labs=8),
    "pacemaker-knet-500": Contender("pacemaker", ("token=500", "token_coefficient=0"), labs=4),
    "pacemaker-udpu-150": Contender("pacemaker", ("transport=udpu", "token=150", "token_coefficient=0"), labs=2),
    "heartbeat-500": Contender("heartbeat", HEARTBEAT_TIMES, labs=10, hosts=2, victims=("any",)),
    "keepalived-100": Contender("keepalived", ("advert_int=0.1",), labs=5, victims=("any",)),
}
FAULTS = ("power", "process", "link", "freeze")


@dataclass(frozen=True)
class Cell:
    contender: str
    fault: str
    victim: str


@dataclass(frozen=True)
class Sample:
    """One measurement. `total_ms` is None without a failover within TIMEOUT_S; `parts_ms` are the reported phases."""

    cell: Cell
    total_ms: float | None
    parts_ms: dict[str, float] = field(default_factory=dict)


class Cluster:
    """One lab with one stack, in which faults are repeatedly injected and repaired."""

    def __init__(self, contender: Contender) -> None:
        self.contender = contender
        self.rig: Any = None
        self.struck: Any = None

    def end(self) -> None:
        if self.rig is not None:
            self.rig.lab.destroy()
        self.rig = self.struck = None

    def mend(self, victim: str) -> None:
        """Repair the cluster until it is idle with the resource on a `victim` host. If that fails, report and replace
        it.
        """
        for attempts_left in reversed(range(MEND_ATTEMPTS)):
            try:
                self._bring_hosts_back()
                self._place(victim)
                return
            except (TimeoutError, RuntimeError, subprocess.TimeoutExpired) as error:
                print(f"a cluster of {self.contender.stack} is replaced: {error}", file=sys.stderr, flush=True)
                self.end()
                if not attempts_left:
                    raise

    def _bring_hosts_back(self) -> None:
        if self.rig is None:
            self.rig = measure.Rig(argparse.Namespace(**asdict(self.contender), daemon=None, resource=True), 0)
            self.power = Power(self.rig.lab)
        if self.struck is not None:
            self.struck.power_off()
        for host in self.rig.lab:
            if not host.is_on:
                self.rig.stack.power_cycle(host)
                self._await(lambda host=host: len(self.rig.stack.members(host)) == self.contender.hosts, "all hosts")

    def _place(self, victim: str) -> None:
        stack = self.rig.stack
        if victim == "any":
            stack.wait_ready(timeout=TIMEOUT_S)
            stack.wait_idle()
        else:
            dc = self._await(self._idle_dc, "an idle DC")
            if (self.rig.home().name == dc) != (victim == "dc"):
                stack.place(measure.RESOURCE, victim)
                self._await(self._idle_dc, "an idle DC")
        self.struck = self.rig.home()

    def _idle_dc(self) -> str:
        dc = self.rig.stack.dc()
        return dc if dc and "S_IDLE" in self.rig.lab[dc].run(["crmadmin", "-S", dc], check=False).stdout else ""

    def _await(self, condition: Callable[[], Any], what: str) -> Any:
        return measure.wait_until(condition, TIMEOUT_S, every=self.contender.rest_s / 2, what=what)

    def strike(self, cell: Cell, after_s: float) -> Sample:
        blow = self._blow(cell.fault)
        self.rig.lab.events_file.write_text("")
        pause(after_s)
        began = measure.now()
        blow()
        try:
            start = measure.wait_until(lambda: self._start_elsewhere(began), TIMEOUT_S, every=0.05)
        except TimeoutError:
            return Sample(cell, None)
        total_ms = (start.at - began) * 1000
        return Sample(cell, total_ms, self._parts_ms(began, total_ms) if self.contender.stack == "ours" else {})

    def _parts_ms(self, began: float, total_ms: float) -> dict[str, float]:
        stack, others = self.rig.stack, [host for host in self.rig.lab.on() if host is not self.struck]
        self._await(lambda: "start-ordered" in stack.marks(began, others), "the order in a log")
        at, agent_s = stack.marks(began, others), stack.fence_agent_s()
        return {
            WITHOUT_AGENT: total_ms - agent_s * 1000,
            TO_ORDER: (at["start-ordered"] - at["loss-seen"] - agent_s) * 1000,
        }

    def _blow(self, fault: str) -> Callable[[], object]:
        host = self.struck
        if fault == "process":
            processes = host.processes(*self.rig.stack.daemons)  # looked up before timing starts
            return lambda: kill(processes)
        return {
            "power": host.power_off,
            "link": lambda: self.rig.lab.link(host.name, False),
            "freeze": lambda: self.power.freeze(host),
        }[fault]

    def _start_elsewhere(self, began: float) -> Any:
        events = self.rig.lab.events(began)
        return next((event for event in events if event.action == "start" and event.host != self.struck.name), None)


def kill(processes: list[Any]) -> None:
    """Kill the processes. All are stopped first, so that none can restart another."""
    for number in (signal.SIGSTOP, signal.SIGKILL):
        for process in processes:
            with contextlib.suppress(ProcessLookupError):  # the pengine's process exits with the crmd
                process.signal(number)


class Samples:
    """All measurements. If they are saved to a file, an interrupted run can resume."""

    def __init__(self, path: Path | None) -> None:
        self.path = path
        lines = path.read_text().splitlines() if path is not None and path.exists() else []
        self.all = [Sample(**{**record, "cell": Cell(**record["cell"])}) for record in map(json.loads, lines)]

    def add(self, sample: Sample) -> None:
        self.all.append(sample)
        if self.path is not None:
            with self.path.open("a") as file:
                print(json.dumps(asdict(sample)), file=file)

    def lacking(self, cells: list[Cell], reps: int) -> list[Cell]:
        """Return one entry per remaining repetition. Cells are interleaved, so a load spike affects all alike."""
        counts = Counter(sample.cell for sample in self.all)
        return [cell for number in range(reps) for cell in cells if number >= counts[cell]]


def measure_cells(contender: Contender, lacking: list[Cell], samples: Samples) -> None:
    clusters = [Cluster(contender) for _ in range(contender.labs)]
    began = time.monotonic()
    try:
        with ThreadPoolExecutor(contender.labs) as pool:
            for done in range(0, len(lacking), contender.labs):
                wave = lacking[done : done + contender.labs]
                # Random, so that the faults do not synchronise with the keepalives.
                delays_s = [contender.rest_s + (number + random.random() / 2) * APART_S for number in range(len(wave))]
                with quiet():
                    list(pool.map(Cluster.mend, clusters, [cell.victim for cell in wave]))
                    for sample in pool.map(Cluster.strike, clusters, wave, delays_s):
                        samples.add(sample)
                progress = f"{done + len(wave)} of {len(lacking)}, {time.monotonic() - began:.0f} s"
                print(f"{wave[0].contender}: {progress}", file=sys.stderr, flush=True)
    finally:
        for cluster in clusters:
            cluster.end()


def spread(times_ms: list[float]) -> str:
    if not times_ms:
        return "-"
    p99 = f"{statistics.quantiles(times_ms, n=100, method='inclusive')[98]:.0f}" if len(times_ms) >= P99_FROM else "-"
    return f"{min(times_ms):.0f} / {statistics.median(times_ms):.0f} / {p99} / {max(times_ms):.0f}"


def row(cell: Cell, samples: list[Sample]) -> str:
    totals_ms = [sample.total_ms for sample in samples if sample.total_ms is not None]
    never = f", {len(samples) - len(totals_ms)} without a start" if len(totals_ms) < len(samples) else ""
    parts = [spread([sample.parts_ms[part] for sample in samples if part in sample.parts_ms]) for part in PARTS]
    columns = [cell.contender, cell.fault, WHO[cell.victim], f"{len(samples)}{never}", spread(totals_ms), *parts]
    return f"| {' | '.join(columns)} |"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--reps", type=int, default=20)
    parser.add_argument("--stack", action="append", choices=list(CONTENDERS), help="may be repeated; without it, all")
    parser.add_argument("--fault", action="append", choices=FAULTS, help="may be repeated; without it, all")
    parser.add_argument("--samples", type=Path, metavar="FILE", help="keep each sample there; those it has count")
    options = parser.parse_args()
    if not prepare():
        return 0
    samples = Samples(options.samples)
    print(f"| stack | fault | the node is | n | fault to start | {' | '.join(PARTS)} |\n{'|---' * 7}|")
    for name in options.stack or CONTENDERS:
        cells = [Cell(name, fault, victim) for fault in options.fault or FAULTS for victim in CONTENDERS[name].victims]
        measure_cells(CONTENDERS[name], samples.lacking(cells, options.reps), samples)
        for cell in cells:
            print(row(cell, [sample for sample in samples.all if sample.cell == cell]), flush=True)
        for victim in CONTENDERS[name].victims:
            pooled = [sample for sample in samples.all if sample.cell in cells and sample.cell.victim == victim]
            print(row(Cell(name, "all", victim), pooled), flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())

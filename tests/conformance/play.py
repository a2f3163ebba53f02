# SPDX-License-Identifier: GPL-2.0-or-later
"""`python -m tests.conformance.play --seeds A..B`: play every transition of random clusters until they are idle.

Each transition must complete, and the scheduler must then converge. The clusters come from the generator and have
failures in their status. `restless` classifies those that do not converge. With `--simulate PROGRAM`, another
crm_simulate also schedules every state and must agree at every level.
"""

from __future__ import annotations

import argparse
import sys
import tempfile
import traceback
from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from itertools import chain
from pathlib import Path

from ha.pe.core.engine import decide_on
from ha.pe.core.reading import read
from ha.pe.io.collector import paused_collector
from ha.pe.model.cluster import Cluster
from ha.pe.simulate.cluster_player import ClusterPlayer
from ha.pe.simulate.edited_cib import EditedCib
from tests.conformance.generator.random_cib import make_random
from tests.conformance.oracle import seed_range
from tests.conformance.reference import DIFFERENT, compare, without_validation
from tests.conformance.reference import UNFINISHED as UNFINISHED_THERE
from tests.conformance.restless import kind_of, work_in

NOW_S = 1_700_000_000
"""The generator's execution date."""
MOST_RUNS = 6
PROGRESS_EVERY = 250
UNENDING = " (the other program's own transition comes to no end)"
FINISHED, PROBED, FOLLOWED, UNFINISHED, RESTLESS, CRASHED = (
    "finished", "probed afterwards", "followed up", "unfinished", "restless", "crashed"
)  # fmt: skip
"""The kinds of outcome.

* `probed afterwards`: the second transition has only probes and their consequences, on nodes that the first started.
* `followed up`: more was left to do, but the cluster converged within MOST_RUNS.
* `restless`: the cluster did not converge.
"""


@dataclass(slots=True)
class Outcome:
    """The result for one cluster. `runs` counts the transitions up to the first empty one."""

    seed: int
    verdict: str
    runs: int = 0
    notes: list[str] = field(default_factory=list)
    turns: list[list[str]] = field(default_factory=list)
    """The actions of each transition, used to classify a cluster that does not converge."""
    beside: list[str] = field(default_factory=list)
    """The result of `compare` for each state."""


@dataclass(slots=True)
class Beside:
    """Another crm_simulate that is run on every state. `became` counts the results of `compare`."""

    program: Path
    folder: Path
    save: Path | None
    became: Counter[str] = field(default_factory=Counter)

    def ask(self, name: str, cib: bytes) -> tuple[str, list[str]]:
        """Return the result of `compare`."""
        path = self.folder / f"{name}.xml"
        path.write_bytes(without_validation(cib, NOW_S))
        became, notes = compare(self.program, path, [])
        self.became[became] += 1
        if notes and self.save is not None:
            self.save.mkdir(parents=True, exist_ok=True)
            (self.save / path.name).write_bytes(path.read_bytes())
        path.unlink()
        return became, notes


def play(seed: int, cib: bytes, beside: Beside | None = None) -> Outcome:
    """Plays transitions until there is nothing to do. One must be enough."""
    copy = EditedCib(cib)
    outcome = Outcome(seed, FINISHED)
    probes_only = False
    while outcome.runs < MOST_RUNS:
        cluster = read(copy.text(), NOW_S)
        graph = decide_on(cluster).graph_xml
        left = work_in(graph)
        if beside is not None:
            became, notes = beside.ask(f"{seed}-{outcome.runs}", copy.text())
            outcome.beside.append(became)
            outcome.notes.extend(notes)
        if not left:
            break
        outcome.runs += 1
        outcome.turns.append(left)
        if outcome.runs > 1:
            probes_only = all("_monitor_0@" in action for action in left)
            outcome.notes.append(f"run {outcome.runs}: {', '.join(left[:8])}{' ...' if len(left) > 8 else ''}")
        if not _carried_out(copy, graph, cluster, outcome.notes):
            outcome.verdict = UNFINISHED
            return outcome
    else:
        outcome.verdict = RESTLESS
    if outcome.verdict == FINISHED and outcome.runs > 1:
        outcome.verdict = PROBED if outcome.runs == 2 and probes_only else FOLLOWED
    return outcome


def _carried_out(copy: EditedCib, graph: bytes, cluster: Cluster, notes: list[str]) -> bool:
    """Play one transition, and return True if it completed."""

    def is_known(name: str) -> bool:
        return cluster.find(name) is not None

    return ClusterPlayer(copy, graph, (), is_known, lambda _: None, notes.append).play()


def parser() -> argparse.ArgumentParser:
    p = argparse.ArgumentParser(prog="python -m tests.conformance.play", description=__doc__)
    p.add_argument("--seeds", type=seed_range, nargs="+", required=True, metavar="A..B", help="ranges, or single ones")
    p.add_argument("--nodes", type=int, default=8, help="at most")
    p.add_argument("--resources", type=int, default=30, help="at most")
    p.add_argument("--features", default="mix", help="as the generator takes them")
    p.add_argument("--simulate", type=Path, metavar="PROGRAM", help="ask this crm_simulate in every state")
    p.add_argument("--save", type=Path, metavar="DIR", help="write the states that it decides otherwise there")
    p.add_argument("--notes", action="store_true", help="say what each cluster did that one transition did not settle")
    return p


def main(argv: Sequence[str] | None = None) -> int:
    options = parser().parse_args(argv)
    counts: Counter[str] = Counter()
    kinds: dict[str, list[int]] = defaultdict(list)
    with tempfile.TemporaryDirectory(prefix="play-") as folder:
        beside = None
        if options.simulate is not None:
            beside = Beside(options.simulate, Path(folder), options.save)
        for seed in chain(*options.seeds):
            outcome = attempt(seed, make_random, options, beside)
            counts[outcome.verdict] += 1
            if outcome.verdict == RESTLESS:
                ends = UNENDING if UNFINISHED_THERE in outcome.beside[-2:] else ""
                kinds[kind_of(outcome.turns) + ends].append(seed)
            if outcome.verdict in (UNFINISHED, CRASHED) or (outcome.notes and options.notes):
                print(f"seed {seed}: {outcome.verdict} after {outcome.runs}", *outcome.notes, sep="\n    ", flush=True)
            if counts.total() % PROGRESS_EVERY == 0:
                print(f"up to {seed}: {dict(counts)}", flush=True)
    print(f"{counts.total()} clusters: {dict(counts)}")
    for kind, seeds in sorted(kinds.items()):
        print(f"  {len(seeds):4} {kind}: {' '.join(map(str, seeds))}")
    if beside is not None:
        print(f"{beside.became.total()} states beside {options.simulate.name}: {dict(beside.became)}")
    return 1 if counts[UNFINISHED] or counts[CRASHED] or (beside is not None and beside.became[DIFFERENT]) else 0


def attempt(seed: int, make: Callable[..., str], options: argparse.Namespace, beside: Beside | None) -> Outcome:
    """Play one cluster. A crash is counted as an outcome, with its location."""
    span = max(1, options.nodes - 1)
    nodes, resources = 2 + seed % span, 3 + seed * 7 % max(1, options.resources - 2)
    cib = make(seed, nodes, resources, options.features, "2.1").encode()
    try:
        with paused_collector():
            return play(seed, cib, beside)
    except Exception:
        return Outcome(seed, CRASHED, 0, traceback.format_exc().splitlines()[-6:])


if __name__ == "__main__":
    sys.exit(main())

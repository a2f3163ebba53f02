# SPDX-License-Identifier: GPL-2.0-or-later
"""python -m ha.sim: runs the swarm, single seeds, the search, scenarios and recordings.

Exit codes: 0 success; 1 a guarantee was violated, a trace differs or a cluster did not converge; 64 wrong usage; 65 a
file is invalid; 66 a file cannot be read.
"""

from __future__ import annotations

import argparse
import gc
import multiprocessing
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from fnmatch import fnmatchcase
from functools import partial
from pathlib import Path
from typing import TypeVar

from ha.lib.recording import RecordingError, read
from ha.pe.io.collector import paused_collector
from ha.sim.replay import replay
from ha.sim.rounds import swarm_for
from ha.sim.scenario import Scenario, ScenarioError, printed
from ha.sim.search import forks
from ha.sim.search.failover import CASES, Case
from ha.sim.search.steps import FAULTS
from ha.sim.stack import CLUSTER_LAYERS, build_recorded, make_world, make_world_on, swarm_configuration
from ha.sim.survival import Survival
from ha.sim.swarm import Result

EXIT_OK = 0
EXIT_BROKEN = 1
EXIT_USAGE = 64
EXIT_DATA = 65
EXIT_NO_INPUT = 66

SHOWN_LINES = 60
"""How many trace lines the swarm prints for a failed seed. `replay` prints all of them."""

T = TypeVar("T")
R = TypeVar("R")


def run_seed(seed: int, layer: str = CLUSTER_LAYERS[0], *, with_copies: bool = False) -> Result:
    """Run one seed of the swarm. `with_copies` also tests readiness, which leaves the run as it is.

    For speed, garbage is collected only afterwards: one run needs little memory.
    """
    with paused_collector():
        run = swarm_for(seed)(seed, make_world, swarm_configuration, layer)
        run.survival = Survival(run.world, seed) if with_copies else None
        result = run.run()
        gc.collect(0)  # all that the run has allocated is still in the youngest generation
        return result


def commit() -> str:
    """Return the current git commit, or "unknown" outside a checkout."""
    try:
        folder = Path(__file__).parent
        command = ["git", "rev-parse", "--short", "HEAD"]
        found = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    except OSError:
        return "unknown"
    return found.stdout.strip() or "unknown"


def seeds(text: str) -> range:
    first, dots, last = text.partition("..")
    try:
        chosen = range(int(first), int(last if dots else first) + 1)
    except ValueError:
        raise argparse.ArgumentTypeError(f"invalid seeds {text!r}: expected a range such as 1..200") from None
    if not chosen:
        raise argparse.ArgumentTypeError(f"{text!r} is empty")
    return chosen


def positive(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"invalid number {text!r}: expected 1 or more")
    return int(text)


def cases(pattern: str) -> list[Case]:
    found = [case for name, case in CASES.items() if fnmatchcase(name, pattern)]
    if not found:
        raise argparse.ArgumentTypeError(f"no case matches {pattern!r}: there are {', '.join(CASES)}")
    return found


def _results(run: Callable[[T], R], chosen: Iterable[T], jobs: int) -> Iterator[R]:
    if jobs == 1:
        yield from map(run, chosen)
        return
    with multiprocessing.Pool(jobs) as pool:
        yield from pool.imap(run, chosen)


def swarm(options: argparse.Namespace) -> int:
    begun = time.monotonic()
    failed: list[Result] = []
    results = _results(partial(run_seed, layer=options.layer, with_copies=True), options.seeds, options.jobs)
    for number, result in enumerate(results, start=1):
        if not result.ok:
            failed.append(result)
            _print_failure(result, SHOWN_LINES)
        if number % 20 == 0 or not result.ok:
            spent_s = time.monotonic() - begun
            print(f"{number}/{len(options.seeds)} seeds, {len(failed)} failed, {spent_s:.0f} s", flush=True)
        if failed and options.stop:
            break
    print(f"{len(options.seeds)} seeds at commit {commit()}: {len(failed)} failed, {time.monotonic() - begun:.0f} s")
    if failed:
        print("failed: " + " ".join(f"{result.seed}({result.guarantee})" for result in failed))
    return EXIT_BROKEN if failed else EXIT_OK


def _print_failure(result: Result, last_lines: int) -> None:
    plan = result.plan
    print(f"\nseed {result.seed} at commit {commit()}: {result.failure}")
    print(f"  {plan.nodes} nodes, fencing {'on' if plan.fencing else 'off'}, faults: {plan.profile}")
    layer = _layer_option(plan.layer)
    print(f"  virtual time {result.virtual_ms / 1000:.3f} s; replay: python -m ha.sim replay {result.seed}{layer}")
    for line in result.trace[-last_lines:]:
        print("  " + line)


def _layer_option(layer: str) -> str:
    return "" if layer == CLUSTER_LAYERS[0] else f" --ground {layer}"


def replay_seed(options: argparse.Namespace) -> int:
    result = run_seed(options.seed, options.layer, with_copies=True)
    if result.ok:
        print(f"seed {result.seed} at commit {commit()}: ok, fingerprint {result.fingerprint}")
        return EXIT_OK
    _print_failure(result, len(result.trace))
    return EXIT_BROKEN


def search(options: argparse.Namespace) -> int:
    begun = time.monotonic()
    tried = failed = 0
    choose = partial(forks.sample, every=options.every)
    run = partial(forks.search, make_world=make_world, layer=options.layer, choose=choose)
    for findings in _results(run, options.cases, options.jobs):
        for number, failure in enumerate(findings.failures):
            print(f"\n{forks.describe(findings.case, failure)} at commit {commit()}: {failure.result.failure}")
            step = "" if failure.extra is None else f" {failure.extra.number} {failure.extra.fault}"
            print(f"  replay: python -m ha.sim replay-step {findings.case.name}{step}{_layer_option(options.layer)}")
            for line in failure.result.trace[-SHOWN_LINES:] if number == 0 else ():
                print("  " + line)
        faults = Counter(each.extra.fault for each in findings.runs if each.extra is not None)
        counts = ", ".join(f"{faults[fault]} {fault}" for fault in FAULTS)
        print(f"{findings.case.name}: {findings.steps} steps; {counts}; {len(findings.failures)} failed", flush=True)
        tried, failed = tried + faults.total(), failed + len(findings.failures)
    print(f"{tried} extra faults at commit {commit()}: {failed} failed, {time.monotonic() - begun:.0f} s")
    return EXIT_BROKEN if failed else EXIT_OK


def replay_step(options: argparse.Namespace) -> int:
    case = CASES[options.case]
    wanted = None if options.step is None else (options.step, options.fault)
    try:
        run, trace = forks.replay(case, make_world, options.layer, wanted)
    except forks.NoSuchFault as error:
        print(f"{case.name}: {error}", file=sys.stderr)
        return EXIT_USAGE
    print(*trace, sep="\n")
    outcome = run.result.failure or f"ok, fingerprint {run.result.fingerprint}"
    print(f"{forks.describe(case, run)} at commit {commit()}: {outcome}")
    return EXIT_OK if run.result.ok else EXIT_BROKEN


def scenario(options: argparse.Namespace) -> int:
    """Run scenario files. On another cluster layer than their own, only expectations and guarantees are checked."""
    status = EXIT_OK
    for path in options.files:
        run = Scenario(partial(make_world_on, options.layer) if options.layer else make_world, path.parent)
        try:
            outcome = run.run(path.read_text(encoding="utf-8"))
        except OSError as error:
            print(f"{path}: {error.strerror}", file=sys.stderr)
            return EXIT_NO_INPUT
        except ScenarioError as error:
            if options.show:
                print(*run.trace, sep="\n")
            print(f"{path}: {error}", file=sys.stderr)
            return EXIT_DATA
        differences = [] if options.update or options.layer else outcome.differences
        if options.update:
            path.write_text(printed(outcome.blocks), encoding="utf-8")
        elif differences:
            status = EXIT_BROKEN
        if options.show:
            print(printed(outcome.blocks))
        for difference in differences:
            print(f"{path}: {difference}")
    return status


def recording(options: argparse.Namespace) -> int:
    status = EXIT_OK
    for path in options.files:
        try:
            steps, difference = replay(read(path.read_bytes()), build_recorded)
        except OSError as error:
            print(f"{path}: {error.strerror}", file=sys.stderr)
            return EXIT_NO_INPUT
        except RecordingError as error:
            print(f"{path}: {error}", file=sys.stderr)
            return EXIT_DATA
        print(f"{path}: {steps} steps" + (", equal" if difference is None else ""))
        if difference is not None:
            print(difference)
            status = EXIT_BROKEN
    return status


def _add_layer_option(command: argparse.ArgumentParser) -> None:
    command.add_argument(
        "--ground", dest="layer", choices=CLUSTER_LAYERS, default=CLUSTER_LAYERS[0], help="the cluster layer"
    )


def parser() -> argparse.ArgumentParser:
    top = argparse.ArgumentParser(prog="python -m ha.sim", description=__doc__.splitlines()[0])
    commands = top.add_subparsers(required=True, metavar="COMMAND")
    command = commands.add_parser("swarm", help="random clusters under random faults")
    command.add_argument("--seeds", type=seeds, default=range(1, 201), metavar="A..B")
    command.add_argument("--jobs", type=int, default=2)
    command.add_argument("--stop", action="store_true", help="at the first failure")
    _add_layer_option(command)
    command.set_defaults(run=swarm)
    command = commands.add_parser("replay", help="one seed of the swarm, with its whole trace when it fails")
    command.add_argument("seed", type=int)
    _add_layer_option(command)
    command.set_defaults(run=replay_seed)
    command = commands.add_parser("search", help="one more fault after every step of a failover")
    command.add_argument("--cases", type=cases, default="*", metavar="PATTERN", help="such as '3-watchdog-*'")
    command.add_argument("--every", type=positive, default=1, metavar="N", help="try only one in N extra faults")
    command.add_argument("--jobs", type=positive, default=2)
    _add_layer_option(command)
    command.set_defaults(run=search)
    command = commands.add_parser("replay-step", help="one run of the search, with its whole trace")
    command.add_argument("case", choices=CASES, metavar="CASE")
    command.add_argument("step", type=positive, nargs="?", metavar="STEP", help="without it, no extra fault follows")
    command.add_argument("fault", choices=FAULTS, nargs="?", default=FAULTS[0])
    _add_layer_option(command)
    command.set_defaults(run=replay_step)
    command = commands.add_parser("scenario", help="run scenario files, and compare their traces")
    command.add_argument("files", type=Path, nargs="+", metavar="FILE")
    mode = command.add_mutually_exclusive_group()
    mode.add_argument("--update", action="store_true", help="rewrite the trace in the file")
    mode.add_argument("--ground", dest="layer", choices=CLUSTER_LAYERS, help="use this cluster layer; ignore the trace")
    command.add_argument("--show", action="store_true", help="print the file with the trace as it is now")
    command.set_defaults(run=scenario)
    command = commands.add_parser("recording", help="replay recordings of real workers (HA_RECORD)")
    command.add_argument("files", type=Path, nargs="+", metavar="FILE")
    command.set_defaults(run=recording)
    return top


def main(argv: Sequence[str] | None = None) -> int:
    try:
        options = parser().parse_args(argv)
    except SystemExit as leaving:
        return EXIT_USAGE if leaving.code else EXIT_OK
    status: int = options.run(options)
    return status


if __name__ == "__main__":
    sys.exit(main())

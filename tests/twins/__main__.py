# SPDX-License-Identifier: GPL-2.0-or-later
"""Plays twin scenarios, as root. NAME is a shell pattern such as 'fencing/*'; without one, all are played.

record   plays each on Pacemaker until two runs agree, and stores that outcome
play     plays each on our cluster layers, and shows how the outcome differs from the stored one
accept   stores our own outcome of the scenarios that name a deliberate difference
"""

from __future__ import annotations

import argparse
import sys
import time
from concurrent.futures import ProcessPoolExecutor, as_completed
from contextlib import ExitStack
from pathlib import Path

from tests.bench.lab_stack import prepare
from tests.lab.hosts import LabError
from tests.twins import scenario as scenarios
from tests.twins.player import play
from tests.twins.scenario import LAYERS, Scenario, difference
from tests.twins.script import ScenarioError

MAX_RECORDINGS = 3


def record(scenario: Scenario, stack: str, logs: Path | None) -> str:
    """Store the outcome that two runs in a row have had. Return how the last two differ if there is none."""
    file = scenario.recorded if stack == "pacemaker" else scenario.expected
    outcomes = [play(scenario, stack, logs=logs)]
    if file.exists() and file.read_text() == outcomes[0]:
        return ""
    while len(outcomes) < MAX_RECORDINGS:
        outcomes.append(play(scenario, stack, outcomes[-1], logs))
        if outcomes[-1] == outcomes[-2]:
            file.write_text(outcomes[-1])
            return ""
    return f"the outcome varies:\n{difference(*outcomes[-2:])}"


def compare(scenario: Scenario, stack: str, logs: Path | None) -> str:
    if not scenario.expected.exists():
        return f"{scenario.expected.name} has not been recorded"
    expected = scenario.expected.read_text()
    return difference(expected, play(scenario, stack, expected, logs))


def run(command: str, scenario: Scenario, stack: str, logs: Path | None) -> tuple[str, float]:
    began, folder = time.monotonic(), logs and logs / scenario.name / stack
    try:
        problem = (record if command in ("record", "accept") else compare)(scenario, stack, folder)
    except (LabError, TimeoutError, AssertionError) as error:
        problem = f"cannot be played: {error}"
    return problem, time.monotonic() - began


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("command", choices=("record", "play", "accept"))
    parser.add_argument("names", nargs="*", metavar="NAME")
    parser.add_argument("--layer", choices=LAYERS, help="play on this cluster layer only")
    parser.add_argument("--jobs", type=int, default=4, help="the number of clusters at a time")
    parser.add_argument("--logs", type=Path, metavar="DIR", help="keep the hosts' logs there")
    arguments = parser.parse_intermixed_args()
    try:
        chosen = [scenarios.load(name) for name in scenarios.names(*arguments.names)]
    except ScenarioError as error:
        parser.error(str(error))
    if not prepare():
        return 1
    runs = {
        "record": [(each, "pacemaker") for each in chosen],
        "accept": [(each, each.layers[0]) for each in chosen if each.difference],
        "play": [(each, layer) for each in chosen for layer in each.layers if arguments.layer in (None, layer)],
    }[arguments.command]
    failed = 0
    with ProcessPoolExecutor(arguments.jobs) as pool, ExitStack() as at_exit:
        at_exit.callback(pool.shutdown, cancel_futures=True)  # after a signal, only the running plays are finished
        titles = {pool.submit(run, arguments.command, *each, arguments.logs): each for each in runs}
        for done in as_completed(titles):
            (scenario, stack), (problem, seconds) = titles[done], done.result()
            print(f"{'FAILED' if problem else 'ok':6} {scenario.name} on {stack} ({seconds:.0f} s)", flush=True)
            if problem:
                failed += 1
                print(problem, flush=True)
    print(f"{len(runs) - failed} of {len(runs)} passed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())

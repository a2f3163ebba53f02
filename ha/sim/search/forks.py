# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs a case of the search once, and forks it for each extra fault, so that no run repeats what came before."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from functools import partial

from msgspec import Struct

from ha.sim.forking import in_fork
from ha.sim.search.failover import Case, Failover
from ha.sim.search.steps import ExtraFault, Fault
from ha.sim.swarm import MakeWorld, Result

Choice = Callable[[Sequence[ExtraFault]], Sequence[ExtraFault]]
"""Returns those of a case's extra faults that are to be tried, in their order."""


class NoSuchFault(LookupError):
    """A case has no such extra fault. The message says which it has."""


class Run(Struct):
    """The result of a case with one extra fault, or with none."""

    extra: ExtraFault | None
    result: Result


class Findings(Struct):
    """What the search has found in one case."""

    case: Case
    steps: int
    runs: list[Run]
    """The run without an extra fault, and then the others."""

    @property
    def failures(self) -> list[Run]:
        return [run for run in self.runs if not run.result.ok]


def describe(case: Case, run: Run) -> str:
    """Return the case, the step and the fault of a run."""
    if run.extra is None:
        return f"{case.name} without an extra fault"
    return f"{case.name}, {run.extra.fault} after step {run.extra.number} ({run.extra.step})"


def search(case: Case, make_world: MakeWorld, layer: str, choose: Choice) -> Findings:
    """Try the chosen extra faults of a case. None is tried if the failover fails without them."""
    failover, plain, extras = _survey(case, make_world, layer)
    runs = [Run(None, plain)]
    for extra in choose(extras):
        failover.world.run_until_us(extra.step.at_us)
        runs.append(Run(extra, in_fork(partial(_finish, failover, extra))))
    return Findings(case, extras[-1].number if extras else 0, runs)


def replay(case: Case, make_world: MakeWorld, layer: str, wanted: tuple[int, Fault] | None) -> tuple[Run, list[str]]:
    """Run a case with the fault after the step of this number, or with none. Return the run and its whole trace.

    Raises NoSuchFault if the search does not try that fault.
    """
    failover, plain, extras = _survey(case, make_world, layer)
    if not plain.ok:
        return Run(None, plain), plain.trace
    extra = None if wanted is None else _find(extras, *wanted)
    return Run(extra, _finish(failover, extra)), [str(line) for line in failover.world.trace]


def _survey(case: Case, make_world: MakeWorld, layer: str) -> tuple[Failover, Result, list[ExtraFault]]:
    """Return the case at the loss of its node, its result without an extra fault, and the extra faults to try."""
    failover = Failover(case, make_world, layer)
    result = failover.attempt(failover.prepare)
    extras: list[ExtraFault] = []
    if result.ok:
        result, extras = in_fork(lambda: (_finish(failover, None), failover.extra_faults))
    return failover, result, extras if result.ok else []


def _finish(failover: Failover, extra: ExtraFault | None) -> Result:
    failover.extra = extra
    return failover.attempt(failover.finish)


def sample(extras: Sequence[ExtraFault], every: int) -> list[ExtraFault]:
    """Return one in `every` of the faults of each kind, in their order."""
    seen: Counter[Fault] = Counter()
    chosen = []
    for extra in extras:
        if seen[extra.fault] % every == every // 2:
            chosen.append(extra)
        seen[extra.fault] += 1
    return chosen


def _find(extras: Sequence[ExtraFault], number: int, fault: Fault) -> ExtraFault:
    of_step = {extra.fault: extra for extra in extras if extra.number == number}
    if not of_step:
        raise NoSuchFault(f"invalid step {number}: expected 1 to {extras[-1].number}")
    if fault not in of_step:
        raise NoSuchFault(f"{fault} after step {number} would repeat another run: expected {' or '.join(of_step)}")
    return of_step[fault]

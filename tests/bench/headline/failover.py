# SPDX-License-Identifier: GPL-2.0-or-later
"""The time from the power cut of a node to the start of its resource on another."""

from __future__ import annotations

import dataclasses
import statistics

from tests.bench import failover
from tests.bench.headline.section import Row, Run, Section

SIZES = {"pacemaker": (6, 3), "pacemaker-udpu-150": (2, 3), "ours": (6, 12), "ours-fast": (1, 8)}
"""By contender: its parallel clusters, and its samples for each kind of victim."""
PAIRS = {"Defaults": ("ours", "pacemaker"), "`profile fast`": ("ours-fast", "pacemaker-udpu-150")}
VICTIMS = {"other": "not the DC", "dc": "the DC"}


def measure(run: Run) -> dict:
    samples = failover.Samples(None)
    for name, size in SIZES.items():
        labs, reps = (1, 1) if run.quick else size
        cells = [failover.Cell(name, "power", victim) for victim in VICTIMS]
        contender = dataclasses.replace(failover.CONTENDERS[name], labs=labs)
        failover.measure_cells(contender, samples.lacking(cells, reps), samples)
    times_ms: dict = {name: {victim: [] for victim in VICTIMS} for name in SIZES}
    for sample in samples.all:
        time_ms = sample.parts_ms.get(failover.WITHOUT_AGENT, sample.total_ms)
        times_ms[sample.cell.contender][sample.cell.victim].append(time_ms)
    return times_ms


def _median(times_ms: list[float | None]) -> float | str:
    if None in times_ms:
        return f"no failover in {times_ms.count(None)} of {len(times_ms)}"
    return statistics.median(times_ms)


def describe(times_ms: dict) -> tuple[str, list[Row]]:
    counts = {name: len(by_victim["dc"]) for name, by_victim in times_ms.items()}
    method = (
        "one of three hosts loses its power, and its resource starts on another. Heartbeat fences the host first; the "
        "fence agent's own time is subtracted. Pacemaker does not fence. Beside `profile fast`, Corosync has udpu and "
        f"a token of 150 ms. Medians of {counts['ours']} samples, {counts['ours-fast']} with `profile fast`, and "
        f"{counts['pacemaker']} for Pacemaker."
    )
    return method, [
        Row(f"{settings}, the host is {role}", *(_median(times_ms[name][victim]) for name in pair), "ms")
        for settings, pair in PAIRS.items()
        for victim, role in VICTIMS.items()
    ]


SECTION = Section("Failover", measure, describe)

# SPDX-License-Identifier: GPL-2.0-or-later
"""The scheduler's processor time, from a file and after a diff."""

from __future__ import annotations

import tempfile
from pathlib import Path

import msgspec

from tests.bench import scheduler
from tests.bench.headline.machine import find_peer
from tests.bench.headline.section import Row, Run, Section

DIFFS = {"result": "after an operation's result", "loss": "after the loss of a node"}


def measure(run: Run) -> list:
    large = "4x20" if run.quick else "32x1000"
    cases = (("3x10", "running", ()), (large, "stopped", ()), (large, "running", tuple(DIFFS)))
    with tempfile.TemporaryDirectory(prefix="scheduler-") as folder:
        return [scheduler.measure(*case, find_peer("crm_simulate"), Path(folder)) for case in cases]


def _cpu_s(run: scheduler.Run | None) -> float | str:
    if run is None:
        return f"over {scheduler.LIMIT_S} s"
    return run.cpu_s if run.status == 0 else f"exit status {run.status}"


def describe(figures: list) -> tuple[str, list[Row]]:
    method = (
        "processor time of `crm_simulate` from a file to the transition graph. A running DC keeps its model and "
        "decides incrementally, unless a change concerns every resource. Pacemaker makes a full run each time."
    )
    rows = []
    for case in msgspec.convert(figures, list[scheduler.Row]):
        nodes, resources = map(int, case.size.split("x"))
        label = f"{nodes} nodes, {resources:,} resources, {scheduler.SCENARIOS[case.scenario]}"
        rows.append(Row(label, _cpu_s(case.ours), _cpu_s(case.theirs), "s"))
        rows += [
            Row(f"The same on a DC, {DIFFS[kind]}", took_s * 1000, unit="ms") for kind, took_s in case.diffs.items()
        ]
    return method, rows


SECTION = Section("Scheduler", measure, describe, needs_lab=False)

# SPDX-License-Identifier: GPL-2.0-or-later
"""A service's downtime when an operator restarts or moves it."""

from __future__ import annotations

import contextlib
import statistics

from tests.bench.headline.section import STACKS, Row, Run, Section
from tests.bench.service_gaps import Cluster

ORDERS = ("restart", "move")


def measure(run: Run) -> dict:
    gaps_ms = {}
    for stack in STACKS:
        with contextlib.closing(Cluster(stack, [])) as cluster:
            reps = range(1 if run.quick else 3)
            gaps_ms[stack] = {order: [cluster.measure(order)[0] for _ in reps] for order in ORDERS}
    return gaps_ms


def describe(gaps_ms: dict) -> tuple[str, list[Row]]:
    reps = len(gaps_ms["ours"]["move"])
    method = f"the time from the agent's stop to its next start, on three hosts. Medians of {reps} samples."
    return method, [
        Row(f"`crm_resource --{order}`", *(statistics.median(gaps_ms[stack][order]) for stack in STACKS), "ms")
        for order in ORDERS
    ]


SECTION = Section("Restarts and moves", measure, describe)

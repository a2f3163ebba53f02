# SPDX-License-Identifier: GPL-2.0-or-later
"""Many resources, loaded into a running cluster at once."""

from __future__ import annotations

import msgspec

from tests.bench import burst
from tests.bench.headline.section import STACKS, Row, Run, Section
from tests.bench.loaded_clusters import Size

LIMIT_S = 120


def burst_size(run: Run) -> Size:
    return Size(3, 60) if run.quick else Size(8, 1000)


def measure(run: Run) -> dict:
    size = burst_size(run)
    figures: dict = {"size": size, "limit_s": LIMIT_S}
    for stack in STACKS:
        figures[stack] = burst.measure(stack, *size, LIMIT_S)
        run.progress(f"{stack}: {figures[stack].running} resources run")
    return figures


def burst_rows(figures: dict) -> list[Row]:
    """Return the table for the stacks that `figures` has."""
    bursts = [msgspec.convert(figures[stack], burst.Burst) for stack in STACKS if stack in figures]
    too_long = f"over {figures['limit_s']} s"
    return [
        Row("Time until all run", *(each.seconds or too_long for each in bursts), unit="s"),
        Row("Resources that run at the end", *(each.running for each in bursts)),
        Row("Resources that run twice", *(len(each.ran_twice) for each in bursts)),
        Row("Daemons replaced", *(len(each.replaced) for each in bursts)),
        Row("The DC stays", *(burst.ANSWERS[each.dc_stayed] for each in bursts)),
        Row("Processor time", *(sum(each.cpu_s.values()) for each in bursts), unit="s"),
        Row("Share of that for messaging", *(100 * each.heartbeat_share for each in bursts), unit="%"),
    ]


def describe(figures: dict) -> tuple[str, list[Row]]:
    hosts, resources = figures["size"]
    method = (
        f"{resources:,} resources with monitors are loaded at once into a cluster of {hosts} hosts. The measurement "
        f"ends when all run, or after {figures['limit_s']} s. Messaging is the heartbeat worker, or corosync."
    )
    return method, burst_rows(figures)


SECTION = Section("A burst of resources", measure, describe)

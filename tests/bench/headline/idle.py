# SPDX-License-Identifier: GPL-2.0-or-later
"""Memory and processor time of an idle node, the processor time of one monitor, and the first status command."""

from __future__ import annotations

from tests.bench import at_rest
from tests.bench.headline.section import STACKS, Row, Run, Section
from tests.bench.loaded_clusters import MONITOR_INTERVAL_S, Size, loaded_clusters
from tests.bench.restart_latency import pause

SIZES = (Size(3, 1), Size(3, 90), Size(5, 300))
"""The first two differ only in their resources, which gives the cost of a monitor."""
QUICK_SIZES = (Size(2, 1), Size(2, 4))
PAUSE_S = 20
"""The least time without a command before a first call."""


def measure(run: Run) -> dict:
    sizes, settle_s, seconds = (QUICK_SIZES, 1, 3) if run.quick else (SIZES, at_rest.SETTLE_S, 2 * MONITOR_INTERVAL_S)
    wanted = [(stack, size) for size in sizes for stack in STACKS]
    with loaded_clusters(wanted) as rigs:
        run.progress(f"all resources run; watching for {settle_s + seconds} s")
        samples = dict(zip(wanted, at_rest.watch(rigs, settle_s, seconds), strict=True))
        first_calls = {"crm_mon -1": at_rest.status_ms(*rigs[-2:], "crm_mon -1")}
        pause(0 if run.quick else PAUSE_S)
        first_calls["ha status"] = at_rest.status_ms(*rigs[-2:], "ha status")
    clusters = [{"size": size, **{stack: samples[stack, size] for stack in STACKS}} for size in sizes]
    return {"seconds": seconds, "clusters": clusters, "first calls": first_calls}


def monitor_ms(few: dict, many: dict, stack: str) -> float:
    """Return the processor time of one monitor, from two clusters that differ only in their number of resources."""
    hosts, resources = many["size"]
    monitors_per_s = (resources - few["size"][1]) / MONITOR_INTERVAL_S
    cores = hosts * (many[stack]["mean cpu%"] - few[stack]["mean cpu%"]) / 100
    return cores / monitors_per_s * 1000


def describe(figures: dict) -> tuple[str, list[Row]]:
    method = (
        f"means for one host over {figures['seconds']} s. Each resource is monitored every {MONITOR_INTERVAL_S} s. "
        "Processor time is that of the whole host, with the agents. A first call is the wall time of a command after "
        f"at least {PAUSE_S} s without one, as the median of the hosts. Pacemaker runs `crm_mon -1` in both rows."
    )
    clusters = figures["clusters"]
    rows = [
        Row(f"{what}, {Size(*cluster['size'])}", *(cluster[stack][key] for stack in STACKS), unit)
        for what, key, unit in (("Memory", "mean distinct", "MB"), ("Share of a core", "mean cpu%", "%"))
        for cluster in clusters
    ]
    monitor = Row("Processor time of one monitor", *(monitor_ms(*clusters[:2], stack) for stack in STACKS), "ms")
    largest = Size(*clusters[-1]["size"])
    calls = [Row(f"A first `{call}`, {largest}", *times, "ms") for call, times in figures["first calls"].items()]
    return method, [*rows, monitor, *calls]


SECTION = Section("An idle node", measure, describe)

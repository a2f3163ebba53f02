# SPDX-License-Identifier: GPL-2.0-or-later
"""The phases of the recovery of a busy cluster whose DC has lost power."""

from __future__ import annotations

import statistics

from ha.runner.pool import RETIRE_AFTER_MS
from tests.bench.burst import placements
from tests.bench.headline.section import STACKS, Row, Run, Section
from tests.bench.loaded_clusters import Size, await_running, loaded_clusters
from tests.bench.restart_latency import pause

SAMPLES = {"ours": 5, "pacemaker": 1}
MARKS = {"ours": ("loss-seen", "decided"), "pacemaker": ("peer-lost", "policy")}
"""Each stack's names for the moments at which its controller sees the loss, and its scheduler has decided."""
SETTLE_S = RETIRE_AFTER_MS / 1000 + 1
"""The pause before the power cut, after which no runner is left from the cluster's start."""
LABELS = {
    "decision": "From the loss being seen to the decision",
    "last start": "From the loss being seen to the last start",
    "whole": "From the power cut to the last start",
}


def recover(stack: str, size: Size) -> dict[str, float]:
    """Start a cluster, cut its DC's power, and return the seconds for each of LABELS."""
    with loaded_clusters([(stack, size)]) as (rig,):
        dc = rig.stack.dc()
        assert {dc} in placements(rig.lab).values(), f"the DC {dc} runs no resource"
        pause(SETTLE_S)
        cut = rig.lab[dc].power_off()
        await_running(rig, size.resources)
        rig.stack.wait_idle()
        last_start = max(event.at for event in rig.lab.events(cut) if event.action == "start")
        marks = rig.stack.marks(cut)
    seen, decided = (marks[name] for name in MARKS[stack])
    return {"decision": decided - seen, "last start": last_start - seen, "whole": last_start - cut}


def measure(run: Run) -> dict:
    size = Size(3, 6) if run.quick else Size(5, 300)
    figures = size._asdict()
    for stack in STACKS:
        figures[stack] = [recover(stack, size) for _ in range(1 if run.quick else SAMPLES[stack])]
        run.progress(f"{stack}: " + ", ".join(f"{sample['last start']:.2f} s" for sample in figures[stack]))
    return figures


def describe(figures: dict) -> tuple[str, list[Row]]:
    method = (
        f"the DC of {figures['hosts']} hosts with {figures['resources']} resources loses its power, and its resources "
        "start elsewhere. The loss is seen when the first controller learns of it. The decision is the first "
        f"transition graph of the new DC. Medians of {len(figures['ours'])} samples, each in a new cluster, and "
        f"{len(figures['pacemaker'])} for Pacemaker."
    )
    return method, [
        Row(label, *(statistics.median(sample[span] for sample in figures[stack]) for stack in STACKS), "s")
        for span, label in LABELS.items()
    ]


SECTION = Section("Loss of the DC with many resources", measure, describe)

# SPDX-License-Identifier: GPL-2.0-or-later
"""The failover of a virtual machine, including the fence agent's calls, and what a pause does."""

from __future__ import annotations

import statistics

from tests.bench import vm_failover
from tests.bench.headline.failover import VICTIMS
from tests.bench.headline.section import STACKS, Row, Run, Section

SAMPLES = 3
PAUSED_CLUSTERS, PAUSES_EACH = 5, 4
TOKENS = {"pacemaker": "Default token", "pacemaker-15s": "Token of 15 s"}


def measure(run: Run) -> dict:
    victims = list(VICTIMS) * (1 if run.quick else SAMPLES)
    figures: dict = {"seconds": {}, "pauses": {}}
    for name in vm_failover.CONTENDERS:
        times_s = vm_failover.failovers_s(name, victims)
        figures["seconds"][name] = {victim: times_s[at :: len(VICTIMS)] for at, victim in enumerate(VICTIMS)}
        run.progress(f"{name}: {len(times_s)} power cuts")
    for name in STACKS:
        sizes = (1, 1) if run.quick else (PAUSED_CLUSTERS, PAUSES_EACH)
        figures["pauses"][name] = vm_failover.fenced_pauses(name, *sizes)
        run.progress(f"{name}: {len(figures['pauses'][name])} pauses")
    return figures


def describe(figures: dict) -> tuple[str, list[Row]]:
    seconds, pauses = figures["seconds"], figures["pauses"]
    method = (
        "one of three hosts loses its power, is fenced, and its resource starts on another. Both stacks use a fence "
        f"agent that takes {vm_failover.CALL_S} s for each call, and the times include its calls. Heartbeat has "
        "`profile vm`, whose deadtime is 15 s, and `detect-power-off` in every row. Corosync has its default token, or "
        f"a token as long as that deadtime. Medians of {len(seconds['ours']['dc'])} samples. For the last row, hosts "
        "are frozen in turn, and a cluster is left alone after its first fence."
    )
    rows = [
        Row(f"{token}, the host is {role}", *(statistics.median(seconds[each][victim]) for each in ("ours", name)), "s")
        for name, token in TOKENS.items()
        for victim, role in VICTIMS.items()
    ]
    slowest = (max(map(max, seconds[name].values())) for name in STACKS)
    fenced = (f"{sum(pauses[name])} of {len(pauses[name])}" for name in STACKS)
    return method, [
        *rows,
        Row("Default token, the slowest sample", *slowest, "s"),
        Row(f"Default token, pauses of {vm_failover.PAUSE_S} s that end in a fence", *fenced),
    ]


SECTION = Section("Failover of a virtual machine", measure, describe)

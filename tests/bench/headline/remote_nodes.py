# SPDX-License-Identifier: GPL-2.0-or-later
"""Many remote nodes: their start, their idle cost, and the loss of a connection host."""

from __future__ import annotations

from collections.abc import Callable

import msgspec

from tests.bench import remote_nodes
from tests.bench.headline.section import STACKS, Row, Run, Section
from tests.bench.loaded_clusters import MONITOR_INTERVAL_S
from tests.bench.remote_nodes import HOSTS, Figures, Phase, Plan
from tests.lab import remoted

QUICK_PLAN = Plan(remotes=4, resources=16, settle_s=1, idle_from_s=0, idle_s=3, limit_s=60)


def measure(run: Run) -> dict:
    if reason := remoted.why_not():
        raise SystemExit(f"cannot run pacemaker-remoted: {reason}")
    plan = QUICK_PLAN if run.quick else Plan()
    figures: dict = {"plan": plan}
    for stack in STACKS:
        figures[stack] = remote_nodes.measure(stack, plan)
        run.progress(f"{stack} is measured")
    return figures


def describe(figures: dict) -> tuple[str, list[Row]]:
    plan = msgspec.convert(figures["plan"], Plan)
    both = [msgspec.convert(figures[stack], Figures) for stack in STACKS]
    too_long = f"over {plan.limit_s:g} s"

    def phase_rows(name: str, done: str, phases: list[Phase | None]) -> list[Row]:
        def row(label: str, figure: Callable[[Phase], float | None]) -> Row:
            return Row(f"{name}: {label}", *(phase and (figure(phase) or too_long) for phase in phases), unit="s")

        return [
            row(f"time until {done}", lambda phase: phase.done_s),
            row("time until the DC is idle", lambda phase: phase.settled_s),
            row("processor time of the cluster nodes", lambda phase: sum(phase.cpu_s.values())),
        ]

    def count(names: list[str] | None) -> int | None:
        return None if names is None else len(names)

    method = (
        f"{plan.remotes} remote nodes and {plan.resources} resources are loaded at once into a cluster of {HOSTS} "
        "hosts with fencing. The remote hosts run Debian's pacemaker-remoted. Each resource may run on two remote "
        "nodes, with `resource-discovery=exclusive`. Resources and connections are monitored every "
        f"{MONITOR_INTERVAL_S} s. The idle figures are means for one cluster node over {plan.idle_s:g} s, between two "
        "of Heartbeat's hourly fence device tests. Then a connection host that is not the DC loses its power. The "
        "recovery includes detecting and fencing it."
    )
    return method, [
        *phase_rows("Start", "all resources run", [each.start for each in both]),
        Row("Idle: share of a core", *(each.idle_cpu_percent for each in both), unit="%"),
        Row("Idle: memory", *(each.idle_memory_mb for each in both), unit="MB"),
        Row("Recovery: connections lost", *(each.lost_connections for each in both)),
        *phase_rows("Recovery", "all are connected again", [each.recovery for each in both]),
        Row("Resources restarted", *(count(each.restarted) for each in both)),
        Row("Remote nodes fenced or offline", *(count(each.offline) for each in both)),
    ]


SECTION = Section("Remote nodes", measure, describe)

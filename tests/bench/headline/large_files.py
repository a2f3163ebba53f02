# SPDX-License-Identifier: GPL-2.0-or-later
"""The commands that schedule a whole CIB, on a file with many resources and with ten times as many."""

from __future__ import annotations

import subprocess

from tests import large_cibs
from tests.bench import growth
from tests.bench.headline.machine import find_peer
from tests.bench.headline.section import Row, Run, Section

PEER_LIMIT_S = 20
COMMANDS = {
    "status": (["ha", "status"], ["crm_mon", "-1"]),
    "explain": (["ha", "explain", "r3"], None),
    "plan": (["ha", "plan", "--cib", "operand"], ["crm_simulate", "--run", "--xml-file", "operand"]),
    "rehearse": (["ha", "rehearse"], None),
}
_NODE = '<node id="n1" uname="n1"'
_STANDBY = '<instance_attributes id="n1-a"><nvpair id="n1-standby" name="standby" value="on"/></instance_attributes>'


def _measure_size(run: Run, size: int) -> dict:
    cib = large_cibs.settled(large_cibs.stopped(large_cibs.services, size)).cib.decode()
    cib = cib.replace("pacemaker-3.9", "pacemaker-3.7").replace('"3.20.5"', '"3.16.1"')  # for Pacemaker 2.1
    edited = cib.replace(f"{_NODE}/>", f"{_NODE}>{_STANDBY}</node>")
    assert edited != cib
    figures = {}
    for name, (ours, theirs) in COMMANDS.items():
        run.progress(f"{name} with {size} resources")
        figures[name] = growth.measure(cib, ours, lambda: edited), _measure_peer(cib, theirs, edited)
    return figures


def _measure_peer(cib: str, command: list[str] | None, edited: str) -> growth.Cost | str | None:
    if command is None or (program := find_peer(command[0])) is None:
        return None
    try:
        return growth.measure(cib, [program, *command[1:]], lambda: edited, PEER_LIMIT_S)
    except subprocess.TimeoutExpired:
        return f"over {PEER_LIMIT_S} s"


def measure(run: Run) -> list:
    return [(size, _measure_size(run, size)) for size in ((10, 100) if run.quick else (1_000, 10_000))]


def _figure(cost: list | str | None, field: str) -> float | str | None:
    if cost is None or isinstance(cost, str):
        return cost if field == "cpu_s" else None
    return getattr(growth.Cost(*cost), field)


def describe(figures: list) -> tuple[str, list[Row]]:
    method = (
        "one run of each command on a file with three nodes and fencing. All resources run, in groups of three and in "
        "colocated, ordered pairs. The plan puts a node in standby. Pacemaker's commands are `crm_mon -1` and "
        "`crm_simulate --run`, which only decides. Processor time includes a rehearsal's workers, and memory is "
        "the peak of the largest process."
    )
    rows = []
    for name in COMMANDS:
        for field, words, unit in (("cpu_s", "processor time", "s"), ("memory_mb", "memory", "MB")):
            label = f"`ha {name}`, {words}"
            pairs = {size: [_figure(cost, field) for cost in costs[name]] for size, costs in figures}
            rows += [Row(f"{label}, {size:,} resources", *pair, unit) for size, pair in pairs.items()]
    for size, costs in figures:
        rows.append(
            Row(f"`ha rehearse`, wall time, {size:,} resources", _figure(costs["rehearse"][0], "wall_s"), unit="s")
        )
    return method, rows


SECTION = Section("Commands on a large file", measure, describe, needs_lab=False)

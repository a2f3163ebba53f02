# SPDX-License-Identifier: GPL-2.0-or-later
"""Processor time of an idle playground with many resources, with its background checks, and the time of `ha status`.

    python -m tests.bench.idle_cost [--nodes 5] [--resources 300] [--seconds 120]

Each resource is monitored every 30 s, and drilled every hour. Only `--seconds 3600` covers every periodic check. To
measure another commit, put its source tree into PYTHONPATH, and run this file by its path from outside both trees.
"""

from __future__ import annotations

import argparse
import contextlib
import os
import statistics
import sys
from pathlib import Path

import ha
from ha.playground import control
from tests.bench.footprint import pause
from tests.bench.tool_start import BIN, timed_ms
from tests.real.support import cluster

SETTLE_S = 60
"""Enough for the checks that follow the start of the resources."""
STATUS_CALLS = 40
TICK_S = 1 / os.sysconf("SC_CLK_TCK")


def configuration(resources: int) -> str:
    primitives = "".join(
        f'<primitive id="r{n}" class="ocf" provider="heartbeat" type="Dummy"><operations>'
        f'<op id="r{n}-monitor" name="monitor" interval="30s" timeout="60s"/></operations></primitive>'
        for n in range(resources)
    )
    drill = '<nvpair id="bench-drill" name="resource-drill-interval" value="1h"/>'
    options = f'<crm_config><cluster_property_set id="bench">{drill}</cluster_property_set></crm_config>'
    return f"<configuration>{options}<resources>{primitives}</resources></configuration>"


def cpu_s(pid: int) -> tuple[float, float]:
    """Return the processor time of a process, and that of the children that it has reaped. Source: proc(5)."""
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has exited, and counts for its parent
        ticks = [int(each) for each in Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:15]]
        return sum(ticks[:2]) * TICK_S, sum(ticks[2:]) * TICK_S
    return 0, 0


def sample(c: cluster.TestCluster, node: str) -> tuple[float, float, float]:
    """Return the processor time of the whole node, of toolsd, and of toolsd's forks."""
    whole = sum(sum(cpu_s(int(pid))) for pid in c.order(f"pids {node}").split())
    return whole, *cpu_s(c.pid_of(node, "toolsd"))


def report_idle(c: cluster.TestCluster, seconds: float) -> None:
    before = {node: sample(c, node) for node in c.layout.nodes}
    pause(seconds)
    rows = {node: [new - old for old, new in zip(before[node], sample(c, node), strict=True)] for node in before}
    rows["mean"] = [statistics.mean(column) for column in zip(*rows.values(), strict=True)]
    dc = c.run(c.layout.nodes[0], "crmadmin", "-D").stdout.split()[-1]
    print(f"{'% of a core':<12}{'the node':>10}{'toolsd':>10}{'its forks':>10}")
    for name, row in rows.items():
        print(f"{name + ' (DC)' * (name == dc):<12}", *(f"{100 * each / seconds:>9.3f}" for each in row))


def report_status(c: cluster.TestCluster) -> None:
    """Print the wall time, the processor time of the command, and that of all nodes while it runs."""
    node = c.layout.nodes[0]
    environment, command = control.environment(c.layout, node), [str(BIN / "ha"), "status"]
    print(c.run(node, "ha", "status").stdout.rstrip().rpartition("\n\n")[2])
    before = [sample(c, each) for each in c.layout.nodes]
    walls, callers = zip(*(timed_ms(command, environment) for _ in range(STATUS_CALLS)), strict=True)
    after = [sample(c, each) for each in c.layout.nodes]
    own_ms = statistics.mean(callers) + 1000 * (after[0][2] - before[0][2]) / STATUS_CALLS
    all_ms = statistics.mean(callers) + 1000 * (sum(n[0] for n in after) - sum(n[0] for n in before)) / STATUS_CALLS
    print(
        f"ha status: {statistics.median(walls):.0f} ms; processor time {own_ms:.0f} ms, with all nodes {all_ms:.0f} ms"
    )


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nodes", type=int, default=5)
    parser.add_argument("--resources", type=int, default=300)
    parser.add_argument("--seconds", type=float, default=120)
    parser.add_argument("--profile", choices=("default", "vm"), default="default", help="vm suits a busy machine")
    options = parser.parse_args()
    print(f"measuring {Path(ha.__file__).parent}", flush=True)
    with cluster.running(options.nodes, options.profile) as c:
        c.load(configuration(options.resources))
        c.settle(timeout_s=600)
        pause(SETTLE_S)
        report_idle(c, options.seconds)
        report_status(c)
    return 0


if __name__ == "__main__":
    sys.exit(main())

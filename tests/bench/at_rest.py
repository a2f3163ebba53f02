# SPDX-License-Identifier: GPL-2.0-or-later
"""Memory, CPU time and packets of an idle node, compared with Pacemaker and Corosync. Needs root for the lab.

    python -m tests.bench.at_rest [--hosts 3] [--resources 1] [--seconds 60]

Each resource is monitored every 30 s. Both clusters are measured at the same time. Figures are means over the hosts.
Memory is the distinct pages of the cluster manager's processes; CPU time is that of the whole host, including agents.
`tests.bench.footprint` reports ours per process, without a lab.
"""

from __future__ import annotations

import argparse
import statistics
import sys
from concurrent.futures import ThreadPoolExecutor

from tests.bench.lab_stack import prepare
from tests.bench.loaded_clusters import Size, loaded_clusters
from tests.bench.restart_latency import pause
from tests.lab import measure
from tests.lab.hosts import Host

STACKS = ("ours", "pacemaker")
SETTLE_S = 30
"""Corosync sends more packets while its links are new."""
COLUMNS = {"distinct": "MB", "cpu%": "% of a core", "tx p/s": "packets/s sent", "tx B/s": "bytes/s sent"}


def watch(rigs: list[measure.Rig], settle_s: float, seconds: float) -> list[dict]:
    """Let idle clusters settle, then return the lab's footprint sample of each over the same period."""
    pause(settle_s)
    _, sample = measure.footprint(argparse.Namespace(watch=seconds))
    with ThreadPoolExecutor(len(rigs)) as pool:
        return list(pool.map(sample, rigs))


def status_ms(ours: measure.Rig, pacemaker: measure.Rig, command: str) -> list[float]:
    """Return the median wall times of our `command` and of Pacemaker's `crm_mon -1`, from one call on each host."""
    pairs = [
        (_wall_ms(one, command), _wall_ms(other, "crm_mon -1"))
        for one, other in zip(ours.lab, pacemaker.lab, strict=True)
    ]
    return [statistics.median(times) for times in zip(*pairs, strict=True)]


def _wall_ms(host: Host, command: str) -> float:
    """Time the command on the host itself, so that entering its namespaces does not count."""
    return 1000 * float(host.run(["bash", "-c", f"TIMEFORMAT=%R; time {command} >/dev/null"]).stderr.split()[-1])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--hosts", type=int, default=3)
    parser.add_argument("--resources", type=int, default=1)
    parser.add_argument("--seconds", type=float, default=60)
    options = parser.parse_args()
    if not prepare():
        return 0
    with loaded_clusters([(stack, Size(options.hosts, options.resources)) for stack in STACKS]) as rigs:
        samples = watch(rigs, SETTLE_S, options.seconds)
    print(f"| {options.hosts} hosts | {' | '.join(COLUMNS.values())} |\n{'|---' * (len(COLUMNS) + 1)}|")
    for stack, sample in zip(STACKS, samples, strict=True):
        figures = [f"{sample[f'mean {column}']:.1f}" for column in COLUMNS]
        print(f"| {stack} | {' | '.join(figures)} |")
    return 0


if __name__ == "__main__":
    sys.exit(main())

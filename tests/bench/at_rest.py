# SPDX-License-Identifier: GPL-2.0-or-later
"""Memory, CPU time and packets of an idle node, compared with Pacemaker and Corosync. Needs root for the lab.

    python -m tests.bench.at_rest [--hosts 3] [--seconds 60]

Both clusters run one service and are measured at the same time. Figures are means over the hosts. Memory is the
distinct pages of the cluster manager's processes; CPU time is that of the whole host, including agents.
`tests.bench.footprint` reports ours per process, without a lab.
"""

from __future__ import annotations

import argparse
import contextlib
import sys
from concurrent.futures import ThreadPoolExecutor

from tests.bench.lab_stack import prepare
from tests.lab import measure

STACKS = ("ours", "pacemaker")
SETTLE_S = 30
"""Corosync sends more packets while its links are new."""
COLUMNS = {"distinct": "MB", "cpu%": "% of a core", "tx p/s": "packets/s sent", "tx B/s": "bytes/s sent"}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--hosts", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=60)
    options = parser.parse_args()
    if not prepare():
        return 0
    settle, watch = measure.footprint(argparse.Namespace(settle=SETTLE_S, watch=options.seconds))
    with contextlib.ExitStack() as labs, ThreadPoolExecutor(len(STACKS)) as pool:
        rigs = []
        for stack in STACKS:
            print(f"starting {stack}", file=sys.stderr, flush=True)
            wanted = argparse.Namespace(stack=stack, hosts=options.hosts, settings=[], daemon=None, resource=True)
            rigs.append(measure.Rig(wanted, 0))
            labs.callback(rigs[-1].lab.destroy)
        list(pool.map(settle, rigs))
        samples = list(pool.map(watch, rigs))
    print(f"| {options.hosts} hosts | {' | '.join(COLUMNS.values())} |\n{'|---' * (len(COLUMNS) + 1)}|")
    for stack, sample in zip(STACKS, samples, strict=True):
        figures = [f"{sample[f'mean {column}']:.1f}" for column in COLUMNS]
        print(f"| {stack} | {' | '.join(figures)} |")
    return 0


if __name__ == "__main__":
    sys.exit(main())

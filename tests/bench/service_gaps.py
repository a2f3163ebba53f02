# SPDX-License-Identifier: GPL-2.0-or-later
"""A service's downtime during a restart, a move or a cleanup, compared with Pacemaker. Needs root for the lab.

    python -m tests.bench.service_gaps [--reps 10] [--profile default] [--no-pacemaker]

Both clusters have three lab hosts and alternate command by command, so that load on the machine affects both. The gap
is the time from the agent's stop to its next start, or 0 if nothing stopped. Prints min / median / max in milliseconds
for the gap and for the command, and the ratio of the median gaps.
"""

from __future__ import annotations

import argparse
import contextlib
import statistics
import sys
import time
from collections import defaultdict
from typing import Any

from tests.bench.lab_stack import prepare
from tests.lab import stacks
from tests.lab.hosts import Lab, wait_until

RESOURCE = "r1"
PEER = "pacemaker"
TIMEOUT_S = 60
ORDERS = ("restart", "move", "cleanup", "refresh")
"""`crm_resource --restart`, `--move`, `--cleanup` of a healthy service, and `--refresh`, which probes it again."""


class Cluster:
    """One stack with one running test resource."""

    def __init__(self, name: str, settings: list[str]) -> None:
        self.name = name
        self.lab = Lab(3)
        try:
            self.stack = stacks.make(name, self.lab, settings)
            self.stack.start_all()
            self.stack.wait_ready()
            self.stack.configure()
            self.stack.put_resource(RESOURCE)
            self.stack.wait_idle()
        except BaseException:
            self.lab.destroy()
            raise

    def close(self) -> None:
        self.lab.destroy()

    def home(self) -> Any:
        def one() -> Any:
            found = self.stack.where_is(RESOURCE)
            return len(found) == 1 and self.lab[found[0]]

        return wait_until(one, TIMEOUT_S, every=0.05, what="the service runs on one host")

    def measure(self, order: str) -> tuple[float, float]:
        """Return the service's downtime and the command's duration, in milliseconds."""
        home = self.home()
        began = time.monotonic()
        if order in ("cleanup", "refresh"):
            home.run(["crm_resource", f"--{order}", "-r", RESOURCE])
            undo = None
        else:
            undo = self.stack.order(order, RESOURCE, home)
        took = time.monotonic() - began
        self.stack.wait_idle()
        self.home()
        events = [event for event in self.lab.events(began) if event.resource == RESOURCE]
        stops = [event.at for event in events if event.action == "stop"]
        gap = 0.0
        if stops:
            gap = next(event.at for event in events if event.action == "start" and event.at >= stops[0]) - stops[0]
        assert stops or order in ("cleanup", "refresh"), f"{self.name}: {order} has stopped nothing"
        if undo is not None:
            undo()
            self.stack.wait_idle()
        return gap * 1000, took * 1000


def spread(values: list[float]) -> str:
    return f"{min(values):7.0f} / {statistics.median(values):6.0f} / {max(values):6.0f}"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--reps", type=int, default=10)
    parser.add_argument("--profile", default="default", choices=["default", "fast"])
    parser.add_argument("--no-pacemaker", action="store_true")
    options = parser.parse_args()
    if not prepare():
        return 0
    wanted = {"ours": [f"profile={options.profile}"]} | ({} if options.no_pacemaker else {PEER: []})
    samples: dict[tuple[str, str], list[tuple[float, float]]] = defaultdict(list)
    with contextlib.ExitStack() as stack:
        clusters = [
            stack.enter_context(contextlib.closing(Cluster(name, settings))) for name, settings in wanted.items()
        ]
        for _ in range(options.reps):
            for order in ORDERS:
                for cluster in clusters:
                    samples[order, cluster.name].append(cluster.measure(order))
    print(f"{'':<22}{'gap, ms: min / median / max':<34}{'command, ms':<30}n={options.reps}")
    for order in ORDERS:
        gaps = {}
        for name in wanted:
            gap, took = zip(*samples[order, name], strict=True)
            gaps[name] = statistics.median(gap)
            print(f"{order:<9}{name:<12}{spread(list(gap)):<34}{spread(list(took))}")
        if gaps.get(PEER) and gaps["ours"]:
            print(f"{'':<9}{PEER}'s gap is {gaps[PEER] / gaps['ours']:.0f} times ours")
    return 0


if __name__ == "__main__":
    sys.exit(main())

# SPDX-License-Identifier: GPL-2.0-or-later
"""Injects random kills, freezes, power cuts and partitions into a playground, and checks for split brain and recovery.

    python -m tests.real.programs.chaos [--minutes 5] [--seed 1] [--nodes 3] [--profile default]

Operators work during each fault (`chaos_operators`). After the repair, the cluster must converge with one monitored
instance of each service, and none may have restarted without a cause. The services' processes are counted all the time.
The seed and each round are printed.
"""

from __future__ import annotations

import argparse
import os
import random
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Sequence

from ha.ipc.links import WORKERS
from tests.real.programs.chaos_operators import AGENT, AGENT_PATH, Operators
from tests.real.support import cluster
from tests.real.support.waiting import wait_for

SERVICES = ("first", "second", "third", "fourth", "fifth")
SETTLE_TIMEOUT_S = 60


class PlaygroundSite:
    """A playground as the operators' site."""

    def __init__(self, c: cluster.TestCluster) -> None:
        self._c = c
        self.nodes: Sequence[str] = c.layout.nodes
        self.folder, self.folder_on_nodes = c.folder, str(c.folder)
        self.parameters = f"agent={cluster.AGENT} log={c.agent_log} state={c.folder}"
        for node in self.nodes:
            path = c.layout.root(node).path(AGENT_PATH)
            path.parent.mkdir(parents=True)
            shutil.copy(AGENT, path)

    def spawn(self, node: str, command: list[str]) -> None:
        self._c.run(node, "sh", "-c", '"$@" >/dev/null 2>&1 &', "sh", *command)

    def run(self, line: str) -> subprocess.CompletedProcess[str]:
        return self._c.run(self.nodes[0], "sh", "-c", line, check=False, timeout_s=180)

    def running(self, resource: str) -> list[str]:
        return self._c.where(resource)

    def actions(self) -> list[tuple[str, str, str]]:
        return [
            (each.node, each.resource, each.action) for each in self._c.events() if each.action in ("start", "stop")
        ]


class Chaos:
    def __init__(self, c: cluster.TestCluster, seed: int) -> None:
        self.c = c
        self.chance = random.Random(seed)
        self.operators = Operators(PlaygroundSite(c), SERVICES, self.chance)
        self.troubles: list[tuple[int, Callable[[], str]]] = [
            (6, self.kill_worker),
            (6, self.freeze_worker),
            (2, self.power_off),
            (2, self.freeze_node),
            (2, self.cut),
            (2, self.cut_one_way),
            (1, self.move),
        ]

    def node(self) -> str:
        return self.chance.choice(self.c.layout.nodes)

    def victims(self, count: int) -> list[str]:
        """Return random nodes, and record that they may be lost."""
        nodes = self.chance.sample(self.c.layout.nodes, count)
        self.operators.add_lost_nodes(set(nodes))
        return nodes

    def signal_worker(self, number: signal.Signals) -> str:
        node, worker = self.node(), self.chance.choice(WORKERS)
        pid = self.c.pid_of(node, worker)
        if pid:
            os.kill(pid, number)
        return f"{number.name} {worker} on {node}"

    def kill_worker(self) -> str:
        return self.signal_worker(signal.SIGKILL)

    def freeze_worker(self) -> str:
        return self.signal_worker(signal.SIGSTOP)

    def power_off(self) -> str:
        (node,) = self.victims(1)
        self.c.order(f"off {node}")
        return f"power off {node}"

    def freeze_node(self) -> str:
        (node,) = self.victims(1)
        self.c.order(f"freeze {node}")
        return f"freeze {node}"

    def cut(self) -> str:
        a, b = self.victims(2)
        self.c.order(f"cut {a} {b}")
        return f"cut {a} {b}"

    def cut_one_way(self) -> str:
        a, b = self.victims(2)
        self.c.order(f"cut-one-way {a} {b}")
        return f"cut {a} -> {b}"

    def move(self) -> str:
        node, service = self.node(), self.chance.choice(SERVICES)
        asked = self.node()
        self.operators.causes.add_relocation(service)
        self.c.run(asked, "crm_resource", "--move", "-r", service, "--node", node, check=False)
        return f"move {service} to {node}"

    def one_round(self) -> float:
        """Run one round. Return how long the cluster took to converge after the repair."""
        weights = [weight for weight, _ in self.troubles]
        steps = self.chance.choices([call for _, call in self.troubles], weights)
        steps += [self.operators.work] * self.chance.randint(1, 5)
        self.chance.shuffle(steps)
        for step in steps:
            print(step(), end=", ", flush=True)
            self.look(self.chance.uniform(0, self.chance.choice([0.1, 2])))
        self.look(self.chance.uniform(0.2, 4))
        self.mend()
        began = time.monotonic()
        wait_for(self.is_well, "the cluster is well", SETTLE_TIMEOUT_S)
        took_s = time.monotonic() - began
        self.operators.judge_round()
        return took_s

    def mend(self) -> None:
        self.c.order("heal")
        for node in self.c.layout.nodes:
            self.c.order(f"thaw {node}")
            self.c.order(f"on {node}")

    def look(self, seconds: float) -> None:
        """Watch for multiple active instances for the given time."""
        end = time.monotonic() + seconds
        wait_for(lambda: not self.judge() and time.monotonic() > end, "time passes", seconds + 5)

    def judge(self) -> None:
        for service in SERVICES:
            places = self.c.where(service)
            assert len(places) <= 1, f"{service} runs on {places}"

    def is_well(self) -> bool:
        self.judge()
        for node in self.c.layout.nodes:
            self.c.order(f"on {node}")  # fencing may have switched one off meanwhile
        if not self.operators.finish():
            return False
        self.c.settle(timeout_s=SETTLE_TIMEOUT_S)
        return all(len(self.c.where(service)) == 1 for service in SERVICES)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=5)
    parser.add_argument("--seed", type=int, default=int(time.time()))
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--profile", default="default", choices=["default", "fast"])
    options = parser.parse_args()
    print(f"seed {options.seed}", flush=True)
    with cluster.running(options.nodes, options.profile) as c:
        chaos = Chaos(c, options.seed)
        end = time.monotonic() + options.minutes * 60
        rounds = 0
        while time.monotonic() < end:
            took_s = chaos.one_round()
            rounds += 1
            print(f"\n    well again {took_s:.1f} s after everything was mended", flush=True)
        print(f"{rounds} rounds: never two copies, a lost monitor or a restart without a cause")
        print(chaos.operators.summary())
    return 0


if __name__ == "__main__":
    sys.exit(main())

# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster of a run, with commands that tolerate lost machines."""

from __future__ import annotations

import json
import os
import random
import subprocess
import threading
import time
from collections.abc import Iterable
from typing import NamedTuple

from tests.lab.hosts import LabError, now
from tests.machines.cluster import Cluster
from tests.real.programs.database_chaos.rules import Status

BEGAN = now()
BOOT_DELAY_S = 3
COMMAND_TIMEOUT_S, QUERY_TIMEOUT_S = 150, 20


class Refused(Exception):
    """A step of a fault or of an administrator's action has failed. That is normal while other faults last."""


class Outcome(NamedTuple):
    succeeded: bool
    output: str


def log(text: str) -> None:
    print(f"[{now() - BEGAN:4.0f} s, {time_of_day()}, load {os.getloadavg()[0]:2.0f}] {text}", flush=True)


def time_of_day() -> str:
    return time.strftime("%H:%M:%S")


def pause(seconds: float) -> None:
    threading.Event().wait(seconds)


class Site:
    def __init__(self, cluster: Cluster, address: str) -> None:
        self.cluster, self.nodes, self.address = cluster, cluster.nodes, address
        self.kept_off: set[str] = set()
        """The machines that `boot_others` leaves off."""
        self._off_since: dict[str, float] = {}
        cluster.switch.boots_machines = False

    def up(self) -> list[str]:
        return [name for name in self.nodes if self.cluster[name].is_on and self.cluster[name].init]

    def boot_others(self) -> None:
        """Boot the machines that have been off for some seconds, such as the fenced ones."""
        off = [name for name in self.nodes if not self.cluster[name].is_on]
        self._off_since = {name: self._off_since.get(name, now()) for name in off}
        for name in off:
            if name not in self.kept_off and now() - self._off_since[name] > BOOT_DELAY_S:
                self.cluster[name].power_on()
                del self._off_since[name]

    def attempt(self, node: str, command: str, timeout_s: float = COMMAND_TIMEOUT_S) -> Outcome:
        """Run a shell command as root. The output of a failure includes its errors."""
        if node not in self.up():
            return Outcome(False, f"{node} is off")
        line = ["timeout", "--kill-after=2", str(timeout_s), "sh", "-c", f"cd / && {command}"]
        try:
            done = self.cluster[node].run(line, input="", timeout=timeout_s + 10, check=False)
        except (LabError, subprocess.TimeoutExpired) as error:
            return Outcome(False, str(error))
        if done.returncode:
            return Outcome(False, f"exit status {done.returncode}: {done.stdout}{done.stderr}".strip())
        return Outcome(True, done.stdout.strip())

    def run(self, node: str, command: str, timeout_s: float = COMMAND_TIMEOUT_S) -> str:
        """Run a shell command as root, and return its output. Raises Refused if it fails."""
        succeeded, output = self.attempt(node, command, timeout_s)
        if not succeeded:
            raise Refused(f"{node}# {command[:200]}: {output[-600:]}")
        return output

    def run_on_all(self, command: str, nodes: Iterable[str] | None = None) -> None:
        for node in self.nodes if nodes is None else nodes:
            self.run(node, command)

    def any_node(self) -> str:
        """Return a machine that is up. The choice depends on timing, and so does not use the run's seed."""
        if not (up := self.up()):
            raise Refused("all machines are off")
        return random.choice(up)

    def holders(self) -> list[str]:
        """Return the machines that have the clients' address."""
        outcomes = {name: self.attempt(name, f"ip -o address show to {self.address}") for name in self.up()}
        return [name for name, (succeeded, output) in outcomes.items() if succeeded and output]

    def primary(self) -> str:
        if len(found := self.holders()) != 1:
            raise Refused(f"the address is on {found}")
        return found[0]

    def replicas(self) -> list[str]:
        primary = self.primary()
        return [name for name in self.nodes if name != primary]

    def fence(self, node: str) -> None:
        """Fence a node by hand, from another one. Return when the device has confirmed it."""
        if not (others := [name for name in self.up() if name != node]):
            raise Refused(f"no machine but {node} is up")
        self.run(random.choice(others), f"ha fencing fence {node} --force --no-wait")

    def status(self) -> Status | None:
        """Return the status of a random node, or None if that has none."""
        if not self.up():
            return None
        succeeded, output = self.attempt(self.any_node(), "ha status --output-as json", 2 * QUERY_TIMEOUT_S)
        return json.loads(output) if succeeded else None

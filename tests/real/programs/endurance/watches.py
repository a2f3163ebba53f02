# SPDX-License-Identifier: GPL-2.0-or-later
"""Looks at the addresses and the workers from outside the machines, so that the cluster has no part in it."""

from __future__ import annotations

import os
import re
import threading
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from tests.lab.hosts import now
from tests.real.programs.database_chaos.site import QUERY_TIMEOUT_S, Site, time_of_day
from tests.real.programs.endurance import growth
from tests.real.programs.endurance.growth import Usage
from tests.real.programs.endurance.shop import ADDRESSES

ADDRESSES_EVERY_S, WORKERS_EVERY_S = 0.1, 15
JUDGED_LIFE_S = 3600
"""A younger worker is still meeting events for the first time."""
SCRAPE = "curl --silent --fail --output /dev/null http://127.0.0.1:5560/metrics"


class AddressWatch:
    def __init__(self, site: Site) -> None:
        self.duplicates: list[str] = []
        self._machines = list(site.cluster.machines)

    def watch_until(self, ending: threading.Event) -> None:
        while not ending.wait(ADDRESSES_EVERY_S):
            for address in ADDRESSES:
                holders = [each for each in self._machines if each.has_address(address)]
                # The address may have moved between two looks, so the first holder must still have it.
                if len(holders) > 1 and holders[0].has_address(address):
                    self.duplicates.append(f"{address} was on {holders} at {time_of_day()}")


class Worker(NamedTuple):
    title: str
    pid: int


class WorkerWatch:
    """Samples each worker, and scrapes the metrics as Prometheus would."""

    def __init__(self, site: Site) -> None:
        self._site = site
        self._samples: dict[Worker, list[Usage]] = defaultdict(list)
        self._lives: dict[Worker, tuple[float, float]] = {}

    def watch_until(self, ending: threading.Event) -> None:
        while not ending.wait(WORKERS_EVERY_S):
            for node in self._site.up():
                self._site.attempt(node, SCRAPE, QUERY_TIMEOUT_S)
            for worker, usage in self._look():
                self._samples[worker].append(usage)
                self._lives[worker] = self._lives.get(worker, (now(),))[0], now()

    def _look(self) -> Iterator[tuple[Worker, Usage]]:
        for node in self._site.up():
            try:
                processes = self._site.cluster[node].processes()
            except OSError:  # The machine has just lost its power.
                continue
            for process in processes:
                try:
                    command = process.command
                    memory = re.search(r"RssAnon:\s+(\d+)", Path(f"/proc/{process.pid}/status").read_text())
                    open_files = len(os.listdir(f"/proc/{process.pid}/fd"))
                except OSError:  # The process has ended.
                    continue
                title = f"ha-mgmtd {node}" if "ha.mgmtd" in command else " ".join(command).strip()
                if title.startswith("ha-") and memory:
                    yield Worker(title, process.pid), Usage(int(memory[1]), open_files)

    def _old_workers(self, life_s: float) -> list[Worker]:
        old = (worker for worker, (first, last) in self._lives.items() if last - first >= life_s)
        return sorted(worker for worker in old if len(self._samples[worker]) >= growth.PARTS)

    def growing(self) -> list[str]:
        return [each.title for each in self._old_workers(JUDGED_LIFE_S) if growth.keeps_growing(self._samples[each])]

    def table(self, life_s: float) -> str:
        """Return the medians for each quarter of the life of those workers that have lived this long."""
        lines = [f"{'worker':24}{'minutes':>8}  {'memory in MB':28}open files"]
        for worker in self._old_workers(life_s):
            first, last = self._lives[worker]
            quarters = growth.quarters(self._samples[worker])
            memory = " ".join(f"{each.memory_kb / 1024:6.1f}" for each in quarters)
            files = " ".join(f"{each.open_files:3}" for each in quarters)
            lines.append(f"{worker.title:24}{(last - first) / 60:8.0f}  {memory} {files}")
        return "\n".join(lines)

# SPDX-License-Identifier: GPL-2.0-or-later
"""How often healthy hosts are declared dead under stress, compared with corosync. Needs root for the lab.

    python -m tests.bench.false_alarms [--minutes 2] [--stack NAME ...] [--trouble NAME ...]

hogs 40 busy processes for each core memory a process repeatedly allocates nearly all memory of the machine loss-N N %
of all packets are lost pauses now and then one host is paused for 0.1 to 2 s

Each stack runs five hosts without resources, all at the same time. A false alarm is a host that a view with quorum
excludes. Hosts that were paused for 0.8 s or more are counted separately, since they may have been silent for 1 s. Then
two hosts are powered off, still under stress, to measure the detection time. Corosync's token is chosen to give the
same detection time as ours. "Deadtime alone" is the classic detector, which does not ask other nodes first.
"""

from __future__ import annotations

import argparse
import contextlib
import datetime
import random
import re
import subprocess
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Any

from tests.bench import lab_stack
from tests.bench.lab_stack import prepare
from tests.bench.restart_latency import pause
from tests.lab import measure
from tests.lab.hosts import Lab
from tests.lab.stacks import Pacemaker
from tests.real.support.cpu_hogs import hogs

HOSTS = 5
HOGS_PER_CORE = 40
LONG_PAUSE_S = 0.8
AFTER_PAUSE_S = 3.0
"""The time after a pause in which it may still cause a removal."""
REMOVAL_TIMEOUT_S = 30
LEFT_FREE_BYTES = 1_500_000_000
TAKE_MEMORY = f"""
import mmap, os, select
while True:
    free = os.sysconf("SC_AVPHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") - {LEFT_FREE_BYTES}
    taken = mmap.mmap(-1, max(free, 4096), flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS)
    for at in range(0, len(taken), 4096):
        taken[at] = 1
    select.select([], [], [], 1)
    taken.close()
"""


@dataclass(frozen=True)
class View:
    """A view from a host's log. `members` is empty without quorum; `at` is CLOCK_MONOTONIC in seconds."""

    at: float
    members: frozenset[str] = frozenset()


class Ours:
    """A line: `2026-12-20T22:01:02.123Z n1 ccm[7]: notice: view 3 (n1, n2) => view 4 (n1) with quorum; lost n2: ..`."""

    def __init__(self, lab: Any, *directives: str) -> None:
        self.lab = lab
        self.stack = lab_stack.Ours(lab, directives=directives)
        self.start, self.log = self.stack.start, self.stack.log

    def view(self, line: str) -> View | None:
        found = re.match(r"(\S+)Z .* => view \d+ \(([^)]*)\) (with|WITHOUT) quorum", line)
        if found is None:
            return None
        at = datetime.datetime.fromisoformat(found[1] + "+00:00").timestamp() - self.lab.wall_offset
        return View(at, frozenset(found[2].split(", "))) if found[3] == "with" else View(at)

    def is_whole(self, host: Any) -> bool:
        return len(self.stack.members(host)) == HOSTS


class Corosync:
    """A line: `Dec 20 22:01:02.123 notice  [QUORUM] Members[4]: 1 2 3 5`."""

    def __init__(self, lab: Any, token_ms: int) -> None:
        self.lab = lab
        self.stack = Pacemaker(lab, {"token": token_ms, "token_coefficient": 0})
        self.start, self.log = self.stack.start_corosync, self.stack.corosync_log

    def view(self, line: str) -> View | None:
        found = re.match(r"(\w{3} \d\d \S+) .*\[QUORUM\] Members\[\d+\]:([\d ]+)", line)
        if found is None:
            return None
        stamp = datetime.datetime.strptime(f"{time.localtime().tm_year} {found[1]}", "%Y %b %d %H:%M:%S.%f")
        at, members = stamp.timestamp() - self.lab.wall_offset, found[2].split()
        return View(at, frozenset(f"n{number}" for number in members) if len(members) > HOSTS // 2 else frozenset())

    def is_whole(self, host: Any) -> bool:
        told = host.run(["corosync-quorumtool", "-s"], check=False).stdout
        return re.search(rf"Total votes: +{HOSTS}\b", told) is not None


STACKS: dict[str, Callable[[Any], Ours | Corosync]] = {
    "deadtime alone, 1 s": lambda lab: Ours(lab, "warntime 1"),
    "ours, 1 s": Ours,
    "ours, adaptive 1 to 3 s": lambda lab: Ours(lab, "deadtime 3", "detector adaptive 1"),
    "corosync, token 450 ms": lambda lab: Corosync(lab, 450),
}


@dataclass
class Cluster:
    lab: Any
    stack: Ours | Corosync
    read_to: dict[str, int] = field(default_factory=dict)
    """By host: how far its log was read."""
    views: dict[str, View] = field(default_factory=dict)
    """By host: the last view that it logged."""

    def begin(self) -> None:
        for host in self.lab:
            self.stack.stack.install(host)
        for host in self.lab:
            self.stack.start(host)
        self.wait_whole()

    def wait_whole(self) -> None:
        for host in self.lab.on():
            measure.wait_until(lambda host=host: self.stack.is_whole(host), 120, every=0.2, what=f"{host} sees all")

    def removed(self) -> int:
        """Return the number of exclusions since the last call. For each host, the highest count of any observer is
        used.
        """
        told: defaultdict[str, Counter[str]] = defaultdict(Counter)
        for host in self.lab.on():
            for view in self._new_views(host):
                before = self.views.get(host.name, view).members
                for left_out in before - view.members if view.members else ():
                    told[left_out][host.name] += 1
                self.views[host.name] = view
        return sum(max(by_host.values()) for by_host in told.values())

    def _new_views(self, host: Any) -> list[View]:
        with host.open(self.stack.log, "rb") as log:
            log.seek(self.read_to.get(host.name, 0))
            text = log.read()
        text = text[: text.rfind(b"\n") + 1]
        self.read_to[host.name] = self.read_to.get(host.name, 0) + len(text)
        return [view for line in text.decode(errors="replace").splitlines() if (view := self.stack.view(line))]

    def without(self, name: str) -> list[float]:
        """Return the sorted times at which hosts with quorum got their current view, if it excludes `name`."""
        self.removed()
        views = (self.views[host.name] for host in self.lab.on() if host.name in self.views)
        return sorted(view.at for view in views if view.members and name not in view.members)


@dataclass
class Figures:
    wrong: int = 0
    long_pauses: int = 0
    detection_ms: list[float | None] = field(default_factory=list)


# Faults ---------------------------------------------------------------------------------------------------------------


@contextlib.contextmanager
def memory(_labs: list[Any]) -> Iterator[None]:
    with subprocess.Popen([sys.executable, "-c", TAKE_MEMORY]) as taker:
        try:
            yield
        finally:
            taker.kill()


def loss(percent: int) -> Callable[[Any], contextlib.AbstractContextManager[None]]:
    @contextlib.contextmanager
    def lose(labs: list[Any]) -> Iterator[None]:
        for lab in labs:
            lab.lose(percent)
        yield  # it ends with the labs

    return lose


TROUBLES = {
    "none": lambda _labs: contextlib.nullcontext(),
    "hogs": lambda _labs: hogs(HOGS_PER_CORE),
    "memory": memory,
    "loss-1": loss(1),
    "loss-5": loss(5),
    "loss-20": loss(20),
    "pauses": lambda _labs: contextlib.nullcontext(),
}


def pause_hosts(cluster: Cluster, until: float, figures: Figures, chance: random.Random) -> None:
    while time.monotonic() < until:
        host, lasts_s = chance.choice(cluster.lab.on()), chance.uniform(0.1, 2)
        host.freeze()
        pause(lasts_s)
        host.thaw()
        pause(AFTER_PAUSE_S)
        count = cluster.removed()
        if lasts_s < LONG_PAUSE_S:
            figures.wrong += count
        else:
            figures.long_pauses += count


def crash(cluster: Cluster, host: Any) -> float | None:
    """Return the milliseconds until most hosts have a view without the crashed host, or None if they never agree."""
    began = host.power_off()
    deadline = time.monotonic() + REMOVAL_TIMEOUT_S
    while len(told := cluster.without(host.name)) <= HOSTS // 2:
        if time.monotonic() >= deadline:
            return None
        pause(0.05)
    return max(told[HOSTS // 2] - began, 0) * 1000


def measure_one(cluster: Cluster, trouble: str, minutes: float) -> Figures:
    figures = Figures()
    cluster.removed()
    if trouble == "pauses":
        pause_hosts(cluster, time.monotonic() + minutes * 60, figures, random.Random(trouble))
    else:
        pause(minutes * 60)
        figures.wrong = cluster.removed()
    return figures


def crash_some(cluster: Cluster, figures: Figures) -> None:
    """Crash members one by one while a quorum remains. None is restarted, as a boot would disturb the other labs."""
    for _ in range(HOSTS // 2):
        pause(AFTER_PAUSE_S + random.random())
        members = [host for host in cluster.lab.on() if not cluster.without(host.name)]
        figures.detection_ms.append(crash(cluster, random.choice(members)) if members else None)


def measure_all(stacks: list[str], trouble: str, minutes: float) -> list[Figures]:
    with contextlib.ExitStack() as made, ThreadPoolExecutor(len(stacks)) as pool:
        labs = [made.enter_context(Lab(HOSTS)) for _ in stacks]
        clusters = [Cluster(lab, STACKS[stack](lab)) for stack, lab in zip(stacks, labs, strict=True)]
        for cluster in clusters:
            cluster.begin()
        pause(5)
        with TROUBLES[trouble](labs):
            rows = list(pool.map(lambda cluster: measure_one(cluster, trouble, minutes), clusters))
            list(pool.map(crash_some, clusters, rows))
    return rows


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=2, help="for each trouble")
    parser.add_argument("--stack", action="append", choices=list(STACKS), help="may be repeated; without it, all")
    parser.add_argument("--trouble", action="append", choices=list(TROUBLES), help="may be repeated; without it, all")
    options = parser.parse_args()
    if not prepare():
        return 0
    print("| trouble | | wrongly removed | after longer pauses | two deaths noticed after, ms |")
    print("|---|---|---|---|---|")
    for trouble in options.trouble or TROUBLES:
        stacks = options.stack or list(STACKS)
        for stack, row in zip(stacks, measure_all(stacks, trouble, options.minutes), strict=True):
            times = ", ".join("no view" if ms is None else f"{ms:.0f}" for ms in row.detection_ms)
            print(f"| {trouble} | {stack} | {row.wrong} | {row.long_pauses} | {times} |", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())

# SPDX-License-Identifier: GPL-2.0-or-later
"""A cluster whose sbd has one disk and SBD_PACEMAKER=yes, and the faults that tests give it.

Times without "host" in their name are those of the guests' slow clocks.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TypeAlias

from tests.polling import attempts
from tests.real.support.guest import debian, machine, sbd_cluster, shared_disk
from tests.real.support.guest.group import COMMAND_TIMEOUT_S, Group
from tests.real.support.guest.sbd_cluster import SBD_LOG, Setup

WATCHDOG_S = 10
TOKEN_MS = 3_000
"""corosync's default."""
CLOCK = machine.slow_clock(8_000_000)
"""Faster than SLOW_CLOCK, because these tests spend most of their time waiting for timeouts."""
POLL_HOST_S = 0.5
SURVIVES = "Majority of devices lost - surviving on pacemaker"
RESET_BY = {"sysrq: Resetting": "sbd", "softdog: Initiating system reboot": "the watchdog"}
"""By the kernel's last words."""
SBD_STATE = "cat /run/sbd.pid /etc/default/sbd"
FREEZER = "/run/freezer"

Resume: TypeAlias = Callable[[Path], contextlib.AbstractContextManager["Cluster"]]
"""Starts a copy of a saved cluster in a folder."""


def pid_of(worker: str) -> str:
    return f"pgrep -f '^ha-{worker} '"


def stuck(worker: str) -> str:
    """Return a command that freezes a worker and each successor. Like a task that waits for I/O, it ignores SIGKILL."""
    return f"""set -e
mkdir {FREEZER}; mount -t cgroup -o freezer none {FREEZER}; mkdir {FREEZER}/stuck
echo FROZEN >{FREEZER}/stuck/freezer.state
freeze() {{ for pid in $({pid_of(worker)}); do echo $pid >{FREEZER}/stuck/cgroup.procs; done; }}
freeze; grep . {FREEZER}/stuck/cgroup.procs
while sleep 0.5; do freeze || true; done >/dev/null 2>&1 &
"""


class Cluster:
    """Guests, and what happens to them from now on. The service runs on `holder`."""

    def __init__(self, guests: Group) -> None:
        self.guests, self.run = guests, guests.run
        *self.others, self.holder = guests.guests
        self._began_host_s = time.monotonic()
        self._began_s = self._uptime_s()

    def fail_disk(self, node: str, *, hanging: bool = False) -> None:
        (shared_disk.hang if hanging else shared_disk.fail)(self.guests.guests[node].monitor)

    def lose_disk(self, *nodes: str, hanging: bool = False) -> None:
        """Let the disk fail for these nodes, and wait until sbd depends on the cluster's health there."""
        for node in nodes:
            self.fail_disk(node, hanging=hanging)
        for node in nodes:
            self.run(node, f"until {SBD_LOG} | grep -q '{SURVIVES}'; do sleep 1; done")

    def repair_disk(self) -> None:
        for guest in self.guests.guests.values():
            shared_disk.repair(guest.monitor)
        self.guests.run_on_all(f"until pgrep -f '^sbd: watcher: {shared_disk.PATH} - slot'; do sleep 1; done")

    def events(self) -> list[str]:
        """Return the service's starts and stops and the guests' resets in their order, such as "n3 reset"."""
        return [f"{node} {what}" for _, node, what in self._events()]

    def await_event(self, *wanted: str) -> None:
        for _ in attempts(COMMAND_TIMEOUT_S, POLL_HOST_S):
            if set(wanted) & set(self.events()):
                return
        raise AssertionError(f"none of {wanted} has happened, only {self.events()}")

    def assert_reset_before_recovery(self) -> None:
        """Wait for the service's next start, require that only `holder` was reset before it, and print the margin."""
        starts = [f"{node} start" for node in self.others]
        self.await_event(*starts, *(f"{node} reset" for node in self.others))
        events = [each for each in self._events() if each[1:] != (self.holder, "stop")]
        assert [f"{node} {what}" for _, node, what in events] in [[f"{self.holder} reset", each] for each in starts]
        (reset_at, *_), (started_at, *_) = events
        speed = (self._uptime_s() - self._began_s) / (time.monotonic() - self._began_host_s)
        print(
            f"{self.reset_by(self.holder)} reset {self.holder} {(started_at - reset_at) * speed:.1f} s before the start"
        )

    def reset_by(self, node: str) -> str:
        lines = self.guests.guests[node].console
        causes = [cause for line in lines for words, cause in RESET_BY.items() if words in line]
        assert causes, f"neither sbd nor the watchdog has reset {node}: {lines}"
        return causes[0]

    def _events(self) -> list[tuple[float, str, str]]:
        events = []
        for node, guest in self.guests.guests.items():
            marks = [(at, mark) for at, mark in guest.marks if mark in ("start", "stop") and at > self._began_host_s]
            resets = [(at, "reset") for at in guest.monitor.resets() if at > self._began_host_s]
            events += [(at, node, what) for at, what in (*marks, *resets[:1])]
        return sorted(events)

    def _uptime_s(self) -> float:
        return float(self.run(self.others[0], "cat /proc/uptime").split()[0])


def saved_cluster(folder: Path, nodes: tuple[str, ...], setting: str, *, is_adopted: bool, domain: str = "") -> Resume:
    """Start a cluster, and save it once each sbd has its lease. Fails if an adoption disturbs sbd or the service."""
    system = debian.with_sbd(folder)
    setup = Setup(
        nodes, TOKEN_MS, WATCHDOG_S, "fence_sbd", (setting,), CLOCK, is_switched=not is_adopted, domain=domain
    )
    with sbd_cluster.on_corosync(folder, system, setup) as guests:
        with undisturbed(guests):
            if is_adopted:
                guests.run("n1", "ha cluster adopt")
            await_leases(guests)
        sbd_cluster.save(guests, folder)

    @contextlib.contextmanager
    def resume(own_folder: Path) -> Iterator[Cluster]:
        with sbd_cluster.resumed(own_folder, system, setup, folder) as copies:
            yield Cluster(copies)

    return resume


@contextlib.contextmanager
def undisturbed(guests: Group) -> Iterator[None]:
    """Require that the block neither resets a node, nor stops the service, nor restarts or reconfigures sbd."""
    cluster, before = Cluster(guests), guests.run_on_all(SBD_STATE)
    yield
    assert cluster.events() == []
    assert guests.run_on_all(SBD_STATE) == before


def await_leases(guests: Group) -> None:
    """Wait until every node reports a lease, and its sbd has found it healthy."""
    shown = f"sbd has a lease on {', '.join(guests.guests)},"
    guests.run("n1", f"until ha fencing status | grep -F '{shown}'; do sleep 2; done")
    guests.run_on_all(f"until {SBD_LOG} | grep -E 'pcmk (is|health)' | tail -n 1 | grep 'is healthy'; do sleep 1; done")

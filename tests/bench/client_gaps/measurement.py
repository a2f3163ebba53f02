# SPDX-License-Identifier: GPL-2.0-or-later
"""Takes a contender through an idle time, switchovers and power cuts, and returns what its client saw."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable
from typing import NamedTuple

from tests.bench.restart_latency import pause
from tests.lab.hosts import now, wait_until
from tests.lab.machines.machine import Machines
from tests.lab.writing_client import TIMEOUT_S, Service, WritingClient, writing

SETTLE_S, IDLE_S = 8, 30
POLL_S = 0.25
SWITCHOVER, POWER_CUT, RETURN = "switchover", "power cut", "return"


class Pace(NamedTuple):
    """The last arguments of `writing`."""

    every_s: float
    most_waiting: int


class Contender(ABC):
    """A service that runs on three machines, with one primary. The defaults suit a product without fencing."""

    machines: Machines
    service: Service
    cycle_s: float = 1
    """The longest period of the timers that detect a loss. The rounds spread their power cuts evenly over it."""
    settle_s: float = SETTLE_S
    """The time between a machine's return and the idle time."""

    @abstractmethod
    def primary(self) -> str:
        """Return the machine that serves the client, or "" if there is not exactly one."""

    @abstractmethod
    def switch_over(self, *, towards_dc: bool) -> None:
        """Type the command that moves the primary: if possible onto the DC, or onto another machine."""

    @abstractmethod
    def finish_switchover(self, former: str) -> None:
        """Return when the cluster could take the next fault."""

    @abstractmethod
    def take_back(self, name: str) -> None:
        """Return when a machine that has booted after a power cut could become the primary."""

    def dc(self) -> str | None:
        """Return the machine that makes the cluster's decisions, if the product has one."""
        return None

    def cut_power(self, name: str) -> None:
        self.machines[name].power_off()

    def fence_agent_s(self, name: str, since: float) -> float | None:
        """Return the run time of the fence agent for the machine that lost its power at this time."""
        return None


def holder(machines: Machines, address: str) -> str:
    """Return the one machine that has the address, or ""."""
    names = [each.name for each in machines.on() if each.has_address(address)]
    return names[0] if len(names) == 1 else ""


def measure(contender: Contender, pace: Pace, rounds: int, idle_s: float, progress: Callable[[str], None]) -> dict:
    """In each round, the primary moves and then loses its power. In the first, it is also the DC.

    The idle time comes before the last round. A short one, as in a trial, also shortens the wait before it.
    """
    figures: dict = {SWITCHOVER: [], POWER_CUT: [], RETURN: []}

    def record(fault: str, sample: object) -> None:
        figures[fault].append(sample)
        progress(f"{fault}: {sample}")

    with writing(contender.machines.network, contender.service, *pace) as client:
        for number in range(rounds):
            if number == rounds - 1:
                figures["idle cpu%"] = _idle_percent(contender, client, idle_s)
                progress(f"idle: {figures['idle cpu%']:.2f} % of a core")
            on_dc, is_placed = number == 0, False
            while not is_placed:
                record(SWITCHOVER, _switchover_s(contender, client, towards_dc=on_dc))
                victim, dc = contender.primary(), contender.dc()
                is_placed = dc is None or (victim == dc) == on_dc
            pause(contender.cycle_s * (number + 0.5) / rounds)
            record(POWER_CUT, _power_cut(contender, client, victim) | {"dc": victim == dc})
            if number < max(rounds - 1, 1):
                record(RETURN, _return_s(contender, client, victim))
    return figures | {"writes": len(client.acknowledged), "lost": len(client.lost())}


def _idle_percent(contender: Contender, client: WritingClient, seconds: float) -> float:
    machine = contender.machines[contender.primary()]
    client.is_paused = True
    pause(min(contender.settle_s, 3 * seconds))
    began, used_s = now(), machine.cpu()
    pause(seconds)
    client.is_paused = False
    return 100 * (machine.cpu() - used_s) / (now() - began)


def _switchover_s(contender: Contender, client: WritingClient, *, towards_dc: bool) -> float:
    former = contender.primary()
    with client.measuring(SWITCHOVER):
        contender.switch_over(towards_dc=towards_dc)
        wait_until(lambda: contender.primary() not in ("", former), TIMEOUT_S, POLL_S, "another primary")
        client.await_writes()  # Only now may the benchmark's own commands compete for the processors.
        contender.finish_switchover(former)
    return client.gaps_s[SWITCHOVER]


def _power_cut(contender: Contender, client: WritingClient, victim: str) -> dict:
    with client.measuring(POWER_CUT), client.waiting(POWER_CUT):
        since = now()
        contender.cut_power(victim)
    fence_s = contender.fence_agent_s(victim, since)
    return {"gap": client.gaps_s[POWER_CUT], "fence agent": fence_s, "release": client.releases_s[POWER_CUT]}


def _return_s(contender: Contender, client: WritingClient, name: str) -> float:
    machine = contender.machines[name]
    with client.measuring(RETURN):
        boots = machine.boots
        machine.power_on()
        machine.await_boot(after=boots)
        contender.take_back(name)
    return client.gaps_s[RETURN]

# SPDX-License-Identifier: GPL-2.0-or-later
"""Power cuts and pauses of virtual machines, with a fence agent as slow as a hypervisor's. Needs root.

Every sample has a new cluster of three lab hosts. The clusters of one stack are set up together, and fail one after
another once all are idle. `make benchmarks ONLY=vm_failover` prints the figures.

`python -m tests.bench.vm_failover` instead measures clusters of two hosts whose DC hangs.
"""

from __future__ import annotations

import contextlib
import random
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from tests.bench.lab_stack import FencingPacemaker, Ours, Power, prepare
from tests.bench.restart_latency import pause
from tests.lab.hosts import Host, Lab, now, wait_until
from tests.lab.measure import RESOURCE
from tests.lab.stacks import Pacemaker

CALL_S = 0.5
PAUSE_S, AFTER_PAUSE_S = 10, 2
TIMEOUT_S = 90
HANGING_PAIRS = 3
APART_S = 1
"""The time between the faults of two clusters."""
SLOW_AGENT = f"""#!/bin/bash
options=$(cat)
[[ $options = *action=metadata* ]] || sleep {CALL_S}
if [[ $options = *action=status* && $options =~ port=([a-z0-9]+) && -e /lab/off-${{BASH_REMATCH[1]}} ]]; then
    echo "Status: OFF"
    exit 2
fi
exec /usr/sbin/fence_lab_at_once <<<"$options"
"""
CONTENDERS: dict[str, Callable[[Lab], Pacemaker]] = {
    "ours": lambda lab: Ours(lab, profile="vm", fencing="yes"),
    "pacemaker": FencingPacemaker,
    "pacemaker-15s": lambda lab: FencingPacemaker(lab, {"token": 15_000, "token_coefficient": 0}),
}


class Guests:
    """An idle cluster whose resource runs on a `victim` host: "dc" or "other"."""

    def __init__(self, lab: Lab, contender: str, victim: str) -> None:
        self.lab, self.power = lab, Power(lab)
        stack = CONTENDERS[contender](lab)
        stack.start_all()
        for host in lab:
            host.write("/usr/sbin/fence_lab_at_once", host.read("/usr/sbin/fence_lab"), 0o755)
            host.write("/usr/sbin/fence_lab", SLOW_AGENT, 0o755)
        stack.wait_ready()
        stack.configure()
        if contender == "ours":
            lab.on()[0].run("ha resource set power --meta detect-power-off=true")
        stack.put_resource(RESOURCE, monitor="30s")
        stack.wait_idle()
        stack.place(RESOURCE, victim)
        stack.wait_idle()
        if contender == "ours":
            wait_until(self._has_tested_device, TIMEOUT_S, every=2, what="every host has tested the fence device")
        (name,) = stack.where_is(RESOURCE)
        self.home: Host = lab[name]

    def _has_tested_device(self) -> bool:
        return self.lab.on()[0].run("ha fencing status", check=False).returncode == 0

    def cut_power(self, after_s: float) -> float:
        """Return the seconds from the power cut of the resource's host to its start on another."""
        pause(after_s)
        began = now()
        self.home.power_off()
        (self.lab.shared / f"off-{self.home.name}").touch()
        return self._recovery_s(began, own_deaths=1)

    def hang(self, after_s: float) -> float:
        """Return the seconds from the freezing of the resource's host to its start on another."""
        pause(after_s)
        began = now()
        self.power.freeze(self.home)
        return self._recovery_s(began, own_deaths=0)

    def _recovery_s(self, began: float, own_deaths: int) -> float:
        """`own_deaths` is the number of power cuts that were no fencing."""
        started = self.lab.wait_event(began, "start", RESOURCE, timeout=TIMEOUT_S)
        fenced_at = [at for at, _ in self.power.deaths[own_deaths:]]
        assert fenced_at and fenced_at[0] < started.at, "the host must be fenced before its resource starts"
        return started.at - began

    def pause_hosts(self, count: int) -> list[bool]:
        """Pause the hosts in turn. Return for each pause whether a host was fenced, which ends the series."""
        hosts, outcomes = list(self.lab), []
        while len(outcomes) < count and not any(outcomes):
            host = hosts[len(outcomes) % len(hosts)]
            self.power.freeze(host)
            pause(PAUSE_S)
            self.power.thaw(host)
            pause(AFTER_PAUSE_S + random.random())
            outcomes.append(bool(self.power.deaths))
        return outcomes


@contextlib.contextmanager
def _clusters(contender: str, victims: list[str], hosts: int = 3) -> Iterator[tuple[list[Guests], ThreadPoolExecutor]]:
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(len(victims)) as pool:
        labs = [stack.enter_context(Lab(hosts)) for _ in victims]
        yield list(pool.map(Guests, labs, [contender] * len(labs), victims)), pool


def _delays_s(count: int) -> list[float]:
    return [(number + 1) * APART_S + random.random() for number in range(count)]


def failovers_s(contender: str, victims: list[str]) -> list[float]:
    """Return the failover time for each victim. The power cuts fall on random moments between two keepalives."""
    with _clusters(contender, victims) as (clusters, pool):
        return list(pool.map(Guests.cut_power, clusters, _delays_s(len(clusters))))


def fenced_pauses(contender: str, cluster_count: int, pauses_each: int) -> list[bool]:
    """Return for each pause whether it had a host fenced."""
    with _clusters(contender, ["other"] * cluster_count) as (clusters, pool):
        series = pool.map(Guests.pause_hosts, clusters, [pauses_each] * cluster_count)
        return [outcome for outcomes in series for outcome in outcomes]


def main() -> int:
    if not prepare():
        return 1
    print(f"two hosts, from the freezing of the DC to its resource's start; each fence agent call takes {CALL_S} s")
    for contender in ("ours", "pacemaker-15s"):
        with _clusters(contender, ["dc"] * HANGING_PAIRS, hosts=2) as (clusters, pool):
            times_s = sorted(pool.map(Guests.hang, clusters, _delays_s(len(clusters))))
        print(f"{contender}: {', '.join(f'{each:.1f} s' for each in times_s)}", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())

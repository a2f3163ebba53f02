# SPDX-License-Identifier: GPL-2.0-or-later
"""Starts many remote nodes, watches them idle, and powers off a connection host. Needs root for the lab.

    python -m tests.bench.remote_nodes [--stack ours] [--remotes 64] [--resources 256] [--logs DIRECTORY]

Three cluster nodes with fencing connect to Debian's pacemaker-remoted. Each resource may run on two remote nodes, and
is probed only there. Starts and stops are read from the agents' own records, and connections from the remote hosts'
kernels, so that watching costs neither stack anything.
"""

from __future__ import annotations

import argparse
import socket
import sys
from collections.abc import Callable
from pathlib import Path

import msgspec

from ha.stonith.core.device_tests import FIRST_TEST_DELAY_MS
from tests.bench.at_rest import SETTLE_S
from tests.bench.burst import Usage, placements
from tests.bench.lab_stack import FencingPacemaker, Ours, prepare
from tests.bench.loaded_clusters import MONITOR_INTERVAL_S
from tests.bench.restart_latency import pause
from tests.lab import remoted
from tests.lab.hosts import Host, Lab, now
from tests.lab.stacks import Pacemaker

HOSTS = 3
MB = 1 << 20
POLL_S = 0.1
STATE_POLL_S = 0.5
STAYS_IDLE_S = 2
"""A DC is idle for a moment between two transitions, so it counts as idle only if it stays so for this long."""
ESTABLISHED = "01"
"""The state of a connection in /proc/net/tcp."""


class Plan(msgspec.Struct, frozen=True):
    remotes: int = 64
    resources: int = 256
    settle_s: float = SETTLE_S
    idle_from_s: float = FIRST_TEST_DELAY_MS / 1000 + 20
    """The idle period begins no earlier after the load, so that the first of the hourly device tests has ended."""
    idle_s: float = MONITOR_INTERVAL_S
    limit_s: float = 240
    """The longest wait for the start, and for the recovery."""


class Phase(msgspec.Struct):
    """The start or the recovery. A time is None if it exceeded the limit."""

    done_s: float | None
    """The time until all resources ran, or until all remote hosts were connected."""
    settled_s: float | None
    """The time until the DC was idle."""
    cpu_s: dict[str, float]
    """Processor seconds by daemon until then, summed over the cluster nodes."""


class Figures(msgspec.Struct):
    """The figures of one stack. The later ones are None if the start exceeded the limit."""

    start: Phase
    idle_cpu_percent: float | None = None
    idle_cpu_s: dict[str, float] | None = None
    idle_memory_mb: float | None = None
    recovery: Phase | None = None
    lost_connections: int | None = None
    restarted: list[str] | None = None
    """The resources that were started, stopped or found failed after all had been running."""
    offline: list[str] | None = None
    """The remote nodes that were fenced, or not online at the end."""


def configuration_xml(lab: Lab, resources: int) -> str:
    """Return the connection resources, and resources that each prefer one remote node and may run on the next."""
    interval, names = f"{MONITOR_INTERVAL_S}s", list(lab.remotes)
    connections = (remoted.connection_xml(host, monitor=interval) for host in lab.remotes.values())
    primitives = (
        f'<primitive id="app{number}" class="ocf" provider="lab" type="probe"><operations>'
        f'<op id="app{number}-monitor" name="monitor" interval="{interval}" timeout="20s"/></operations></primitive>'
        for number in range(resources)
    )
    locations = (
        f'<rsc_location id="app{number}-{rank}" rsc="app{number}" node="{names[(number + rank) % len(names)]}" '
        f'score="{score}" resource-discovery="exclusive"/>'
        for number in range(resources)
        for rank, score in enumerate((50, 10))
    )
    return (
        f"<configuration><resources>{''.join(connections)}{''.join(primitives)}</resources>"
        f"<constraints>{''.join(locations)}</constraints></configuration>"
    )


def connection_hosts(lab: Lab) -> dict[str, str]:
    """Return, for each remote host that is on, a running cluster node that has a connection to it."""
    by_address = {socket.inet_aton(host.address)[::-1].hex().upper(): host.name for host in lab.on()}
    found = {}
    for remote in (host for host in lab.remotes.values() if host.is_on):
        for table in ("tcp", "tcp6"):
            for line in Path(f"/proc/{remote.init}/net/{table}").read_text().splitlines()[1:]:
                _, _, peer, state, *_ = line.split()
                if state == ESTABLISHED and (name := by_address.get(peer.partition(":")[0][-8:])):
                    found[remote.name] = name
    return found


def _watch(dc: Host, lab: Lab, begin: Callable[[], object], is_done: Callable[[], bool], limit_s: float) -> Phase:
    """Call `begin`, and measure until `is_done` returns True and until the DC is idle."""
    before, began = Usage(lab), now()
    begin()
    while not is_done():
        if now() - began > limit_s:
            return Phase(None, None, Usage(lab).cpu_since(before))
        pause(POLL_S)
    phase = Phase(now() - began, None, {})
    while now() - began < (limit_s if phase.settled_s is None else phase.settled_s + STAYS_IDLE_S):
        state = dc.run(["crmadmin", "--status", dc.name], check=False)
        if "S_IDLE" not in state.stdout:
            phase.settled_s = None
        elif phase.settled_s is None:
            phase.settled_s, phase.cpu_s = now() - began, Usage(lab).cpu_since(before)
        pause(STATE_POLL_S)
    phase.cpu_s = phase.cpu_s or Usage(lab).cpu_since(before)
    return phase


def _measure(lab: Lab, stack: Pacemaker, plan: Plan) -> Figures:
    dc, xml = lab[stack.dc()], configuration_xml(lab, plan.resources)
    load = ["cibadmin", "--modify", "--allow-create", "--scope", "configuration", "--xml-pipe"]
    start = _watch(
        dc, lab, lambda: dc.run(load, input=xml), lambda: len(placements(lab)) == plan.resources, plan.limit_s
    )
    if start.settled_s is None:
        return Figures(start)
    all_ran_at = now()

    pause(max(plan.settle_s, plan.idle_from_s - start.settled_s))
    before, began = Usage(lab), now()
    pause(plan.idle_s)
    cpu_s = Usage(lab).cpu_since(before)
    cpu_percent = 100 * sum(cpu_s.values()) / (now() - began) / HOSTS
    memory_mb = sum(host.memory(*stack.daemons).distinct for host in lab) / HOSTS / MB

    holders = list(connection_hosts(lab).values())
    assert len(holders) == plan.remotes, f"only {len(holders)} remote hosts are connected"
    victim = max((host for host in lab if host is not dc), key=lambda host: holders.count(host.name))
    recovery = _watch(dc, lab, victim.power_off, lambda: len(connection_hosts(lab)) == plan.remotes, plan.limit_s)
    online = stack.members(dc)
    return Figures(
        start, cpu_percent, cpu_s, memory_mb, recovery, holders.count(victim.name),
        restarted=sorted({event.resource for event in lab.events(all_ran_at)}),
        offline=[name for name, host in lab.remotes.items() if name not in online or not host.is_on],
    )  # fmt: skip


def measure(stack_name: str, plan: Plan, logs: Path | None = None) -> Figures:
    """Run the whole measurement on one stack. `logs` names a directory that receives the cluster nodes' logs."""
    with Lab(HOSTS, remotes=plan.remotes) as lab:
        stack = Ours(lab, fencing="yes") if stack_name == "ours" else FencingPacemaker(lab)
        remoted.start_all(lab)
        stack.start_all()
        stack.wait_ready()
        stack.configure()
        stack.wait_idle()
        try:
            return _measure(lab, stack, plan)
        finally:
            if logs is not None:
                logs.mkdir(parents=True, exist_ok=True)
                for host in lab.on():
                    (logs / f"{host.name}.log").write_text(host.read(stack.log))


def main() -> int:
    usual = Plan()
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--stack", choices=("ours", "pacemaker"), default="ours")
    parser.add_argument("--remotes", type=int, default=usual.remotes)
    parser.add_argument("--resources", type=int, default=usual.resources)
    parser.add_argument("--logs", type=Path, metavar="DIRECTORY", help="save the logs of the cluster nodes there")
    options = parser.parse_args()
    if reason := remoted.why_not():
        print(f"skipped: {reason}")
        return 0
    prepare()
    figures = measure(options.stack, Plan(options.remotes, options.resources), options.logs)
    print(msgspec.json.format(msgspec.json.encode(figures)).decode())
    return 0 if figures.restarted == figures.offline == [] else 1


if __name__ == "__main__":
    sys.exit(main())

# SPDX-License-Identifier: GPL-2.0-or-later
"""Loads many resources into a running cluster at once, and measures how it copes. Needs root for the lab.

    python -m tests.bench.burst [--stack ours] [--hosts 8] [--resources 1000] [--power-off] [--logs DIRECTORY]

Every resource has a monitor. It counts as running when its agent has started its process on a host that is on.
With --power-off, a host other than the DC loses its power when a quarter of the resources run.
"""

from __future__ import annotations

import argparse
import contextlib
import os
import subprocess
import sys
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

from ha.ipc.links import WORKERS
from tests.bench.lab_stack import prepare
from tests.bench.restart_latency import pause
from tests.lab import measure as lab_measure
from tests.lab.hosts import Host, Lab, now

ANSWERS = {True: "yes", False: "no", None: "no answer"}
POLL_S = 0.25
AGENTS = "agents and others"
PERMANENT = frozenset(f"ha-{worker}" for worker in WORKERS if worker != "connectd")


@dataclass
class Burst:
    resources: int
    running: int
    """How many resources ran when the measurement ended."""
    seconds: float | None
    """The time until all resources ran, or None if that took longer than the limit."""
    cpu_s: dict[str, float]
    """Processor seconds by daemon, summed over the hosts that stayed on."""
    replaced: list[str]
    """The daemons that had another process id at the end, as "host daemon"."""
    dc_stayed: bool | None
    ran_twice: list[str]
    """The resources that ran on two hosts at the end."""

    @property
    def heartbeat_share(self) -> float:
        """The share of the processor time that the cluster's messaging took: heartbeat, or corosync."""
        return (self.cpu_s.get("ha-heartbeat", 0) + self.cpu_s.get("corosync", 0)) / sum(self.cpu_s.values())


def resources_xml(count: int) -> str:
    """Return a resources section with `count` probe resources that are monitored every 30 s."""
    primitives = (
        f'<primitive id="r{number}" class="ocf" provider="lab" type="probe"><operations>'
        f'<op id="r{number}-monitor" name="monitor" interval="30s" timeout="20s"/></operations></primitive>'
        for number in range(count)
    )
    return f"<resources>{''.join(primitives)}</resources>"


def load_resources(host: Host, count: int) -> None:
    options = ["--modify", "--allow-create", "--scope", "resources", "--xml-pipe"]
    host.run(["cibadmin", *options], input=resources_xml(count))


def placements(lab: Lab) -> dict[str, set[str]]:
    """Return the hosts on which each resource runs, by the agents' own records. Hosts that are off do not count."""
    hosts: dict[str, set[str]] = {}
    for event in lab.events():
        if event.action == "start" and lab[event.host].is_on:
            hosts.setdefault(event.resource, set()).add(event.host)
        elif event.action in ("stop", "failed"):
            hosts.get(event.resource, set()).discard(event.host)
    return {resource: where for resource, where in hosts.items() if where}


def _daemons(host: Host) -> dict[int, tuple[str, float]]:
    """Return the name and the processor seconds of each daemon of a host, by process id."""
    found = {}
    for process in host.processes():
        if process.name.startswith(("ha-", "pacemaker", "corosync")):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has exited since the listing
                fields = Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()
                seconds = (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
                found[process.pid] = process.name.split()[0], seconds
    return found


class Usage:
    """The daemons and the processor time of every host at one moment."""

    def __init__(self, lab: Lab) -> None:
        self.daemons = {host.name: _daemons(host) for host in lab.on()}
        self.total_s = {host.name: host.cpu() for host in lab.on()}

    def cpu_since(self, before: Usage) -> dict[str, float]:
        used: Counter[str] = Counter()
        for host, daemons in self.daemons.items():
            for pid, (name, seconds) in daemons.items():
                used[name] += seconds - before.daemons[host].get(pid, (name, 0))[1]
        total_s = sum(seconds - before.total_s[host] for host, seconds in self.total_s.items())
        used[AGENTS] = total_s - sum(used.values())
        return dict(used.most_common())

    def replaced_since(self, before: Usage) -> list[str]:
        return [
            f"{host} {name}"
            for host, daemons in self.daemons.items()
            for pid, (name, _) in before.daemons[host].items()
            if pid not in daemons and (name in PERMANENT or not name.startswith("ha-"))
        ]


def _is_still_dc(rig: lab_measure.Rig, name: str) -> bool | None:
    """Return None if the host is too busy to answer."""
    try:
        return rig.stack.dc(rig.lab[name]) == name
    except subprocess.TimeoutExpired:
        return None


def _load_and_watch(rig: lab_measure.Rig, resources: int, limit_s: float, power_off: bool) -> Burst:
    lab, dc = rig.lab, rig.stack.dc()
    victim = next(host for host in lab if host.name != dc) if power_off else None
    before, began = Usage(lab), now()
    load_resources(lab[dc], resources)
    while len(running := placements(lab)) < resources and now() - began < limit_s:
        if victim is not None and victim.is_on and len(running) >= resources // 4:
            victim.power_off()
        pause(POLL_S)
    seconds, after = now() - began, Usage(lab)
    assert victim is None or not victim.is_on or len(running) < resources, "the burst ended before the power cut"
    return Burst(
        resources=resources,
        running=len(running),
        seconds=seconds if len(running) == resources else None,
        cpu_s=after.cpu_since(before),
        replaced=after.replaced_since(before),
        dc_stayed=_is_still_dc(rig, dc),
        ran_twice=sorted(resource for resource, where in running.items() if len(where) > 1),
    )


def measure(
    stack: str, hosts: int, resources: int, limit_s: float, power_off: bool = False, logs: Path | None = None
) -> Burst:
    """Start a cluster, load the resources, and wait until all run or `limit_s` has passed.

    `logs` names a directory that receives each host's log of our cluster.
    """
    rig = lab_measure.Rig(argparse.Namespace(stack=stack, hosts=hosts, settings=[], daemon=None, resource=False), 0)
    with rig.lab:
        rig.stack.wait_idle()
        try:
            return _load_and_watch(rig, resources, limit_s, power_off)
        finally:
            if logs is not None:
                logs.mkdir(parents=True, exist_ok=True)
                for host in rig.lab.on():
                    (logs / f"{host.name}.log").write_text(host.read(rig.stack.log))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--stack", choices=("ours", "pacemaker"), default="ours")
    parser.add_argument("--hosts", type=int, default=8)
    parser.add_argument("--resources", type=int, default=1000)
    parser.add_argument("--limit", type=float, default=240, metavar="SECONDS")
    parser.add_argument("--power-off", action="store_true")
    parser.add_argument("--logs", type=Path, metavar="DIRECTORY", help="save the logs of our hosts there")
    options = parser.parse_args()
    if options.logs and options.stack != "ours":
        parser.error("--logs needs --stack ours")
    if not prepare():
        return 0
    burst = measure(options.stack, options.hosts, options.resources, options.limit, options.power_off, options.logs)
    when = f"after {burst.seconds:.0f} s" if burst.seconds is not None else f"at the limit of {options.limit:g} s"
    print(f"{burst.running} of {burst.resources} resources ran {when}; {len(burst.ran_twice)} ran twice")
    print(f"the DC stays: {ANSWERS[burst.dc_stayed]}; replaced: {', '.join(burst.replaced) or 'none'}")
    print(f"messaging took {burst.heartbeat_share:.0%} of {sum(burst.cpu_s.values()):.0f} processor seconds")
    for name, seconds in burst.cpu_s.items():
        print(f"  {name:20} {seconds:7.1f} s")
    return 0


if __name__ == "__main__":
    sys.exit(main())

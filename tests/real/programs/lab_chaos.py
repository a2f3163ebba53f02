# SPDX-License-Identifier: GPL-2.0-or-later
"""Injects random kills, freezes, partitions, packet loss, power cuts and disk faults into lab hosts with fencing.

    python -m tests.real.programs.lab_chaos [--minutes 30] [--seed 1] [--hosts 5] [--resources 20] [--profile default]
        [--layer builtin|corosync|both]

Needs root. Each round injects one to three faults while operators work (`chaos_operators`), repairs them and powers
fenced hosts on. Then every host must be a member, and every resource must run once and be monitored. No resource may
have restarted without a cause. The resources' processes and the agents' log are checked for overlapping instances.
Options that were written and acknowledged during the faults must be on every host afterwards. The seed and each round
are printed. With `--layer both`, each cluster layer gets half of the minutes.

Each host keeps its durable state on an ext4 disk. Only a reboot repairs a disk that has turned read-only.
"""

from __future__ import annotations

import argparse
import contextlib
import os
import random
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

from ha.ipc.links import WORKERS
from tests.bench import lab_stack
from tests.bench.corosync_stack import OursOnCorosync
from tests.lab import disks
from tests.lab.hosts import Lab
from tests.real.programs.chaos_operators import AGENT, AGENT_PATH, Operators
from tests.real.support.waiting import wait_for

CONVERGE_TIMEOUT_S = 120
LOOK_EVERY_S = 0.05
DATA = "/var/lib/heartbeat"
TINY_FILE_BYTES = 1024
LONGEST_PACKETS = (576, 1000, 1280, 1400)
"""The limits, in bytes, of a path that drops long packets."""
ACKNOWLEDGED = "acknowledged"
TOTEM = {"token": 1000, "token_coefficient": 0}
"""corosync's timeouts. With its defaults, most faults would be repaired before it noticed them."""
LAYERS = {"builtin": ["builtin"], "heartbeat": ["builtin"], "corosync": ["corosync"], "both": ["builtin", "corosync"]}
SUPERVISORS = ("rmd", "apphbd")
GENTLE_SHARE = 0.4
"""The fraction of rounds in which only workers fail. A lost node would excuse restarts and renew lost monitors."""

BELIEFS = {
    "crm_mon": ["crm_mon", "-1Arf"],
    "cib.xml": ["cibadmin", "-Q", "--local"],
    "crm_node": ["crm_node", "-l"],
    "nodes": ["cl_status", "listnodes"],
    "status": ["ha", "status"],
}
"""The commands that are run on each host to collect evidence after a failure."""


class Rack(lab_stack.Power):
    """The lab hosts, their power switches, and the cluster software on them."""

    def __init__(self, lab: Any, stack: Any) -> None:
        super().__init__(lab)
        self.stack = stack
        self.disks = {host.name: disks.Disk(host, DATA) for host in lab}
        self.read_only: set[str] = set()
        """The hosts whose disk has turned read-only in this round."""
        for disk in self.disks.values():
            disk.mount()

    def mend(self) -> None:
        self.lab.heal()
        while self.read_only:
            self.lab[self.read_only.pop()].power_off()
        with self.lock:
            for name in sorted(self.frozen):
                self.lab[name].thaw()
            self.frozen.clear()
            for host in self.lab.on():
                self.lab.link(host.name, True)
                for process in host.processes("ha-cib " + host.name):
                    limit_files(process.pid, "unlimited")
                if self.is_on_corosync:
                    self._revive_corosync(host)

    @property
    def is_on_corosync(self) -> bool:
        return isinstance(self.stack, OursOnCorosync)

    def _revive_corosync(self, host: Any) -> None:
        processes = host.processes("corosync")
        for process in processes:
            process.signal(signal.SIGCONT)
        if not processes:
            self.stack.start_corosync(host)

    def switch_on(self) -> list[str]:
        started = []
        for host in self.lab:
            with self.lock:
                if host.is_on:
                    continue
                host.power_on()
                self.disks[host.name].mount()
            try:
                self.stack.start(host)
            except (OSError, RuntimeError, subprocess.CalledProcessError):  # the lab raises RuntimeError
                with self.lock:  # it is being switched off, or was
                    if host.is_on:
                        raise
                continue
            started.append(host.name)
        return started


def limit_files(pid: int, size_bytes: int | str) -> None:
    """Set the file size limit as the process's own user, who always may. A process that has just exited is skipped."""
    owner = os.stat(f"/proc/{pid}")
    order = ["prlimit", f"--pid={pid}", f"--fsize={size_bytes}:"]
    done = subprocess.run(order, user=owner.st_uid, group=owner.st_gid, extra_groups=[], check=False)
    if os.path.exists(f"/proc/{pid}"):
        done.check_returncode()


class Judge:
    def __init__(self, rack: Rack, resources: list[str]) -> None:
        self.rack = rack
        self.resources = resources

    def places(self) -> dict[str, list[str]]:
        """Return where each resource's process runs. Two hosts in two consecutive polls fail the run."""
        found = {name: self.running(name) for name in self.resources}
        for name, hosts in found.items():
            if len(hosts) > 1:
                again = self.running(name)
                assert len(again) < 2, f"{name} runs on {again}"
        return found

    def running(self, name: str) -> list[str]:
        hosts: list[str] = self.rack.lab.running(name)
        return hosts

    def judge_writes(self) -> int:
        """Check that every acknowledged option is on every host, and return their number."""
        acknowledged = set((self.rack.lab.shared / ACKNOWLEDGED).read_text().split())
        for host in self.rack.lab.on():
            there = host.run(["cibadmin", "-Q", "--local", "--scope", "crm_config"]).stdout
            lost = sorted(name for name in acknowledged if f'name="{name}"' not in there)
            assert not lost, f"acknowledged and not on {host}: {lost}"
        return len(acknowledged)

    def judge_history(self) -> int:
        """Check in the agents' log that no two instances overlapped. Return the number of starts."""
        what = [(event.at, event.action, event.host, event.resource) for event in self.rack.lab.events()]
        with self.rack.lock:
            what += [(at, "death", host, "") for at, host in self.rack.deaths]
        home: dict[str, str] = {}
        starts = 0
        for at, action, host, name in sorted(what):
            if action == "death":
                home = {resource: where for resource, where in home.items() if where != host}
            elif action == "stop" and home.get(name) == host:
                del home[name]
            elif action == "start":
                starts += 1
                assert home.get(name, host) == host, f"{name} started on {host} at {at:.3f} beside {home[name]}"
                home[name] = host
        return starts


class LabSite:
    """The lab as the operators' site."""

    folder_on_nodes = "/lab"
    parameters = "agent=/usr/lib/ocf/resource.d/lab/probe"

    def __init__(self, rack: Rack) -> None:
        self._rack, self._lab = rack, rack.lab
        self.nodes: Sequence[str] = sorted(rack.lab.hosts)
        self.folder: Path = rack.lab.shared
        for host in rack.lab:
            host.write(AGENT_PATH, AGENT.read_text(), 0o755)

    def spawn(self, node: str, command: list[str]) -> None:
        with self._rack.lock:
            if self._lab[node].is_on and node not in self._rack.frozen:
                self._lab[node].spawn(command)

    def run(self, line: str) -> subprocess.CompletedProcess[str]:
        try:
            done: subprocess.CompletedProcess[str] = self._lab.on()[0].run(line, check=False, timeout=180)
        except (OSError, RuntimeError) as error:  # the host has just been fenced
            return subprocess.CompletedProcess(line, 1, "", str(error))
        return done

    def running(self, resource: str) -> list[str]:
        hosts: list[str] = self._lab.running(resource)
        return hosts

    def actions(self) -> list[tuple[str, str, str]]:
        return [(each.host, each.resource, each.action) for each in self._lab.events() if each.action != "failed"]


class Chaos:
    def __init__(self, rack: Rack, judge: Judge, seed: int, only: Sequence[str] = ()) -> None:
        self.rack = rack
        self.judge = judge
        self.chance = random.Random(seed)
        self.operators = Operators(LabSite(rack), judge.resources, self.chance)
        self.lost: set[str] = set()
        """The hosts that the faults of this round may remove from the cluster."""
        self.hit_supervisors: dict[str, str] = {}
        """By host: the one of rmd and apphbd that may fail in this round."""
        self.written = 0
        (rack.lab.shared / ACKNOWLEDGED).touch()
        self.troubles: list[tuple[int, Callable[[], str]]] = [
            (6, self.kill_worker),
            (5, self.freeze_worker),
            (2, self.crash_worker),
            (2, self.power_off),
            (3, self.freeze_host),
            (2, self.isolate),
            (2, self.split),
            (2, self.cut_one_way),
            (3, self.lose),
            (3, self.drop_long_packets),
            (2, self.pull_cable),
            (2, self.full_disk),
            (2, self.read_only_disk),
        ]
        if rack.is_on_corosync:
            self.troubles += [(3, self.kill_corosync), (3, self.freeze_corosync)]
        if only:
            self.troubles = [(weight, call) for weight, call in self.troubles if call.__name__ in only]
            assert self.troubles, f"no trouble is named {' or '.join(only)}"

    def host(self) -> Any:
        return self.chance.choice(self.rack.lab.on())

    def victim(self) -> Any:
        """Return a random host, and record that it may be lost."""
        host = self.host()
        self.lost.add(host.name)
        return host

    @contextlib.contextmanager
    def processes(self, host: Any, worker: str) -> Iterator[list[Any]]:
        """List the host's processes while fencing is held off. The result is empty if the host was just fenced."""
        with self.rack.lock:
            yield host.processes(f"ha-{worker} {host.name}") if host.is_on else []

    def signal_worker(self, number: signal.Signals) -> str:
        host, worker = self.host(), self.chance.choice(WORKERS)
        if worker in SUPERVISORS:  # if both fail, only a watchdog helps, and lab hosts have none
            worker = self.hit_supervisors.setdefault(host.name, worker)
        with self.processes(host, worker) as found:
            for process in found:
                process.signal(number)
        return f"{number.name} {worker} on {host}"

    def kill_worker(self) -> str:
        return self.signal_worker(signal.SIGKILL)

    def freeze_worker(self) -> str:
        return self.signal_worker(signal.SIGSTOP)

    def crash_worker(self) -> str:
        return self.signal_worker(signal.SIGSEGV)

    def signal_corosync(self, number: signal.Signals) -> str:
        host = self.victim()
        with self.rack.lock:
            for process in host.processes("corosync") if host.is_on else []:
                process.signal(number)
        return f"{number.name} corosync on {host}"

    def kill_corosync(self) -> str:
        return self.signal_corosync(signal.SIGKILL)

    def freeze_corosync(self) -> str:
        return self.signal_corosync(signal.SIGSTOP)

    def power_off(self) -> str:
        host = self.victim()
        host.power_off()
        return f"power off {host}"

    def freeze_host(self) -> str:
        host = self.victim()
        self.rack.freeze(host)
        return f"freeze {host}"

    def isolate(self) -> str:
        host = self.victim()
        self.rack.lab.partition([host.name])
        return f"isolate {host}"

    def split(self) -> str:
        names = sorted(self.rack.lab.hosts)
        side = self.chance.sample(names, 2)
        self.lost.update(side)
        self.rack.lab.partition(side)
        return f"split off {' '.join(side)}"

    def cut_one_way(self) -> str:
        a, b = self.chance.sample(sorted(self.rack.lab.hosts), 2)
        self.lost.update(self.rack.lab.hosts if self.rack.is_on_corosync else (a, b))  # it may break any token ring
        self.rack.lab.cut([a], [b])
        return f"cut {a} -> {b}"

    def lose(self) -> str:
        percent = self.chance.choice([2, 5, 10, 20])
        self.lost.update(self.rack.lab.hosts)
        self.rack.lab.lose(percent)
        return f"lose {percent} %"

    def drop_long_packets(self) -> str:
        host, longest = self.host(), self.chance.choice(LONGEST_PACKETS)
        if self.rack.is_on_corosync:  # it may break the token ring; the built-in layer sends shorter packets
            self.lost.update(self.rack.lab.hosts)
        self.rack.lab.drop_long_packets(host.name, longest)
        return f"drop packets of {host} above {longest} bytes"

    def pull_cable(self) -> str:
        host = self.victim()
        with self.rack.lock:
            if host.is_on:
                self.rack.lab.link(host.name, False)
        return f"pull the cable of {host}"

    def full_disk(self) -> str:
        """Simulate a full disk with a minimal file size limit for the cib."""
        host = self.host()
        with self.processes(host, "cib") as found:
            for process in found:
                limit_files(process.pid, TINY_FILE_BYTES)
        return f"full disk on {host}"

    def read_only_disk(self) -> str:
        host = self.victim()
        with self.rack.lock:
            if host.is_on and host.name not in self.rack.frozen:
                self.rack.disks[host.name].turn_read_only()
                self.rack.read_only.add(host.name)
        return f"read-only disk on {host}"

    def write(self) -> None:
        """Write an option on some host, in the background: the write may have to wait for quorum, or be killed."""
        hosts = [host for host in self.rack.lab.on() if host.name not in self.rack.frozen]
        if not hosts:
            return
        self.written += 1
        name = f"chaos-{self.written}"
        order = f"crm_attribute --type crm_config --name {name} --update 1 && echo {name} >> /lab/{ACKNOWLEDGED}"
        with contextlib.suppress(OSError, subprocess.CalledProcessError):  # the host has just lost power
            self.chance.choice(hosts).spawn(["sh", "-c", order])

    def inject(self) -> list[str]:
        """Inject the faults of one round between operators' commands, and return the descriptions of both."""
        troubles = self.troubles
        if self.chance.random() < GENTLE_SHARE:
            troubles = [each for each in troubles if each[1].__name__.endswith("_worker")] or troubles
        weights, calls = zip(*troubles, strict=True)
        faults = self.chance.choices(calls, weights, k=self.chance.choice([1, 1, 2, 3]))
        steps = faults + [self.operators.work] * self.chance.randint(1, 5)
        self.chance.shuffle(steps)
        done = []
        for step in steps:
            done.append(step() if self.rack.lab.on() else "nobody is left")
            if step in faults:
                self.write()
            self.look(self.chance.uniform(0, self.chance.choice([0.1, 2])))
        return done

    def one_round(self) -> tuple[str, float, float]:
        """Run one round. Return the hosts that lost power, and the seconds from the repair until all resources ran and
        all hosts joined.
        """
        self.lost, self.hit_supervisors, deaths = set(), {}, len(self.rack.deaths)
        print(", ".join(self.inject()), flush=True)
        self.look(self.chance.uniform(0.1, 4))
        self.rack.mend()
        began = time.monotonic()
        self.rack.switch_on()
        self.finish_commands()
        wait_for(self.all_run, "every resource runs", CONVERGE_TIMEOUT_S)
        running_s = time.monotonic() - began
        wait_for(self.all_in, "every host is a member", CONVERGE_TIMEOUT_S)
        self.finish_commands()  # a host may have brought back a change that was not acknowledged
        self.rack.stack.wait_idle()
        back_s = time.monotonic() - began
        self.judge.judge_history()
        self.judge.judge_writes()
        dead = {name for _, name in self.rack.deaths[deaths:]}
        assert self.lost or not dead, f"no fault justifies the fencing of {sorted(dead)}"
        self.operators.add_lost_nodes(self.lost | dead)
        self.operators.judge_round()
        return " ".join(sorted(dead)) or "none", running_s, back_s

    def finish_commands(self) -> None:
        def has_finished() -> bool:
            self.rack.switch_on()
            self.judge.places()
            return self.operators.finish()

        wait_for(has_finished, "the operators' commands end", CONVERGE_TIMEOUT_S)

    def look(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.judge.places()
            threading.Event().wait(LOOK_EVERY_S)

    def all_run(self) -> bool:
        """Check that every resource runs. Hosts fenced meanwhile are powered on at once, as an operator would do."""
        self.rack.switch_on()
        return all(len(hosts) == 1 for hosts in self.judge.places().values())

    def all_in(self) -> bool:
        """Check membership on each host, because the shared status may briefly lag behind a fencing."""
        self.rack.switch_on()
        hosts = set(self.rack.lab.hosts)
        return all(self.rack.stack.members(host) == hosts for host in self.rack.lab) and self.all_run()


@contextlib.contextmanager
def rack(hosts: int, profile: str, layer: str) -> Iterator[Rack]:
    with Lab(hosts) as lab:
        if layer == "corosync":
            found = Rack(lab, OursOnCorosync(lab, profile, fencing="yes", totem=TOTEM))
        else:
            found = Rack(lab, lab_stack.Ours(lab, profile, fencing="yes"))
        found.stack.start_all()
        found.stack.wait_ready()
        found.stack.configure()
        found.stack.wait_idle()
        yield found


def keep_evidence(lab: Any, folder: Path) -> None:
    """Save the agents' log, and each host's logs and its view of the cluster."""
    shutil.copy(lab.events_file, folder)
    for host in lab.on():
        kept = folder / host.name
        shutil.copytree(host.path("/var/log/heartbeat"), kept, dirs_exist_ok=True)
        for name, command in BELIEFS.items():
            told = host.run(command, check=False)
            (kept / name).write_text(told.stdout + told.stderr)
    print(f"what the hosts logged and believe is in {folder}", flush=True)


def spread(seconds: list[float]) -> str:
    late = sum(took > 5 for took in seconds)
    return f"median {statistics.median(seconds):.1f} s, worst {max(seconds):.1f} s, {late} of {len(seconds)} over 5 s"


def run(options: argparse.Namespace, layer: str, minutes: float) -> None:
    print(f"seed {options.seed} on the {layer} layer", flush=True)
    resources = [f"r{number}" for number in range(options.resources)]
    running, back = [], []
    with rack(options.hosts, options.profile, layer) as built:
        chaos = Chaos(built, Judge(built, resources), options.seed, options.trouble or ())
        end = time.monotonic() + minutes * 60
        while time.monotonic() < end:
            try:
                dead, running_s, back_s = chaos.one_round()
            except (AssertionError, RuntimeError):  # the lab raises RuntimeError
                keep_evidence(built.lab, Path(tempfile.mkdtemp(prefix="lab-chaos-")))
                raise
            running.append(running_s)
            back.append(back_s)
            print(f"    all run after {running_s:.1f} s, all hosts are in after {back_s:.1f} s; off: {dead}")
        starts, writes = chaos.judge.judge_history(), chaos.judge.judge_writes()
        print(f"{len(running)} rounds, {starts} starts: never two copies, a lost monitor or a restart without a cause")
        print(chaos.operators.summary())
    print(f"{writes} of {chaos.written} writes acknowledged, none of them lost")
    print(f"after the mending every resource runs: {spread(running)}")
    print(f"every host is in and idle:             {spread(back)}", flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=30)
    parser.add_argument("--seed", type=int, default=int(time.time()))
    parser.add_argument("--hosts", type=int, default=5)
    parser.add_argument("--resources", type=int, default=20)
    parser.add_argument("--trouble", action="append", help="only this one, as the method is named; may be repeated")
    parser.add_argument("--profile", default="default", choices=["default", "fast"])
    parser.add_argument("--layer", default="builtin", choices=LAYERS, help="the cluster layer")
    options = parser.parse_args()
    if not lab_stack.prepare():
        return 0
    if reason := disks.why_not():
        sys.exit(f"cannot give the hosts their disks: {reason}")
    for layer in LAYERS[options.layer]:
        run(options, layer, options.minutes / len(LAYERS[options.layer]))
    return 0


if __name__ == "__main__":
    sys.exit(main())

# SPDX-License-Identifier: GPL-2.0-or-later
"""Acts on hosts with systemd as other tools and operators do, and checks that the cluster adds no outage.

    python -m tests.real.programs.used_host_chaos [--minutes 30] [--seed 1] [--layer builtin|corosync|both]

Needs root. Each round holds one to three faults for up to half a minute while operators work (`chaos_operators`): a
hanging /var, a full /run, a restart of units or of an interface, a mistyped parameter, a killed or frozen worker, or
a power cut. No healthy node may be fenced. Afterwards every resource must run once without a cleanup, none may have
restarted or moved without a cause, and the status must be free of problems. The seed and each round are printed.
"""

from __future__ import annotations

import argparse
import contextlib
import random
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from ha.ipc.links import WORKERS
from tests.lab.hosts import LabError
from tests.lab.machines import machine as machines
from tests.lab.machines.machine import CLIENT_NET, Machine
from tests.machines import services
from tests.machines.cluster import Cluster, booted, image_for
from tests.machines.recipes import holders
from tests.real.programs.chaos_operators import AGENT, AGENT_PATH, Operators
from tests.real.programs.lab_chaos import CONVERGE_TIMEOUT_S, LAYERS, keep_evidence
from tests.real.support import failing_agent
from tests.real.support.waiting import wait_for

PROBES = [f"r{number}" for number in range(6)]
ADDRESS = f"{CLIENT_NET}.100"
UNITS = {
    "names": "[Service]\nExecStartPre=sleep 3\nExecStart=sleep infinity\n",
    "files": "[Unit]\nAfter=names.service\n[Service]\nExecStart=sleep infinity\n",
}
"""The second unit's start job waits for the first, as smbd's does for nmbd."""
CONFIGURATION = f"""
resources:
  share:
    group:
      - address: {{agent: IPaddr2, params: {{ip: {ADDRESS}, cidr_netmask: 24}}, monitor: 2s}}
      - names: {{agent: "systemd:names", monitor: 2s}}
      - files: {{agent: "systemd:files", monitor: 2s}}
    meta: {{migration-threshold: 1}}
"""
MISNAMED = "ocf", "heartbeat", "Address", {"adress": f"{CLIENT_NET}.101"}
UNSTOPPABLE = "ocf", "test", "failing", {"fails": "start,stop"}
FILL_RUN = """touch /run/filling && mount -o remount,size=$(($(df --output=used /run | tail -1) + 1024))k /run &&
while [ -e /run/filling ]; do head -c 1M /dev/zero >>/run/filler; sleep 0.05; done
rm /run/filler; mount -o remount,size=256m /run"""
"""Takes any space that becomes free, as a runaway log does, until /run/filling is removed."""


class UsedSite:
    """The machines as the operators' site."""

    folder_on_nodes = "/lab"
    parameters = "agent=/usr/lib/ocf/resource.d/lab/probe"

    def __init__(self, cluster: Cluster) -> None:
        self._lab = cluster.machines
        self.nodes: Sequence[str] = cluster.nodes
        self.folder: Path = self._lab.shared

    def spawn(self, node: str, command: list[str]) -> None:
        with contextlib.suppress(OSError, LabError, subprocess.CalledProcessError):  # the machine has lost power
            self._lab[node].spawn(command)

    def run(self, line: str) -> subprocess.CompletedProcess[str]:
        try:
            return self._lab["n1"].run(line, check=False, timeout=180)
        except LabError as error:  # the machine has just been fenced
            return subprocess.CompletedProcess(line, 1, "", str(error))

    def running(self, resource: str) -> list[str]:
        return self._lab.running(resource)

    def actions(self) -> list[tuple[str, str, str]]:
        events = (each for each in self._lab.events() if each.resource in PROBES and each.action != "failed")
        return [(each.host, each.resource, each.action) for each in events]


class Round:
    """The faults of one round, their repairs, and what they justify. Each fault returns its description."""

    def __init__(self, cluster: Cluster, site: UsedSite, chance: random.Random) -> None:
        self._cluster, self._site, self._chance = cluster, site, chance
        self.repairs = contextlib.ExitStack()
        self.mistakes = contextlib.ExitStack()
        """Their corrections need a working cluster, so they follow the repairs."""
        self.lost: set[str] = set()
        self.hanging: set[str] = set()
        self.full: set[str] = set()
        self.may_fence_one = False
        self.may_move_share = False
        (self.share_node,) = holders(cluster, ADDRESS)
        self._hit: set[str] = set()

    def faults(self) -> dict[Callable[[], str], int]:
        """Return each fault with its weight."""
        return {
            self.hang_var: 4, self.fill_run: 4, self.restart_units: 4, self.restart_interface: 4,
            self.mistype_value: 2, self.mistype_name: 2, self.add_unstoppable: 1, self.signal_worker: 4,
            self.cut_power: 1,
        }  # fmt: skip

    def _machine(self, excluded: set[str] | frozenset[str] = frozenset()) -> Machine:
        """Return a random machine. That of the group is the likeliest."""
        names = [name for name in (*self._cluster.nodes, self.share_node) if name not in excluded | self.lost]
        return self._cluster[self._chance.choice(names)]

    def _spawn(self, machine: Machine, line: str) -> None:
        self._site.spawn(machine.name, ["flock", "--shared", "/lab/commands.lock", "sh", "-c", line])

    def hang_var(self) -> str:
        machine = self._machine(self._hit)  # A worker cannot be replaced while /var hangs.
        machine.freeze_var()
        self.repairs.callback(machine.thaw_var)
        self.hanging.add(machine.name)
        return f"/var hangs on {machine}"

    def fill_run(self) -> str:
        machine = self._machine()
        self._spawn(machine, FILL_RUN)
        self.repairs.callback(self._spawn, machine, "rm -f /run/filling")
        self.full.add(machine.name)
        return f"/run is full on {machine}"

    def restart_units(self) -> str:
        for machine in self._cluster.machines:
            self._spawn(machine, f"systemctl try-restart {' '.join(UNITS)}")
        return "the units restart"

    def restart_interface(self) -> str:
        machine, seconds = self._machine(), self._chance.choice([1, 3, 12, 20])
        down = "ip address flush dev eth1; ip link set eth1 down"
        up = f"ip link set eth1 up; ip address add {CLIENT_NET}.{machine.number}/24 dev eth1"
        self._spawn(machine, f"{down}; sleep {seconds}; {up}")
        self.may_move_share |= machine.name == self.share_node
        return f"eth1 of {machine} is away for {seconds} s"

    def mistype_value(self) -> str:
        self._spawn(self._machine(), "ha resource set address nic=eht1 --force")
        self.mistakes.callback(self._correct, "crm_resource --resource address --delete-parameter nic")
        self.may_move_share = True
        return "the address gets a mistyped interface"

    def mistype_name(self) -> str:
        self._create("misnamed", *MISNAMED)
        return "a new address has a mistyped parameter"

    def add_unstoppable(self) -> str:
        self._create("unstoppable", *UNSTOPPABLE)
        repair = "crm_resource -r unstoppable --delete-parameter fails; crm_resource -r unstoppable --cleanup; true"
        self.mistakes.callback(self._correct, repair)
        self.may_fence_one = True
        return "a new resource can neither start nor stop"

    def _create(self, name: str, standard: str, provider: str, agent: str, parameters: dict[str, str]) -> None:
        """Write a resource without any validation, as `pcs --force` does."""
        xml = (
            f'<primitive id="{name}" class="{standard}" provider="{provider}" type="{agent}">'
            f'<instance_attributes id="{name}-p">{services.pairs(name, parameters)}</instance_attributes></primitive>'
        )
        self._spawn(self._machine(), f"cibadmin --create --scope resources --xml-text '{xml}'")
        self.mistakes.callback(self._correct, f"""cibadmin --delete --xml-text '<primitive id="{name}"/>'""")

    def _correct(self, line: str) -> None:
        wait_for(lambda: self._site.run(f"({line}) && crm_resource --wait").returncode == 0, line, CONVERGE_TIMEOUT_S)

    def signal_worker(self) -> str:
        machine, number = self._machine(self.hanging), self._chance.choice([signal.SIGKILL, signal.SIGSTOP])
        worker = self._chance.choice(WORKERS)
        self._hit.add(machine.name)
        with contextlib.suppress(OSError):  # the machine has just been fenced
            for process in machine.processes(f"ha-{worker} {machine.name}"):
                process.signal(number)
        return f"{number.name} {worker} on {machine}"

    def cut_power(self) -> str:
        machine = self._machine()
        self.lost.add(machine.name)
        machine.power_off()
        return f"power off {machine}"


class Chaos:
    def __init__(self, cluster: Cluster, seed: int, only: Sequence[str]) -> None:
        self._cluster, self._only = cluster, only
        self._chance = random.Random(seed)
        self._site = UsedSite(cluster)
        self.operators = Operators(self._site, PROBES, self._chance)

    def one_round(self) -> None:
        current = Round(self._cluster, self._site, self._chance)
        with current.repairs:
            print(", ".join(self._inject(current)), flush=True)
            self._pause(self._chance.uniform(5, 30))
        began = time.monotonic()
        self._await_idle()
        current.mistakes.close()
        self._await_idle()
        wait_for(self._all_run, "every resource runs once", CONVERGE_TIMEOUT_S)
        fenced = self._judge(current)
        print(f"    all is well after {time.monotonic() - began:.0f} s; fenced: {' '.join(fenced) or 'none'}")

    def _inject(self, current: Round) -> list[str]:
        """Inject each chosen fault once, between operators' commands, and return the descriptions of both."""
        weights = {fault: weight for fault, weight in current.faults().items() if self._is_wanted(fault)}
        chosen = self._chance.choices(list(weights), list(weights.values()), k=self._chance.choice([1, 2, 2, 3]))
        steps = [*dict.fromkeys(chosen), *[self.operators.work] * self._chance.randint(0, 3)]
        self._chance.shuffle(steps)
        done = []
        for step in steps:
            done.append(step())
            self._pause(self._chance.uniform(0, 2))
        return done

    def _is_wanted(self, fault: Callable[[], str]) -> bool:
        return not self._only or fault.__name__ in self._only

    def _pause(self, seconds: float) -> None:
        threading.Event().wait(seconds)

    def _await_idle(self) -> None:
        def is_idle() -> bool:
            self._cluster.await_nodes(self._cluster.nodes)
            return self.operators.finish() and self._site.run("crm_resource --wait").returncode == 0

        wait_for(is_idle, "the commands end and the cluster is idle", CONVERGE_TIMEOUT_S)

    def _all_run(self) -> bool:
        places = [holders(self._cluster, ADDRESS), *map(self._active_on, UNITS)]
        has_share = len(places[0]) == 1 and all(each == places[0] for each in places)
        return has_share and all(len(self._site.running(name)) == 1 for name in PROBES)

    def _active_on(self, unit: str) -> list[str]:
        is_active = ["systemctl", "is-active", "--quiet", unit]
        return [each.name for each in self._cluster.machines.on() if each.run(is_active, check=False).returncode == 0]

    def _judge(self, current: Round) -> list[str]:
        """Check a round after the cluster has converged, and return the nodes that were fenced in it."""
        cluster = self._cluster
        fenced = cluster.switch.fenced[len(cluster.to_be_fenced) :]
        cluster.to_be_fenced += fenced
        # A member whose disk hangs may hold up the recovery of a lost node.
        excused = current.lost | (current.hanging if current.lost or current.may_fence_one else set())
        healthy = [name for name in fenced if name not in excused]
        assert len(healthy) <= current.may_fence_one, f"no fault justifies the fencing of {healthy}"
        cluster.witness.check_order()
        # A node that can write neither /var nor /run cannot store its vote for the view without a fenced node.
        absent = {*fenced, *(current.hanging & current.full if fenced else ())}
        if not (current.may_move_share or current.share_node in absent or len(absent) > 1):
            assert holders(cluster, ADDRESS) == [current.share_node], f"share has left {current.share_node}"
        status = self._site.run("cibadmin --query --scope status").stdout
        failed = re.findall(rf'name="fail-count-({"|".join(UNITS)})#', status)
        assert not failed, f"no fault justifies a failure of {failed}"
        self.operators.add_lost_nodes(absent)
        self.operators.judge_round()
        for name in sorted(set(re.findall(r'name="fail-count-(r\d+)#', status))):  # An operator has reported them.
            cluster["n1"].run(f"crm_resource --cleanup --resource {name}")
        wait_for(lambda: not cluster.problems("n1"), "the status has no problem", CONVERGE_TIMEOUT_S)
        return fenced


def prepare(machine: Machine) -> None:
    """Install the agents and units. The probes' pid files get a file system of their own, so they need no /run."""
    machine.write(AGENT_PATH, AGENT.read_text(), 0o755)
    machine.write(failing_agent.PATH, failing_agent.AGENT, 0o755)
    for name, text in UNITS.items():
        machine.write(f"/etc/systemd/system/{name}.service", text + services.RECORDING)
    machine.write("/etc/fstab", "probe /run/probe tmpfs defaults\n")
    machine.give_var_a_disk()


def start(cluster: Cluster, layer: str) -> None:
    cluster.machines.add_client_network()
    for machine in cluster.machines:
        prepare(machine)
    cluster.create(layer)
    cluster.start(layer)
    cluster.await_nodes(cluster.nodes)
    device = " ".join(f"'{name}={value}'" for name, value in services.DEVICE.items())
    cluster["n1"].write("/root/share.yaml", CONFIGURATION)
    cluster.run("n1", f"ha fencing add power fence_apc {device} && ha apply --merge share.yaml")


def run(options: argparse.Namespace, layer: str, minutes: float) -> None:
    print(f"seed {options.seed} on the {layer} layer", flush=True)
    layer = "heartbeat" if layer == "builtin" else layer
    with booted(image_for(layer)) as cluster:
        start(cluster, layer)
        chaos = Chaos(cluster, options.seed, options.trouble or ())
        rounds, end = 0, time.monotonic() + minutes * 60
        try:
            while time.monotonic() < end:
                chaos.one_round()
                rounds += 1
        except (AssertionError, RuntimeError, TimeoutError):  # the lab raises RuntimeError
            keep_evidence(cluster.machines, Path(tempfile.mkdtemp(prefix="used-host-chaos-")))
            raise
        cluster.witness.check_stops(allowed_on=cluster.nodes)
        print(f"{rounds} rounds, {len(cluster.to_be_fenced)} fencings with a cause, and none without")
        print(chaos.operators.summary(), flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=30)
    parser.add_argument("--seed", type=int, default=int(time.time()))
    parser.add_argument("--trouble", action="append", help="only this one, as the method is named; may be repeated")
    parser.add_argument("--layer", default="builtin", choices=LAYERS, help="the cluster layer")
    options = parser.parse_args()
    if reason := machines.why_not():
        sys.exit(f"cannot boot hosts with systemd: {reason}")
    for layer in LAYERS[options.layer]:
        run(options, layer, options.minutes / len(LAYERS[options.layer]))
    return 0


if __name__ == "__main__":
    sys.exit(main())

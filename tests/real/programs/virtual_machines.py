# SPDX-License-Identifier: GPL-2.0-or-later
"""Injects faults while virtual machines migrate between three lab hosts, set up as in docs/howto/virtual-machines.md.

    python -m tests.real.programs.virtual_machines [FAULT ...]

Injects and repairs the named faults, or all, and prints each guest's pause and whether it was restarted. Needs root and
Debian's libvirt and QEMU, but not KVM.
"""

from __future__ import annotations

import contextlib
import re
import shutil
import subprocess
import threading
import time
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path
from typing import Any

from ha.ipc.links import WORKERS
from tests.bench.lab_stack import Power
from tests.examples import configuration_of
from tests.real.support.database_client import PATIENCE_S, kill
from tests.real.support.database_servers import shown
from tests.real.support.fault_command import strike_named
from tests.real.support.lab_cluster import LabCluster, lab_running
from tests.real.support.legacy_lab import why_no_lab
from tests.real.support.waiting import wait_for

PAGE = "virtual-machines.md"
MACHINES = ("web", "mail", "files")
PROGRAMS = ("libvirtd", "virsh", "qemu-system-x86_64", "as", "ld", "sshd", "ssh-keygen")
IN_THE_LAB = """user = "root"
group = "root"
dynamic_ownership = 0
security_driver = "none"
namespaces = []
cgroup_controllers = []
stdio_handler = "file"
"""
"""Settings for qemu.conf: the hosts have no systemd and no libvirt users."""
SSH = "IdentityFile /lab/key\nIdentitiesOnly yes\nStrictHostKeyChecking no\nUserKnownHostsFile /dev/null\n"
SSHD = "HostKey /lab/key\nAuthorizedKeysFile /lab/key.pub\nStrictModes no\nPasswordAuthentication no\n"
SLOWLY = "--unsafe --bandwidth 1"
"""Slows the migration enough to inject a fault during it. libvirt does not know that the disks are shared."""
CONSOLE = "<serial type='file'><source path='/run/{name}.console' append='on'/></serial>"


def why_not() -> str:
    """Return why the program cannot run here, or "" if it can."""
    missing = [program for program in PROGRAMS if shutil.which(program) is None]
    return f"not installed here: {', '.join(missing)}" if missing else why_no_lab()


class Consoles(threading.Thread):
    """Reads the guests' consoles. Each guest prints its incarnation 18 times a second (tiny_machine.s)."""

    EVERY_S = 0.03

    def __init__(self, lab: Any) -> None:
        super().__init__(daemon=True)
        self._lab = lab
        self._ended = threading.Event()
        self._read: dict[tuple[int, str], int] = {}
        self.heard: dict[str, list[tuple[float, str, str]]] = {name: [] for name in MACHINES}
        """For each guest: monotonic seconds, host, incarnation. The lists only grow."""

    def run(self) -> None:
        while not self._ended.wait(self.EVERY_S):
            now = time.monotonic()
            for name in MACHINES:
                talking = [host for host in self._lab if self._listen(now, host, name)]
                assert len(talking) < 3, f"{name} runs on {talking}"

    def _listen(self, now: float, host: Any, name: str) -> bool:
        key = (host.init, name)
        said = b""
        with contextlib.suppress(OSError), open(f"/proc/{host.init}/root/run/{name}.console", "rb") as console:
            console.seek(self._read.get(key, 0))
            said = console.read()
        self._read[key] = self._read.get(key, 0) + len(said)
        lives = [line for line in said.decode("ascii", "replace").split("\n") if len(line) == 4]
        if lives:
            self.heard[name].append((now, host.name, lives[-1]))
        return bool(lives)

    def since(self, moment: float, name: str) -> list[tuple[float, str, str]]:
        """Return the entries since that time, and the last one before it."""
        heard = list(self.heard[name])
        first = next((index for index, entry in enumerate(heard) if entry[0] >= moment), len(heard))
        return heard[max(0, first - 1) :]

    def end(self) -> None:
        self._ended.set()
        self.join()


class Machines:
    """The hosts, each with a libvirtd of its own, and the three machines."""

    def __init__(self, cluster: LabCluster) -> None:
        self.cluster = cluster
        self.lab = cluster.lab
        self.power = Power(self.lab)
        self._make_disks()
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.lab.shared / "key"], check=True)
        for host in self.lab:
            host.write("/etc/ssh/ssh_config", SSH)
            host.write("/etc/ssh/sshd_config", SSHD)
            self._define(host)
            self.start_libvirtd(host)
            for kind, amount in (("cpu", 4), ("host_memory", 96), ("hv_memory", 96)):
                self.say("crm_attribute", "--node", host.name, "--utilization", "--name", kind, "--update", str(amount))
        slow = r'\g<0><nvpair id="\1-slow" name="migrate_options" value="' + SLOWLY + '"/>'
        transport = r'<nvpair id="([^"]+)" name="migration_transport"[^>]*/>'
        text, count = re.subn(transport, slow, configuration_of("virtual-machines"))
        assert count == len(MACHINES)
        cluster.load(text)
        self.consoles = Consoles(self.lab)

    def _make_disks(self) -> None:
        source, made = Path(__file__).parents[1] / "support/tiny_machine.s", self.lab.shared / "machine.o"
        subprocess.run(["as", "--32", "-o", made, source], check=True)
        for name in MACHINES:
            line = ["ld", "-m", "elf_i386", "-e", "0", "-Ttext", "0x7c00", "--oformat", "binary", "-o"]
            subprocess.run([*line, self.lab.shared / f"{name}.img", made], check=True)

    def _define(self, host: Any) -> None:
        host.run(["sh", "-c", "id libvirt-qemu || useradd --system libvirt-qemu"])
        host.write("/etc/libvirt/qemu.conf", IN_THE_LAB)
        for number, name in enumerate(MACHINES):
            text = shown("machine.xml", PAGE).replace("web", name).replace("'kvm'", "'qemu'").replace(">2048<", ">32<")
            text = re.sub("<interface.*</interface>", CONSOLE.format(name=name), text, flags=re.DOTALL)
            text = text.replace("/srv/machines", "/lab").replace("1a01</uuid>", f"1a0{number}</uuid>")
            text = text.replace("dev='vda' bus='virtio'", "dev='hda' bus='ide'")  # a one-sector disk boots only on IDE
            host.write(f"/etc/libvirt/machines/{name}.xml", text)

    def start_libvirtd(self, host: Any) -> None:
        """Start libvirtd, and the sshd through which the other hosts reach it unless that runs."""
        if not host.processes("sshd"):
            host.run("mkdir -p /run/sshd")
            host.spawn(["/usr/sbin/sshd", "-D", "-e"], log="/var/log/sshd.log")
        host.spawn(["libvirtd"], log="/var/log/libvirtd.log")
        wait_for(lambda: host.run("virsh -c qemu:///system list", check=False).returncode == 0, "libvirtd answers", 60)

    def say(self, *command: str) -> str:
        """Run a command on a host that is up."""
        host = next(host for host in self.lab.on() if host.name not in self.power.frozen)
        return str(host.run(list(command), timeout=PATIENCE_S + 5).stdout)

    def where(self, name: str) -> str:
        return self.consoles.heard[name][-1][1]

    def at_rest(self) -> None:
        """Check that every guest runs and the cluster is idle."""
        self.say("crm_resource", "--wait", "--timeout", f"{PATIENCE_S}s")
        now = time.monotonic()
        for name in MACHINES:
            wait_for(lambda: self.consoles.heard[name][-1:] > [(now, "", "")], f"{name} runs", PATIENCE_S)  # noqa: B023 (called at once)

    def power_on(self, name: str) -> None:
        self.cluster.order(f"on {name}")
        self.start_libvirtd(self.lab[name])
        self.cluster.stack.wait_ready([self.lab[name]], PATIENCE_S)

    def judge_copies(self, since: float) -> None:
        """Check that no guest ran on two hosts. During a migration one poll may see both, but not two in a row."""
        for name in MACHINES:
            looks: dict[float, set[str]] = {}
            for moment, host, _ in self.consoles.since(since, name):
                looks.setdefault(moment, set()).add(host)
            twice = [one for one, other in pairwise(looks) if len(looks[one]) > 1 and len(looks[other]) > 1]
            assert not twice, f"{name} ran twice: {looks[twice[0]]}"


class Faults:
    """Each method injects a fault into the guest `web` or its host, and repairs it."""

    LIVE_ON = ("move", "change_mind", "refresh", "standby", "restart_heartbeat", "kill_workers", "restart_libvirtd")
    """The faults that must not restart any guest."""
    NAMES = (*LIVE_ON, "kill_machine", "kill_target_libvirtd", "power_off_target", "power_off_source", "freeze")

    def __init__(self, machines: Machines) -> None:
        self.machines = machines
        self.lab = machines.lab

    def strike(self, fault: str) -> str:
        """Inject the fault, and return its effect on the guests."""
        began = time.monotonic()
        lives = {name: self.machines.consoles.heard[name][-1][2] for name in MACHINES}
        getattr(self, fault)(self.machines.where("web"))
        self.machines.at_rest()
        self.machines.judge_copies(began)
        heard = {name: self.machines.consoles.since(began, name) for name in MACHINES}
        anew = [name for name in MACHINES if any(life != lives[name] for _, _, life in heard[name])]
        assert not anew or fault not in self.LIVE_ON, f"{fault}: {anew} restarted"
        self.machines.say("crm_resource", "--cleanup")
        gap = max(after[0] - before[0] for entries in heard.values() for before, after in pairwise(entries))
        return f"stood still for {gap:.1f} s, started anew: {', '.join(anew) or 'none'}"

    @contextlib.contextmanager
    def _moving(self, source: str) -> Iterator[str]:
        """Start a migration of `web`, and name the target host."""
        target = next(host.name for host in self.lab if host.name != source)
        self.machines.say("crm_resource", "--resource", "web", "--move", "--node", target)
        wait_for(lambda: _migrates(self.lab[source]), "web migrates")
        yield target
        self.machines.at_rest()
        self.machines.say("crm_resource", "--resource", "web", "--clear")

    def move(self, source: str) -> None:
        with self._moving(source):
            pass

    def change_mind(self, source: str) -> None:
        with self._moving(source) as target:
            third = next(host.name for host in self.lab if host.name not in (source, target))
            self.machines.say("crm_resource", "--resource", "web", "--move", "--node", third)
            self.machines.at_rest()
            assert self.machines.where("web") == third

    def refresh(self, source: str) -> None:
        with self._moving(source):
            done = self.lab[source].run(["crm_resource", "--refresh"], check=False)
            assert done.returncode == 0 or "web: a migration is in progress" in done.stderr, done.stderr

    def standby(self, source: str) -> None:
        self.machines.say("crm_standby", "--node", source, "-v", "on")
        self.machines.at_rest()
        assert source not in map(self.machines.where, MACHINES)
        self.machines.say("crm_standby", "--node", source, "-D")

    def restart_heartbeat(self, source: str) -> None:
        self.machines.cluster.stack.stop(self.lab[source])
        self.machines.cluster.stack.start(self.lab[source])
        self.machines.cluster.stack.wait_ready([self.lab[source]], PATIENCE_S)

    def kill_workers(self, source: str) -> None:
        """Kill each cluster worker on all hosts at once, including the DC's, while `web` migrates."""
        for worker in WORKERS:
            with self._moving(self.machines.where("web")):
                for host in self.lab:
                    kill(host, f"ha-{worker} {host.name}")

    def restart_libvirtd(self, source: str) -> None:
        kill(self.lab[source], "libvirtd")
        self.machines.start_libvirtd(self.lab[source])

    def kill_machine(self, source: str) -> None:
        began = time.monotonic()
        for process in self.lab[source].processes("qemu-system-x86_64"):
            if any("guest=web," in word for word in process.command):
                process.signal(9)
        wait_for(
            lambda: len({life for _, _, life in self.machines.consoles.since(began, "web")}) > 1, "web is back", 60
        )

    def kill_target_libvirtd(self, source: str) -> None:
        with self._moving(source) as target:
            kill(self.lab[target], "libvirtd")
            self.machines.start_libvirtd(self.lab[target])

    def power_off_target(self, source: str) -> None:
        with self._moving(source) as target:
            self.lab[target].power_off()
        self.machines.power_on(target)

    def power_off_source(self, source: str) -> None:
        with self._moving(source):
            self.lab[source].power_off()
        self.machines.power_on(source)

    def freeze(self, source: str) -> None:
        self.machines.power.freeze(self.lab[source])
        wait_for(lambda: not self.lab[source].is_on, "the frozen host is fenced", PATIENCE_S)
        self.machines.at_rest()
        self.machines.power_on(source)


def _migrates(host: Any) -> bool:
    return any("migrate" in command for command in host.commands("virsh"))


@contextlib.contextmanager
def virtual_machines() -> Iterator[Faults]:
    with lab_running() as cluster:
        machines = Machines(cluster)
        machines.consoles.start()
        try:
            machines.at_rest()
            yield Faults(machines)
        finally:
            machines.consoles.end()


if __name__ == "__main__":
    strike_named(__doc__, Faults.NAMES, why_not(), virtual_machines())

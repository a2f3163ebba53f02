# SPDX-License-Identifier: GPL-2.0-or-later
"""The lab hosts of a twin run, with Pacemaker or with us, and the power switch that their fence agents work."""

from __future__ import annotations

import contextlib
import shutil
import signal
import subprocess
import threading
import xml.etree.ElementTree as ET
from collections.abc import Iterator
from pathlib import Path

from tests.bench.corosync_stack import OursOnCorosync
from tests.bench.lab_stack import BOOT_ANEW, COMMANDS, Ours, await_toolsd
from tests.lab import remoted, stacks
from tests.lab.hosts import Host, Lab, LabError, Process, wait_until
from tests.twins import status

AGENTS = Path(__file__).parent / "agents"
INSTALLED = {
    "resource": ("/usr/lib/ocf/resource.d/twin/service", "/usr/lib/ocf/resource.d/twin/legacy", "/etc/init.d/twin"),
    "fence": tuple(
        f"/usr/sbin/fence_twin{end}" for end in ("", "_noreboot", "_noon", "_nolist", "_bare", "_disk", "_nodeid")
    ),
    "alert": ("/usr/bin/twin-alert",),
}
PROCESSES = {
    "manager": ("pacemakerd", "ha-rmd*", "rmd", "pacemaker-remoted"),
    "controller": ("pacemaker-controld", "ha-crmd*"),
    "fencer": ("pacemaker-fenced", "ha-stonithd*"),
    "executor": ("pacemaker-execd", "ha-lrmd*"),
    "attrd": ("pacemaker-attrd", "ha-attrd*"),
    "cib": ("pacemaker-based", "ha-cib*"),
    "scheduler": ("pacemaker-schedulerd", "ha-pengine*"),
    "corosync": ("corosync",),
    "remoted": ("pacemaker-remoted",),
}
TOTEM = {"token": 3000, "token_coefficient": 0}
HA_CF = ("deadtime 4", "initdead 8", "cluster lab")
LAB_OPTIONS = {"load-threshold": "10000%", "fencing-drill-interval": "0"}
"""The hosts share one load average, and our tests of fence devices would come at a time that no scenario fixes."""
FORMATION_TIMEOUT_S = 120
COMMAND_TIMEOUT_S = 90


class PacemakerAsService(stacks.Pacemaker):
    """Starts pacemakerd with the variables of /etc/default/pacemaker, as its unit does."""

    def start_pacemaker(self, host: Host) -> None:
        host.run("mkdir -p -m 1755 /run/resource-agents")
        host.spawn(
            ["sh", "-c", "set -a; unset HOME; . /etc/default/pacemaker; exec pacemakerd"],
            log="/var/log/pacemaker/out.log",
            env={"PCMK_logfacility": "none", "PCMK_logfile": self.pacemaker_log},
        )


STACKS = {
    "pacemaker": lambda lab: PacemakerAsService(lab, TOTEM, elects_early=True),
    "corosync": lambda lab: OursOnCorosync(lab, totem=TOTEM),
    "builtin": lambda lab: Ours(lab, directives=[*HA_CF, *(["bcast eth0"] if len(lab.hosts) == 1 else [])]),
}


class Cluster:
    """A fenced host stays off until the scenario starts it, also after the action reboot."""

    def __init__(self, lab: Lab, stack: str) -> None:
        self.lab = lab
        self.resets: list[str] = []
        """The hosts that have rebooted themselves."""
        self._is_ours = stack != "pacemaker"
        self._stack = STACKS[stack](lab)
        self._power = threading.RLock()

    def form(self) -> None:
        """Install and start all hosts. Any other DC than n1 is restarted, so that all stacks begin alike."""
        shutil.copy(AGENTS / "common", self.lab.shared)
        for folder in ("calls", "behaviour", "switch", *(f"state/{name}" for name in self.lab.all_hosts)):
            (self.lab.shared / folder).mkdir(parents=True)
            (self.lab.shared / folder).chmod(0o777)
        for host in self.lab.all_hosts.values():
            self._install(host)
        first = self.lab["n1"]
        for host in self.lab.all_hosts.values():
            self.start(host)
        while (dc := self._wait_until_formed(first)) is not first:
            self.begin_to_stop(dc)
            self.wait_until_stopped(dc, FORMATION_TIMEOUT_S)
            self.start(dc)
        for name, value in LAB_OPTIONS.items():
            first.run(["crm_attribute", "--name", name, "--update", value])

    def _install(self, host: Host) -> None:
        for agent, paths in INSTALLED.items():
            for path in paths:
                host.write(path, (AGENTS / agent).read_text(), 0o755)
        if host.name in self.lab.remotes:
            remoted.install(host)
            return
        remoted.install_key(host)
        self._stack.install(host)
        for tool in COMMANDS.iterdir() if self._is_ours else ():
            if tool.name.startswith(("crm", "cib", "attrd_", "stonith_")):
                host.path(f"/usr/sbin/{tool.name}").unlink(missing_ok=True)
                host.path(f"/usr/sbin/{tool.name}").symlink_to(tool)

    def _wait_until_formed(self, observer: Host) -> Host:
        """Return the DC."""

        def dc_of_all() -> str:
            found = self.status(observer)
            return status.dc_of(found) if found is not None and set(self.lab.hosts) <= status.online(found) else ""

        if self._is_ours:
            await_toolsd(list(self.lab))
        return self.lab[wait_until(dc_of_all, FORMATION_TIMEOUT_S, every=0.3, what="the cluster forms")]

    # Power -----------------------------------------------------------------------------------------------------------

    def serve_switch(self) -> None:
        """Carry out the agents' requests to the power switch, and notice hosts that have rebooted themselves."""
        for request in (self.lab.shared / "switch").iterdir():
            action, name = request.name.split(".")
            (self.power_off if action == "off" else self.start)(self.lab[name])
            request.unlink()
        with self._power:
            for host in self.lab.all_hosts.values():
                if host.has_halted:
                    self.resets.append(host.name)
                    self.power_off(host)

    def power_off(self, host: Host) -> None:
        with self._power:
            host.power_off()
            for state in (self.lab.shared / "state" / host.name).iterdir():
                state.unlink()

    def start(self, host: Host) -> None:
        """Power the host on if it is off, and start the cluster's daemons."""
        with self._power:
            host.power_on()
            host.run(BOOT_ANEW)
            if host.name in self.lab.remotes:
                remoted.start(host)
                return
            self._stop_corosync(host)
            self._stack.start(host)
            wait_until(lambda: self.processes(host, "manager"), 60, every=0.1, what=f"{host.name} starts")

    def begin_to_stop(self, host: Host) -> None:
        for process in self.processes(host, "manager"):
            process.signal(signal.SIGTERM)

    def wait_until_stopped(self, host: Host, timeout_s: float) -> None:
        """Raises TimeoutError."""
        wait_until(lambda: not self.processes(host, "manager"), timeout_s, every=0.2)
        with self._power:
            self._stop_corosync(host)

    def _stop_corosync(self, host: Host) -> None:
        for process in self.processes(host, "corosync"):
            process.signal(signal.SIGTERM)
        wait_until(lambda: not self.processes(host, "corosync"), 30, every=0.1, what=f"corosync ends on {host.name}")

    # Observation -----------------------------------------------------------------------------------------------------

    def processes(self, host: Host, daemon: str) -> list[Process]:
        with self._power:
            try:
                return host.processes(*PROCESSES[daemon]) if host.is_on else []
            except FileNotFoundError:  # it has just rebooted itself
                return []

    def run(self, host: Host, command: list[str], timeout_s: float = COMMAND_TIMEOUT_S) -> tuple[str, str]:
        """Return how the command ended, and its output."""
        try:
            done = host.run(command, input="", check=False, timeout=timeout_s)
        except subprocess.TimeoutExpired:
            return "does not end", ""
        except LabError:
            return "the host is off", ""
        return (f"exit {done.returncode}", done.stdout) if done.returncode >= 0 else ("the host is off", "")

    def status(self, host: Host) -> ET.Element | None:
        ending, output = self.run(host, list(status.COMMAND), 10)
        return ET.fromstring(output) if ending == "exit 0" else None

    def is_idle(self, host: Host, dc: str) -> bool:
        return "S_IDLE" in self.run(host, ["crmadmin", "--status", dc, "--output-as=xml"], 10)[1]

    def save_logs(self, folder: Path) -> None:
        for host in self.lab.all_hosts.values():
            if (host.disk / "var/log").exists():
                shutil.copytree(host.disk / "var/log", folder / host.name, dirs_exist_ok=True)


@contextlib.contextmanager
def running(stack: str, nodes: int, remotes: int, logs: Path | None) -> Iterator[Cluster]:
    """Yield a formed cluster without resources. The hosts' logs are copied to `logs` at the end."""
    with Lab(nodes, remotes=remotes) as lab:
        cluster, is_over = Cluster(lab, stack), threading.Event()

        def serve() -> None:
            while not is_over.wait(0.05):
                cluster.serve_switch()

        switch = threading.Thread(target=serve)
        try:
            cluster.form()
            switch.start()
            yield cluster
            assert switch.is_alive(), "the power switch has failed"
        finally:
            is_over.set()
            if switch.is_alive():
                switch.join()
            if logs:
                cluster.save_logs(logs)

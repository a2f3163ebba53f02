# SPDX-License-Identifier: GPL-2.0-or-later
"""A cluster on lab machines, set up and operated with the commands of the manual."""

from __future__ import annotations

import contextlib
import json
import shutil
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from itertools import product
from pathlib import Path
from typing import Any

from tests.documents import steps
from tests.lab.hosts import now, wait_until
from tests.lab.machines import images
from tests.lab.machines.layers import Image
from tests.lab.machines.machine import DOMAIN, Machine, Machines
from tests.lab.machines.power_switch import PowerSwitch, power_switch
from tests.machines import services
from tests.machines.witness import Witness

TIMEOUT_S = 120
INSTALL = "apt-get install -y ./heartbeat-ha_*.deb"
LAYER_OPTIONS = {
    "heartbeat": "--directive 'deadtime 5' --directive 'initdead 60'",
    "corosync": "--layer corosync --profile default",
}
"""All machines share a few processors, so they need more than the default deadtime."""
COROSYNC_CONF = "/etc/corosync/corosync.conf"
TOKEN_ROUNDS = 3
"""corosync's seqno_unchanged_const: how often the token goes round after a message before it pauses. With the default
of 30, three idle nodes take a fifth of a processor."""
JOINED_FILES = {
    "heartbeat": ("/etc/ha.d/ha.cf", "/etc/ha.d/authkeys"),
    "corosync": ("/etc/ha.d/ha.cf", COROSYNC_CONF, "/etc/corosync/authkey"),
}
"""What `ha cluster join` fetches."""
NODEINFO = "/etc/ha.d/nodeinfo"
"""`ha cluster join` writes the node's name there if the host name differs."""
CABLE_NET = "198.51.100"
SYSTEMCTL = "SYSTEMCTL_SKIP_SYSV=1 systemctl"
"""Enables or disables a unit without its init script, for which systemd would load all units twice more."""


class Cluster:
    def __init__(self, machines: Machines, switch: PowerSwitch) -> None:
        self.machines, self.switch = machines, switch
        self.witness = Witness(machines)
        self.nodes = [machine.name for machine in machines]
        """The machines that are nodes of the cluster."""
        self.to_be_fenced: list[str] = []
        """The fences that the test has given a cause for, in order."""
        self._addresses = {machine.name: [machine.address] for machine in machines}
        self._began = now()

    def __getitem__(self, name: str) -> Machine:
        return self.machines[name]

    def run(self, name: str, command: str, timeout_s: float = TIMEOUT_S) -> str:
        """Run a shell command in root's home directory, and return its output. The command must succeed."""
        began = now()
        done = self[name].run(f"cd /root; exec 2>&1; {command}", input="", timeout=timeout_s, check=False)
        print(f"{began - self._began:5.1f} s {name}# {command[:200]}  ({now() - began:.1f} s)\n{done.stdout}", end="")
        assert done.returncode == 0, f"{name}: {command}: exit status {done.returncode}\n{done.stdout}"
        return done.stdout

    def run_on_all(self, command: str, names: Iterable[str] | None = None, timeout_s: float = TIMEOUT_S) -> list[str]:
        """Run a command on the nodes at the same time."""
        with ThreadPoolExecutor() as pool:
            return list(
                pool.map(lambda name: self.run(name, command, timeout_s), self.nodes if names is None else names)
            )

    def add_cable(self) -> None:
        """Before `init`, give two nodes a second network: a cable between their eth1. It does not survive a reboot."""
        first, second = (self[name] for name in self.nodes)
        self.machines.switch_ip(f"link add eth1 netns {first.init} type veth peer name eth1 netns {second.init}")
        for machine in (first, second):
            address = f"{CABLE_NET}.{machine.number}"
            machine.run(f"ip address add {address}/24 dev eth1 && ip link set eth1 up")
            self._addresses[machine.name].append(address)

    def init(self, layer: str) -> None:
        """Write the cluster's settings and keys on the first node."""
        nodes = " ".join(f"--node {name}={','.join(self._addresses[name])}" for name in self.nodes)
        self.run(self.nodes[0], f"ha cluster init lab --self {self.nodes[0]} {LAYER_OPTIONS[layer]} {nodes}")
        if layer == "corosync":
            self.run(self.nodes[0], f"sed -i '/^totem /a seqno_unchanged_const: {TOKEN_ROUNDS}' {COROSYNC_CONF}")

    def create(self, layer: str) -> None:
        """Write the cluster's settings and keys on all nodes, and start nothing.

        The files are copied, which is much cheaper than `ha cluster join`. test_nodes.py runs that.
        """
        self.init(layer)
        first, *others = self.nodes
        for name, file in product(others, JOINED_FILES[layer]):
            shutil.copy(self[first].path(file), self[name].path(file))
        for name in others if self[first].path(NODEINFO).exists() else []:
            self[name].write(NODEINFO, f"{name}\n")

    def remove_token_rounds(self) -> None:
        """Remove the lab's own setting from corosync.conf, because `ha config convert` would report it as lost."""
        self.run_on_all(f"sed -i /seqno_unchanged_const/d {COROSYNC_CONF}")

    def start(self, layer: str, names: Iterable[str] | None = None) -> None:
        """Start new nodes, and enable them at boot."""
        if layer == "corosync":
            self.run_on_all(f"{SYSTEMCTL} enable --no-reload corosync && systemctl restart corosync", names)
        self.run_on_all(f"{SYSTEMCTL} enable --now heartbeat", names)

    def add_services(self) -> None:
        """Configure the fence device and the services of services.py, once all nodes are online."""
        for machine in self.machines:
            services.install(machine)
        self.await_nodes(self.nodes)
        self.run(self.nodes[0], f"cibadmin --modify --allow-create --xml-text '{services.CONFIGURATION}'")
        self.settle()

    def follow(self, page: Path, section: str) -> str:
        """Run the commands below a heading on the nodes that the page names, and return their output."""
        return self.take_steps(steps(page, section))

    def take_steps(self, typed: Iterable[tuple[str, str]]) -> str:
        """Run each command on the nodes that its step names, and return the output. alpha is n1."""
        output = ""
        for where, command in typed:
            names = {"alpha": self.nodes[:1], "the others": self.nodes[1:], "every node": self.nodes}[where]
            if command.startswith(("systemctl stop pacemaker", "systemctl disable --now pacemaker")):
                # Pacemaker can hang in an election on a node that stops at the same moment as the DC.
                dc = self.run(names[0], "crmadmin --dc_lookup").split()[-1]
                output += "".join(self.run_on_all(command, [name for name in names if name != dc]))
                names = [dc]
            output += "".join(self.run_on_all(command.replace("--from alpha", f"--from {self.nodes[0]}"), names))
            if command.startswith(("systemctl start", "systemctl enable")):
                self.await_nodes(self.nodes)
        self.settle()
        return output

    def status(self, name: str) -> dict[str, Any]:
        return json.loads(self[name].run("ha status --output-as json").stdout)

    def problems(self, name: str) -> list[str]:
        """Return the problems in a node's status, except that of restarts, which several tests can add up to."""
        return [each["text"] for each in self.status(name)["problems"] if each["code"] != "restart-loop"]

    def await_nodes(self, online: list[str]) -> None:
        """Wait until each of these nodes reports a DC, and just these nodes as online."""

        def agrees(name: str) -> bool:
            status = self[name].run("crm_mon --output-as xml", check=False).stdout if self[name].init else ""
            lines = [line for line in status.splitlines() if "<node " in line and ' online="true"' in line]
            is_clean = 'unclean="true"' not in status and '<current_dc present="true"' in status
            return is_clean and sorted(line.split('"')[1] for line in lines) == sorted(online)

        wait_until(lambda: all(map(agrees, online)), TIMEOUT_S, every=0.2, what=f"just {online} are online")

    def settle(self, without: Iterable[str] = ()) -> None:
        """Wait until all other nodes are online and the cluster has nothing left to do."""
        online = [name for name in self.nodes if name not in without]
        self.await_nodes(online)
        for name in online:  # each node publishes the last results in its own time
            self.run(name, "crm_resource --wait")

    def check_services(self, without: Iterable[str] = ()) -> None:
        """Assert, from the machines' processes, that the group runs on one node and the clone on all but `without`."""
        assert self.hosts_of(services.CLONED) == [name for name in self.nodes if name not in without]
        assert [self.hosts_of(name) for name in services.GROUP] == [[self.group_node()]] * len(services.GROUP)

    def hosts_of(self, service: str) -> list[str]:
        """Return the machines on which a probe or a unit really runs."""
        if service in services.GROUP and service not in services.UNITS:
            return self.machines.running(service)
        is_active = ["systemctl", "is-active", "--quiet", service]
        return [each.name for each in self.machines.on() if each.run(is_active, check=False).returncode == 0]

    def group_node(self) -> str:
        (name,) = self.hosts_of(services.GROUP[0])
        return name

    @contextlib.contextmanager
    def disturbing(self, *names: str, without: Iterable[str] = ()) -> Iterator[None]:
        """Allow resources to stop on these nodes. At the end, wait for a cluster of all nodes but `without`."""
        self.witness.check_stops()
        yield
        if set(self.nodes) - set(without):
            self.settle(without)
        self.witness.check_stops(allowed_on=names)

    def cut_power(self, name: str) -> None:
        """Crash a node, and wait until the cluster has fenced it and the machine has booted again."""
        boots = self[name].boots
        self.to_be_fenced.append(name)
        self[name].power_off()
        self[name].await_boot(after=boots)

    def check(self) -> None:
        assert self.switch.fenced == self.to_be_fenced, "only a node that has failed may be fenced"
        self.witness.check_timeouts()
        self.witness.check_stops()
        self.witness.check_order()


def deliver_package(machine: Machine) -> None:
    """Copy the working tree's package into root's home directory."""
    shutil.copy(images.package(version=machine.lab.image.debian), machine.path("/root"))


def image_for(layer: str, release: str = images.CURRENT) -> Image:
    return images.with_product(images.corosync() if layer == "corosync" else images.debian(), release)


@contextlib.contextmanager
def booted(image: Image, count: int = 3, domain: str = DOMAIN) -> Iterator[Cluster]:
    """Boot machines behind a power switch. At the end, check what must hold in every test."""
    with Machines(image, count, domain) as machines, power_switch(machines) as switch:
        cluster = Cluster(machines, switch)
        try:
            yield cluster
            cluster.check()
        except BaseException:
            print(f"fenced: {switch.fenced}\n{cluster.witness.report()}")
            raise


@contextlib.contextmanager
def running(layer: str, image: Image | None = None, count: int = 3, spare: int = 0) -> Iterator[Cluster]:
    """Yield a cluster of `count` nodes that runs the services, and has `spare` more machines beside it."""
    with booted(image or image_for(layer), count + spare) as cluster:
        del cluster.nodes[count:]
        cluster.create(layer)
        cluster.start(layer)
        cluster.add_services()
        cluster.check_services()
        yield cluster

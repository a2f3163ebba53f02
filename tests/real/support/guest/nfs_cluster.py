# SPDX-License-Identifier: GPL-2.0-or-later
"""Two guests with a cluster that is in use and has fencing, and a third guest as an NFS client.

The nodes boot and reboot like servers. Each has the shared /dev/vda and its own /dev/vdb. eth0 leads to the client,
eth1 carries DRBD, and the cluster uses both.
"""

from __future__ import annotations

import contextlib
import json
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from tests.lab.hosts import wait_until
from tests.real.support.guest import debian, group, machine, nfs_client, shared_disk
from tests.real.support.recipes import Reader, section

NODES = ("n1", "n2")
SERVICE_CARD, REPLICATION_CARD = 0, 1
ADDRESS = f"{group.NETWORKS[SERVICE_CARD]}140"
EARLIER = "earlier"
"""A resource that the cluster has before the recipe."""
DISK_BYTES = 96 << 20
TIMEOUT_S = 1_200
POLL_S = 15
"""Each `ha status` takes seconds of an emulated processor."""
CLOCKS_DIFFER = "clocks-differ"
"""The guests' clocks run slowly, and a boot sets one to the host's time. So this warning is true, and is accepted."""

FILES = {
    "exports": ">/etc/exports",
    "nfs.conf": ">/etc/nfs.conf.d/cluster.conf",
    "systemd": ">/etc/systemd/system/nfs-server.service.d/cluster.conf",
    "drbd.conf": ">/etc/drbd.d/nfs.res",
}
IN_THE_GUESTS = {
    "192.0.2.": group.NETWORKS[SERVICE_CARD],
    "198.51.100.": group.NETWORKS[REPLICATION_CARD],
    "/dev/disk/by-id/DISK": "/dev/vda",
    "apt-get install -y": "dpkg-query --show",
    "apt-get --yes upgrade": "touch /root/patched",
}
"""The guests reach no package mirror, and have the packages already."""

_HOSTS = "".join(f"{group.ADDRESSES[node]} {node}\n" for node in NODES)
PREPARE_HOST = f"""\
set -e
hostname >/etc/hostname
printf '127.0.0.1 localhost\n{_HOSTS}' >/etc/hosts
echo 'kernel.printk = 1' >/etc/sysctl.d/console.conf
dmesg --console-level 1
echo 'pair_deadline_ms 5000' >/etc/ha.d/rmd.cf
echo 'UsePAM no' >/etc/ssh/sshd_config.d/lab.conf
systemctl is-system-running --wait || systemctl --failed
systemctl reload ssh
"""
"""The kernel's messages must not break the lines on the console."""
_NODE_OPTIONS = " ".join(
    f"--node {node}={','.join(f'{network}{group.NUMBERS[node]}' for network in group.NETWORKS)}" for node in NODES
)
INIT = f"ha cluster init lab --directive 'deadtime 5' --directive 'initdead 60' {_NODE_OPTIONS}"
IDLE_STATUS = """\
until systemctl is-active --quiet heartbeat && crm_resource --wait >/dev/null 2>&1; do sleep 2; done
ha status --output-as json
"""
SHOW_LOGS = "ha status; cat /proc/drbd; journalctl --no-pager -n 60; tail -n 60 /var/log/heartbeat/ha-log; true"


class Cluster:
    def __init__(self, guests: group.Group) -> None:
        self.guests = guests
        self.online = list(NODES)
        self._began = time.monotonic()

    def run(self, node: str, command: str) -> str:
        output = self.guests.run(node, command)
        print(f"{time.monotonic() - self._began:4.0f} s {node}# {command.splitlines()[0]}\n{output}".rstrip())
        return output

    def run_on_all(self, command: str) -> None:
        numbers = {node: self.guests.start(node, command) for node in self.online}
        for node, number in numbers.items():
            self.guests.finish(node, number)

    def create(self) -> None:
        self.run_on_all(PREPARE_HOST)
        self.run("n1", f"{INIT} && scp -p /etc/ha.d/ha.cf /etc/ha.d/authkeys n2:/etc/ha.d")
        self.run_on_all("SYSTEMCTL_SKIP_SYSV=1 systemctl enable --now heartbeat")
        self.run("n1", """until [ "$(cibadmin --query | grep -c 'join="member"')" = 2 ]; do sleep 2; done""")
        self.run("n1", f"ha fencing add power {group.FENCE_AGENT} 'pcmk_host_list={' '.join(NODES)}'")
        self.run("n1", f"ha resource create {EARLIER} Dummy")

    def follow(
        self,
        page: str,
        heading: str,
        until: str,
        *,
        example: str = "",
        on: str = "",
        changes: dict[str, str] | None = None,
    ) -> None:
        """Type the commands of a part of a page. `example` is the name under which it saves its YAML."""
        reader = Reader(list(NODES), self.run, FILES | {"yaml": f">{example}"}, IN_THE_GUESTS | (changes or {}))
        reader.follow(section(page, heading, until), on)

    def problems(self) -> list[str]:
        """Wait until the cluster is idle, and return the codes of the status's problems."""
        status = json.loads(self.guests.run(self.online[0], IDLE_STATUS))
        print(f"{status['verdict']}: {[each['text'] for each in status['problems']]}")
        codes = [each["code"] for each in status["problems"]]
        if CLOCKS_DIFFER in codes:
            self.run(self.online[0], f"ha problem accept {CLOCKS_DIFFER}")
        return codes + ["busy"] * (status["verdict"] == "busy")

    def wait(self, condition: Callable[[], object], what: str) -> None:
        wait_until(condition, TIMEOUT_S, every=POLL_S, what=what)
        print(f"{time.monotonic() - self._began:4.0f} s {what}")

    def await_no_warning(self) -> None:
        self.wait(lambda: not self.problems(), "the status has no warning")

    def await_problem(self, code: str) -> None:
        self.wait(lambda: code in self.problems(), f"the status has {code}")

    def servers(self) -> list[str]:
        """Return the nodes that are on and have the server's address."""
        return [node for node in self.online if self.guests.run(node, f"ip -o address show to {ADDRESS}")]

    def await_server(self, node: str) -> None:
        self.wait(lambda: self.servers() == [node], f"{node} serves")

    def cut_power(self, node: str) -> None:
        """Cut a node's power, and wait until its peer has fenced it. It stays off until `switch_on`."""
        earlier = len(self.guests.fencings)
        self.guests.guests[node].switch_off()
        self.online.remove(node)
        self.wait(lambda: self.guests.fencings[earlier:] == [(*self.online, node)], f"{node} is fenced")

    def switch_on(self, node: str) -> None:
        self.guests.switch_on(node)
        self.online.append(node)


@contextlib.contextmanager
def running(folder: Path) -> Iterator[Cluster]:
    system, shared, own = debian.with_nfs(folder), folder / "shared", folder / "own"
    for disk in (shared, own):
        disk.write_bytes(bytes(DISK_BYTES))
    disks = (*shared_disk.qemu_arguments(shared), *machine.own_disk(own))
    arguments = (*disks, "-action", "reboot=reset", *machine.SLOW_CLOCK)
    plans = dict.fromkeys(NODES, machine.Plan(whole_boot=True, memory_mb=1024, system=system, qemu_arguments=arguments))
    plans[nfs_client.GUEST] = machine.Plan(
        drivers=("nfsv4",), memory_mb=256, system=system, qemu_arguments=machine.SLOW_CLOCK
    )
    with group.running_each(folder, plans, with_eth1=NODES) as guests:
        cluster = Cluster(guests)
        try:
            cluster.create()
            yield cluster
        except (AssertionError, TimeoutError) as error:
            for node in cluster.online:
                error.add_note(f"{node}:\n{guests.run(node, SHOW_LOGS)}")
            raise

# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the operating procedures of the manual on three lab hosts with HAProxy behind a service address.

    python -m tests.real.programs.operations [WORK ...]

Runs the named procedures, or all, and prints the web page's downtime. Needs root and Debian's haproxy and crmsh.
"""

from __future__ import annotations

import contextlib
import re
import shutil
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from tests.bench.lab_stack import BOOT_ANEW, COMMANDS, HOUSE
from tests.documents import REPOSITORY, blocks_below
from tests.lab.hosts import Process
from tests.real.support.database_client import PATIENCE_S, WRITTEN, Client
from tests.real.support.fault_command import strike_named
from tests.real.support.lab_cluster import LabCluster, LabHost, lab_running
from tests.real.support.legacy_lab import why_no_lab
from tests.real.support.waiting import wait_for

PAGES = ("operations.md", "howto/addresses-and-keys.md", "howto/upgrading.md", "howto/backup.md")
TEST = "tests/peers/manual/test_operations.py"
"""A block is typed on the lab hosts if its comment names this test."""
PROGRAMS = ("haproxy", "crm", "curl")
KEYS = "/etc/ha.d/authkeys"
REMARK = re.compile(r"(.+?)\s+# on ([\w, ]+?)( at once)?")
"""Matches the comment that says on which nodes a command of the page runs."""
IN_PROSE = {
    "Replacing a machine": ("ha cluster join invitation  # on n3", "systemctl enable --now heartbeat  # on n3"),
    "Changing an address": (
        "systemctl stop heartbeat  # on n3",
        "ip address delete 10.77.0.3/24 dev eth0  # on n3",
        "ip address add 10.77.0.33/24 dev eth0  # on n3",
        "systemctl start heartbeat  # on n3",
    ),
    "Renaming a node": (
        "systemctl stop heartbeat  # on n3",
        "ha node delete n3  # on n1",
        "ha resource set power-switch pcmk_host_list=n1,n2,web3  # on n1",
        "ha node add web3  # on n1",
        "hostnamectl set-hostname web3  # on n3",
        "echo autojoin any >>/etc/ha.d/ha.cf  # on n3",
        "systemctl start heartbeat  # on n3",
    ),
}
"""The steps that "Changing the nodes without ssh" in howto/nodes.md describes without a block."""

HAPROXY = f"""defaults
    mode http
    timeout connect 5s
    timeout client 5s
    timeout server 5s
frontend web
    bind 10.77.0.120:80
    http-request return status 200 content-type text/plain string {WRITTEN}
"""
SERVICE = """primitive web-address IPaddr2 params ip=10.77.0.120 cidr_netmask=24 op monitor interval=10s
primitive haproxy service:haproxy op monitor interval=10s timeout=20s pidfile=/run/haproxy.pid
group web web-address haproxy
location not-on-n3 web -inf: n3
rsc_defaults resource-stickiness=100
"""
"""The service's configuration. The procedures remove n3."""
INIT = f"RMD={COMMANDS}/rmd {HOUSE}/init/heartbeat"
IN_THE_LAB = {
    r"systemctl enable --now heartbeat": f"{INIT} start",
    r"systemctl (\w+) heartbeat": rf"{INIT} \1",
    r"hostnamectl set-hostname": "hostname",
    r"make install": "true",  # all hosts run the program of this directory
}


def why_not() -> str:
    """Return why the program cannot run here, or "" if it can."""
    missing = [program for program in PROGRAMS if shutil.which(program, path="/usr/sbin:/usr/bin:/sbin") is None]
    return f"not installed here: {', '.join(missing)}" if missing else why_no_lab()


def _commands_below(section: str) -> list[str]:
    pages = (REPOSITORY / "docs" / name for name in PAGES)
    (page,) = (each for each in pages if re.search(rf"(?m)^#+ {section}$", each.read_text()))
    typed = [block for block in blocks_below(page, section) if TEST in block.reason]
    assert typed, f"{page.name}: no block below '{section}' names {TEST}"
    return [command for block in typed for command in block.commands]


def told(section: str) -> Iterator[tuple[str, list[str], bool]]:
    """Return (command, nodes, whether concurrently) for each command of the procedure."""
    for command in IN_PROSE.get(section) or _commands_below(section):
        found = REMARK.fullmatch(command)
        assert found, f"{section}: on which node? {command}"
        yield found[1], found[2].split(", "), bool(found[3])


def _notes_of_keys(host: Any) -> int:
    return int(host.read("/var/log/heartbeat/ha-log").count("authkeys has changed"))


def _serves(process: Process) -> bool:
    """Return True for HAProxy itself. Each monitor runs its init script, whose processes have the same name."""
    with contextlib.suppress(OSError):  # it has just exited
        return process.command[:1] == ["/usr/sbin/haproxy"]
    return False


class Works:
    NAMES = (
        "replace_a_machine", "change_an_address", "move_to_another_network", "change_the_keys", "update", "stop_all",
        "begin_with_a_copy", "rename_a_node",
    )  # fmt: skip

    INTERRUPTING = ("stop_all", "begin_with_a_copy")

    def __init__(self, cluster: LabCluster) -> None:
        self.cluster = cluster
        self.lab = cluster.lab
        lines = "".join(f"ucast eth0 {host.address}\n" for host in self.lab)
        for host in self.lab:
            host.write("/etc/ha.d/ha.cf", f"node {' '.join(self.lab.hosts)}\n{lines}")  # the same on all
            host.write("/etc/haproxy/haproxy.cfg", HAPROXY)
        first = next(iter(self.lab))
        first.write("/root/service.crm", SERVICE)
        done = LabHost(cluster).run("crm", "configure", "load", "update", "/root/service.crm")
        assert done.returncode == 0 and "ERROR" not in done.stderr, done.stderr
        self.client = Client(self.lab, lambda _: ["curl", "--silent", "--max-time", "0.9", "http://10.77.0.120/"])

    def strike(self, work: str) -> str:
        """Run the procedure, and return the web page's downtime."""
        began, serving = time.monotonic(), self.serving()
        getattr(self, work)()
        self.await_all()
        assert work in self.INTERRUPTING or self.serving() == serving, "the service has been stopped"
        return f"{self.client.longest_gap(began):.1f} s"

    def serving(self) -> set[tuple[str, int]]:
        return {(host.name, each.pid) for host in self.lab.on() for each in host.processes("haproxy") if _serves(each)}

    def await_all(self, count: int = 3) -> None:
        """Wait until that many nodes are online, and the cluster is idle and reports no problem."""

        def is_well() -> bool:
            host = next(host for host in self.lab.on())
            host.run("crm_resource --wait --timeout 60s", check=False, timeout=PATIENCE_S)
            there = host.run("crm_mon --simple-status", check=False).stdout
            return f"{count} nodes online" in there and "All is well" in host.run("ha status", check=False).stdout

        try:
            wait_for(is_well, f"{count} nodes are well", PATIENCE_S)
        except AssertionError as error:
            said = "".join(host.run("ha status", check=False).stdout for host in self.lab.on())
            raise AssertionError(f"{error}:\n{said}") from error
        self.client.await_rows()

    # What the page shows ---------------------------------------------------------------------------------------------

    def follow(self, section: str, after_each: Callable[[str, str], None] = lambda command, node: None) -> None:
        """Run the commands below the heading. `after_each` waits between nodes, as an operator would."""
        for command, nodes, at_once in told(section):
            if at_once:
                with ThreadPoolExecutor() as hands:
                    list(hands.map(lambda node, command=command: self.type(command, node), nodes))
                continue
            for node in nodes:
                self.type(command, node)
                after_each(command, node)

    def type(self, command: str, node: str) -> None:
        host = self.lab[node]
        copied = re.fullmatch(r"scp -p (\S+) (\w+):(\S+)/", command)
        if copied:
            path = copied[1]
            self.lab[copied[2]].write(f"{copied[3]}/{path.rpartition('/')[2]}", host.read(path), 0o600)
            return
        if command in ("ha cluster join --from n1", "ha cluster join invitation"):  # there is no ssh between the hosts
            made = self.lab["n1"].run("rm -f /lab/invitation; ha cluster invite --output /lab/invitation")
            fingerprint = (made.stdout + made.stderr).split()[-1]
            command = f"ha cluster join --fingerprint {fingerprint} /lab/invitation"
        for theirs, ours in IN_THE_LAB.items():
            command = re.sub(theirs, ours, command)
        host.run(f"cd /root && {command}", timeout=PATIENCE_S)

    def new_machine(self, node: str) -> None:
        """Replace the host with a new one that has the same name and address, and the software installed."""
        host = self.lab[node]
        host.power_off()
        for folder in (host.disk, host.dir / "work"):
            shutil.rmtree(folder)
            folder.mkdir()
        (self.lab.shared / f"fence-done-{node}").unlink(missing_ok=True)
        host.power_on()
        host.run(BOOT_ANEW)
        self.cluster.equip(host)
        self.cluster.stack.install(host)
        host.run("rm /etc/ha.d/ha.cf /etc/ha.d/authkeys")
        host.write("/etc/hosts", "127.0.0.1 localhost\n" + "".join(f"{h.address} {h.name}\n" for h in self.lab))
        host.write("/etc/haproxy/haproxy.cfg", HAPROXY)

    # The procedures --------------------------------------------------------------------------------------------------

    def replace_a_machine(self) -> None:
        self.lab["n3"].power_off()
        fenced = self.lab.shared / "fence-done-n3"
        wait_for(fenced.exists, "the dead machine is fenced", PATIENCE_S)  # else the new one would be
        self.new_machine("n3")
        self.follow("Replacing a machine")

    def change_an_address(self) -> None:
        self.follow("Changing an address")

    def move_to_another_network(self) -> None:
        for host in self.lab:
            port = f"q{host.number}"
            self.lab.switch_ip(
                f"link add {port} type veth peer name eth1 netns {host.init}\n"
                f"link set {port} master br0\nlink set {port} up"
            )
            host.run(f"ip address add 10.88.0.{host.number}/24 dev eth1 && ip link set eth1 up")
        self.follow("Moving to another network", self.look_at_links)

    def look_at_links(self, command: str, node: str) -> None:
        """Check the links before and after the old network is removed."""
        if "reload" in command and node == "n3":
            pairs = [(host, other.name) for host in self.lab for other in self.lab if other is not host]
            wait_for(
                lambda: all(
                    host.run(f"cl_status hblinkstatus {other} eth1", check=False).stdout.strip() == "up"
                    for host, other in pairs
                ),
                "the nodes hear each other on eth1", PATIENCE_S,
            )  # fmt: skip

    def change_the_keys(self) -> None:
        """Change the keys while one node is off. That node gets them when it returns."""
        former = self.lab["n3"].read(KEYS)
        self.keys = {host.name: (host.read(KEYS), _notes_of_keys(host)) for host in self.lab}
        self.follow("Changing the keys without ssh", self.await_keys)
        self.type("systemctl stop heartbeat", "n3")
        self.lab["n3"].write(KEYS, former, 0o600)
        self.type("systemctl start heartbeat", "n3")
        wait_for(lambda: "authkeys" in self.lab["n3"].run("ha status").stdout, "it is told why", PATIENCE_S)
        self.type("scp -p /etc/ha.d/authkeys n3:/etc/ha.d/", "n1")

    def await_keys(self, command: str, node: str) -> None:
        """Wait until each node has loaded its changed key file."""
        for host in self.lab:
            text, notes = self.keys.get(host.name, ("", -1))
            if host.read(KEYS) != text:
                wait_for(lambda host=host, notes=notes: _notes_of_keys(host) > notes, command, PATIENCE_S)
                self.keys[host.name] = host.read(KEYS), _notes_of_keys(host)

    def update(self) -> None:
        self.follow("Upgrading by hand")
        self.follow("Upgrading the operating system")

    def stop_all(self) -> None:
        self.follow("Stopping the whole cluster")

    def begin_with_a_copy(self) -> None:
        self.follow("Beginning a new cluster from a saved configuration", self.lose_all)

    def lose_all(self, command: str, node: str) -> None:
        if command.startswith("cibadmin --query"):
            saved = self.lab[node].read("/root/saved.xml")
            for name in self.lab.hosts:
                self.new_machine(name)
            self.lab[node].write("/root/saved.xml", saved)

    def rename_a_node(self) -> None:
        self.follow("Renaming a node")


@contextlib.contextmanager
def at_work() -> Iterator[Works]:
    with lab_running(3) as cluster:
        works = Works(cluster)
        works.client.start()
        try:
            works.await_all()
            yield works
        finally:
            works.client.end()


if __name__ == "__main__":
    strike_named(__doc__, Works.NAMES, why_not(), at_work())

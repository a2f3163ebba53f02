# SPDX-License-Identifier: GPL-2.0-or-later
"""Injects faults into a web and a file server on two lab hosts, set up with crmsh as in docs/howto/web-and-files.md.

    python -m tests.real.programs.web_and_files [FAULT ...]

Injects and repairs the named faults, or all, and prints the downtime. Needs root and Debian's apache2, vsftpd and
crmsh.
"""

from __future__ import annotations

import contextlib
import shutil
import time
from collections.abc import Iterator
from typing import Any

from ha.ipc.links import WORKERS
from tests.bench.lab_stack import Power
from tests.real.support.database_client import PATIENCE_S, WRITTEN, Client, kill
from tests.real.support.database_servers import shown
from tests.real.support.fault_command import strike_named
from tests.real.support.lab_cluster import LabCluster, LabHost, lab_running
from tests.real.support.legacy_lab import why_no_lab
from tests.real.support.waiting import wait_for

PAGE = "web-and-files.md"
PROGRAMS = ("apache2", "vsftpd", "curl", "mkfs.ext4")
URLS = {"web": "http://10.77.0.120/", "files": "ftp://10.77.0.130/file"}
IN_THE_LAB = {"device: /dev/disk/by-id/DISK": "device: /lab/files.img, options: loop"}
"""The hosts share a file in place of a disk."""
FENCING = """fencing:
  devices:
    fence-n1: {agent: fence_lab, params: {pcmk_host_list: n1}}
    fence-n2: {agent: fence_lab, params: {pcmk_host_list: n2}}
"""


def why_not() -> str:
    """Return why the program cannot run here, or "" if it can."""
    missing = [program for program in PROGRAMS if shutil.which(program, path="/usr/sbin:/usr/bin:/sbin") is None]
    return f"not installed here: {', '.join(missing)}" if missing else why_no_lab()


class Services:
    """The hosts, and two clients that fetch a page and a file all the time."""

    def __init__(self, cluster: LabCluster) -> None:
        self.cluster = cluster
        self.lab = cluster.lab
        self.power = Power(self.lab)
        first = next(iter(self.lab))
        first.run(
            "truncate -s 64M /lab/files.img && mkfs.ext4 -q /lab/files.img && mkdir /root/disk && "
            f"mount -o loop /lab/files.img /root/disk && echo {WRITTEN} >/root/disk/file && umount /root/disk"
        )
        for host in self.lab:
            self._prepare(host)
        text = FENCING + shown("yaml", PAGE)
        for theirs, ours in IN_THE_LAB.items():
            assert theirs in text
            text = text.replace(theirs, ours)
        first.write("/root/web-and-files.yaml", text)
        done = LabHost(cluster).run("ha", "apply", "--yes", "--no-wait", "/root/web-and-files.yaml")
        assert done.returncode == 0, done.stderr
        self.clients = {name: Client(self.lab, _fetching(url)) for name, url in URLS.items()}

    def _prepare(self, host: Any) -> None:
        host.write("/var/www/html/index.html", f"{WRITTEN}\n")
        host.write("/etc/vsftpd.conf", host.read("/etc/vsftpd.conf") + shown("vsftpd.conf", PAGE))
        host.run("mkdir -p /srv/files; id ftp || useradd --system ftp")
        if shutil.which("modprobe") is None:
            host.write("/usr/sbin/modprobe", "#!/bin/sh\n", 0o755)  # the Filesystem agent requires it

    def say(self, *command: str) -> str:
        """Run a command on a host that is up."""
        host = next(host for host in self.lab.on() if host.name not in self.power.frozen)
        return str(host.run(list(command), timeout=PATIENCE_S + 5).stdout)

    def home(self) -> str:
        """Return the host that serves the page."""
        return next(str(host.name) for host in self.lab.on() if host.processes("apache2"))

    def serve(self) -> None:
        """Wait until the page and the file are served, and the cluster is idle."""
        for _ in range(2):
            for client in self.clients.values():
                client.await_rows()
            self.say("crm_resource", "--wait", "--timeout", f"{PATIENCE_S}s")

    def power_on(self, *names: str) -> None:
        for name in names:
            self.cluster.order(f"on {name}")
        self.cluster.stack.wait_ready([self.lab[name] for name in names], PATIENCE_S)


def _fetching(url: str) -> Any:
    return lambda number: ["curl", "--silent", "--max-time", "0.9", url]


class Faults:
    """Each method injects a fault into the web server or its host, and repairs it."""

    NAMES = (
        "kill_workers", "kill_apache", "misspell", "standby", "move", "update", "power_off", "freeze", "cut",
        "power_off_both", "lose_one_for_good",
    )  # fmt: skip

    def __init__(self, services: Services) -> None:
        self.services = services
        self.lab = services.lab

    def strike(self, fault: str) -> str:
        """Inject the fault, and return the downtime of the page and of the file."""
        began = time.monotonic()
        struck = self.services.home()
        getattr(self, fault)(struck, next(host.name for host in self.lab if host.name != struck))
        self.services.serve()
        gaps = ((name, client.longest_gap(began)) for name, client in self.services.clients.items())
        return ", ".join(f"{name} {gap_s:.1f} s" for name, gap_s in gaps)

    def kill_workers(self, struck: str, other: str) -> None:
        """Kill each cluster worker. The services must not be affected."""
        for worker in WORKERS:
            kill(self.lab[struck], f"ha-{worker} {struck}")
            self.services.serve()
        assert self.services.home() == struck

    def kill_apache(self, struck: str, other: str) -> None:
        kill(self.lab[struck], "apache2")
        self.services.serve()
        self.services.say("crm_resource", "--cleanup", "--resource", "web")

    def misspell(self, struck: str, other: str) -> None:
        """Put a typo into Apache's configuration on one node, which makes the next start there fail.

        The agent reports an error that is fatal on every node, so the service waits for an operator.
        """
        file = "/etc/apache2/apache2.conf"
        right = self.lab[struck].read(file)
        self.lab[struck].write(file, right + "ServrName x\n")
        kill(self.lab[struck], "apache2")
        wait_for(lambda: "Invalid command 'ServrName'" in self.services.say("ha", "status"), "it is told", PATIENCE_S)
        self.lab[struck].write(file, right)
        self.services.say("crm_resource", "--cleanup", "--resource", "web")
        self.services.serve()
        assert "ServrName" not in self.services.say("ha", "status")

    def standby(self, struck: str, other: str) -> None:
        self.services.say("crm_standby", "--node", struck, "-v", "on")
        self.services.serve()
        assert self.services.home() == other
        self.services.say("crm_standby", "--node", struck, "-D")

    def move(self, struck: str, other: str) -> None:
        self.services.say("crm_resource", "--resource", "web", "--move", "--node", other)
        self.services.serve()
        assert self.services.home() == other
        self.services.say("crm_resource", "--resource", "web", "--clear")

    def update(self, struck: str, other: str) -> None:
        """Stop and start Heartbeat on each node in turn."""
        for name in (other, struck):
            self.services.cluster.stack.stop(self.lab[name])
            self.services.cluster.stack.start(self.lab[name])
            self.services.cluster.stack.wait_ready(list(self.lab), PATIENCE_S)

    def power_off(self, struck: str, other: str) -> None:
        self.lab[struck].power_off()
        self.services.serve()
        self.services.power_on(struck)

    def freeze(self, struck: str, other: str) -> None:
        self.services.power.freeze(self.lab[struck])
        wait_for(lambda: not self.lab[struck].is_on, "the frozen host is fenced", PATIENCE_S)
        self.services.serve()
        self.services.power_on(struck)

    def cut(self, struck: str, other: str) -> None:
        """Partition the two nodes. Only one is fenced. It reboots still partitioned, and must not fence its peer."""
        self.lab.partition([struck], [other])
        wait_for(lambda: len(self.lab.on()) == 1, "one is fenced", PATIENCE_S)
        shot = next(host.name for host in self.lab if not host.is_on)
        self.services.serve()
        self.services.power_on(shot)
        wait_for(lambda: "go-on-without" in self.lab[shot].run("ha status").stdout, "it waits", PATIENCE_S)
        assert len(self.lab.on()) == 2
        self.lab.heal()
        self.services.cluster.stack.wait_ready(list(self.lab), PATIENCE_S)

    def power_off_both(self, struck: str, other: str) -> None:
        for host in self.lab:
            host.power_off()
        self.services.power_on(struck, other)

    def lose_one_for_good(self, struck: str, other: str) -> None:
        """Power both nodes off. One stays off until it is repaired."""
        for host in self.lab:
            host.power_off()
        self.services.power_on(other)
        way_out = f"ha membership go-on-without {struck}"
        wait_for(lambda: way_out in self.services.say("ha", "status"), "it waits", PATIENCE_S)
        self.services.say("ha", "membership", "go-on-without", struck)
        self.services.serve()
        self.services.power_on(struck)


@contextlib.contextmanager
def web_and_files() -> Iterator[Faults]:
    with lab_running(2) as cluster:
        services = Services(cluster)
        for client in services.clients.values():
            client.start()
        try:
            services.serve()
            yield Faults(services)
        finally:
            for client in services.clients.values():
                client.end()


if __name__ == "__main__":
    strike_named(__doc__, Faults.NAMES, why_not(), web_and_files())

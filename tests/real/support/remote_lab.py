# SPDX-License-Identifier: GPL-2.0-or-later
"""Our cluster with fencing on lab hosts, and remote nodes with Debian's pacemaker-remoted."""

import contextlib
import xml.etree.ElementTree as ET

import pytest

from tests.bench import lab_stack
from tests.lab import remoted
from tests.lab.hosts import Lab, now, wait_until
from tests.real.programs.lab_chaos import Judge, Rack

TIMEOUT_S = 60


def skip_without_remoted():
    if remoted.why_not():
        pytest.skip(remoted.why_not())


class RemoteCluster:
    """The cluster nodes are formed and the daemons listen. `connect` makes the remote hosts remote nodes."""

    def __init__(self, lab, stack=lab_stack.Ours):
        self.lab = lab
        self.stack = stack(lab, fencing="yes", directives=["deadtime 4"])
        self.rack = Rack(lab, self.stack)
        self.judge = Judge(self.rack, [])
        self.stack.start_all()
        remoted.start_all(lab)
        self.stack.wait_ready()
        self.stack.configure()
        self.observer = None
        """The cluster node that runs the commands during a partition. By default it is the first that has power."""

    def run(self, command, **options):
        return (self.observer or self.lab.on()[0]).run(command, **options)

    def load(self, resources="", constraints=""):
        xml = (
            f"<configuration><resources>{resources}</resources><constraints>{constraints}</constraints></configuration>"
        )
        self.run(["cibadmin", "--modify", "--allow-create", "--xml-text", xml])

    def connect(self):
        self.load("".join(remoted.connection_xml(host, "2s", timeout="10s") for host in self.lab.remotes.values()))
        self.wait(lambda: self.online() >= set(self.lab.remotes), "the remote nodes are online")

    def status(self):
        found = self.stack.status(self.observer or self.lab.on()[0])
        return ET.Element("no-status") if found is None else found

    def online(self):
        return {node.get("name") for node in self.status().iterfind("nodes/node[@online='true']")}

    def location(self, resource):
        """Return the node on which the status shows the resource as healthy, or None."""
        node = self.status().find(f"resources//resource[@id='{resource}'][@failed='false']/node")
        return None if node is None else node.get("name")

    def move(self, resource, node):
        if self.location(resource) != node:
            self.run(["crm_resource", "--move", "-r", resource, "--node", node])
            self.wait(lambda: self.location(resource) == node, f"{resource} runs on {node}")
            self.settle()
            self.run(["crm_resource", "--clear", "-r", resource])
        self.settle()

    def settle(self):
        self.run(["crm_resource", "--wait", "--timeout", str(TIMEOUT_S)], timeout=TIMEOUT_S + 10)

    def wait(self, condition, what):
        return wait_until(condition, TIMEOUT_S, every=0.3, what=what)

    def changes(self, since):
        """Return what the agents have recorded, as "action resource host"."""
        return [f"{event.action} {event.resource} {event.host}" for event in self.lab.events(since)]

    def powered_off(self, since):
        return {host for at, host in self.rack.deaths if at >= since}

    def repair(self):
        """End all faults, and wait until every node is online."""
        self.lab.heal()
        self.observer = None
        self.rack.switch_on()
        self.stack.wait_ready()
        for host in self.lab.remotes.values():
            if not (host.is_on and host.processes("pacemaker-remoted")):
                remoted.start(host)
        self.settle()
        self.run(["crm_resource", "--cleanup"])
        self.wait(lambda: self.online() == set(self.lab.all_hosts), "all nodes are online")
        self.settle()

    @contextlib.contextmanager
    def logs_on_failure(self):
        """Print the lines that all hosts log during the block, which pytest shows if the test fails."""
        logs = [host.disk / log[1:] for host in self.lab.all_hosts.values() for log in (self.stack.log, remoted.LOG)]
        sizes = {log: log.stat().st_size if log.exists() else 0 for log in logs}
        began = now()
        try:
            yield
        finally:
            for log in filter(lambda log: log.exists(), logs):
                print(f"==== {log}\n{log.read_bytes()[sizes[log] :][-60_000:].decode(errors='replace')}")
            print("==== agents", *self.changes(began), sep="\n")


@contextlib.contextmanager
def running(hosts=3, remotes=2):
    skip_without_remoted()
    with Lab(hosts, remotes=remotes) as lab:
        yield RemoteCluster(lab)

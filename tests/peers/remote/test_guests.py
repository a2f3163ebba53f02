# SPDX-License-Identifier: GPL-2.0-or-later
"""A guest node on lab hosts. Its machine is Debian's pacemaker-remoted in namespaces of its own."""

import signal
import subprocess
from pathlib import Path

import pytest

from tests.lab import remoted
from tests.lab.hosts import Process, now, wait_until
from tests.real.support import remote_lab

RECOVERY_S = 120
"""A silent guest is noticed only after the 30 s interval and the 30 s timeout of its monitor."""
AGENT = Path(__file__).parents[2] / "real/support/agents/machine"
RESOURCES = """
<primitive id="vm" class="ocf" provider="lab" type="machine">
  <meta_attributes id="vm-m"><nvpair id="vm-node" name="remote-node" value="g1"/>
    <nvpair id="vm-addr" name="remote-addr" value="192.168.77.2"/></meta_attributes>
  <operations><op id="vm-monitor" name="monitor" interval="60s"/></operations></primitive>
<primitive id="web" class="ocf" provider="lab" type="probe">
  <operations><op id="web-monitor" name="monitor" interval="1s"/></operations></primitive>"""
CONSTRAINTS = """<rsc_location id="web-in-guest" rsc="web"><rule id="web-rule" score="-INFINITY">
<expression id="web-kind" attribute="#kind" operation="ne" value="container"/></rule></rsc_location>"""


@pytest.fixture(scope="module")
def formed():
    with remote_lab.running(hosts=3, remotes=0) as cluster:
        for host in cluster.lab:
            remoted.install(host)
            host.write("/usr/lib/ocf/resource.d/lab/machine", AGENT.read_text(), 0o755)
        cluster.load(RESOURCES, CONSTRAINTS)
        yield cluster


@pytest.fixture
def cluster(formed):
    with formed.logs_on_failure():
        formed.rack.switch_on()
        formed.stack.wait_ready()
        formed.wait(lambda: formed.location("web") == "g1", "web runs in the guest")
        formed.settle()
        yield formed


def child_of(pid):
    return Process(int(Path(f"/proc/{pid}/task/{pid}/children").read_text().split()[0]))


def daemon_on(host):
    """Return the guest's daemon. As process 1 it forks, and the parent only reaps."""
    init = child_of(host.processes("unshare")[0].pid)
    return child_of(init.pid)


def wait_for_restart(cluster, since):
    """Wait until web has started again, and return all changes since then."""
    wait_until(lambda: "start web g1" in cluster.changes(since), RECOVERY_S, every=0.3, what="web starts again")
    cluster.settle()
    assert cluster.location("web") == "g1" and "g1" in cluster.online()
    return cluster.changes(since)


def test_a_crashed_guest_is_recovered_by_restarting_its_resource(cluster):
    host, began = cluster.location("vm"), now()
    daemon_on(cluster.lab[host]).signal(signal.SIGKILL)
    assert wait_for_restart(cluster, began) == [f"stop vm {host}", f"start vm {host}", "start web g1"]
    assert now() - began < 30, "the loss of the connection is noticed before any monitor is due"
    assert not cluster.powered_off(began)


def test_a_hung_guest_is_recovered_by_restarting_its_resource(cluster):
    host, began = cluster.location("vm"), now()
    daemon_on(cluster.lab[host]).signal(signal.SIGSTOP)
    assert wait_for_restart(cluster, began) == [f"stop vm {host}", f"start vm {host}", "start web g1"]
    assert not cluster.powered_off(began)


def test_a_resource_that_fails_in_the_guest_restarts_alone(cluster):
    host, began = cluster.lab[cluster.location("vm")], now()
    inside = ["nsenter", "--target", str(daemon_on(host).pid), "--mount", "--pid"]
    subprocess.run([*inside, "sh", "-c", "kill $(cat /run/probe/web.pid)"], check=True)
    *failures, last = wait_for_restart(cluster, began)  # the monitor fails every second until the recovery cancels it
    assert (set(failures), last) == ({"failed web g1"}, "start web g1")


def test_the_death_of_a_worker_restarts_nothing(cluster):
    host, began = cluster.lab[cluster.location("vm")], now()
    for worker in ("ha-connectd *", "ha-lrmd *", "ha-crmd *"):
        (process,) = host.processes(worker)
        process.signal(signal.SIGKILL)
        cluster.wait(lambda: any(each.pid != process.pid for each in host.processes(worker)), f"a new {worker}")  # noqa: B023
        cluster.stack.wait_ready()
        cluster.settle()
    assert (cluster.changes(began), cluster.location("web")) == ([], "g1")


def test_a_refresh_restarts_nothing(cluster):
    began = now()
    cluster.run(["crm_resource", "--refresh"])
    cluster.settle()
    assert (cluster.changes(began), cluster.location("web")) == ([], "g1")


def test_a_guest_moves_after_its_resources_have_stopped(cluster):
    source, began = cluster.location("vm"), now()
    target = next(host.name for host in cluster.lab if host.name != source)
    cluster.move("vm", target)
    assert wait_for_restart(cluster, began) == [
        "stop web g1",
        f"stop vm {source}",
        f"start vm {target}",
        "start web g1",
    ]


def test_a_guest_starts_elsewhere_when_its_host_loses_power(cluster):
    began = cluster.lab[cluster.location("vm")].power_off()
    assert wait_for_restart(cluster, began) == [f"start vm {cluster.location('vm')}", "start web g1"]

# SPDX-License-Identifier: GPL-2.0-or-later
"""A cluster with fencing survives failures of corosync and of its own workers, without a second active instance."""

import signal

import pytest

from tests.bench.corosync_stack import OursOnCorosync
from tests.bench.lab_stack import Power
from tests.lab.hosts import Lab, now
from tests.real.support.corosync_host import NEEDS_COROSYNC, signal_all
from tests.real.support.waiting import wait_for

pytestmark = NEEDS_COROSYNC

RESOURCE = "service"
PLACES = ("dc", "other")
SIGNALS = (signal.SIGKILL, signal.SIGSTOP)
VIEW = '"name":"view-agreed"'
# The engines come first. They run only on the DC, and another node may win the election after a restart of crmd.
WORKERS = (
    "pengine",
    "tengine",
    "heartbeat",
    "ccm",
    "cib",
    "stonithd",
    "lrmd",
    "attrd",
    "crmd",
    "logd",
    "apphbd",
    "rmd",
)


class Cluster:
    """Three hosts that run one resource."""

    def __init__(self, lab, **options):
        self.lab = lab
        self.power = Power(lab)
        self.stack = OursOnCorosync(lab, fencing="yes", **options)
        self.stack.start_all()
        self.stack.wait_ready()
        self.stack.configure()
        self.stack.put_resource(RESOURCE)

    def settle(self, place):
        """Bring all hosts back, move the resource to the DC ("dc") or away from it ("other"), and return its host."""
        for host in self.lab:
            if not host.is_on:
                self.stack.power_cycle(host)
        self.stack.wait_ready()
        self.stack.wait_idle()
        self.stack.place(RESOURCE, place)
        self.stack.wait_idle()
        (home,) = self.lab.running(RESOURCE)
        return self.lab[home]

    def wait_for_failover(self, home, since):
        """Wait until the resource starts elsewhere, and assert that `home` had stopped it or was off by then."""
        start = self.lab.wait_event(since, "start", RESOURCE, timeout=90)
        ends = [at for at, name in self.power.deaths if name == home.name and at > since]
        ends += [each.at for each in self.lab.events(since) if (each.host, each.action) == (home.name, "stop")]
        assert ends
        assert min(ends) < start.at
        wait_for(lambda: self.lab.running(RESOURCE) == [start.host], "one instance runs")

    def views(self):
        """Return the log lines of all hosts that report a view."""
        return [line for host in self.lab for line in host.read(self.stack.log).splitlines() if VIEW in line]


@pytest.fixture(scope="module")
def cluster():
    with Lab(3) as lab:
        yield Cluster(lab, ha_cf="no")


@pytest.mark.parametrize("number", SIGNALS)
@pytest.mark.parametrize("place", PLACES)
def test_a_failed_worker_changes_no_membership_and_restarts_no_resource(cluster, place, number):
    home = cluster.settle(place)
    since, views = now(), cluster.views()
    assert views
    for worker in WORKERS:
        if place != "dc" and worker in ("pengine", "tengine"):
            continue
        old = wait_for(lambda worker=worker: home.processes(f"ha-{worker} *"), f"{worker} runs")
        for process in old:
            process.signal(number)
        wait_for(lambda old=old: not any(process.alive() for process in old), f"{worker} ends", 60)
        wait_for(lambda worker=worker: home.processes(f"ha-{worker} *"), f"{worker} is replaced")
        cluster.stack.wait_ready()
        home.run(["crm_attribute", "-n", "last-failed", "-v", worker])
        assert [death for death in cluster.power.deaths if death[0] > since] == [], worker
        assert cluster.views() == views, worker
    cluster.stack.wait_idle()
    assert cluster.lab.events(since) == []
    assert cluster.lab.running(RESOURCE) == [home.name]


def test_corosync_does_not_shut_down_under_a_running_resource(cluster):
    home = cluster.settle("other")
    since = now()
    assert "Could not shutdown" in home.run("corosync-cfgtool -H 2>&1", check=False).stdout
    cluster.stack.wait_ready()
    assert home.processes("corosync")
    assert cluster.lab.events(since) == []


def test_corosync_shuts_down_after_the_node_has_stopped_and_no_node_is_fenced(cluster):
    home = cluster.settle("dc")
    since = now()
    cluster.stack.stop_manager(home)
    home.run("corosync-cfgtool -H")
    cluster.wait_for_failover(home, since)
    wait_for(lambda: not home.processes("corosync"), "corosync ends")
    cluster.stack.start(home)
    cluster.stack.wait_ready()
    assert [death for death in cluster.power.deaths if death[0] > since] == []


@pytest.mark.parametrize("number", [*SIGNALS, signal.SIGTERM])
@pytest.mark.parametrize("place", PLACES)
def test_a_node_without_corosync_is_fenced_and_its_resource_fails_over(cluster, place, number):
    home = cluster.settle(place)
    since = now()
    signal_all(home, "corosync", number)
    cluster.wait_for_failover(home, since)
    wait_for(lambda: not home.is_on, "the node is fenced", 60)
    assert [name for at, name in cluster.power.deaths if at > since] == [home.name]


@pytest.mark.parametrize("place", ["dc", "other"])
def test_a_restart_of_corosync_leaves_one_instance(cluster, place):
    home = cluster.settle(place)
    since = now()
    signal_all(home, "corosync", signal.SIGKILL)
    wait_for(lambda: not home.processes("corosync"), "corosync ends")
    cluster.stack.start_corosync(home)
    cluster.wait_for_failover(home, since)
    assert {name for at, name in cluster.power.deaths if at > since} <= {home.name}


def test_workers_log_the_warnings_of_ha_cf_and_restart_while_corosync_conf_is_invalid():
    with Lab(1) as lab:
        stack, host = OursOnCorosync(lab, directives=["deadtime 5"]), lab[1]
        stack.start_all()
        stack.wait_ready()
        stack.configure()
        stack.put_resource(RESOURCE)
        assert host.read(stack.log).count("deadtime has no effect on corosync") == 1
        since = now()
        host.write("/etc/corosync/corosync.conf", "totem {\n")
        signal_all(host, "ha-ccm *", signal.SIGKILL)
        signal_all(host, "ha-heartbeat *", signal.SIGKILL)
        wait_for(lambda: host.read(stack.log).count("is connected to corosync") == 2, "heartbeat reconnects")
        warning = "using the settings of the running corosync instead of its file"
        wait_for(lambda: warning in host.read(stack.log), "the invalid file is reported")
        host.run(["crm_attribute", "-n", "still", "-v", "writable"])
        assert lab.events(since) == []

# SPDX-License-Identifier: GPL-2.0-or-later
"""SIGTERM to a daemon that waits for the cluster's answer. Debian 12's daemon is too old to wait."""

import os

import pytest

from tests.lab import remoted
from tests.lab.hosts import now
from tests.lab.machines import images
from tests.real.support import remote_lab

SERVICE = """<primitive id="service" class="ocf" provider="lab" type="probe">
<operations><op id="service-monitor" name="monitor" interval="1s" timeout="20s"/></operations></primitive>"""
ON_R1 = '<rsc_location id="service-r1" rsc="service" node="r1" score="INFINITY"/>'
TOO_OLD = f"needs pacemaker-remoted 2.1.6 or later, installed or in {remoted.ROOT_VARIABLE}"
COPY_PACEMAKER = "cp -a --parents /usr/sbin /usr/lib/*-linux-gnu /usr/lib/ocf /usr/share/pacemaker /lab"


@pytest.fixture(scope="module")
def newer_daemon():
    """Take the daemon from the lab's image of Debian 13, unless the environment names another."""
    with pytest.MonkeyPatch.context() as patch:
        if not os.environ.get(remoted.ROOT_VARIABLE) and not images.why_not():
            unpacked = images.pacemaker_and_remote("13").extended("remoted-files13", COPY_PACEMAKER).results
            patch.setenv(remoted.ROOT_VARIABLE, str(unpacked))
        yield


@pytest.fixture(scope="module")
def cluster(newer_daemon):
    with remote_lab.running(hosts=2, remotes=1) as cluster, cluster.logs_on_failure():
        if remoted.version(cluster.lab["r1"]) < (2, 1, 6):
            pytest.skip(TOO_OLD)
        cluster.connect()
        cluster.load(SERVICE, ON_R1)
        yield cluster


@pytest.fixture
def c(cluster):
    with cluster.logs_on_failure():
        cluster.repair()
        wait_for_service_on_r1(cluster)
        cluster.since = now()
        yield cluster
        assert not cluster.powered_off(cluster.since)
        cluster.judge.judge_history()


def wait_for_service_on_r1(c):
    c.wait(lambda: c.lab.running("service") == ["r1"], "the service runs on r1")
    c.settle()


@pytest.mark.parametrize("connection_host", ["n1", "n2"])
def test_the_resources_move_before_the_daemon_exits(c, connection_host):
    c.move("r1", connection_host)
    remoted.stop(c.lab["r1"])
    assert c.changes(c.since)[0] == "stop service r1"
    c.wait(lambda: c.location("service") in c.lab.hosts, "the service runs on a cluster node")
    remoted.start(c.lab["r1"])
    wait_for_service_on_r1(c)


def test_the_daemon_of_an_unmanaged_node_exits_and_leaves_its_resources_running(c):
    connection_host = c.lab[c.location("r1")]
    c.run("crm_resource -r r1 --meta --set-parameter is-managed --parameter-value false")
    try:
        c.settle()
        remoted.stop(c.lab["r1"])
        c.wait(lambda: "its resources keep running" in connection_host.read(c.stack.log), "the refusal is logged")
        remoted.start(c.lab["r1"])
    finally:
        c.run("crm_resource -r r1 --meta --delete-parameter is-managed")
    c.wait(lambda: "r1" in c.online() and c.location("service") == "r1", "r1 is online with the service")
    c.settle()
    assert c.changes(c.since) == []

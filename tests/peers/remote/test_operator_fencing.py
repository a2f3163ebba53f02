# SPDX-License-Identifier: GPL-2.0-or-later
"""An operator fences a remote node whose name has capitals, and its transient attributes last until then."""

import signal

import pytest

from tests.lab import remoted
from tests.real.support import remote_lab

NODE = "Web1"
SERVICE = '<primitive id="service" class="ocf" provider="lab" type="probe"/>'
PREFERENCE = f'<rsc_location id="preference" rsc="service" node="{NODE}" score="INFINITY"/>'


@pytest.fixture
def c():
    with remote_lab.running(hosts=3, remotes=1) as cluster, cluster.logs_on_failure():
        cluster.run(["crm_resource", "-r", "power", "-p", "pcmk_host_map", "-v", f"{NODE}:r1"])
        connection = remoted.connection_xml(cluster.lab["r1"], "2s", reconnect_interval="10min")
        cluster.load(connection.replace('id="r1"', f'id="{NODE}"') + SERVICE, PREFERENCE)
        cluster.wait(lambda: cluster.lab.running("service") == ["r1"], "the service runs on the remote node")
        cluster.settle()
        yield cluster


def transient(c):
    path = f"//node_state[@uname='{NODE}']//nvpair[@name='load']"
    return c.run(["cibadmin", "--query", "--xpath", path], check=False).stdout


def fencings(c):
    lines = c.run(["stonith_admin", "--history", NODE, "--verbose"]).stdout.splitlines()
    return [line for line in lines if NODE.lower() in line.lower()]


def wait_for_recovery(c):
    c.wait(lambda: set(c.lab.running("service")) & set(c.lab.hosts), "the service runs on a cluster node")
    c.wait(lambda: not transient(c), "the attribute is cleared")


def test_attributes_survive_every_attrd_and_end_with_one_fencing(c):
    c.lab["r1"].run(["attrd_updater", "-n", "load", "-U", "1"])
    c.wait(lambda: 'value="1"' in transient(c), "the attribute is in the CIB")
    attrds = [process for host in c.lab for process in host.processes("ha-attrd *")]
    assert len(attrds) == len(c.lab.hosts)
    for process in attrds:
        process.signal(signal.SIGKILL)
    # An increment is not sent again, so it must not reach an attrd that is dying.
    c.wait(lambda: not any(process.alive() for process in attrds), "the attrds have exited")
    c.run(["attrd_updater", "-N", NODE, "-n", "load", "-U", "value++"])
    assert 'value="2"' in transient(c)

    other = next(host for host in c.lab if host.name != c.stack.dc())
    other.run(["stonith_admin", "--fence", NODE])
    wait_for_recovery(c)
    assert not c.lab["r1"].is_on
    assert len(fencings(c)) == 1


def test_a_confirmation_recovers_a_node_that_no_device_reaches(c):
    c.run(["crm_resource", "-r", "power", "-d", "pcmk_host_map"])
    c.settle()
    assert f"no fence device reaches {NODE.lower()}" in c.run(["ha", "fencing", "status"], check=False).stdout
    c.lab["r1"].power_off()
    c.wait(lambda: fencings(c), "fencing has failed")
    assert c.lab.running("service") == []
    c.run(["stonith_admin", "--confirm", NODE])
    wait_for_recovery(c)

# SPDX-License-Identifier: GPL-2.0-or-later
"""A remote node in a cluster that is being upgraded. Release 0.1.0 knows no remote nodes."""

from types import MappingProxyType

import pytest

from tests.bench import lab_stack
from tests.lab import remoted
from tests.lab.hosts import Lab, now
from tests.machines.cases import MAINLY_LAST_RELEASE
from tests.real.installation.test_upgrade_from_release import unpack_release
from tests.real.support import remote_lab

INSTALLED = "/opt/ha"
PRIMITIVE = """<primitive id="{0}" class="ocf" provider="lab" type="probe">
<operations><op id="{0}-monitor" name="monitor" interval="1s" timeout="20s"/></operations></primitive>"""
LOCATION = '<rsc_location id="{0}-home" rsc="{0}" node="{1}" score="5000"/>'


class OldRelease(lab_stack.Ours):
    environment = MappingProxyType({"PYTHONPATH": INSTALLED})

    def install(self, host):
        super().install(host)
        host.run(["ln", "-sfn", "/lab/old", INSTALLED])


@pytest.fixture
def c():
    """n2 is upgraded and the DC n1 is not. `local` runs on n3."""
    remote_lab.skip_without_remoted()
    with Lab(3, remotes=1) as lab:
        unpack_release("0.1.0", lab.shared / "old")
        c = remote_lab.RemoteCluster(lab, OldRelease)
        with c.logs_on_failure():
            c.load(PRIMITIVE.format("local"), LOCATION.format("local", "n3"))
            c.settle()
            since = now()
            upgrade(c, "n2")
            assert c.stack.dc() != "n2", "without remote nodes, an upgrade does not change the DC"
            yield c
            assert [change for change in c.changes(since) if "local" in change] == []
            c.judge.judge_history()
            assert not [host for host in lab if "Traceback" in host.read(c.stack.log)]


def upgrade(c, name):
    host = c.lab[name]
    host.run(["ln", "-sfn", lab_stack.HOUSE, INSTALLED])
    (crmd,) = host.processes(f"ha-crmd {name}")
    host.run(["rmd", "--reload"])
    c.wait(lambda: not crmd.alive(), "crmd is replaced")
    c.stack.wait_ready()


def add_remote_node(c):
    """Add r1 under the old DC. Its probes run the stock agent and fail, so r1 is fenced."""
    connection = remoted.connection_xml(c.lab["r1"], "2s", timeout="5s")
    c.load(connection + PRIMITIVE.format("service"), LOCATION.format("service", "r1"))
    c.wait(lambda: c.stack.dc() == "n2", "the upgraded node is the DC")
    repair(c)


def repair(c):
    c.settle()
    if not c.lab["r1"].is_on:
        remoted.start(c.lab["r1"])
    c.run("crm_resource --cleanup")
    c.wait(lambda: c.lab.running("service") == ["r1"], "the service runs on r1")
    c.settle()


@pytest.mark.release  # The gate upgrades from the last release, below.
def test_the_rest_of_the_upgrade_does_not_disturb_a_remote_node(c):
    add_remote_node(c)
    since = now()
    c.stack.stop(c.lab["n1"])
    c.stack.start(c.lab["n1"])  # its stored CIB has attributes that its schema lacks
    c.stack.wait_ready()
    c.lab["n1"].run("crm_attribute --name note --update written")
    for name in ("n3", "n1"):
        upgrade(c, name)
        c.settle()
    c.move("r1", "n3")
    assert (c.changes(since), c.powered_off(since)) == ([], set())


@pytest.mark.release  # The gate upgrades from the last release, below.
def test_a_remote_node_recovers_from_a_dc_of_the_old_release(c):
    add_remote_node(c)
    c.lab["n2"].power_off()
    c.wait(lambda: not c.lab["r1"].is_on and c.lab.running("service"), "the old DC recovers the service")
    c.lab["n2"].power_on()
    c.stack.start(c.lab["n2"])
    c.wait(lambda: c.stack.dc() == "n2", "the upgraded node is the DC again")
    for name in ("n1", "n3"):
        upgrade(c, name)
    repair(c)
    assert c.run("cibadmin --query --scope status").stdout.count('uname="r1"') == 1


@pytest.mark.parametrize("release", MAINLY_LAST_RELEASE)
def test_a_remote_node_of_an_earlier_release_is_not_disturbed(release):
    remote_lab.skip_without_remoted()
    with Lab(3, remotes=1) as lab:
        unpack_release(release, lab.shared / "old")
        c = remote_lab.RemoteCluster(lab, OldRelease)
        with c.logs_on_failure():
            connection = remoted.connection_xml(lab["r1"], "2s", timeout="20s")
            c.load(connection + PRIMITIVE.format("service"), LOCATION.format("service", "r1"))
            c.wait(lambda: lab.running("service") == ["r1"], "the service runs on r1")
            c.settle()
            since = now()
            for name in ("n2", "n3", "n1"):
                upgrade(c, name)
                c.settle()
                c.move("r1", name)
            assert (c.changes(since), c.powered_off(since)) == ([], set())

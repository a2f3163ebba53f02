# SPDX-License-Identifier: GPL-2.0-or-later
"""A remote node in a cluster that is being upgraded."""

from types import MappingProxyType

from tests.bench import lab_stack
from tests.lab import remoted
from tests.lab.hosts import Lab, now
from tests.lab.machines.images import LAST_RELEASE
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


def upgrade(c, name):
    host = c.lab[name]
    host.run(["ln", "-sfn", lab_stack.HOUSE, INSTALLED])
    (crmd,) = host.processes(f"ha-crmd {name}")
    host.run(["rmd", "--reload"])
    c.wait(lambda: not crmd.alive(), "crmd is replaced")
    c.stack.wait_ready()


def test_the_upgrade_from_the_last_release_does_not_disturb_a_remote_node():
    remote_lab.skip_without_remoted()
    with Lab(3, remotes=1) as lab:
        unpack_release(LAST_RELEASE, lab.shared / "old")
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

# SPDX-License-Identifier: GPL-2.0-or-later
"""Nodes whose names are not in corosync's node list, and nodes whose corosync.conf is not what corosync runs with."""

import re
import signal

from tests.bench.corosync_stack import OursOnCorosync
from tests.lab.hosts import Lab, wait_until
from tests.peers.corosync.test_node_failures import TOTEM, running
from tests.real.support.corosync_host import NEEDS_COROSYNC, signal_all

pytestmark = NEEDS_COROSYNC

CONF = "/etc/corosync/corosync.conf"


class WithoutNames(OursOnCorosync):
    def install(self, host):
        super().install(host)
        host.write(CONF, re.sub(r"(?m)^ *name: .*\n", "", host.read(CONF)))


def node_list(host):
    return sorted(host.run("crm_node -l", check=False).stdout.splitlines())


def wait_for_list(host, *lines):
    wait_until(lambda: node_list(host) == list(lines), 60, every=0.3, what=f"{host} lists {lines}")


def test_two_nodes_without_names_fence_by_the_names_that_they_have_learned_and_keep_them():
    with running(2, stack_class=WithoutNames) as cluster, cluster.scenario(fencing=True):
        assert "name: n" not in cluster.lab[1].read(CONF)
        home, survivor = cluster.move_to("n2"), cluster.lab["n1"]
        assert re.findall(r'<node id="(\d+)" uname="(\w+)"', survivor.run("cibadmin -Q -o nodes").stdout) == [
            ("1", "n1"),
            ("2", "n2"),
        ]
        cluster.delay_fencing("n1:40s;n2:1s")
        cluster.network.partition([home.name])
        cluster.wait_for_failover(home)
        assert cluster.powered_off() == ["n2"]

        before = {process.pid for process in survivor.processes("ha-ccm*")}
        signal_all(survivor, "ha-ccm*", signal.SIGKILL)
        cluster.wait(lambda: {process.pid for process in survivor.processes("ha-ccm*")} - before, "a new ccm")
        cluster.wait(lambda: survivor.run("crm_node -q", check=False).stdout.split() == ["1"], "it has quorum")
        survivor.run(cluster.next_write())
        assert node_list(survivor) == ["1 n1 member", "2 n2 lost"]


def test_a_node_that_has_never_joined_has_a_placeholder_and_cannot_take_anothers_name():
    with Lab(3) as lab:
        first, late, stack = lab[1], lab[3], WithoutNames(lab, totem=TOTEM)
        for host in lab:
            stack.install(host)
        stack.start(first)
        stack.start(lab[2])
        wait_for_list(first, "1 n1 member", "2 n2 member", f"3 {late.address} lost")

        late.run("hostname n2")
        stack.start_corosync(late)
        wait_until(lambda: members_of_ring(late) == 3, 60, every=0.3, what="the ring is complete")
        refused = late.run("rmd", check=False)
        assert (refused.returncode, "nodeid 2 is named n2 too" in refused.stderr) == (78, True), refused.stderr
        late.run("hostname n3")
        stack.start_manager(late)
        for host in lab:
            wait_for_list(host, "1 n1 member", "2 n2 member", "3 n3 member")
        wait_until(lambda: "n3" in first.run("cibadmin -Q -o nodes", check=False).stdout, 60, every=0.3)
        assert late.address not in first.run("cibadmin -Q").stdout


def members_of_ring(host):
    return host.run("corosync-cmapctl runtime.members").stdout.count("= joined")


def test_a_node_starts_on_a_running_corosync_whatever_has_become_of_the_file():
    with Lab(1) as lab:
        host, stack = lab[1], OursOnCorosync(lab)
        stack.install(host)
        host.write(CONF, host.read(CONF).replace("name: n1", "name: private"))
        stack.start_corosync(host)
        for damage in ("chmod 600 {}", "sed -i s/private/renamed/ {}; chmod 644 {}", "echo }} >> {}", "rm {}"):
            host.run(damage.format(CONF, CONF))
            stack.start_manager(host)
            wait_until(lambda: host.run("crmadmin -S private", check=False).returncode == 0, 60, 0.3, what=damage)
            errors = re.findall(r"(?m)^error: .*corosync\.conf", host.run("ha config check", check=False).stdout)
            assert bool(errors) == ("600" not in damage), damage
            stack.stop_manager(host)
            host.run("rm /var/lib/heartbeat/corosync-settings.json")

# SPDX-License-Identifier: GPL-2.0-or-later
"""Setting up and starting a node on Debian's corosync, as docs/howto/corosync.md describes it."""

import signal

from ha.corosync.io.libraries import CPG
from tests.bench.corosync_stack import OursOnCorosync
from tests.bench.lab_stack import COMMANDS
from tests.lab.hosts import Lab
from tests.real.support.corosync_host import NEEDS_COROSYNC, signal_all
from tests.real.support.waiting import wait_for
from tests.unit.corosync.test_configuration import EXAMPLE

pytestmark = NEEDS_COROSYNC

CONF, HA_CF = "/etc/corosync/corosync.conf", "/etc/ha.d/ha.cf"
SUPERVISORCTL = f"{COMMANDS}/supervisorctl -c /run/heartbeat/supervisorctl.conf"


def assert_one_message(host, text):
    for command in ("rmd", "rmd --check"):
        done = host.run(command, check=False)
        assert (done.returncode, done.stderr.count("\n"), text in done.stderr) == (78, 1, True), done.stderr
    done = host.run("ha config check", check=False)
    output = done.stdout + done.stderr
    assert (done.returncode != 0, output.count(text), output.count("error:")) == (True, 1, 1), output
    assert not host.processes("ha-*")


def online(host):
    return host.run("crm_node -p", check=False).stdout.split()


def test_each_obstacle_to_a_start_gets_one_message():
    with Lab(1) as lab:
        host, stack = lab[1], OursOnCorosync(lab, ha_cf="no")
        stack.install(host)
        assert_one_message(host, "corosync is not running")
        host.write("/etc/ha.d/nodeinfo", "other\n")
        assert_one_message(host, "'other', is not in the node list")
        host.run("rm /etc/ha.d/nodeinfo")
        host.run(f"mount --bind /dev/null $(realpath $(ldconfig -p | sed -n 's/.*{CPG.library} .*=> //p'))")
        assert_one_message(host, f"apt install {CPG.package}")


def test_a_cluster_from_init_and_join_runs_and_keeps_its_layer():
    with Lab(2) as lab:
        first, second, stack = lab[1], lab[2], OursOnCorosync(lab)
        for host in lab:
            stack.install_tools(host)
            host.write(CONF, EXAMPLE)
        nodes = f"--node n1={first.address} --node beta={second.address}"
        fingerprint = first.run(f"ha cluster init web --layer corosync --profile default {nodes}").stdout.split()[-1]
        second.run(f"ha cluster join - --fingerprint {fingerprint}", input=first.run("ha cluster invite").stdout)
        second.run(f"rm /etc/ha.d/nodeinfo {HA_CF}")  # corosync.conf alone, and found by its address
        for host in lab:
            stack.start(host)
        wait_for(lambda: sorted(online(first)) == sorted(online(second)) == ["beta", "n1"], "both are members", 60)
        assert second.run("crm_node -n").stdout.split() == ["beta"]
        assert first.run("ps -o user:20= -p $(pgrep -d, -f '^ha-(heartbeat|ccm)')").stdout.split() == ["hacluster"] * 2

        second.run("rmd --check")
        second.write(HA_CF, "node n1 beta\nbcast eth0\n")
        refused = second.run("rmd --reload", check=False)
        assert (refused.returncode, "runs on corosync" in refused.stderr) == (78, True), refused.stderr
        second.run(f"rm {HA_CF}")

        # After a takeover, a new crmd runs from the new rmd's image.
        before = {process.pid for process in second.processes("ha-rmd*", "ha-crmd*")}
        signal_all(second, "ha-rmd*", signal.SIGKILL)
        wait_for(lambda: second.run(f"{SUPERVISORCTL} restart crmd", check=False).returncode == 0, "rmd", 60)
        wait_for(lambda: second.run("crmadmin -S beta", check=False).returncode == 0, "the new crmd answers", 60)
        assert not before & {process.pid for process in second.processes("ha-rmd*", "ha-crmd*")}
        assert sorted(online(first)) == ["beta", "n1"]

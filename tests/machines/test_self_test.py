# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster self-test` on two empty machines, as in docs/howto/self-test.md.

tests/unit/admin/test_self_test.py has SELinux and FIPS mode, which the lab lacks.
"""

import json
import subprocess

import pytest

from ha.admin.kit.server import FOLDER
from tests.documents import REPOSITORY, blocks
from tests.lab.hosts import wait_until
from tests.machines import services
from tests.machines.cluster import TIMEOUT_S, booted, image_for

PAGE = REPOSITORY / "docs" / "howto" / "self-test.md"
COMMAND = "ha cluster self-test --node n1=192.0.2.1 --node n2=192.0.2.2 --profile vm"
FENCING = f"{COMMAND} --fencing fencing.yaml"
STATE = """find /etc /var/lib/heartbeat /var/backups -type f | sort | xargs sha256sum
systemctl is-enabled heartbeat; systemctl is-active heartbeat heartbeat-self-test; true"""
WHOLE_S = 10 * TIMEOUT_S
DROP = "add table ip lab; add chain ip lab in { type filter hook input priority 0; }; add rule ip lab in "
DROP += "ct state established accept; add rule ip lab in udp dport 694 drop"
"""As a firewall in which the port is not opened."""


def prepare(cluster, **changes):
    device = {"agent": "fence_apc", "params": {**services.DEVICE, "pcmk_host_map": "n1:1;n2:2", **changes}}
    cluster["n1"].write("/root/fencing.yaml", json.dumps({"fencing": {"devices": {"power": device}}}))
    for name in cluster.nodes:
        cluster[name].write("/etc/default/heartbeat", "OF_THE_USER=kept\n")
        cluster[name].write("/var/lib/systemd/linger/root", "")  # or many logins would start root's own systemd


def state(cluster):
    return [line for machine in cluster.machines for line in machine.run(STATE).stdout.splitlines()]


def results(cluster, command):
    """Return the checks of a run by their names, without the one that depends on the lab's kernel."""
    output = cluster.run("n1", f"{command} --output-as json 2>/dev/null || [ $? = 1 ]", WHOLE_S)
    answer = json.loads(output)
    assert ("error" in answer) == any(each["result"] == "failed" for each in answer["checks"])
    return {each["name"]: each for each in answer["checks"] if each["name"] != "real-time"}


def named(checks, result):
    return [name for name, each in checks.items() if each["result"] == result]


def run_as_shown(cluster, layer):
    """Assert that a run with fencing has the page's checks, apart from real-time priority. Return its output."""
    before = state(cluster)
    cluster.to_be_fenced.append("n2")
    with cluster.disturbing("n1", "n2", without=cluster.nodes):
        output = cluster.run("n1", f"{FENCING} --layer {layer} --yes; echo exit $?", WHOLE_S)
    ((_, shown),) = next(block for block in blocks(PAGE) if block.kind == "console").session
    assert check_lines(output) == check_lines(shown.replace("694", "5405") if layer == "corosync" else shown)
    assert state(cluster) == before
    return output


def test_a_pair_is_fenced_and_emptied_and_a_node_without_priority_fails():
    with booted(image_for("heartbeat"), 2) as cluster:
        prepare(cluster)
        cluster["n2"].write("/etc/systemd/system/heartbeat.service.d/lab.conf", "[Service]\nRestrictRealtime=yes\n")
        output = run_as_shown(cluster, "heartbeat")
        assert "no real-time priority on n2 for apphbd, heartbeat, ccm" in output
        assert "10 passed, 1 failed, 2 not checked" in output and output.endswith("exit 1\n")


def test_a_pair_passes_on_corosync():
    with booted(image_for("corosync"), 2) as cluster:
        if cluster["n1"].run("systemd-run --wait -p Delegate=yes chrt 1 true", check=False).returncode:
            pytest.skip("this kernel gives the lab's units no real-time priority")
        prepare(cluster)
        assert run_as_shown(cluster, "corosync").endswith("11 passed, 0 failed, 2 not checked\nexit 0\n")


def check_lines(output):
    lines = (line for line in output.splitlines() if line.startswith(("passed ", "failed ", "not checked ")))
    return [line for line in lines if " real-time " not in line]


def test_a_machine_of_a_cluster_is_refused():
    with booted(image_for("heartbeat"), 2) as cluster:
        cluster["n2"].write("/var/lib/pacemaker/cib/cib.xml", "<cib/>")
        assert "on n2: /var/lib/pacemaker/cib/cib.xml belongs to" in cluster.run("n1", f"{COMMAND}; [ $? = 108 ]")
        cluster.run("n2", "ha cluster init shop --node n2=192.0.2.2")
        before = state(cluster)
        assert "it has node n2 of cluster shop" in cluster.run("n1", f"{COMMAND} --yes; [ $? = 108 ]")
        assert state(cluster) == before


def test_a_closed_port_fails_before_anything_is_started():
    with booted(image_for("heartbeat"), 2) as cluster:
        prepare(cluster)
        subprocess.run(["nsenter", "--target", str(cluster["n2"].init), "--net", "nft", DROP], check=True)
        checks = results(cluster, f"{FENCING} --yes")
        assert (named(checks, "failed"), named(checks, "passed")) == (["firewall"], ["removal"])
        assert checks["firewall"]["detail"].startswith("no packet reaches UDP port 694 of n2 at 192.0.2.2. No firewall")
        assert "\n" not in checks["firewall"]["detail"]


def test_after_a_killed_run_a_wrong_password_fails_and_fences_nobody():
    with booted(image_for("heartbeat"), 2) as cluster:
        prepare(cluster, password="wrong-passphrase")
        before = state(cluster)
        with cluster.disturbing("n1", "n2", without=cluster.nodes):
            cluster.run("n1", f"systemd-run --unit first {COMMAND}")
            is_running = "systemctl is-active heartbeat-self-test"
            wait_until(lambda: cluster["n1"].run(is_running, check=False).returncode == 0, WHOLE_S, every=0.3)
            # Stopped during a request, it would keep this lock, and no other command's request would be served.
            cluster.run("n1", f"flock {FOLDER} systemctl kill --signal STOP first")
            assert "a self-test runs on n1" in cluster.run("n2", f"{COMMAND} --yes; [ $? = 75 ]")
            cluster.run("n1", "systemctl kill --signal KILL first")

            checks = results(cluster, f"{FENCING} --yes")

        assert named(checks, "failed") == ["fence-device", "status"]
        assert named(checks, "not checked") == ["fips", "failover", "return", "selinux"]
        assert "wrong-passphrase" not in json.dumps(checks)
        assert state(cluster) == before


def test_a_machine_that_stays_off_fails_and_is_emptied_by_the_next_run():
    with booted(image_for("heartbeat"), 2) as cluster:
        prepare(cluster)
        before = state(cluster)
        cluster.switch.boots_machines = False
        cluster.to_be_fenced.append("n2")
        with cluster.disturbing("n1", "n2", without=cluster.nodes):
            checks = results(cluster, f"{FENCING} --yes --boot-timeout 1s")
            assert named(checks, "failed") == ["return", "status", "removal"]
            assert "ha-log" in cluster.run("n1", "ha report --here - | tar -tz")
            cluster["n2"].power_on()
            cluster["n2"].await_boot(after=1)
            assert named(results(cluster, f"{COMMAND} --yes"), "failed") == []
        assert state(cluster) == before

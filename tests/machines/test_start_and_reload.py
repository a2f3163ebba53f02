# SPDX-License-Identifier: GPL-2.0-or-later
"""`systemctl start` and `reload` report their true result, and the unit follows the node's cluster layer."""

import inspect

from tests.lab.hosts import now, wait_until
from tests.lab.machines import slow_loading
from tests.machines.cluster import booted, image_for

MISTAKE, REPAIR = "echo deadtme 5 >>/etc/ha.d/ha.cf", "sed -i /deadtme/d /etc/ha.d/ha.cf"
IDLE_EMERGENCY_SHELL = "[Unit]\nDefaultDependencies=no\n[Service]\nExecStart=/bin/sleep infinity\n"
"""Stands in for emergency.service, which needs a console."""


def assert_fails(cluster, verb, cause):
    cluster.run("n1", f"! systemctl {verb} heartbeat")
    # The status takes the cause from the journal, and journald may not have read rmd's last output yet.
    status = cluster.run("n1", "journalctl --sync; systemctl status --full heartbeat; true")
    assert cause in status
    assert ("Active: failed" if verb == "start" else "Active: active") in status


def rmd_pid(cluster):
    return cluster.run("n1", "systemctl is-active --quiet heartbeat && cat /run/heartbeat/rmd.pid")


def test_a_start_and_a_reload_fail_with_their_cause():
    with booted(image_for("heartbeat"), count=1) as cluster:
        cluster.create("heartbeat")
        cluster.run("n1", MISTAKE)
        assert_fails(cluster, "start", "deadtme: no such directive")
        cluster.run("n1", REPAIR)
        cluster["n1"].fill_disk()
        assert_fails(cluster, "start", "No space left on device")
        cluster["n1"].free_disk()

        cluster.run("n1", "systemctl start heartbeat")
        cluster.await_nodes(["n1"])
        cluster.run("n1", MISTAKE)
        assert_fails(cluster, "reload", "deadtme: no such directive")
        cluster.run("n1", REPAIR)
        former = cluster.run("n1", "pgrep -f '^ha-crmd'")
        assert cluster.run("n1", "service heartbeat reload && pgrep -f '^ha-crmd'") != former
        assert "n1" in cluster.run("n1", "crmadmin --dc_lookup")
        assert "Traceback" not in cluster.run("n1", "journalctl -u heartbeat")


def test_a_slow_reload_does_not_trigger_the_watchdog_of_systemd():
    with booted(image_for("heartbeat"), count=1) as cluster:
        cluster["n1"].write("/opt/slow/sitecustomize.py", inspect.getsource(slow_loading))
        cluster["n1"].write(
            "/etc/systemd/system/heartbeat.service.d/slow.conf", "[Service]\nEnvironment=PYTHONPATH=/opt/slow\n"
        )
        cluster.create("heartbeat")
        cluster.run("n1", "systemctl daemon-reload && systemctl start heartbeat")
        cluster.await_nodes(["n1"])
        former, began = rmd_pid(cluster), now()
        cluster.run("n1", "systemctl reload heartbeat")
        assert now() - began > len(slow_loading.SLOW_MODULES) * slow_loading.DELAY_S, "the delays took effect"
        assert rmd_pid(cluster) == former


def test_a_node_does_not_start_in_emergency_mode():
    with booted(image_for("heartbeat"), count=1) as cluster:
        machine = cluster["n1"]
        cluster.create("heartbeat")
        machine.write("/etc/systemd/system/emergency.service", IDLE_EMERGENCY_SHELL)
        machine.write("/etc/fstab", "data /srv tmpfs no-such-option 0 0\n")
        machine.run("systemctl enable heartbeat")
        machine.power_off()
        machine.power_on()
        boot_has_ended = "systemctl is-active emergency.target && systemctl list-jobs | grep 'No jobs'"
        wait_until(lambda: machine.boots == 2, 60, what="the second boot")
        wait_until(lambda: machine.run(boot_has_ended, check=False).returncode == 0, 60, 0.25, "emergency mode")
        assert machine.run("systemctl is-active heartbeat", check=False).stdout == "inactive\n"

        machine.run("rm /etc/fstab && systemctl daemon-reload && systemctl default")
        cluster.await_nodes(["n1"])


def test_the_unit_depends_on_corosync_only_on_that_layer():
    with booted(image_for("corosync"), count=1) as cluster:
        cluster.create("corosync")
        cluster.run("n1", "systemctl mask --now corosync")
        assert_fails(cluster, "start", "corosync is not running")
        cluster.run("n1", "systemctl unmask corosync && systemctl start heartbeat")

        # A reload writes the drop-in again.
        cluster.run("n1", "rm -r /run/systemd/system/heartbeat.service.d && systemctl daemon-reload")
        cluster.run("n1", "systemctl reload heartbeat && corosync-cfgtool -H 2>&1 | grep 'Could not shutdown'")
        cluster.run("n1", "systemctl stop corosync && ! rmd --status")

        cluster.run("n1", "rm -r /etc/ha.d/ha.cf /var/lib/heartbeat")
        cluster.create("heartbeat")
        cluster.run("n1", "systemctl start heartbeat")
        former = rmd_pid(cluster)
        cluster.run("n1", "! systemctl is-active corosync && systemctl stop corosync")
        assert rmd_pid(cluster) == former

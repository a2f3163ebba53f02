# SPDX-License-Identifier: GPL-2.0-or-later
"""A pair whose sbd follows Pacemaker outlives its disk, and a fencing waits until a node without the disk is reset.

No machine may reach a watchdog or a shared disk, so a script stands in for sbd. It asks whether the node is healthy
through Pacemaker's own library. tests/guests has the real sbd.
"""

from __future__ import annotations

import json
import subprocess
import time

import pytest

from tests.lab.hosts import wait_until
from tests.lab.machines import images
from tests.lab.machines.watchdogs import watchdogs
from tests.machines.cluster import TIMEOUT_S, booted

WATCHDOG_S = 10
SBD = f"""#!/bin/bash
[ ! -e /run/disk-hangs ] || exec sleep infinity
[ ! -e /run/disk-fails ] || exit 1
case $* in
"-d /dev/shared dump") printf 'Timeout (%s) : %s\\n' watchdog {WATCHDOG_S} loop 1 msgwait 20 ;;
"-d /dev/shared list") printf '0\\t%s\\tclear\\t\\n' $HOSTNAME ;;
watch)
    cd /run/sbd && mkdir inquisitor watcher pcmk && cp /bin/bash inquisitor/sbd
    cp /lab/watcher watcher/sbd && cp /bin/sleep pcmk/sbd
    exec -a "sbd: inquisitor" inquisitor/sbd -c '
        (exec -a "sbd: watcher: Pacemaker" pcmk/sbd infinity) &
        while sleep 1; do
            if /opt/sbd --query | grep -q -F "uname=\\"$HOSTNAME\\""; then
                echo >>/lab/watchdog-${{HOSTNAME%%.*}}
            fi
            [ ! -e /run/disk-hangs -a ! -e /run/disk-fails ] || continue
            echo >>/lab/watchdog-${{HOSTNAME%%.*}}
            [ -e /proc/${{disk:-0}} ] || {{ (exec -a "sbd: watcher: /dev/shared - slot: 0" watcher/sbd) & disk=$!; }}
        done' ;;
*) exit 1 ;;
esac
"""
"""Like sbd without -n, it has the host's name, both for its slot and in the CIB."""
WATCHER = """#include <unistd.h>
int main(void) {
    while (access("/run/disk-hangs", F_OK) && access("/run/disk-fails", F_OK)) usleep(200000);
    if (!vfork()) {
        while (!access("/run/disk-hangs", F_OK)) usleep(200000);
        _exit(0);
    }
}
"""
"""It exits if the disk fails. While the disk hangs, vfork keeps it in state D, as io_destroy does with sbd's."""
FENCE_SBD = """#!/bin/sh
# The message is written, and the target cannot read it.
[ "$(cat)" != action=metadata ] || exec /usr/sbin/fence_sbd.stock -o metadata
"""
UNIT = "[Service]\nRuntimeDirectory=sbd\nExecStart=/usr/sbin/sbd watch\nStandardError=null\n"


def await_leases(cluster):
    def have_leases():
        status = json.loads(cluster["n1"].run("ha fencing status --output-as json", check=False).stdout)
        return status["sbd_lease_obstacles"] == {"n1": "", "n2": ""} and len(status["sbd_slots"]) == 2

    wait_until(have_leases, TIMEOUT_S, every=1, what="a lease and a known slot on both nodes")


def replace_power_switch_by_sbd(cluster):
    watcher = cluster.machines.shared / "watcher"
    subprocess.run(["cc", "-x", "c", "-o", watcher, "-"], input=WATCHER, text=True, check=True)
    cluster.run_on_all("mv /usr/sbin/fence_sbd /usr/sbin/fence_sbd.stock")
    for machine in cluster.machines:
        machine.write("/usr/sbin/sbd", SBD, 0o755)
        machine.write("/usr/sbin/fence_sbd", FENCE_SBD, 0o755)
        machine.write("/etc/default/sbd", "SBD_DEVICE=/dev/shared\nSBD_PACEMAKER=yes\n")
        machine.write("/etc/systemd/system/sbd.service", UNIT)
    cluster.run_on_all("systemctl daemon-reload && systemctl start sbd")
    slots = ";".join(f"{machine.name}:{machine.host_name}" for machine in cluster.machines)
    with cluster.disturbing(*cluster.nodes):
        cluster.run("n1", f"ha fencing add disk fence_sbd 'pcmk_host_map={slots}' && ha fencing delete power")


def await_lost_disks(cluster, asked, lost):
    def are_reported():
        status = json.loads(cluster[asked].run("ha fencing status --output-as json", check=False).stdout)
        return [each["node"] for each in status["findings"] if each["sbd"]] == lost

    wait_until(are_reported, TIMEOUT_S, every=1, what=f"the loss of the disk on {lost} alone")


@pytest.mark.gate
def test_a_pair_outlives_its_disk_and_a_fencing_waits_for_the_reset():
    with (
        booted(images.with_product(images.pacemaker()), count=2) as cluster,
        watchdogs(cluster.machines, WATCHDOG_S, for_apphbd=False) as devices,
    ):
        cluster.run_on_all("cp /usr/sbin/cibadmin /opt/sbd && ha commands switch")
        cluster.create("corosync")
        cluster.start("corosync")
        cluster.add_services()
        cluster.run(
            "n1", "cibadmin.before-ha --query >/dev/null && ! /opt/sbd --query"
        )  # an sbd without a disk is refused
        replace_power_switch_by_sbd(cluster)
        await_leases(cluster)

        target = cluster.group_node()
        (other,) = set(cluster.nodes) - {target}
        cluster.run(other, "touch /run/disk-hangs")
        cluster.run(target, "touch /run/disk-fails")
        await_lost_disks(cluster, other, ["n1", "n2"])
        with cluster.disturbing():
            cluster.run("n1", "systemctl reload heartbeat")
        after = time.time() + 3

        def are_fed():
            assert devices.fired == [], "a healthy node was reset"
            return all(devices.last_fed(machine) > after for machine in cluster.machines)

        wait_until(are_fed, TIMEOUT_S, every=0.25, what="both watchdogs are fed without the disk")
        assert "cannot read the fencing disk on n1" in " ".join(cluster.run("n1", "! ha status --check").split())

        cluster.run(other, "rm /run/disk-hangs")
        await_lost_disks(cluster, other, [target])
        for command in ("ha cluster stop --dry-run", "! ha cluster roll --reboot --dry-run"):
            assert f"gets {target} reset" in " ".join(cluster.run(other, f"exec 2>&1; {command}").split())
        with cluster.disturbing(target, without=[target]):
            cluster.run(other, f"ha fencing fence {target}", timeout_s=180)
            assert devices.fired == [target]
        cluster.check_services(without=[target])
        assert cluster.group_node() == other

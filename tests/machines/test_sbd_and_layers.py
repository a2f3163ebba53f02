# SPDX-License-Identifier: GPL-2.0-or-later
"""sbd reads another slot or loses its disk, and a cluster moves from corosync to the built-in layer.

No machine may reach a watchdog or a shared disk, so scripts stand in for sbd and fence_sbd.
"""

from __future__ import annotations

import pytest

from tests.documents import REPOSITORY
from tests.lab.hosts import wait_until
from tests.machines.cluster import TIMEOUT_S
from tests.machines.services import DEVICE

ALPHA = "n1"
SWAPPED = "n1:1;n2:3;n3:2"
WRONG_SLOT = "would reset n3, whose sbd reads that slot, but sbd on n2 reads the slot 2"
SBD = """#!/bin/bash
# `watch` has the names and titles of sbd's processes. Its inquisitor outlives the watcher, as the real one does.
case $* in
"-d /dev/shared dump") echo "Timeout (msgwait)  : 120" ;;
"-d /dev/shared list") printf '%s\\t%s\\tclear\\t\\n' 1 1 2 2 3 3 ;;  # the slots are named as the outlets
watch)
    mkdir -p /run/inquisitor /run/watcher && cp /bin/bash /run/inquisitor/sbd && cp /bin/sleep /run/watcher/sbd
    exec -a "sbd: inquisitor" /run/inquisitor/sbd -c '
        (exec -a "sbd: watcher: /dev/shared - slot: ${HOSTNAME#n}" /run/watcher/sbd infinity) &
        echo $! >/run/watcher/pid; sleep infinity; :' ;;
*) exit 1 ;;
esac
"""
FENCE_SBD = """#!/bin/sh
# Like fence_sbd before fence-agents 4.17, it needs `devices`. It cuts the power instead of writing a message.
options=$(cat)
case $options in
action=metadata) exec /usr/sbin/fence_sbd.stock -o metadata ;;
*devices=/dev/shared*) echo "$options" | sed 's|^devices=.*|{switch}|' | fence_apc ;;
*) echo "No SBD devices specified" >&2; exit 1 ;;
esac
""".format(switch="\\n".join(f"{name}={value}" for name, value in DEVICE.items() if not name.startswith("pcmk_")))


def replace_power_switch_by_sbd(cluster):
    cluster.run_on_all("mv /usr/sbin/fence_sbd /usr/sbin/fence_sbd.stock")
    for machine in cluster.machines:
        machine.write("/usr/sbin/sbd", SBD, 0o755)
        machine.write("/usr/sbin/fence_sbd", FENCE_SBD, 0o755)
        machine.write("/etc/default/sbd", "SBD_DEVICE=/dev/shared\nSBD_PACEMAKER=no\nSBD_SYNC_RESOURCE_STARTUP=no\n")
        machine.write("/etc/systemd/system/sbd.service", "[Service]\nExecStart=/usr/sbin/sbd watch\n")
    cluster.run_on_all("systemctl daemon-reload && systemctl start sbd")
    with cluster.disturbing(*cluster.nodes):
        cluster.run(ALPHA, f"ha fencing add disk fence_sbd pcmk_host_map='{SWAPPED}'")
        cluster.run(ALPHA, "ha fencing delete power --force")


@pytest.mark.cluster(is_spoiled_after=True)
def test_a_node_that_loses_its_sbd_disk_is_fenced_and_its_services_move(shared):
    with shared as cluster:
        replace_power_switch_by_sbd(cluster)
        for command in ("ha config check", "ha fencing drill"):
            output = " ".join(cluster.run(ALPHA, f"! {command}").split())
            assert "set stonith-timeout to 144" in output and WRONG_SLOT in output
        cluster.witness.unfenceable.add("n2")
        assert WRONG_SLOT in " ".join(cluster.run(ALPHA, "! ha fencing fence n2 2>&1").split())
        cluster.run(ALPHA, "stonith_admin --history n2 --cleanup")
        with cluster.disturbing(*cluster.nodes):  # the device restarts
            cluster.run(ALPHA, f"crm_resource -r disk --set-parameter pcmk_host_map -v '{DEVICE['pcmk_host_map']}'")
        cluster.run(ALPHA, "crm_attribute --name stonith-timeout --update 144 && ha config check && ha fencing drill")

        node = cluster.group_node()

        def await_warnings(count):
            log = "/var/log/heartbeat/ha-log"
            is_logged = lambda: cluster[node].read(log).count("will reset this node") == count  # noqa: E731
            wait_until(is_logged, TIMEOUT_S, every=0.25, what="the warning of the reset")

        with cluster.disturbing(node):
            cluster.run(node, "kill $(cat /run/watcher/pid)")
            await_warnings(1)
            cluster.run(node, "systemctl reload heartbeat")
            await_warnings(2)  # from the new stonithd
            cluster.cut_power(node)  # as the watchdog does
        cluster.check_services()
        assert cluster.group_node() != node


@pytest.mark.cluster("corosync", is_spoiled_after=True)
def test_a_cluster_on_corosync_moves_to_the_built_in_layer_without_stopping_resources(shared):
    rack = "crm_attribute --node n2 --name rack"
    with shared as cluster:
        cluster.run(ALPHA, f"{rack} --update seven && echo 'initdead 77' >>/etc/ha.d/ha.cf")
        cluster.remove_token_rounds()
        events = cluster.machines.events()
        cluster.follow(REPOSITORY / "docs/howto/change-layer.md", "The steps")
        cluster.check_services()
        assert cluster.machines.events() == events
        assert cluster.run(ALPHA, f"{rack} --query --quiet") == "seven\n"
        cluster.run_on_all("! pidof corosync && ha config check")
        cluster.run_on_all("grep -x 'initdead 77' /etc/ha.d/ha.cf && grep corosync /etc/ha.d/ha.cf.old")

# SPDX-License-Identifier: GPL-2.0-or-later
"""A remote node with Debian's pacemaker_remote service is fenced only when it has failed, and then once."""

from tests.lab.hosts import wait_until
from tests.lab.machines import images
from tests.lab.remoted import KEY_FILE
from tests.machines.cluster import SYSTEMCTL, TIMEOUT_S, running

INSTALL_KEY = f"install -D -m 640 -g haclient <(echo lab-key) {KEY_FILE}"


def test_a_remote_node_survives_a_failed_move_of_its_connection_and_is_fenced_when_its_daemon_dies():
    image = images.with_product(images.pacemaker_remote())
    with running("heartbeat", image, count=2, spare=1) as cluster:
        remote = cluster["n3"]
        cluster.run_on_all(f"{SYSTEMCTL} disable --now pacemaker_remote && rm -f {KEY_FILE}")
        cluster.run_on_all(f"bash -c '{INSTALL_KEY}'", ["n1", "n3"])
        cluster.run("n3", f"{SYSTEMCTL} enable pacemaker_remote && systemctl restart pacemaker_remote")
        with cluster.disturbing("n1", "n2"):
            cluster.run("n1", "crm_standby --node n2 --update on")
        cluster.run("n1", f"ha node add --remote n3 --address {remote.address} --reconnect-interval 1h")
        with cluster.disturbing("n1", without=cluster.nodes):
            cluster.run("n1", "crm_resource --move --resource store --node n3 && crm_standby --node n2 --delete")
            cluster.run("n1", "crm_resource --wait")
        assert cluster.group_node() == "n3"

        with cluster.disturbing("n2", without=cluster.nodes):  # n2 has no key
            cluster.run("n1", "crm_resource --move --resource n3 --node n2 && crm_resource --wait")
        assert "n1" in cluster.run("n1", "crm_resource --locate --resource n3")
        assert KEY_FILE in cluster.run("n1", "ha status")
        assert (cluster.group_node(), cluster.switch.fenced) == ("n3", [])

        boots = remote.boots
        cluster.to_be_fenced.append("n3")
        with cluster.disturbing("n1", "n2", "n3"):
            cluster.run("n3", "systemctl kill --signal KILL pacemaker_remote")
            remote.await_boot(after=boots)
            wait_until(lambda: cluster.hosts_of("shop"), TIMEOUT_S, what="the group is recovered")
        assert cluster.group_node() in cluster.nodes

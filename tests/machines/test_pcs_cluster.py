# SPDX-License-Identifier: GPL-2.0-or-later
"""The commands of pcs that need pcsd and systemd set up, start, stop and destroy a cluster on corosync."""

from tests.lab.machines import images
from tests.machines import services
from tests.machines.cluster import booted

SETUP = "pcs cluster setup lab n1 addr=192.0.2.1 n2 addr=192.0.2.2 n3 addr=192.0.2.3"
START = "pcs cluster start --all --wait"


def test_pcs_sets_up_starts_stops_and_destroys_a_cluster():
    with booted(images.with_product(images.pacemaker())) as cluster:
        nodes = cluster.nodes
        cluster.run_on_all("ha commands switch && echo hacluster:for-this-lab | chpasswd && systemctl start pcsd")
        cluster.run_on_all("rm /etc/corosync/corosync.conf")  # Debian's example, which pcs takes for a cluster
        cluster.run("n1", "pcs host auth n1 n2 n3 -u hacluster -p for-this-lab")
        cluster.run("n1", f"{SETUP} --enable && {START}")
        assert (
            cluster.run("n2", "rmd --status >/dev/null && systemctl is-enabled corosync pacemaker").split()
            == ["enabled"] * 2
        )
        cluster.add_services()
        cluster.check_services()
        status = cluster.run("n1", "pcs status && pcs quorum status")
        assert all(text in status for text in ("heartbeat", "pacemaker: active/enabled", "Quorate:          Yes"))

        node = cluster.group_node()
        with cluster.disturbing(node, without=[node]):
            cluster.run("n1", f"pcs cluster stop {node}")
        cluster.check_services(without=[node])
        with cluster.disturbing():
            cluster.run("n1", f"pcs cluster start {node} --wait")
        cluster.check_services()

        with cluster.disturbing(*nodes, without=nodes):
            cluster.run("n1", "pcs cluster stop --all")
        assert not any(cluster.hosts_of(name) for name in (*services.GROUP, services.CLONED))
        with cluster.disturbing(*nodes):
            cluster.run("n1", START)
        cluster.check_services()

        with cluster.disturbing(*nodes, without=nodes):
            cluster.run("n1", "pcs cluster destroy --all --force")
        assert not any(cluster.hosts_of(name) for name in (*services.GROUP, services.CLONED))
        cluster.run("n1", f"{SETUP} --start --wait")
        assert "shop" not in cluster.run("n1", "cibadmin --query --scope resources")
        cluster.run_on_all("grep -rq shop /var/lib/heartbeat/crm/destroyed-*")

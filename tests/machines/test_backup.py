# SPDX-License-Identifier: GPL-2.0-or-later
"""Key rotation, backup, destroy and restore, under a web page."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

import pytest

from tests.lab.machines import power_switch
from tests.machines.cluster import Cluster, booted, image_for
from tests.machines.logins import SETTING, forbid_root_login
from tests.machines.page import fetching, install, serving

TO_THIS_MACHINE = '#!/bin/sh\nshift\nexec sh -c "$*"\n'
CONFIGURATION = "cibadmin --query --scope configuration"


def refusal(cluster: Cluster, node: str, command: str) -> str:
    return cluster.run(node, f"{command}; test $? = 107")


def rotate(cluster: Cluster, key_file: str, membership: str) -> None:
    (before,) = set(cluster.run_on_all(f"sha256sum {key_file}"))
    view = cluster.run("n1", membership)
    with fetching(cluster) as client:
        cluster.run("n1", "ha keys rotate")
        cluster.run("n2", "ha option set cluster-recheck-interval=14min")  # needs messages under the new key
    (after,) = set(cluster.run_on_all(f"sha256sum {key_file}"))
    assert after != before and cluster.run("n1", membership) == view and not client.gaps()


def destroy(cluster: Cluster) -> None:
    with cluster.disturbing(*cluster.nodes, without=cluster.nodes):
        cluster.run("n1", "ha cluster destroy --all --yes")
    assert not cluster.hosts_of("nginx") and not cluster.hosts_of("corosync")
    left = "find /etc/ha.d /var/lib/heartbeat -type f | xargs dpkg-query --search && test -f /etc/ha.d/shellfuncs"
    cluster.run_on_all(f"{left} && ! systemctl is-enabled heartbeat")


def confirm(cluster: Cluster, configuration: str) -> None:
    assert "ha cluster restore --confirm" in cluster.run("n2", "ha status")
    assert not cluster.hosts_of("nginx")
    cluster.run("n2", "ha cluster restore --confirm")
    with fetching(cluster):
        assert cluster.run("n1", CONFIGURATION) == configuration


def save_with_a_secret(cluster: Cluster) -> str:
    """Make a backup on the last node, and return the configuration that it holds."""
    with cluster.disturbing(*cluster.nodes):
        cluster.run("n1", "cibsecret stash power password")
    rotate(cluster, "/etc/ha.d/authkeys", "cat /var/lib/heartbeat/ccm/* | sha256sum")
    cluster.run(cluster.nodes[-1], "ha cluster backup saved && test $(stat -c %a saved) = 600")
    assert "on n1: a cluster is running" in refusal(cluster, cluster.nodes[-1], "ha cluster restore saved")
    return cluster.run("n1", CONFIGURATION)


@contextlib.contextmanager
def restored_onto_empty_machines(saved: str, count: int) -> Iterator[Cluster]:
    with booted(image_for("heartbeat"), count) as cluster:
        for machine in cluster.machines:
            install(machine)
        forbid_root_login(cluster.machines, without_setting=cluster.nodes)
        cluster[cluster.nodes[-1]].write("/root/saved", saved, 0o600)
        assert "or set HA_SSH_USER" in cluster.run(cluster.nodes[-1], "ha cluster restore saved; test $? = 69")
        cluster.run(cluster.nodes[-1], f"{SETTING} ha cluster restore saved")
        assert set(cluster.run_on_all("cibsecret get power password")) == {f"{power_switch.PASSWORD}\n"}
        yield cluster


@pytest.mark.gate
def test_a_backup_with_a_secret_restores_the_cluster_onto_empty_machines():
    with serving("heartbeat", count=2) as cluster:
        forbid_root_login(cluster.machines)
        configuration = save_with_a_secret(cluster)
        destroy(cluster)
        saved = cluster["n2"].read("/root/saved")

    with restored_onto_empty_machines(saved, 2) as cluster:
        confirm(cluster, configuration)


def test_a_restore_is_refused_while_a_node_is_in_doubt():
    with serving("heartbeat") as cluster:
        configuration = save_with_a_secret(cluster)
        with cluster.disturbing("n3", without=["n3"]):
            cluster.run("n3", "ha cluster destroy --yes")
        assert "old key: n3" in refusal(cluster, "n1", "ha keys rotate")

        # Every name now leads to the empty n3, which also has the address of n2 without announcing it.
        cluster["n3"].write("/root/here", TO_THIS_MACHINE, 0o755)
        address = f"{cluster['n2'].address}/32 dev eth0"
        cluster.run("n3", f"sysctl net.ipv4.conf.eth0.arp_ignore=3 && ip address add {address} scope host")
        found = refusal(cluster, "n3", "HA_SSH=/root/here ha cluster restore saved")
        assert "n1 answers: the cluster's port" in found and "n2 answers: another machine" in found
        assert "n3 answers" not in found
        cluster.run("n3", f"ip address delete {address}")

        destroy(cluster)
        saved = cluster["n3"].read("/root/saved")

    with restored_onto_empty_machines(saved, 3) as cluster:
        cluster["n3"].power_off()
        cluster.run("n1", "until crm_mon -1 | grep UNCLEAN; do sleep 1; done; crm_resource --wait")
        assert "might be fenced: n3" in refusal(cluster, "n1", "ha cluster restore --confirm")
        cluster["n3"].power_on()
        cluster.settle()
        confirm(cluster, configuration)


def test_a_cluster_on_corosync_is_restored_from_the_backup_that_destroy_saves():
    with serving("corosync", count=2) as cluster:
        rotate(cluster, "/etc/corosync/authkey", "corosync-quorumtool | grep 'Ring ID'")
        with cluster.disturbing("n2"):  # n2 reads the new key, and joins only if n1 has really loaded it
            cluster.run("n2", "systemctl stop heartbeat && systemctl restart corosync && systemctl start heartbeat")
        configuration = cluster.run("n1", CONFIGURATION)
        cluster.run("n1", "ha option set maintenance-mode=true")
        assert "nginx still runs" in refusal(cluster, "n1", "ha cluster destroy --all --yes")
        cluster.run("n1", "ha option unset maintenance-mode")
        destroy(cluster)
        cluster.run("n1", "ha cluster restore /var/backups/heartbeat/*")
        confirm(cluster, configuration)

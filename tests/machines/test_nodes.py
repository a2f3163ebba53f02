# SPDX-License-Identifier: GPL-2.0-or-later
"""Nodes join, a disk fills up, the package is removed, and a node is added and deleted by hand."""

import re

import pytest

from tests.machines import services
from tests.machines.cases import LAYERS
from tests.machines.cluster import COROSYNC_CONF, INSTALL, booted, deliver_package, image_for, running

FOURTH_NODE = "    node {\n        name: n4\n        nodeid: 4\n        ring0_addr: 192.0.2.4\n    }\n"


def change_corosync_conf(cluster, change):
    for name in cluster.nodes:
        cluster[name].write(COROSYNC_CONF, change(cluster[name].read(COROSYNC_CONF)))
    cluster.run("n1", "corosync-cfgtool -R")


def set_up_as_the_manual_does(cluster, layer):
    cluster.init(layer)
    cluster.run("n1", "mkdir -p /etc/ha.d/check.d && install -m 750 -g haclient /etc/hostname /etc/ha.d/check.d/ready")
    cluster.run_on_all("ha cluster join --from n1", cluster.nodes[1:])
    assert cluster.run("n2", "stat -c '%a %G' /etc/ha.d/check.d/ready") == "750 haclient\n"
    if layer == "corosync":
        cluster.run_on_all("systemctl enable corosync && systemctl restart corosync")
    cluster.run_on_all("systemctl enable --now heartbeat")
    cluster.add_services()
    cluster.check_services()


def add_and_delete_a_node(cluster, layer):
    with cluster.disturbing():
        if layer == "corosync":
            change_corosync_conf(cluster, lambda text: re.sub(r"(?<=nodelist \{\n)", FOURTH_NODE, text))
            cluster.run("n4", "ha cluster join --from n1")
        else:
            cluster.run("n4", "ha cluster join --new --self n4 --from n1")
            cluster.run("n1", "ha node add n4")
        cluster.start(layer, ["n4"])
        cluster.nodes.append("n4")
    cluster.check_services()

    with cluster.disturbing(cluster.group_node()):
        cluster.run("n1", "ha resource move store n4")
    assert cluster.group_node() == "n4"
    with cluster.disturbing("n4"):
        cluster.run("n4", "systemctl disable --now heartbeat")
        cluster.nodes.remove("n4")
        if layer == "corosync":
            cluster.run("n4", "systemctl disable --now corosync")
            change_corosync_conf(cluster, lambda text: text.replace(FOURTH_NODE, ""))
        cluster.run_on_all("while crm_node --partition | grep -qw n4; do sleep 0.2; done")  # A member is not deleted.
        cluster.run("n1", "ha node delete n4")
    cluster.check_services()
    assert [node["name"] for node in cluster.status("n2")["nodes"]] == ["n1", "n2", "n3"]


def fill_a_disk(cluster):
    node = cluster.group_node()
    with cluster.disturbing():
        cluster[node].fill_disk()
        assert cluster[node].run("echo text >/var/lib/heartbeat/more", check=False).returncode
        cluster.run(node, "crm_attribute --name note --update written")
    assert node in cluster.run(node, "until ha metrics | grep '^ha_cib_disk_failing{.* 1'; do sleep 1; done")
    with cluster.disturbing(node, without=[node]):
        cluster.run(node, "systemctl stop heartbeat")
    cluster.check_services(without=[node])

    cluster[node].free_disk()
    with cluster.disturbing():
        cluster.run(node, "systemctl start heartbeat")
    cluster.check_services()
    assert cluster.run(node, "crm_attribute --name note --query --quiet") == "written\n"


def remove_reinstall_and_purge_the_package(cluster):
    leftovers = (
        "find /usr /etc/systemd /etc/init.d /run/systemd/system ! -type d -regex '.*/\\(ha/\\|heartbeat[.-]\\).*'"
    )
    node = cluster.group_node()
    with cluster.disturbing(node, without=[node]):
        cluster.run(node, "apt-get remove -y heartbeat-ha")
        assert not cluster[node].processes("ha-*") and node not in cluster.hosts_of(services.CLONED)
    cluster.check_services(without=[node])

    deliver_package(cluster[node])
    with cluster.disturbing():
        cluster.run(node, f"{INSTALL} && systemctl enable --now heartbeat")
    cluster.check_services()

    with cluster.disturbing(node, without=[node]):
        output = cluster.run(node, "apt-get purge -y heartbeat-ha")
    cluster.check_services(without=[node])
    assert "/etc/ha.d" in output and cluster[node].path("/etc/ha.d/ha.cf").exists()
    assert cluster.run(node, f"{leftovers} ! -path '/usr/lib/heartbeat/*'; dpkg-divert --list heartbeat-ha") == ""


@pytest.mark.parametrize("layer", LAYERS)
def test_nodes_join_a_disk_fills_and_the_package_is_removed(layer):
    with booted(image_for(layer)) as cluster:
        set_up_as_the_manual_does(cluster, layer)
        fill_a_disk(cluster)
        remove_reinstall_and_purge_the_package(cluster)


@pytest.mark.parametrize("layer", LAYERS)
def test_a_node_is_added_and_deleted_by_hand(layer):
    with running(layer, spare=1) as cluster:
        add_and_delete_a_node(cluster, layer)

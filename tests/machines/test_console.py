# SPDX-License-Identifier: GPL-2.0-or-later
"""Builds the service of docs/tutorial.md by the console's forms alone, restores it from the history, and fences.

Chromium runs in the network namespace of a node, and reaches mgmtd on the loopback there. n4 plays the libvirt host.
"""

from __future__ import annotations

import contextlib

import pytest

from tests.machines.cluster import SYSTEMCTL, booted, image_for
from tests.machines.test_tutorial import VIRSH
from tests.real.support import browser
from tests.real.support.console_forms import choose_action, confirm, press, submit
from tests.real.support.console_history import restore_configuration

pytestmark = pytest.mark.skipif(not browser.CHROMIUM, reason=browser.NO_CHROMIUM)

CONSOLE = "http://127.0.0.1:5560"
ADDRESS = "192.0.2.100"
POWER = {
    "Name": "power", "Agent": "fence_virsh", "ip": "192.0.2.4", "ipport": "22", "username": "root",
    "identity_file": "/root/.ssh/id_ed25519", "pcmk_host_list": "n1 n2 n3",
}  # fmt: skip
VIP = {"Name": "vip", "Agent": "IPaddr2", "ip": ADDRESS, "cidr_netmask": "24", "Group": "web"}
NGINX = {"Name": "nginx", "Agent": "nginx", "Group": "web"}


def open_view(page, name):
    press(page.get_by_role("navigation", name="Views"), name)


def serving_node(cluster, client="n4"):
    return cluster.run(client, f"curl -sS --max-time 3 --retry 10 --retry-all-errors http://{ADDRESS}/").split()[-1]


@contextlib.contextmanager
def console_of_a_new_cluster(cluster, node):
    """Start the cluster, and yield the node's console with an administrator logged in."""
    cluster.run_on_all(f"{SYSTEMCTL} disable --now nginx && hostname -s > /var/www/html/index.html")
    cluster.create("heartbeat")
    cluster.start("heartbeat")
    cluster.settle()
    cluster.run(node, "ha web enable")
    token = cluster[node].run("ha web token create tester --role admin").stdout.strip()
    with cluster[node].network(), browser.chromium() as chromium, browser.watched_page(chromium, CONSOLE) as page:
        page.goto(f"{CONSOLE}/#token={token}")
        yield page


def add_the_group(page):
    open_view(page, "Cluster")
    submit(page, "Add resource", VIP, "group web")
    submit(page, "Add resource", NGINX, "vip -> vip, nginx")


def build_the_service(cluster, page):
    open_view(page, "Fencing")
    submit(page, "Add fence device", POWER, "fence device power")
    add_the_group(page)
    press(page, "Constraints")
    submit(page, "Add location", {"Resource": "web", "Node": "n1", "Score": "100"}, "location-web-n1")
    assert serving_node(cluster) == "n1"


def undo_a_change(cluster, page):
    before = cluster.run("n2", "ha config export")
    submit(page, "Edit location-web-n1", {"Node": "n3"}, "n1 -> n3")
    assert serving_node(cluster) == "n3"
    restore_configuration(page, changes_back=1)
    assert cluster.run("n2", "ha config export") == before
    assert serving_node(cluster) == "n1"


def fence_the_serving_node(cluster, page):
    page.goto(f"{CONSOLE}/#/nodes/n1")
    choose_action(page, "Fence")
    page.get_by_role("dialog").get_by_label("Action").select_option("Power off")
    cluster.to_be_fenced.append("n1")
    confirm(page, "n1 will be fenced (off) by power")
    assert serving_node(cluster) in ("n2", "n3")


def test_the_packaged_console_starts_a_service():
    with booted(image_for("heartbeat"), 1) as cluster, console_of_a_new_cluster(cluster, "n1") as page:
        cluster.run("n1", "crm_attribute --name stonith-enabled --update false")
        add_the_group(page)
        assert serving_node(cluster, client="n1") == "n1"


def test_forms_build_the_tutorials_service_and_the_history_restores_it():
    with booted(image_for("heartbeat"), 4) as cluster:
        cluster.nodes.remove("n4")
        cluster["n4"].write("/usr/bin/virsh", VIRSH, 0o755)
        with console_of_a_new_cluster(cluster, "n2") as page, cluster.disturbing(*cluster.nodes, without=["n1"]):
            build_the_service(cluster, page)
            undo_a_change(cluster, page)
            fence_the_serving_node(cluster, page)

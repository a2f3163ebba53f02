# SPDX-License-Identifier: GPL-2.0-or-later
"""The README's cluster serves its page through a reboot and a power cut of the node that serves it."""

import urllib.request

from tests.documents import REPOSITORY, blocks
from tests.lab.hosts import wait_until
from tests.lab.machines import power_switch
from tests.machines.cluster import TIMEOUT_S, booted, image_for
from tests.machines.page import install


def page(cluster):
    """Return the page as a client gets it, or "" if there is no answer."""
    client = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with cluster.machines.network(), client.open("http://192.0.2.100/", timeout=1) as response:
            return response.read().decode().strip()
    except OSError:
        return ""


def await_page(cluster, but_not_from=""):
    return wait_until(lambda: (name := page(cluster)) != but_not_from and name, TIMEOUT_S, 0.1, "the page")


def test_the_page_survives_a_reboot_and_a_power_cut():
    (example,) = (block.text for block in blocks(REPOSITORY / "README.md") if block.kind == "yaml")
    assert f"ip: {power_switch.ADDRESS}," in example
    with booted(image_for("heartbeat"), 2) as cluster:
        for machine in cluster.machines:
            install(machine)
        cluster.create("heartbeat")
        cluster.start("heartbeat")
        cluster.settle()
        cluster["n1"].write(
            "/root/cluster.yaml", example.replace("username:", f"ipport: {power_switch.PORT}, username:")
        )
        cluster.run("n1", "ha apply cluster.yaml")

        # The example has no stickiness, so resources may also move to a node that returns.
        with cluster.disturbing(*cluster.nodes):
            cluster[await_page(cluster)].reboot()
        assert [await_page(cluster)] == cluster.hosts_of("nginx")
        with cluster.disturbing(*cluster.nodes):
            serving = await_page(cluster)
            cluster.cut_power(serving)
            await_page(cluster, but_not_from=serving)
        assert [await_page(cluster)] == cluster.hosts_of("nginx")

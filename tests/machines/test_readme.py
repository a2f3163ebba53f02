# SPDX-License-Identifier: GPL-2.0-or-later
"""The README's cluster serves its page through a reboot of each node and a power cut."""

import urllib.request

from tests.documents import REPOSITORY, blocks
from tests.lab.hosts import wait_until
from tests.lab.machines import power_switch
from tests.machines import services
from tests.machines.cluster import TIMEOUT_S, booted, image_for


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


def test_the_page_survives_reboots_and_a_power_cut():
    (example,) = (block.text for block in blocks(REPOSITORY / "README.md") if block.kind == "yaml")
    assert f"ip: {power_switch.ADDRESS}," in example
    with booted(image_for("heartbeat")) as cluster:
        cluster.run_on_all("systemctl disable --now nginx && hostname >/var/www/html/index.html")
        for machine in cluster.machines:
            machine.write("/etc/systemd/system/nginx.service.d/lab.conf", services.RECORDING)
        cluster.run_on_all("systemctl daemon-reload")
        cluster.create("heartbeat")
        cluster.start("heartbeat")
        cluster.settle()
        cluster["n1"].write(
            "/root/cluster.yaml", example.replace("username:", f"ipport: {power_switch.PORT}, username:")
        )
        cluster.run("n1", "ha apply cluster.yaml")

        # The example has no stickiness, so resources may also move to a node that returns.
        for name in cluster.nodes:
            with cluster.disturbing(*cluster.nodes):
                cluster[name].reboot()
            assert [await_page(cluster)] == cluster.hosts_of("nginx")
        with cluster.disturbing(*cluster.nodes):
            serving = await_page(cluster)
            cluster.cut_power(serving)
            await_page(cluster, but_not_from=serving)
        assert [await_page(cluster)] == cluster.hosts_of("nginx")

# SPDX-License-Identifier: GPL-2.0-or-later
"""Follows docs/howto/proxy.md, while a client writes through the proxy. The clients have a network of their own."""

import signal

from ha.cib.language.required_links import CARRIERS
from ha.lib.log_events import OperationFinished
from tests.lab.hosts import wait_until
from tests.lab.machines import images
from tests.lab.machines.machine import CLIENT_NET
from tests.lab.writing_client import writing
from tests.machines import proxy_recipe
from tests.machines.cluster import TIMEOUT_S
from tests.machines.proxy_recipe import PAGE, RESOURCE, reader
from tests.machines.recipes import await_no_warning, holders, in_use
from tests.machines.witness import logged_events
from tests.real.support.false_alarms import assert_no_false_alarm
from tests.real.support.recipes import section

ADDRESS = f"{CLIENT_NET}.100"


def add_address(cluster, proxy):
    edit = f"sed -i 's/{proxy_recipe.ADDRESS}/{ADDRESS}/; s/systemd:nginx/systemd:{proxy}/' proxy.yaml"
    _example, *commands = section(PAGE, "Add the address", "Move the address, and patch the nodes")
    reader(cluster, {"proxy.yaml .": f"proxy.yaml . && {edit}"}).follow(commands)
    await_no_warning(cluster)
    assert_no_false_alarm(cluster["n1"])


def holder(cluster, but_not=""):
    """Wait until exactly one node has the address, and return it."""

    def only_one():
        names = holders(cluster, ADDRESS)
        return names[0] if len(names) == 1 and names != [but_not] else ""

    return wait_until(only_one, TIMEOUT_S, every=0.3, what="one node with the address")


def starts(cluster):
    events = (each for machine in cluster.machines for each in logged_events(machine))
    return sum(isinstance(e, OperationFinished) and (e.resource, e.operation) == (RESOURCE, "start") for e in events)


def await_carriers(cluster, state, count):
    """Wait until the CIB has this state of the clients' link for so many nodes."""

    def is_reported():
        status = cluster["n1"].run("cibadmin --query --scope status").stdout
        return status.count(f'name="{CARRIERS}" value="eth1/{state}/') == count

    wait_until(is_reported, TIMEOUT_S, every=0.5, what=f"{count} links in the state {state}")


def pull_cables(cluster, client):
    """The address leaves a pulled cable and does not return. Then the switch reboots, which moves nothing."""
    first, machines = holder(cluster), cluster.machines
    with client.measuring("pulled cable"):
        machines.client_link(first, up=False)
        second = holder(cluster, but_not=first)
    cluster.settle()
    assert f"no-carrier:{first},eth1" in [each["id"] for each in cluster.status(second)["problems"]]
    assert "eth1 has no carrier there" in cluster.run(second, f"! ha resource move {RESOURCE} {first}")
    before = starts(cluster)
    machines.client_link(second, up=False)
    await_carriers(cluster, "no-carrier", 2)
    machines.client_link(first, up=True)
    await_carriers(cluster, "returned", 1)
    machines.client_link(second, up=True)
    await_carriers(cluster, "up", 2)
    await_no_warning(cluster)
    assert (holder(cluster), starts(cluster)) == (second, before)


def freeze_proxy(cluster, client, proxy):
    """The address leaves a frozen proxy, and the cluster starts that again by itself."""
    name = holder(cluster)
    cluster.witness.frozen_units.add(proxy)
    with client.measuring("frozen proxy"):
        for process in cluster[name].processes(proxy):
            process.signal(signal.SIGSTOP)
        holder(cluster, but_not=name)
    await_no_warning(cluster)
    assert cluster.hosts_of(proxy) == cluster.nodes


def assert_the_check_needs_no_backend(cluster):
    code = "curl --silent --output /dev/null --write-out '%{http_code} '"
    alive, page = cluster.run("n1", f"{code} http://{ADDRESS}/alive; {code} http://{ADDRESS}/").split()
    assert alive in ("200", "204") and page in ("502", "503")


def test_a_client_writes_through_nginx():
    move, roll = section(PAGE, "Move the address, and patch the nodes", "What clients see")
    with in_use(images.with_product(proxy_recipe.servers()), count=2) as cluster:
        cluster.machines.add_client_network()
        proxy_recipe.prepare(cluster)
        add_address(cluster, "nginx")
        assert_the_check_needs_no_backend(cluster)
        with proxy_recipe.service(cluster, ADDRESS) as service, writing(cluster.machines.network, service) as client:
            before = holder(cluster)
            with client.measuring("switchover"):
                reader(cluster).follow([move])
            assert holder(cluster) != before

            pull_cables(cluster, client)
            freeze_proxy(cluster, client, "nginx")

            crashed = holder(cluster)
            with client.waiting("power cut"), client.measuring("power cut"):
                cluster.cut_power(crashed)
            cluster.settle()
            assert holder(cluster) != crashed and cluster.hosts_of("nginx") == cluster.nodes

            boots, moves = [each.boots for each in cluster.machines], starts(cluster)
            with client.measuring("roll"):
                reader(cluster).follow([roll])
                cluster["n1"].await_boot(after=boots[0])
                cluster.settle()
                await_no_warning(cluster)
            assert [each.boots for each in cluster.machines] == [count + 1 for count in boots]
            assert holder(cluster) == "n2" and starts(cluster) - moves <= 2, "the node of the command goes last"
            assert not client.lost()


def test_haproxy_on_three_nodes_without_fencing():
    image = images.with_packages(proxy_recipe.servers(), "haproxy")
    with in_use(images.with_product(image)) as cluster:
        cluster.machines.add_client_network()
        cluster.run_on_all("systemctl disable --now nginx")
        reader(cluster).follow(section(PAGE, "With HAProxy", "Without a fence device"))
        add_address(cluster, "haproxy")
        assert_the_check_needs_no_backend(cluster)
        with proxy_recipe.service(cluster, ADDRESS) as service, writing(cluster.machines.network, service) as client:
            freeze_proxy(cluster, client, "haproxy")
            cluster.run("n1", "ha option set stonith-enabled=false takeover-grace=0")
            crashed = cluster[holder(cluster)]
            with client.measuring("power cut"):
                crashed.power_off()
            crashed.power_on()
            crashed.await_boot(after=1)
            assert not client.lost()

# SPDX-License-Identifier: GPL-2.0-or-later
"""An address runs once, and needs no cleanup, after its interface was deleted or switched off."""

from __future__ import annotations

import pytest

from tests.lab.hosts import wait_until
from tests.machines.cluster import TIMEOUT_S

ADDRESS = "198.51.100.100"
CONFIGURATION = f"""resources:
  vip:
    agent: IPaddr2
    params: {{ip: {ADDRESS}, nic: clients, cidr_netmask: 24}}
    monitor: 1s
"""
ADD = "ip link add clients up type veth peer name switch && ip link set switch up"
DELETE = "ip link delete clients"


def status(cluster):
    return cluster["n1"].run("cibadmin --query --scope status").stdout


def holders(cluster):
    return [each.name for each in cluster.machines if ADDRESS in each.run("ip -o address").stdout]


@pytest.mark.cluster(nodes=2)
def test_the_address_returns_with_its_interface(shared):
    with shared as cluster, cluster.disturbing(*cluster.nodes):
        cluster.run_on_all(ADD)
        cluster["n1"].run("ha apply --merge --yes /dev/stdin", input=CONFIGURATION)
        wait_until(lambda: holders(cluster), TIMEOUT_S, every=0.5, what="the address")

        cluster.run_on_all(DELETE)
        banned = 'name="fail-count-vip#start_0" value="INFINITY"'
        wait_until(lambda: status(cluster).count(banned) == len(cluster.nodes), TIMEOUT_S, every=1, what="the bans")
        cluster.run_on_all(ADD)
        wait_until(lambda: holders(cluster), TIMEOUT_S, every=0.5, what="the address is back")
        wait_until(lambda: "vip_last_failure_0" not in status(cluster), TIMEOUT_S, every=1, what="no failure")
        assert "fail-count-vip" not in status(cluster) and len(holders(cluster)) == 1

        cluster.run("n1", "ha resource delete vip")
        cluster.run_on_all(DELETE)


@pytest.mark.cluster(nodes=2)
def test_the_address_leaves_an_interface_that_is_switched_off(shared):
    with shared as cluster, cluster.disturbing(*cluster.nodes):
        for machine in cluster.machines:
            machine.run(f"{ADD} && ip address add 198.51.100.{machine.number}/24 dev clients")
        only_the_address = CONFIGURATION.replace(", nic: clients, cidr_netmask: 24", "")
        cluster["n1"].run("ha apply --merge --yes /dev/stdin", input=only_the_address)
        (first,) = wait_until(lambda: holders(cluster), TIMEOUT_S, every=0.5, what="the address")

        cluster[first].run("ip link set clients down")
        wait_until(lambda: set(holders(cluster)) - {first}, TIMEOUT_S, every=0.5, what="the address has moved")
        assert first not in holders(cluster)

        cluster.run("n1", "ha resource delete vip")
        cluster.run_on_all(DELETE)

# SPDX-License-Identifier: GPL-2.0-or-later
"""A site's ticket lasts through an upgrade and a rolling reboot, and not through a power cut or a revocation."""

import pytest

from tests.lab.hosts import wait_until
from tests.lab.machines import images
from tests.machines import services
from tests.machines.cluster import INSTALL, TIMEOUT_S, deliver_package, image_for, running

GRANT = "crm_ticket --ticket main --grant --force -S owner -v7 -S term -v1"
NEEDS_TICKET = '<rsc_ticket id="store-main" rsc="store" ticket="main" loss-policy="stop"/>'


def make_a_site(cluster):
    cluster.run("n1", f"{GRANT} && cibadmin --create --scope constraints --xml-text '{NEEDS_TICKET}'")


def has_quorum(machine):
    return machine.run("crm_node --quorum", check=False).stdout.strip() != "0"


def group_nodes(cluster):
    return cluster.hosts_of(services.GROUP[0])


def check_that_a_power_cut_ends_the_grant(cluster):
    cluster.check_services()
    cluster.run("n1", "ha web token create watcher --role viewer")

    events = len(cluster.machines.events())
    for machine in cluster.machines:
        machine.power_off()
    for machine in cluster.machines:
        machine.power_on()
    cluster.settle()
    assert {each.resource for each in cluster.machines.events()[events:]} == {services.CLONED}
    assert cluster.run("n2", "crm_ticket --details").split() == ["main", "revoked"]
    assert "watcher" in cluster.run("n2", "ha web token list")

    with cluster.disturbing():
        cluster.run("n2", GRANT)
    cluster.check_services()


@pytest.mark.cluster(nodes=2)
def test_a_grant_does_not_survive_a_power_cut(shared):
    with shared as cluster:
        make_a_site(cluster)
        cluster.settle()
        check_that_a_power_cut_ends_the_grant(cluster)
        with cluster.disturbing():
            cluster.run("n1", f"cibadmin --delete --xml-text '{NEEDS_TICKET}'")
            cluster.run("n1", "crm_ticket --ticket main --cleanup --force && ha web token revoke watcher")


def test_a_grant_survives_the_upgrade_and_not_a_power_cut():
    with running("heartbeat", image_for("heartbeat", images.LAST_RELEASE), count=2) as cluster:
        make_a_site(cluster)
        for machine in cluster.machines:
            deliver_package(machine)
        cluster.run_on_all(INSTALL)
        for name in cluster.nodes:
            with cluster.disturbing():
                cluster.run(name, "systemctl reload heartbeat")
        check_that_a_power_cut_ends_the_grant(cluster)


def test_a_ticket_survives_a_rolling_reboot_and_is_revoked_without_quorum():
    with running("corosync") as cluster:
        make_a_site(cluster)
        cluster.run("n1", "ha option set no-quorum-policy=freeze")
        for name in cluster.nodes:
            with cluster.disturbing(name):
                cluster[name].reboot()
        cluster.check_services()

        home = cluster.group_node()
        others = [name for name in cluster.nodes if name != home]
        with cluster.disturbing(*cluster.nodes):
            for name in others:
                cluster.run(name, "systemctl stop heartbeat")
            wait_until(lambda: not has_quorum(cluster[home]), TIMEOUT_S, every=0.5, what="quorum is lost")
            assert group_nodes(cluster) == [home]
            cluster.run(home, f"crm_ticket --ticket main --revoke --force -S owner -v-1 && ! {GRANT}")
            wait_until(lambda: not group_nodes(cluster), TIMEOUT_S, every=0.5, what="the service stops")
            cluster.run_on_all("systemctl start heartbeat", others)
        assert not group_nodes(cluster)
        assert cluster.run(others[0], "crm_ticket --ticket main --get-attr granted").strip() == "false"

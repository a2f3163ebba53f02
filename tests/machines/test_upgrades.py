# SPDX-License-Identifier: GPL-2.0-or-later
"""The last release is upgraded one node at a time, as docs/howto/upgrading.md says, and no resource stops.

The cluster then goes back to that release in the same way.
"""

import shutil

import pytest

import ha
from tests.documents import REPOSITORY, blocks_below, is_shown_by
from tests.lab.hosts import wait_until
from tests.lab.machines import images
from tests.lab.machines.images import LAST_RELEASE
from tests.machines.cases import LAYERS
from tests.machines.cluster import INSTALL, TIMEOUT_S, deliver_package, image_for, running
from tests.machines.services import CLONED, GROUP
from tests.machines.test_sites import make_a_site

PAGE = REPOSITORY / "docs" / "howto" / "upgrading.md"
FILES_THAT_BOB_READS = "runuser -u bob -- grep -rlsa -D skip power /var/lib/heartbeat /var/log/heartbeat || true"


def await_fencing_status(cluster, text):
    wait_until(
        lambda: text in cluster["n1"].run("ha fencing status", check=False).stdout, TIMEOUT_S, every=1, what=text
    )


def reload(cluster, name, command="systemctl reload heartbeat"):
    before = cluster.run(name, "pgrep -f '^ha-crmd'")
    with cluster.disturbing():
        cluster.run(name, command)
        assert cluster.run(name, "pgrep -f '^ha-crmd'") != before


def await_dc(cluster, dc):
    def is_agreed():
        return all(cluster.status(name)["dc"] == dc for name in cluster.nodes)

    wait_until(is_agreed, TIMEOUT_S, every=1, what=f"{dc} is the DC")


def assert_is_upgraded(cluster):
    assert f"heartbeat{ha.__version__}" in cluster.run("n1", "crm_attribute --name dc-version --query")
    cluster.check_services()


def reload_one_at_a_time(cluster, layer="heartbeat"):
    """Reload the DC first, whose role then goes to the node of the last release."""
    cluster.run("n1", "crm_resource -r power --meta --set-parameter detect-power-off --parameter-value true")
    dc = cluster.status("n1")["dc"]
    (other,) = set(cluster.nodes) - {dc}
    reload(cluster, dc)
    await_dc(cluster, other)
    reload(cluster, other)
    assert_is_upgraded(cluster)
    await_fencing_status(cluster, "detection is active" if layer == "heartbeat" else "corosync decides")


def go_back(cluster):
    """Take the DC last, so that it has to hand its role to the node that has gone back."""
    (going_back,) = blocks_below(PAGE, "Going back to the previous release")
    (install, shown), (load, _) = going_back.session
    dc = cluster.status("n1")["dc"]
    (other,) = set(cluster.nodes) - {dc}
    for name in (other, dc):
        shutil.copy(images.package(LAST_RELEASE), cluster[name].path("/root"))
        assert is_shown_by(shown, cluster.run(name, install))
        reload(cluster, name, load)
        await_dc(cluster, other)
    assert f"heartbeat{LAST_RELEASE}" in cluster.run("n1", "crm_attribute --name dc-version --query")
    cluster.run("n1", "ha status --check")
    cluster.check_services()


@pytest.mark.gate("heartbeat")
@pytest.mark.parametrize("layer", LAYERS)
def test_from_the_package(layer):
    with running(layer, image_for(layer, LAST_RELEASE), count=2) as cluster:
        assert LAST_RELEASE in cluster.run("n1", "ha --version")
        make_a_site(cluster)  # The group stops if the upgrade loses the ticket.
        cluster.run_on_all("useradd -G haclient bob")
        cluster.run("n1", "crm_attribute --name enable-acl --update true")
        for machine in cluster.machines:
            deliver_package(machine)
        with cluster.disturbing():
            cluster.run("n1", INSTALL)
            for name in cluster.nodes:
                cluster.run(name, "ha keys rotate && ha cluster backup saved")
            cluster.run("n2", INSTALL)
        assert cluster.run("n1", "dpkg --verify heartbeat-ha") == ""
        cluster.run_on_all("systemctl is-active pacemaker")  # which crmsh asks
        reload_one_at_a_time(cluster, layer)
        assert not any(cluster.run_on_all(FILES_THAT_BOB_READS)), "ACLs also cover the files of the last release"

        # The last release has started these resources, and systemd has started the node from its unit.
        node = cluster.group_node()
        with cluster.disturbing(node):
            if layer == "corosync":
                cluster.run(node, "systemctl restart corosync")
            else:
                cluster[node].reboot()
        cluster.check_services()
        go_back(cluster)


def reboot_and_change_to_the_package(cluster):
    node = cluster.group_node()
    with cluster.disturbing(node):
        cluster[node].reboot()
    cluster.check_services()

    # One node changes to the package, by the steps that the package prints.
    node = cluster.group_node()
    deliver_package(cluster[node])
    assert "make uninstall PREFIX=/usr/local" in cluster.run(node, f"! {INSTALL}")
    others = [name for name in cluster.nodes if name != node]
    with cluster.disturbing(node, without=[node]):
        cluster.run(node, f"systemctl stop heartbeat && make -C {images.SOURCE} uninstall")
    assert [cluster.hosts_of(name) for name in (*GROUP, CLONED)] == [others] * (len(GROUP) + 1)
    assert cluster.run(node, "find /usr/local /etc/systemd /etc/init.d ! -type d -name '*heartbeat*'") == ""
    cluster.run(node, "! systemctl is-active heartbeat-resources && ! command -v ha && test -e /etc/ha.d/authkeys")
    with cluster.disturbing():
        cluster.run(node, f"{INSTALL} && systemctl enable --now heartbeat")
    cluster.check_services()


def test_from_source():
    with running("heartbeat", images.with_source(images.last_release_from_source()), count=2) as cluster:
        assert LAST_RELEASE in cluster.run("n1", "ha --version")
        with cluster.disturbing():
            cluster.run_on_all(images.MAKE_INSTALL, timeout_s=600)
        reload_one_at_a_time(cluster)
        reboot_and_change_to_the_package(cluster)

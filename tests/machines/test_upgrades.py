# SPDX-License-Identifier: GPL-2.0-or-later
"""Each earlier release is upgraded one node at a time, as docs/howto/upgrading.md says, and no resource stops.

The cluster then goes back to that release in the same way.
"""

import contextlib
import shutil

import pytest

import ha
from tests.documents import REPOSITORY, blocks_below, is_shown_by, steps
from tests.lab.hosts import wait_until
from tests.lab.machines import images
from tests.machines.cases import MAINLY_BUILT_IN, MAINLY_LAST_RELEASE
from tests.machines.cluster import INSTALL, TIMEOUT_S, deliver_package, image_for, running
from tests.machines.services import CLONED, GROUP
from tests.machines.test_sites import make_a_site

PAGE = REPOSITORY / "docs" / "howto" / "upgrading.md"
CHANGELOG = REPOSITORY / "CHANGELOG.md"
FILES_THAT_BOB_READS = "runuser -u bob -- grep -rlsa -D skip power /var/lib/heartbeat /var/log/heartbeat || true"
WITHOUT_POWER_DETECTION = ("0.1.0", "0.2.0")


def await_fencing_status(cluster, text):
    wait_until(
        lambda: text in cluster["n1"].run("ha fencing status", check=False).stdout, TIMEOUT_S, every=1, what=text
    )


def save_without_a_backup(cluster):
    for _, command in steps(CHANGELOG, "Saving a cluster of 0.1.0 or 0.2.0"):
        cluster.run_on_all(command)
    cluster.run_on_all("grep -q fence_apc saved.xml && tar -tf saved.tar.gz etc/ha.d/ha.cf")


def reload(cluster, name, command="systemctl reload heartbeat"):
    before = cluster.run(name, "pgrep -f '^ha-crmd'")
    with cluster.disturbing():
        cluster.run(name, command)
        assert cluster.run(name, "pgrep -f '^ha-crmd'") != before


def assert_is_upgraded(cluster):
    assert f"heartbeat{ha.__version__}" in cluster.run("n1", "crm_attribute --name dc-version --query")
    cluster.check_services()


def reload_one_at_a_time(cluster, release, layer="heartbeat"):
    cluster.run("n1", "crm_resource -r power --meta --set-parameter detect-power-off --parameter-value true")
    for name in cluster.nodes:
        if layer == "heartbeat" and release in WITHOUT_POWER_DETECTION and name == cluster.nodes[-1]:
            await_fencing_status(cluster, f"{name} has an earlier release")
        reload(cluster, name)
    assert_is_upgraded(cluster)
    await_fencing_status(cluster, "detection is active" if layer == "heartbeat" else "corosync decides")


def use_what_0_3_0_lacks(cluster):
    """Leave settings in the CIB that release 0.3.0 does not know, except those that the changelog says to remove."""
    (searching,) = blocks_below(CHANGELOG, "Going back to 0.3.0")
    meta = "crm_resource --resource volume --meta"
    cluster.run("n1", "crm_attribute --name resource-drill-interval --update 1h")
    cluster.run("n1", f"{meta} --set-parameter preflight-same --parameter-value /etc/passwd")
    cluster.run("n1", f"{meta} --set-parameter tolerate-timeouts --parameter-value 1 && {searching.commands[0]}")
    cluster.run("n1", f"{meta} --delete-parameter tolerate-timeouts && ! {searching.commands[0]}")


def go_back(cluster, release):
    (going_back,) = blocks_below(PAGE, "Going back to the previous release")
    (install, shown), (load, _) = going_back.session
    for name in cluster.nodes:
        shutil.copy(images.package(release), cluster[name].path("/root"))
        output = cluster.run(name, install.replace(images.LAST_RELEASE, release))
        assert is_shown_by(shown, output.replace(release, images.LAST_RELEASE))
        reload(cluster, name, load)
    assert f"heartbeat{release}" in cluster.run("n1", "crm_attribute --name dc-version --query")
    cluster.run("n1", "ha status --check")
    cluster.check_services()


@pytest.mark.parametrize("layer", MAINLY_BUILT_IN)
@pytest.mark.parametrize("release", MAINLY_LAST_RELEASE)
def test_from_the_package(release, layer):
    with running(layer, image_for(layer, release), count=2) as cluster:
        assert release in cluster.run("n1", "ha --version")
        make_a_site(cluster)  # The group stops if the upgrade loses the ticket.
        cluster.run_on_all("useradd -G haclient bob")
        cluster.run("n1", "crm_attribute --name enable-acl --update true")
        if release == "0.2.0":
            assert all(cluster.run_on_all(FILES_THAT_BOB_READS))
            save_without_a_backup(cluster)
        for machine in cluster.machines:
            deliver_package(machine)
        with cluster.disturbing():
            cluster.run("n1", INSTALL)
            if release != "0.2.0":  # which has no requests between nodes
                for name in cluster.nodes:
                    cluster.run(name, "ha keys rotate && ha cluster backup saved")
            cluster.run("n2", INSTALL)
        assert cluster.run("n1", "dpkg --verify heartbeat-ha") == ""
        cluster.run_on_all("systemctl is-active pacemaker")  # which crmsh asks
        reload_one_at_a_time(cluster, release, layer)
        assert not any(cluster.run_on_all(FILES_THAT_BOB_READS)), "ACLs also cover the files of the earlier release"

        # The earlier release has started these resources, and systemd has started the node from its unit.
        node = cluster.group_node()
        with cluster.disturbing(node):
            if layer == "corosync":
                cluster.run(node, "systemctl restart corosync")
            else:
                cluster[node].reboot()
        cluster.check_services()

        if release == "0.3.0":
            use_what_0_3_0_lacks(cluster)
        if release != "0.2.0":  # to which only a saved configuration leads back
            go_back(cluster, release)


@contextlib.contextmanager
def installed_over_0_1_0(count):
    """Yield a cluster that still runs 0.1.0, after `make install`. That release has only the built-in layer."""
    with running("heartbeat", images.with_source(images.first_release()), count) as cluster:
        assert "0.1.0" in cluster.run("n1", "ha --version")
        save_without_a_backup(cluster)
        with cluster.disturbing():
            cluster.run_on_all(images.MAKE_INSTALL, timeout_s=600)
        yield cluster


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


def test_one_node_from_the_make_install_of_0_1_0():
    with installed_over_0_1_0(count=1) as cluster:
        reload(cluster, "n1")
        assert_is_upgraded(cluster)
        reboot_and_change_to_the_package(cluster)


@pytest.mark.release  # The gate upgrades one node of that release, and two of the last.
def test_from_the_make_install_of_0_1_0():
    with installed_over_0_1_0(count=2) as cluster:
        reload_one_at_a_time(cluster, "0.1.0")
        reboot_and_change_to_the_package(cluster)

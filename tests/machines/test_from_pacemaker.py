# SPDX-License-Identifier: GPL-2.0-or-later
"""Follows docs/howto/from-pacemaker.md: the nodes of Pacemaker move to Heartbeat, and back, on each cluster layer.

The page's commands run verbatim, and no service stops meanwhile.
"""

from __future__ import annotations

import pytest

from tests.documents import REPOSITORY, steps
from tests.lab.machines import images
from tests.machines.cluster import deliver_package
from tests.machines.pacemaker import ALPHA, under_pacemaker

PAGE = REPOSITORY / "docs" / "howto" / "from-pacemaker.md"
TO_THE_BUILT_IN_LAYER = (
    ("alpha", "ha config convert corosync --to new"),
    ("alpha", "cp new/ha.cf /etc/ha.d/ha.cf"),
    ("alpha", "ha keys generate"),
    ("alpha", "echo n1 >/etc/ha.d/nodeinfo"),  # Its host name has a domain.
    ("alpha", "crm_attribute --name maintenance-mode --update true"),
    ("alpha", "cibadmin --query | ha config convert cib - --to new"),
    ("alpha", "cibadmin --query | ha config convert attributes - --to new"),
    ("the others", "ha cluster join --from alpha"),
    ("every node", "systemctl disable --now pacemaker corosync"),
    ("every node", "ha commands switch"),
    ("every node", "systemctl enable --now heartbeat"),
    ("alpha", "cibadmin --replace --xml-file new/cib.xml"),
    ("alpha", "crm_resource --wait"),
    ("alpha", "sh new/attributes.sh"),
    ("alpha", "crm_mon -1r"),
    ("alpha", "crm_attribute --name maintenance-mode --delete"),
)
"""Replaces Pacemaker and corosync at once. docs/howto/change-layer.md describes these steps in prose."""
BACK_BY_HAND = (
    ("alpha", "crm_attribute --name maintenance-mode --update true"),
    ("alpha", "crm_resource --wait"),
    ("every node", "systemctl stop pacemaker"),
    ("every node", "ha commands restore"),
    ("every node", "systemctl start pacemaker"),
    ("alpha", "crm_resource --wait"),
    ("alpha", "crm_mon -1r"),
    ("alpha", "crm_attribute --name maintenance-mode --delete"),
)
"""The steps of "By hand", with the two changes that "Back by hand" names."""


def install(cluster):
    for machine in cluster.machines:
        deliver_package(machine)
    cluster.follow(PAGE, "Install")


def follow(cluster, typed, *, ends_with_heartbeat):
    """Take the steps, check that no service was touched, and return the commands' output."""
    events = cluster.machines.events()
    output = cluster.take_steps(typed)
    cluster.check_services()
    assert cluster.machines.events() == events
    assert 'name="maintenance-mode"' not in cluster.run(ALPHA, "cibadmin --query --scope crm_config")
    assert ("heartbeat" in cluster.run(ALPHA, "crm_attribute --name dc-version --query")) == ends_with_heartbeat
    return output


@pytest.mark.parametrize("count", [1, 3])
def test_a_running_cluster_swaps_its_manager_and_back_without_stopping_resources(count):
    rack = "crm_attribute --node n1 --name rack"
    with under_pacemaker(images.pacemaker(), count) as cluster:
        install(cluster)
        corosyncs = cluster.run_on_all("pidof corosync")
        output = follow(cluster, steps(PAGE, "By hand"), ends_with_heartbeat=True)
        assert "replica" not in output.partition("The cluster would do")[2], "the plan leaves it alone"
        cluster.run(ALPHA, f"{rack} --update seven")
        follow(cluster, BACK_BY_HAND, ends_with_heartbeat=False)
        assert cluster.run(ALPHA, f"{rack} --query --quiet && {rack} --update eight") == "seven\n"
        follow(cluster, steps(PAGE, "By hand"), ends_with_heartbeat=True)
        assert cluster.run(ALPHA, f"{rack} --query --quiet") == "eight\n"
        assert cluster.run_on_all("pidof corosync") == corosyncs

        # Pacemaker has started these services, and has left its drop-ins, which order them before pacemaker.service.
        node = cluster.group_node()
        assert "Heartbeat" not in cluster.run(node, "cat /run/systemd/system/shop.service.d/50-pacemaker.conf")
        with cluster.disturbing(node):
            cluster[node].reboot()
        cluster.check_services()


def test_a_running_cluster_moves_to_the_built_in_layer_and_back_without_stopping_resources():
    with under_pacemaker(images.pacemaker()) as cluster:
        install(cluster)
        cluster.remove_token_rounds()
        follow(cluster, TO_THE_BUILT_IN_LAYER, ends_with_heartbeat=True)
        events = cluster.machines.events()
        cluster.run(ALPHA, "crm_attribute --name maintenance-mode --update true && crm_resource --wait")
        cluster.run_on_all("systemctl stop heartbeat")
        cluster.run_on_all("systemctl start heartbeat")
        cluster.settle()
        cluster.run(ALPHA, "crm_attribute --name maintenance-mode --delete && crm_resource --wait")
        assert cluster.machines.events() == events
        follow(cluster, steps(PAGE, "Back from the built-in layer"), ends_with_heartbeat=False)

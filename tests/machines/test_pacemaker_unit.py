# SPDX-License-Identifier: GPL-2.0-or-later
"""While heartbeat.service runs the node, a stop of pacemaker.service stops the node or fails."""

import pytest

from tests.lab.machines import images
from tests.machines.cases import LAYERS
from tests.machines.cluster import booted

UPGRADE_PACEMAKER = (
    "DPKG_MAINTSCRIPT_PACKAGE=pacemaker DPKG_MAINTSCRIPT_NAME=preinst sh /var/lib/dpkg/info/pacemaker.preinst upgrade"
)
"""The part of an upgrade that stops the unit, as dpkg calls it."""
AWAIT_FOLLOWER = "until systemctl is-active --quiet pacemaker; do sleep 0.5; done"


@pytest.mark.parametrize("layer", LAYERS)
def test_a_stop_of_the_unit_never_succeeds_while_the_node_runs(layer):
    with booted(images.with_product(images.pacemaker()), 2) as cluster:
        cluster.run_on_all("rm -f /usr/sbin/policy-rc.d && ha commands switch")
        cluster.create(layer)
        cluster.start(layer)
        cluster.add_services()
        node = cluster.group_node()
        pid = cluster.run(node, "rmd --status")
        with cluster.disturbing():
            cluster.run(node, f"{AWAIT_FOLLOWER} && {UPGRADE_PACEMAKER} && {AWAIT_FOLLOWER}")
            if layer == "heartbeat":
                cluster.run(node, "! systemctl stop pacemaker && ! pcs cluster stop --force")
                cluster.run(node, f"systemctl stop corosync && {AWAIT_FOLLOWER}")
        assert cluster.run(node, "rmd --status") == pid

        with cluster.disturbing(node, without=[node]):
            if layer == "heartbeat":
                cluster.run(node, "systemctl stop heartbeat")
            cluster.run(node, "systemctl stop pacemaker && ! rmd --status")
        cluster.check_services(without=[node])

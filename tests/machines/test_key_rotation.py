# SPDX-License-Identifier: GPL-2.0-or-later
"""Power cuts during a key rotation on two nodes with corosync and a quorum device."""

import pytest

from tests.lab.hosts import wait_until
from tests.lab.machines import images
from tests.machines.cluster import TIMEOUT_S, booted
from tests.machines.key_rotation import await_locked_out, interrupt_rotation, stored_keys
from tests.machines.test_absent_peer import start_with_device

GUARD_TIMEOUT_S = 180


def test_a_lost_coordinator_returns_by_itself_and_a_node_with_the_wrong_key_fences_nobody():
    with booted(images.with_product(images.quorum_device())) as cluster:
        start_with_device(cluster)
        cluster.run("n1", "ha option set fence-absent-peer=true")
        former = stored_keys(cluster)
        with cluster.disturbing(*cluster.nodes):
            interrupt_rotation(cluster, "n1")
            cluster.cut_power("n1")
        wait_until(lambda: stored_keys(cluster) == former, GUARD_TIMEOUT_S, every=1, what="n2 restores its key")

        with cluster.disturbing(*cluster.nodes):
            interrupt_rotation(cluster, "n2")
            cluster.cut_power("n1")  # The device prefers the lowest node id, if nothing else decides.
            await_locked_out(cluster, "n1")
            with pytest.raises(TimeoutError):
                wait_until(lambda: cluster.switch.fenced != cluster.to_be_fenced, TIMEOUT_S / 4, every=1)
            cluster.check_services(without=["n1"])
            assert "in contact again" in cluster.run("n2", "ha keys rotate")
        cluster.check_services()
        assert len(stored_keys(cluster) | former) == 2

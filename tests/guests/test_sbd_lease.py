# SPDX-License-Identifier: GPL-2.0-or-later
"""Three nodes whose real sbd has SBD_PACEMAKER=yes survive the loss of their disk, and can still be fenced.

The nodes are QEMU guests, the only place where sbd may run. Each test gets a copy of the same running cluster.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.real.support.guest import sbd_lease
from tests.real.support.guest.sbd_cluster import NODES
from tests.real.support.guest.sbd_lease import WATCHDOG_S, Resume


@pytest.fixture(scope="module")
def three(tmp_path_factory: pytest.TempPathFactory) -> Resume:
    folder = tmp_path_factory.mktemp("three")
    return sbd_lease.saved_cluster(folder, NODES, "SBD_SYNC_RESOURCE_STARTUP=no", is_adopted=False)


def test_the_disk_fails_for_all_and_nobody_is_reset(three: Resume, tmp_path: Path) -> None:
    with three(tmp_path) as cluster, sbd_lease.undisturbed(cluster.guests):
        cluster.lose_disk("n1", "n2")
        cluster.lose_disk("n3", hanging=True)
        cluster.guests.run_on_all(f"sleep {2 * WATCHDOG_S}")
        cluster.run("n3", "systemctl reload pacemaker")
        cluster.guests.run_on_all(f"sleep {2 * WATCHDOG_S}")
        cluster.repair_disk()


def test_without_any_disk_the_majority_outlives_a_partition(three: Resume, tmp_path: Path) -> None:
    """No lease is renewed while corosync forms its new ring. Nothing is recovered, because n3 cannot be fenced."""
    with three(tmp_path) as cluster:
        cluster.lose_disk(*NODES)
        cluster.guests.cut_off = "n3"
        cluster.await_event(*(f"{node} reset" for node in NODES))
        cluster.run("n1", f"sleep {2 * WATCHDOG_S}")
        assert [event for event in cluster.events() if event != "n3 stop"] == ["n3 reset"]


def test_without_the_answers_to_sbd_the_loss_of_the_disk_resets_the_node(three: Resume, tmp_path: Path) -> None:
    with three(tmp_path) as cluster:
        cluster.run("n3", "ha supervisorctl stop gatewayd")
        cluster.fail_disk("n3")
        cluster.assert_reset_before_recovery()


def test_a_partitioned_node_whose_disk_hangs_is_reset_before_the_recovery(three: Resume, tmp_path: Path) -> None:
    with three(tmp_path) as cluster:
        cluster.lose_disk("n3", hanging=True)
        cluster.guests.cut_off = "n3"
        cluster.assert_reset_before_recovery()


def test_a_node_with_a_stuck_ccm_and_no_disk_is_reset_before_the_recovery(three: Resume, tmp_path: Path) -> None:
    with three(tmp_path) as cluster:
        cluster.lose_disk("n3")
        cluster.run("n3", sbd_lease.stuck("ccm"))
        cluster.assert_reset_before_recovery()


def test_a_frozen_node_without_the_disk_is_reset_before_the_recovery(three: Resume, tmp_path: Path) -> None:
    """The end of gatewayd makes sbd evaluate its last CIB once more, shortly before it would reset the node."""
    with three(tmp_path) as cluster:
        cluster.lose_disk("n3")
        gatewayd = cluster.run("n3", sbd_lease.pid_of("gatewayd"))
        cluster.run("n3", f"systemctl freeze pacemaker && sleep {WATCHDOG_S + 1} && kill -KILL {gatewayd}")
        cluster.assert_reset_before_recovery()

# SPDX-License-Identifier: GPL-2.0-or-later
"""Two nodes with two_node and SBD_PACEMAKER=yes are adopted from Pacemaker as they are, and can be handed back.

A node without the disk is reset before its service starts on its peer. The nodes are QEMU guests, the only place where
sbd may run. Each test gets a copy of the same adopted cluster.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.real.support.guest import sbd_lease
from tests.real.support.guest.sbd_cluster import STOP_FAILS
from tests.real.support.guest.sbd_lease import Resume


@pytest.fixture(scope="module")
def pair(tmp_path_factory: pytest.TempPathFactory) -> Resume:
    folder = tmp_path_factory.mktemp("pair")
    return sbd_lease.saved_cluster(folder, ("n1", "n2"), "SBD_SYNC_RESOURCE_STARTUP=yes", is_adopted=True)


def test_in_a_partition_the_node_with_the_disk_survives(pair: Resume, tmp_path: Path) -> None:
    with pair(tmp_path) as cluster:
        cluster.lose_disk("n2")
        cluster.guests.cut_off = "n2"
        cluster.assert_reset_before_recovery()


def test_a_node_with_a_failed_stop_is_reset_before_the_recovery(pair: Resume, tmp_path: Path) -> None:
    with pair(tmp_path) as cluster:
        cluster.lose_disk("n2")
        cluster.run("n2", f"touch {STOP_FAILS}")
        cluster.run("n1", "crm_resource --resource shop --move --node n1")
        cluster.assert_reset_before_recovery()


def test_a_fencing_by_hand_succeeds_only_after_the_reset(pair: Resume, tmp_path: Path) -> None:
    with pair(tmp_path) as cluster:
        cluster.lose_disk("n2", hanging=True)
        cluster.run("n1", "stonith_admin --reboot n2")
        assert "n2 reset" in cluster.events()
        cluster.assert_reset_before_recovery()


def test_a_node_with_a_stuck_cib_is_reset_before_the_recovery(pair: Resume, tmp_path: Path) -> None:
    with pair(tmp_path) as cluster:
        cluster.lose_disk("n2")
        cluster.run("n2", sbd_lease.stuck("cib"))
        cluster.assert_reset_before_recovery()


def test_pacemaker_takes_the_cluster_back_and_answers_the_same_sbd(pair: Resume, tmp_path: Path) -> None:
    """Pacemaker starts only after a ping from sbd, because of SBD_SYNC_RESOURCE_STARTUP."""
    with pair(tmp_path) as cluster, sbd_lease.undisturbed(cluster.guests):
        cluster.run("n1", "ha cluster hand-back")
        cluster.guests.run_on_all("pidof pacemakerd")
        cluster.lose_disk("n2")


def test_under_long_host_names_a_pair_outlives_a_failing_and_a_hanging_disk(tmp_path: Path) -> None:
    """This pair is not adopted. sbd has the hosts' names, and keeps them from its start."""
    (folder := tmp_path / "saved").mkdir()
    resume = sbd_lease.saved_cluster(
        folder, ("n1", "n2"), "SBD_SYNC_RESOURCE_STARTUP=no", is_adopted=False, domain="example.org"
    )
    with resume(tmp_path) as cluster, sbd_lease.undisturbed(cluster.guests):
        cluster.run("n1", "hostname renamed")
        cluster.lose_disk("n1")
        cluster.lose_disk("n2", hanging=True)
        cluster.guests.run_on_all(f"sleep {2 * sbd_lease.WATCHDOG_S}")
        assert "cannot read the fencing disk on n1, n2" in " ".join(cluster.run("n1", "ha status").split())
        assert "the disk /dev/vda hangs" in " ".join(cluster.run("n2", "ha config check 2>&1 || true").split())
        assert cluster.run("n2", "ps -C sbd -o stat= | grep -c ^D").strip() == "1", "only the watcher may hang"
        cluster.repair_disk()
        cluster.run("n1", "while ha fencing status | grep 'cannot read'; do sleep 2; done")

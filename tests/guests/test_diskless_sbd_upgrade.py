# SPDX-License-Identifier: GPL-2.0-or-later
"""A diskless sbd, which still runs on adopted nodes, never gets an answer on Pacemaker's sockets.

After one answer it would reset its node at the next reload or stop. The nodes are QEMU guests, the only place where sbd
may run.
"""

from __future__ import annotations

from pathlib import Path

from tests.lab.machines.images import LAST_RELEASE
from tests.real.support.guest import debian, group, sbd_cluster, sbd_lease
from tests.real.support.guest.sbd_cluster import SBD_LOG, Setup
from tests.real.support.guest.sbd_lease import WATCHDOG_S

SETUP = Setup(("n1", "n2"), sbd_lease.TOKEN_MS, WATCHDOG_S, group.FENCE_AGENT, clock=sbd_lease.CLOCK, is_switched=True)
AWAIT_REFUSAL = 'until grep "sbd\'s Pacemaker watcher is connecting" /var/log/heartbeat/ha-log; do sleep 1; done'
OUTLAST_WATCHDOG = f"sleep {2 * WATCHDOG_S}"


def test_a_node_with_a_diskless_sbd_is_upgraded_reloaded_and_stopped_without_a_reset(tmp_path: Path) -> None:
    with sbd_cluster.on_corosync(tmp_path, debian.with_sbd_and_release(tmp_path, LAST_RELEASE), SETUP) as guests:
        cluster = sbd_lease.Cluster(guests)
        with sbd_lease.undisturbed(guests):
            guests.run("n2", f"dpkg --install {debian.NEW_PACKAGE} && systemctl reload pacemaker")
            guests.run("n2", AWAIT_REFUSAL)
            guests.run("n2", f"systemctl reload pacemaker && {OUTLAST_WATCHDOG}")

        guests.run("n2", f"systemctl stop pacemaker && {OUTLAST_WATCHDOG} && pidof sbd")
        assert cluster.events() == ["n2 stop", "n1 start"]
        log = guests.run("n2", SBD_LOG)
        assert "Using watchdog device" in log and "Servant pcmk is healthy" not in log
        assert guests.fencings == []

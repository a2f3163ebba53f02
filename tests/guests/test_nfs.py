# SPDX-License-Identifier: GPL-2.0-or-later
"""The recipes of docs/howto/nfs.md and drbd.md with Debian's kernel, while a client writes and holds a lock.

With `-s`, the tests print each command, and the client's pauses.
"""

from __future__ import annotations

from pathlib import Path

from tests.real.support.guest import nfs_client, nfs_cluster
from tests.real.support.guest.nfs_client import Client
from tests.real.support.guest.nfs_cluster import ADDRESS, EARLIER, NODES, REPLICATION_CARD, SERVICE_CARD, Cluster

HANDLER_CONSTRAINT = "drbd-fence-by-handler-nfs-nfs-mirror-clone"
RECORDS_DURING_RESYNC = 100
"""They take longer than any of the roll's own pauses."""


def test_a_client_carries_on_with_a_shared_disk(tmp_path: Path) -> None:
    with nfs_cluster.running(tmp_path) as cluster:
        cluster.follow("nfs.md", "Prepare the nodes", "Mount it on a client", example="nfs-shared-disk.yaml")
        client = connect(cluster)
        switch_over(cluster, client)
        cut_power(cluster, client)
        pull_service_cable(cluster, client)
        roll(cluster, client)
        finish(cluster, client, fencings=1)


def test_a_client_carries_on_with_drbd(tmp_path: Path) -> None:
    with nfs_cluster.running(tmp_path) as cluster:
        cluster.follow("nfs.md", "Prepare the nodes", "Add the server to the cluster")
        cluster.follow("drbd.md", "Prepare the nodes", "When a node or the link fails", example="nfs-drbd.yaml")
        client = connect(cluster)
        switch_over(cluster, client)
        cut_power(cluster, client)
        cut_replication_and_then_power(cluster, client)
        pull_service_cable(cluster, client)
        roll_with_a_slow_resync(cluster, client)
        finish(cluster, client, fencings=2)


def roles(cluster: Cluster) -> tuple[str, str]:
    """Return the node that serves, and the other one."""
    (server,) = cluster.servers()
    (standby,) = set(NODES) - {server}
    return server, standby


def connect(cluster: Cluster) -> Client:
    cluster.await_no_warning()
    cluster.follow("nfs.md", "Mount it on a client", "Switch over")
    return Client(cluster.guests, ADDRESS)


def check_service(cluster: Cluster, client: Client, server: str, event: str) -> None:
    cluster.await_server(server)
    client.carries_on(event)
    client.assert_nothing_lost(server)


def switch_over(cluster: Cluster, client: Client) -> None:
    _, standby = roles(cluster)
    cluster.follow("nfs.md", "Switch over", "Patch the nodes", changes={"nfs n2": f"nfs {standby}"})
    check_service(cluster, client, standby, "the switchover")
    cluster.await_no_warning()


def cut_power(cluster: Cluster, client: Client) -> None:
    server, standby = roles(cluster)
    cluster.cut_power(server)
    check_service(cluster, client, standby, "the power cut")
    cluster.switch_on(server)
    cluster.await_no_warning()
    check_service(cluster, client, standby, "the node's return")


def pull_service_cable(cluster: Cluster, client: Client) -> None:
    server, standby = roles(cluster)
    cluster.guests.set_cable(server, SERVICE_CARD, is_plugged=False)
    check_service(cluster, client, standby, "the pulled cable")
    cluster.guests.set_cable(server, SERVICE_CARD, is_plugged=True)
    cluster.await_no_warning()


def cut_replication_and_then_power(cluster: Cluster, client: Client) -> None:
    """The server acknowledges writes that only its own disk has, so the service must wait for that node."""
    server, standby = roles(cluster)
    cluster.guests.set_cable(server, REPLICATION_CARD, is_plugged=False)
    check_service(cluster, client, server, "the cut of replication")
    assert HANDLER_CONSTRAINT in cluster.run(standby, "ha constraint list")
    cluster.await_problem("no-failover")

    cluster.cut_power(server)
    cluster.await_problem("not-promoted")
    assert cluster.run(standby, "crm_resource --wait >/dev/null; drbdadm role nfs") == "Secondary/Unknown"

    cluster.guests.set_cable(server, REPLICATION_CARD, is_plugged=True)
    cluster.switch_on(server)
    check_service(cluster, client, server, "the outage of the only current disk")
    cluster.await_no_warning()


def roll(cluster: Cluster, client: Client) -> None:
    server, standby = roles(cluster)
    boots = cluster.guests.boots(server)
    cluster.follow("nfs.md", "Patch the nodes", "What a client sees", on=server)
    finish_roll(cluster, client, standby, server, boots)


def roll_with_a_slow_resync(cluster: Cluster, client: Client) -> None:
    server, standby = roles(cluster)
    boots = {node: cluster.guests.boots(node) for node in NODES}
    cluster.run(server, "drbdadm pause-sync nfs")
    primary_last = {"--reboot": "--reboot --primary-last"}
    cluster.follow("nfs.md", "Patch the nodes", "What a client sees", on=standby, changes=primary_last)
    cluster.guests.await_boot(standby, after=boots[standby])
    cluster.wait(lambda: cluster.guests.run(server, "drbdadm cstate nfs") == "PausedSyncS", "the resync is pending")
    goal = client.written() + RECORDS_DURING_RESYNC
    cluster.wait(lambda: client.written() >= goal, "the client goes on writing")
    assert cluster.servers() == [server]
    cluster.run(server, "test ! -e /root/patched && drbdadm resume-sync nfs")
    finish_roll(cluster, client, standby, server, boots[server])


def finish_roll(cluster: Cluster, client: Client, first: str, last: str, boots: int) -> None:
    """The service has moved once, from the last node to the first."""
    cluster.guests.await_boot(last, after=boots)
    cluster.await_no_warning()
    cluster.run_on_all("test -e /root/patched")
    check_service(cluster, client, first, "the roll")


def finish(cluster: Cluster, client: Client, fencings: int) -> None:
    client.finish()
    client.assert_nothing_lost(roles(cluster)[0])
    assert len(cluster.guests.fencings) == fencings, "only a node without power may be fenced"
    assert "is running on" in cluster.run("n1", f"crm_resource --locate --resource {EARLIER}")
    cluster.run(nfs_client.GUEST, "! dmesg | grep -i 'nfs.*lost'")

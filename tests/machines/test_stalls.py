# SPDX-License-Identifier: GPL-2.0-or-later
"""A node that waits for memory for a while loses no process, and a cluster returns after a pause of its storage."""

import contextlib

import pytest

from tests.lab import disks
from tests.lab.hosts import now, wait_until
from tests.machines.cluster import booted, image_for

STALL_S = 12
"""Longer than deadtime and every hang deadline."""
LOCKED = ("ha-apphbd", "ha-heartbeat")
"""These lock their memory, and so do not wait for swap."""


@contextlib.contextmanager
def stalled(machine, processes):
    """Let the processes wait uninterruptibly, in the freezer of cgroup v1."""
    parent = next((group for group in machine.groups if (group / "freezer.state").exists()), None)
    if parent is None:
        pytest.skip("needs the freezer of cgroup v1")
    group = parent / "stalled"
    group.mkdir()

    def is_emptied():
        pids = (group / "cgroup.procs").read_text().split()
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                (parent / "cgroup.procs").write_text(pid)
        return not pids

    try:
        for process in processes:
            (group / "cgroup.procs").write_text(str(process.pid))
        (group / "freezer.state").write_text("FROZEN")
        yield
    finally:
        (group / "freezer.state").write_text("THAWED")
        wait_until(is_emptied, 30, what="the processes have left the freezer")
        group.rmdir()


@pytest.mark.cluster(nodes=2)
def test_a_node_that_waits_for_memory_keeps_its_workers_and_services(shared):
    with shared as cluster:
        node = cluster.group_node()
        machine = cluster[node]
        names = (*LOCKED, "ha-rmd", "ha-logd", "ha-ccm", "ha-cib", "ha-stonithd", "ha-lrmd", "ha-attrd", "ha-crmd")
        processes = machine.processes(*(f"{name}*" for name in names))
        assert len(processes) >= len(names)
        with cluster.disturbing(), stalled(machine, [each for each in processes if not each.name.startswith(LOCKED)]):
            end = now() + STALL_S
            wait_until(lambda: now() > end or not all(each.alive() for each in processes), 2 * STALL_S, every=0.5)
        assert [each for each in processes if not each.alive()] == []
        cluster.run(node, "grep 'rmd .* waiting for a disk or for memory' /var/log/heartbeat/ha-log")
        assert cluster.run(node, "systemctl show --value --property WatchdogUSec heartbeat") == "2min 30s\n"


def test_the_cluster_returns_after_the_disks_of_all_nodes_have_hung_beyond_the_stall_timeout():
    if reason := disks.why_not():
        pytest.skip(reason)
    with booted(image_for("heartbeat")) as cluster:
        folders = ("/var/lib/heartbeat", "/var/log/heartbeat")
        storage = [disks.Disk(cluster[node], folder) for node in cluster.nodes for folder in folders]
        for disk in storage:
            disk.mount()
        cluster.create("heartbeat")
        cluster.run_on_all("echo 'stall_timeout_ms 30000' >/etc/ha.d/rmd.cf")
        cluster.start("heartbeat")
        cluster.add_services()

        def has_ended(node):
            return "(stall_timeout_ms)" in cluster.run(node, "systemctl show --property StatusText heartbeat")

        # The nodes reach the timeout some seconds apart: the first must not be fenced, and the last may lose quorum.
        cluster.run("n1", "crm_attribute --name stonith-enabled --update false")
        with cluster.disturbing(*cluster.nodes), contextlib.ExitStack() as freezes:
            for disk in storage:
                freezes.enter_context(disk.frozen())
            wait_until(lambda: all(map(has_ended, cluster.nodes)), 90, every=1, what="every rmd has ended its workers")
        cluster.check_services()
        cluster.run_on_all("grep '(stall_timeout_ms)' /var/log/heartbeat/rmd.log")
        cluster.run_on_all("journalctl --unit heartbeat | grep '(stall_timeout_ms)'")

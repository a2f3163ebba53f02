# SPDX-License-Identifier: GPL-2.0-or-later
"""A node whose processes wait for memory for a while loses none of them, neither to its supervisors nor to systemd."""

import contextlib

import pytest

from tests.lab.hosts import now, wait_until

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

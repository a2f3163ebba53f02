# SPDX-License-Identifier: GPL-2.0-or-later
"""Watchdog fencing of three nodes without a fence device. Each watchdog is a file, and the test performs the reset."""

from __future__ import annotations

import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.real.support import cluster
from tests.real.support.cluster import TestCluster
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

SERVICE = "guarded"
WATCHDOG_MS = 3_000
WAIT_S = 10
"""stonith-watchdog-timeout. The minimum is 1000 + 1500 + 3000 + 3000 + 500 ms."""


@pytest.fixture
def c() -> Iterator[TestCluster]:
    with cluster.running(3) as running:
        for node in running.layout.nodes:
            root = running.layout.root(node)
            device = root.path("/watchdog")
            device.touch()
            (root.config_dir / "apphbd.cf").write_text(f"watchdog_device {device}\nwatchdog_timeout_ms {WATCHDOG_MS}\n")
            running.run(node, "supervisorctl", "-c", str(root.run_dir / "supervisorctl.conf"), "restart", "apphbd")
            wait_for(lambda device=device: device.stat().st_size, f"{node} pets its watchdog")  # type: ignore[misc]
        running.run("n1", "cibadmin", "--delete", "--xpath", "//primitive[@id='power-switch']")
        running.run("n1", "crm_attribute", "-t", "crm_config", "-n", "stonith-watchdog-timeout", "-v", f"{WAIT_S}s")
        nodes = running.layout.nodes
        wait_for(lambda: all(fences_itself(running, node) for node in nodes), "all are known to fence themselves")
        running.add_recorder(SERVICE)
        running.settle()
        yield running


def fences_itself(c: TestCluster, node: str) -> bool:
    return "watchdog" in c.run("n1", "stonith_admin", "--list", node, check=False).stdout.split()


def test_a_lost_node_is_fenced_by_watchdog_and_a_member_resets_itself(
    c: TestCluster,
) -> None:
    (lost,) = wait_for(lambda: c.where(SERVICE), "the service runs")
    other = next(node for node in c.layout.nodes if node != lost)
    status = c.run(other, "ha", "fencing", "status")
    assert status.stdout.count("its watchdog is active") == 3, status.stdout
    assert "have-watchdog" in c.run(other, "cibadmin", "--query", "--scope", "crm_config").stdout
    before, began = len(c.events()), time.time()
    c.order(f"off {lost}")
    wait_for(lambda: [e for e in c.events()[before:] if e.action == "start"], "it starts elsewhere", 40)
    started = next(event for event in c.events()[before:] if event.action == "start")
    assert started.at_s - began >= WAIT_S
    assert "watchdog" in c.run(other, "stonith_admin", "--history", lost).stdout
    c.order(f"on {lost}")
    c.settle()

    device = c.layout.root(lost).path("/watchdog")
    wait_for(lambda: fences_itself(c, lost), "it fences itself in its new life too")
    with ThreadPoolExecutor(1) as pool:
        shot = pool.submit(c.run, other, "stonith_admin", "--reboot", lost, "--timeout", "60", check=False)
        wait_for(lambda: not c.workers(lost), "its rmd has ended everything")
        assert b"V" not in device.read_bytes(), "the watchdog stays armed"
        c.order(f"off {lost}")
        assert shot.result().returncode == 0, shot.result().stderr

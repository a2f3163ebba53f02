# SPDX-License-Identifier: GPL-2.0-or-later
"""A simulated cluster with one service, for tests of how long its recovery takes."""

from __future__ import annotations

from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.stack import make_world
from ha.sim.workers import Wrap

SERVICE = "web"
LIMIT_MS = 120_000


def running_cluster(
    nodes: int, *, fencing: bool = True, on_dc: bool = False, wrap: Wrap | None = None, **options: str
) -> tuple[Cluster, str]:
    """Return an idle cluster, and the node that runs the service."""
    names = [f"n{number}" for number in range(1, nodes + 1)]
    cluster = Cluster(make_world(names, options, 1, wrap))
    cluster.start(names)
    cluster.world.run_for(2_000)
    cluster.run_until_idle()
    dc = dc_of(cluster)
    home = dc if on_dc else next(name for name in reversed(names) if name != dc)
    lines = [
        f"property stonith-enabled={str(fencing).lower()}",
        *(["primitive fence stonith:fence_switch"] * fencing),
        f"primitive {SERVICE} ocf:heartbeat:Dummy op monitor interval=2s",
        f"location home {SERVICE} 50: {home}",
    ]
    assert cluster.configure(dc, to_xml(lines)).outcome == "committed"
    cluster.run_until_idle()
    assert cluster.places()[SERVICE] == [home]
    return cluster, home


def dc_of(cluster: Cluster) -> str:
    return cluster.state(cluster.powered()[0].name).dc


def is_running(cluster: Cluster) -> bool:
    return any(node.agents.state(SERVICE) == "started" for node in cluster.powered())


def recovery_ms(cluster: Cluster, home: str, limit_ms: int = LIMIT_MS) -> int:
    """Crash the service, and return the time until it runs again, or `limit_ms`."""
    began_us = cluster.world.agenda.now_us
    cluster.node(home).agents.break_resource(SERVICE)
    cluster.world.run_while(lambda: not is_running(cluster), limit_ms, poll_ms=50)
    return (cluster.world.agenda.now_us - began_us) // 1_000

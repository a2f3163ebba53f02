# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests clusters whose paths drop long packets."""

from __future__ import annotations

from random import Random

import pytest

from ha.heartbeat.core.path_size import RETRY_MS
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.path_faults import limit_paths
from tests.sim.recovering import dc_of, recovery_ms, running_cluster
from tests.sim.toys import pulse, pulse_stack, started

pytestmark = pytest.mark.heavy_repeats

SHORTER, LONG_AGAIN = "the path drops long packets", "the path passes long packets again"


def write_long_value(cluster: Cluster, node: str) -> str:
    value = Random(cluster.request_id()).randbytes(4_000).hex()
    return cluster.configure(node, to_xml([f"property padding={value}"])).outcome


def logged(cluster: Cluster, text: str) -> int:
    return sum(text in line.text for line in cluster.world.trace)


def paths_with(cluster: Cluster, text: str) -> set[tuple[str, str]]:
    return {(line.source, line.text.partition(":")[0]) for line in cluster.world.trace if text in line.text}


def test_a_limit_drops_only_longer_packets_in_its_direction_until_it_is_healed() -> None:
    world = started(pulse_stack(), ["n1", "n2", "n3"])
    world.network.limit("n1", "n2", 28)
    world.network.limit("n1", "n3", 576)
    world.run_for(1_000)
    assert {name for name in world.nodes if "n1" in dict(pulse(world, name).heard)} == {"n1", "n3"}
    assert "n2" in dict(pulse(world, "n1").heard)
    world.network.heal_all()
    world.run_for(1_000)
    assert "n1" in dict(pulse(world, "n2").heard)


@pytest.mark.parametrize(
    ("nodes", "victim", "direction", "limit", "medium"),
    [
        (3, "idle", "both", 1_280, "ucast"),
        (3, "dc", "both", 576, "bcast"),
        (3, "dc", "out", 1_000, "ucast"),
        (3, "home", "out", 576, "ucast"),
        (3, "home", "in", 1_300, "bcast"),
        (2, "dc", "in", 576, "ucast"),
        (2, "home", "both", 1_280, "bcast"),
        (2, "home", "both", 340, "ucast"),
    ],
)
def test_the_cluster_carries_on_with_shorter_packets_and_returns_to_long_ones(
    nodes: int, victim: str, direction: str, limit: int, medium: str
) -> None:
    cluster, home = running_cluster(nodes, medium=medium)
    names, dc = list(cluster.world.nodes), dc_of(cluster)
    name = {"dc": dc, "home": home}.get(victim) or next(each for each in names if each not in (dc, home))
    outward = [(name, other) for other in names if other != name]
    inward = [(other, name) for _, other in outward]
    limit_paths(cluster, {"out": outward, "in": inward, "both": outward + inward}[direction], limit)
    assert [write_long_value(cluster, each) for each in names] == ["committed"] * nodes
    assert recovery_ms(cluster, home) < 4_000
    cluster.world.run_for(2 * RETRY_MS)
    assert logged(cluster, SHORTER)
    assert not logged(cluster, LONG_AGAIN)
    assert not logged(cluster, "resetting the connection")
    assert len({cluster.query(each).xml for each in names}) == 1
    assert all(node.boot == 1 for node in cluster.world.nodes.values())

    cluster.heal()
    cluster.world.run_for(RETRY_MS + 2_000)
    assert paths_with(cluster, LONG_AGAIN) == paths_with(cluster, SHORTER)
    sent = cluster.world.network.sent
    assert write_long_value(cluster, dc) == "committed"
    assert cluster.world.network.sent - sent < 30 * (nodes - 1)


@pytest.mark.parametrize("fault", ["pause", "loss"])
def test_a_paused_peer_or_random_loss_does_not_shorten_packets(fault: str) -> None:
    cluster, home = running_cluster(3, profile="vm")
    if fault == "pause":
        cluster.node(home).pause()
        cluster.world.agenda.after(5_000_000, cluster.node(home).resume)
    else:
        cluster.world.network.quality.loss = 0.2
    assert {write_long_value(cluster, dc_of(cluster)) for _ in range(10)} == {"committed"}
    assert not logged(cluster, SHORTER)

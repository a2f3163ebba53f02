# SPDX-License-Identifier: GPL-2.0-or-later
"""Dead cluster processes on a running kernel: fencing begins early, and no other wait is shortened."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from ha.heartbeat.msg import PortClosed
from ha.lib.machine import Effect, Event, Packet, Received, Wire
from ha.sim.agenda import MS
from ha.sim.closed_ports import end_stack
from ha.sim.cluster import Cluster
from ha.sim.network import PORT, address_of
from ha.sim.process import Process
from ha.sim.stack import make_world
from ha.sim.world import Watcher
from tests.sim.test_cluster import NODES, WORDS, configure

LEAST_MS, DEADTIME_MS = 1_000, 3_000
FIXED = {"medium": "ucast", "deadtime": "3"}
ADAPTIVE = {**FIXED, "detector": "adaptive 1"}
SOON_MS = LEAST_MS + 600
"""A view is agreed on by then, though packets are lost."""
OUTAGE_MS, LEARN_MS = 1_100, 30_000
UNFENCED = ["property stonith-enabled=false", *WORDS[2:]]


class Ears(Watcher):
    """Records what n1 and n3 receive from n2's address."""

    def __init__(self, cluster: Cluster) -> None:
        self.endpoint = f"{address_of(2)}:{PORT}"
        self.heard_us: dict[str, int] = {}
        self.hints = 0
        cluster.world.watch(self)

    def stepped(self, process: Process, event: Event, effects: list[Effect]) -> None:
        match event:
            case Received(Wire(peer=self.endpoint), Packet()):
                self.heard_us[process.host.name] = process.env.agenda.now_us
            case Received(Wire(peer=self.endpoint), PortClosed()):
                self.hints += 1


def serving(options: dict[str, str], words: list[str] = WORDS, seed: int = 1) -> Cluster:
    """Run web on n2, after the detectors have adapted to packet loss and to occasional outages of one second."""
    cluster = Cluster(make_world(NODES, options, seed))
    cluster.start(NODES)
    cluster.world.run_for(1_000)
    configure(cluster, "n3", words)
    cluster.run_until_idle()
    quality = cluster.world.network.quality
    quality.loss = 1.0
    cluster.world.run_for(OUTAGE_MS)
    quality.loss, quality.jitter_us = 0.05, 20_000
    cluster.world.run_for(LEARN_MS)
    assert cluster.places() == {"web": ["n2"]}
    return cluster


def stack_dies(cluster: Cluster) -> None:
    end_stack(cluster.world, cluster.node("n2"))


def power_fails(cluster: Cluster) -> None:
    cluster.power_off("n2")


def failover_ms(cluster: Cluster, fault: Callable[[Cluster], None], *acts: str) -> list[int]:
    """Return when each action first happens, counted from the oldest of the survivors' last packets from n2."""
    world, ears = cluster.world, Ears(cluster)
    world.run_for(DEADTIME_MS)
    lines = len(world.trace)
    fault(cluster)
    assert world.run_while(lambda: cluster.places().get("web", ["n2"]) == ["n2"], 120_000)
    heard_ms = min(ears.heard_us.values()) // MS
    return [next(line.at_us for line in world.trace[lines:] if act in line.text) // MS - heard_ms for act in acts]


FENCING = ("reboot n2", "reboot n2: confirmed", "web start")


def test_a_dead_stack_is_fenced_sooner_than_a_dead_machine() -> None:
    ordered_ms, confirmed_ms, started_ms = failover_ms(serving(ADAPTIVE), stack_dies, *FENCING)
    without_hint_ms, *_ = failover_ms(serving(ADAPTIVE), power_fails, *FENCING)
    assert LEAST_MS <= ordered_ms < SOON_MS < without_hint_ms
    assert ordered_ms < confirmed_ms <= started_ms


@pytest.mark.heavy
def test_a_fixed_deadtime_is_not_shortened() -> None:
    ordered_ms, *_ = failover_ms(serving(FIXED), stack_dies, *FENCING)
    assert ordered_ms >= DEADTIME_MS


@pytest.mark.heavy
def test_without_fencing_the_grace_is_kept_if_a_firewall_fakes_a_closed_port() -> None:
    """It is declared dead at the minimum deadtime, notices the partition only at deadtime, and still stops in time."""

    def rejects(cluster: Cluster) -> None:
        for other in ("n1", "n3"):
            cluster.world.network.reject(other, "n2")
            cluster.world.network.cut("n2", other)

    cluster = serving(ADAPTIVE, [*UNFENCED, "property takeover-grace=30s"])
    dead_ms, stopped_ms, started_ms = failover_ms(cluster, rejects, "n2: active => dead", "web stop", "web start")
    assert LEAST_MS <= dead_ms < SOON_MS < stopped_ms < LEAST_MS + 30_000 <= started_ms


@pytest.mark.heavy
def test_a_heartbeat_restart_does_not_disturb_the_cluster() -> None:
    cluster = serving(ADAPTIVE)
    world, ears, lines = cluster.world, Ears(cluster), len(cluster.world.trace)
    for _ in range(40):
        cluster.kill("n2", "heartbeat")
        world.run_for(2_013)  # out of step with the keepalives
    assert ears.hints > 0
    assert [line for line in world.trace[lines:] if line.kind == "fence" or "=> dead" in line.text] == []
    assert cluster.places() == {"web": ["n2"]}


@pytest.mark.parametrize(
    ("medium", "more", "is_told"),
    [
        ("ucast", lambda cluster: None, True),
        ("bcast", lambda cluster: None, False),
        ("ucast", power_fails, False),
        ("ucast", lambda cluster: cluster.node("n2").pause(), False),
        ("ucast", lambda cluster: cluster.cut("n1", "n2", both_ways=False), False),
        ("ucast", lambda cluster: cluster.cut("n2", "n1", both_ways=False), False),
        ("ucast", lambda cluster: cluster.world.network.lossy_nodes.update(n2=1.0), False),
    ],
    ids=["told", "bcast", "off", "paused", "no way there", "no way back", "all is lost"],
)
def test_only_a_reachable_running_kernel_reports_a_closed_port(
    medium: str, more: Callable[[Cluster], None], is_told: bool
) -> None:
    cluster = Cluster(make_world(NODES[:2], {"medium": medium, "layers": "ground"}, 1))
    cluster.start(NODES[:2])
    cluster.world.run_for(2_100)
    ears = Ears(cluster)
    stack_dies(cluster)
    more(cluster)
    cluster.world.run_for(1_000)
    assert bool(ears.hints) == is_told

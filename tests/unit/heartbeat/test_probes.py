# SPDX-License-Identifier: GPL-2.0-or-later
"""Packet loss: a late node is probed before it is declared dead, and a very lossy one stays dead."""

from __future__ import annotations

import pytest

from ha.heartbeat.core.probes import PROBE, PROBES
from ha.heartbeat.model.wire import unpack
from ha.lib.machine import Fired, Packet, Received, Send, Wire
from tests.unit.heartbeat.wire_world import KEYS, Host, World


class Tapped(World):
    """A world that records probes, and drops 80 % of the packets that the `lossy` nodes send."""

    def __init__(self, names: str = "abc", config: str = "") -> None:
        super().__init__(list(names), config)
        self.probes: list[Packet] = []
        self.lossy = ""
        self.start()
        self.run(1_000)

    def travel(self, sender: Host, wire: Wire, packet: Packet) -> None:
        if unpack(packet.data, KEYS).text("t") == PROBE:
            self.probes.append(packet)
        if sender.name not in self.lossy or self.random.random() < 0.2:
            super().travel(sender, wire, packet)

    def deaths(self) -> int:
        return sum(status.state == "dead" for status in self.hosts["a"].statuses)


@pytest.mark.parametrize("config", ["", "profile fast", "warntime 200ms", "detector adaptive"])
def test_a_healthy_cluster_sends_no_probes(config: str) -> None:
    world = Tapped(config=config)
    world.run(5_000)
    assert not world.probes


@pytest.mark.heavy
def test_probes_prevent_false_deaths_at_20_percent_loss() -> None:
    asking, waiting = Tapped(), Tapped(config="warntime 1")
    for world in (asking, waiting):
        world.weather.loss = 0.2
        world.run(600_000)
    assert waiting.deaths() >= 3
    assert asking.deaths() == 0


def test_late_nodes_are_probed_together_and_declared_dead_at_deadtime() -> None:
    world = Tapped("abcde")
    for name in "bcde":
        world.kill(name)
    assert world.run_until(lambda: world.deaths() == 4, 2_000) <= 1_001
    world.run(5_000)
    assert [unpack(probe.data, KEYS).text("late") for probe in world.probes] == ["b c d e"] * PROBES


def test_a_replayed_probe_causes_no_flood_and_keeps_no_node_alive() -> None:
    world = Tapped()
    world.cut.add(("a", "b"))
    world.run_until(lambda: world.probes, 1_000)
    world.kill("b")
    replayed = Received(Wire("bcast eth0", "10.0.0.2:694"), world.probes[0])
    for _ in range(11):
        world.run(100)
        assert sum(len(world.step("a", replayed)) for _ in range(20)) == 1
    assert world.hosts["a"].state_of("b") == "dead"


def test_neighbour_entries_are_confirmed_only_while_the_links_work_both_ways() -> None:
    world = World(["a", "b"], media="\n".join(f"ucast eth{ring} 10.0.0.{host}" for ring in "01" for host in "12"))
    world.start()

    def confirmed() -> set[Wire]:
        world.run(2_000)
        sends = [effect for effect in world.step("a", Fired("keepalive")) if isinstance(effect, Send)]
        return {send.to for send in sends if send.message.confirmed}

    both = {Wire("ucast eth0", "10.0.0.2:694"), Wire("ucast eth1", "10.0.0.2:694")}
    assert confirmed() == both
    world.cut_media.add("ucast eth1")
    assert not confirmed()
    world.cut_media.clear()
    assert confirmed() == both
    world.cut.add(("a", "b"))
    assert not confirmed()


def test_a_very_lossy_node_stays_dead_until_the_loss_ends() -> None:
    world = Tapped()
    world.lossy = "c"
    world.run(180_000)
    assert (world.deaths(), world.hosts["a"].state_of("c")) == (1, "dead")
    assert any("node c stays dead" in note.text for _, note in world.hosts["a"].notes)
    world.lossy = ""
    assert world.run_until(lambda: world.hosts["a"].state_of("c") == "active", 5_000) < 2_000


@pytest.mark.heavy
@pytest.mark.parametrize(("names", "config"), [("ac", ""), ("abc", "node_weight c 2")])
def test_a_very_lossy_node_is_readmitted_if_the_majority_needs_it(names: str, config: str) -> None:
    world = Tapped(names, config)
    world.lossy = "c"
    world.run(180_000)
    assert world.deaths() > 2

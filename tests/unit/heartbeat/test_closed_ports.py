# SPDX-License-Identifier: GPL-2.0-or-later
"""A closed port triggers a probe and an early suspicion, but never before the least deadtime."""

from __future__ import annotations

import pytest

from ha.cli.ha.membership import _show
from ha.heartbeat.msg import Accusations, GetAccusations, PortClosed
from ha.lib.machine import Client, Received, Wire
from tests.unit.heartbeat.wire_world import World

LEAST_MS, DEADTIME_MS = 700, 3_000
FIXED = "keepalive 200ms\nwarntime 1\ndeadtime 3"
ADAPTIVE = f"{FIXED}\ndetector adaptive 0.7"


def young(config: str = ADAPTIVE, interfaces: tuple[str, ...] = ("eth0",), more: str = "") -> World:
    """Return a cluster with too few samples to shorten deadtime. Node a has just received a packet from d."""
    world = World(list("abcd"), config=config)
    for name, host in world.hosts.items():
        others = [number for number, other in enumerate(world.names, start=1) if other != name]
        host.media = "\n".join([*(f"ucast {each} 10.0.0.{n}" for each in interfaces for n in others), more])
    world.start()
    world.run(2_000)
    until_heard(world)
    return world


def until_heard(world: World) -> None:
    silence = world.hosts["a"].core.peers.nodes["d"].silence  # type: ignore[attr-defined]
    before = silence.last_heard
    world.run_until(lambda: silence.last_heard > before, 1_000)


def hint(world: World, interface: str = "eth0", about: int = 4) -> None:
    world.step("a", Received(Wire(f"ucast {interface}", f"10.0.0.{about}:694"), PortClosed()))


def until_dead_ms(world: World) -> int:
    return world.run_until(lambda: world.hosts["a"].state_of("d") == "dead", 2 * DEADTIME_MS)


@pytest.mark.parametrize(
    ("config", "hint_ms", "dead_ms"),
    [
        (ADAPTIVE, 0, LEAST_MS),
        (ADAPTIVE, LEAST_MS - 1, LEAST_MS),
        (ADAPTIVE, 1_500, 1_500),  # its timer was set for deadtime by then
        (FIXED, 0, DEADTIME_MS),
        (FIXED, 1_500, DEADTIME_MS),
    ],
    ids=["at once", "just before", "later", "fixed, at once", "fixed, later"],
)
def test_the_time_at_which_a_node_with_a_closed_port_is_declared_dead(config: str, hint_ms: int, dead_ms: int) -> None:
    world = young(config)
    world.kill("d")
    world.run(hint_ms)
    hint(world)
    assert hint_ms + until_dead_ms(world) == dead_ms


def test_the_observers_own_lateness_extends_the_deadline() -> None:
    world = young()
    world.pause("a", 370)  # too short to count as a stall, but recorded as lateness
    world.run(400)
    until_heard(world)
    world.kill("d")
    hint(world)
    assert LEAST_MS + 150 <= until_dead_ms(world) <= LEAST_MS + 370


def test_a_packet_from_the_node_cancels_the_closed_port_hint() -> None:
    world = young()
    hint(world)
    until_heard(world)
    world.kill("d")
    assert until_dead_ms(world) == DEADTIME_MS
    assert "port" not in world.hosts["a"].statuses[-1].evidence


def test_a_heartbeat_restarted_within_the_least_deadtime_is_not_declared_dead() -> None:
    world = young()
    world.kill("d")
    hint(world)
    world.run(LEAST_MS - 10)
    world.start("d")
    world.run(2 * DEADTIME_MS)
    assert "dead" not in [status.state for status in world.hosts["a"].statuses]


@pytest.mark.parametrize(("closed", "dead_ms"), [(["eth0"], DEADTIME_MS), (["eth0", "eth1"], LEAST_MS)])
def test_early_detection_needs_a_closed_port_on_every_link(closed: list[str], dead_ms: int) -> None:
    world = young(interfaces=("eth0", "eth1"))
    world.kill("d")
    for interface in closed:
        hint(world, interface)
    assert until_dead_ms(world) == dead_ms


@pytest.mark.parametrize(("closed", "dead_ms"), [("eth0", DEADTIME_MS), ("eth1", LEAST_MS)])
def test_a_closed_port_counts_only_on_a_live_link(closed: str, dead_ms: int) -> None:
    world = young(interfaces=("eth0", "eth1"))
    world.cut_media.add("ucast eth0")
    world.run(DEADTIME_MS + 500)
    until_heard(world)
    world.kill("d")
    hint(world, closed)
    assert until_dead_ms(world) == dead_ms


def test_a_medium_that_cannot_report_closed_ports_is_not_waited_for() -> None:
    world = young(more="bcast eth1")
    world.kill("d")
    hint(world)
    assert until_dead_ms(world) == LEAST_MS


def test_a_firewall_that_rejects_on_one_of_two_links_causes_no_extra_packets() -> None:
    packets = []
    for rejects in (False, True):
        world = young(interfaces=("eth0", "eth1"))
        world.cut_media.add("ucast eth0")
        for _ in range(2 * DEADTIME_MS // 100):
            if rejects:
                hint(world)
            world.run(100)
        assert world.hosts["a"].state_of("d") == "active"
        packets.append(world.packets)
    assert packets[0] == packets[1]


@pytest.mark.parametrize("config", [FIXED, ADAPTIVE], ids=["fixed", "adaptive"])
def test_the_node_is_probed_at_once_and_only_once_for_many_hints(config: str) -> None:
    world = young(config)
    world.run(20)
    before = world.heard["d"]
    for about in (4, 3, 2, 4):
        hint(world, about=about)
        world.run(1)
        assert world.heard["d"] == before + 1


def test_the_failure_report_shows_when_the_port_closed(capsys: pytest.CaptureFixture[str]) -> None:
    world = young()
    world.kill("d")
    for _ in range(2):
        world.run(100)
        hint(world)
    until_dead_ms(world)
    world.step("b", Received(Client("ha", 1, 0), GetAccusations(node="d")))
    world.run(1_100)
    answer = world.hosts["b"].replies[-1].message
    assert isinstance(answer, Accusations)
    _show(answer.lines[0])
    assert f"port unreachable since {LEAST_MS - 100} ms ago on ucast eth0" in capsys.readouterr().out

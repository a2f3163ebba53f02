# SPDX-License-Identifier: GPL-2.0-or-later
"""Packets that fail authentication are logged at a limited rate, without hiding a misconfigured node."""

from __future__ import annotations

import pytest

from ha.heartbeat.core.throttle import INTERVAL_MS, MAX_SUBJECTS
from ha.heartbeat.model.authkeys import parse as parse_authkeys
from ha.heartbeat.model.ha_cf import MAX_NODES
from ha.heartbeat.model.wire import Fields, pack
from ha.heartbeat.msg import GetStrangers, Strangers
from ha.lib.machine import Client, Note, Packet, Received, Wire
from tests.unit.heartbeat.wire_world import World

WRONG_KEY = Packet(data=pack(Fields([("t", "status")]), parse_authkeys("auth 1\n1 sha1 another\n", "authkeys")))
MANY_PORTS = [f"10.9.9.9:{1024 + number}" for number in range(2 * MAX_SUBJECTS)]
MANY_HOSTS = [f"10.9.{number // 256}.{number % 256}:694" for number in range(2 * MAX_SUBJECTS)]
FEW_LINES = 10


@pytest.fixture
def world() -> World:
    world = World(["a", "b"])
    world.start()
    world.run(1_000)
    return world


def noted(world: World, *senders: str) -> list[str]:
    """Send node a one packet with a wrong key from each sender, and return the lines that it logs."""
    steps = [world.step("a", Received(Wire("bcast eth0", sender), WRONG_KEY)) for sender in senders]
    return [effect.text for effects in steps for effect in effects if isinstance(effect, Note)]


@pytest.mark.parametrize("flood", [MANY_PORTS, MANY_HOSTS], ids=["ports", "hosts"])
def test_a_flood_logs_few_lines_and_does_not_hide_a_misconfigured_node(world: World, flood: list[str]) -> None:
    assert 0 < len(noted(world, *flood)) < FEW_LINES
    assert "from 10.0.0.2:694" in noted(world, "10.0.0.2:694")[0]


def test_unknown_senders_are_logged_again_after_a_flood(world: World) -> None:
    noted(world, *MANY_HOSTS)
    world.run(INTERVAL_MS)
    assert len(noted(world, "10.0.0.7:694", "10.0.0.8:694", "10.0.0.7:694")) == 2


def test_a_flood_does_not_reset_the_rate_limit_of_other_warnings(world: World) -> None:
    nonsense = Received(Client("ha", 1, 0), WRONG_KEY)
    assert any(isinstance(effect, Note) for effect in world.step("a", nonsense))
    noted(world, *MANY_HOSTS)
    assert not any(isinstance(effect, Note) for effect in world.step("a", nonsense))


def unopened(world: World) -> list[str]:
    world.step("a", Received(Client("ha", 1, 0), GetStrangers()))
    answer = world.hosts["a"].replies[-1].message
    assert isinstance(answer, Strangers)
    return answer.unopened


def test_the_latest_sender_with_a_wrong_key_is_reported_despite_a_flood(world: World) -> None:
    noted(world, *MANY_HOSTS, "10.0.0.7:694")
    assert "10.0.0.7:694" in unopened(world)
    assert len(unopened(world)) == MAX_NODES


def test_a_host_with_many_ports_is_reported_once(world: World) -> None:
    noted(world, "10.0.0.7:694", *MANY_PORTS)
    assert unopened(world) == ["10.0.0.7:694", MANY_PORTS[-1]]


def test_the_empty_probe_of_a_new_node_has_no_effect(world: World) -> None:
    assert not world.step("a", Received(Wire("bcast eth0", "10.0.0.3:40000"), Packet(data=b"")))

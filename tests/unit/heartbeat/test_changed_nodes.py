# SPDX-License-Identifier: GPL-2.0-or-later
"""Nodes added and deleted at run time: whose packets are accepted, their addresses, and what is saved."""

from __future__ import annotations

import pytest

from ha.heartbeat.model import hostcache
from ha.heartbeat.model.medium import is_socket_name
from ha.heartbeat.msg import SetNodes
from ha.machine import Fired, Local, Packet, Received, Wire
from tests.unit.heartbeat.wire_world import Host, World

INITDEAD_MS = 10_000
CONFIG = "initdead 10"


def say(world: World, hosts: str, nodes: str, deleted: tuple[str, ...] = ()) -> None:
    """ccm tells these hosts the nodes."""
    for host in hosts:
        told = SetNodes(nodes=dict.fromkeys(nodes, 1), deleted=deleted, farewell=b"you are deleted")
        world.say(host, "ccm", told)


def hear_each_other(world: World, names: str) -> bool:
    return all(world.hosts[one].state_of(other) == "active" for one in names for other in names if one != other)


def newcomers(old: str, new: str, media: str) -> World:
    """All started; the ha.cf of all is that of the old ones, and the new ones may join by it."""
    world = World(list(old + new), CONFIG, media)
    for name, host in world.hosts.items():
        host.nodes = " ".join(old)
        if name in new:
            host.media += "\nautojoin any"
    world.start()
    return world


@pytest.mark.parametrize("media", ["bcast eth0", "ucast eth0 10.0.0.1\nucast eth0 10.0.0.2"])
def test_who_is_added_is_heard_also_by_those_that_have_no_address_for_it(media: str) -> None:
    """c and d have lines for a and b, and nobody has one for them."""
    world = newcomers("ab", "cd", media)
    world.run(2 * INITDEAD_MS)
    assert world.hosts["a"].state_of("c") == "unknown"
    say(world, "ab", "abcd")
    world.run_until(lambda: hear_each_other(world, "abcd"), INITDEAD_MS)
    say(world, "cd", "abcd")
    for name in "abcd":  # the power fails, and all begin with what they have on disk
        world.kill(name)
    for name in "abcd":
        world.boot(name)
    world.run_until(lambda: hear_each_other(world, "abcd"), 2 * INITDEAD_MS)


def test_a_deleted_node_is_told_and_not_heard_until_it_is_added_again() -> None:
    world = World(list("abc"), CONFIG + "\nautojoin any")
    world.start()
    world.run_until(lambda: hear_each_other(world, "abc"), INITDEAD_MS)
    world.stop("c")
    say(world, "ab", "ab", ("c",))
    world.kill("a")
    world.start("a")  # it has it on disk
    say(world, "a", "ab", ("c",))
    world.start("c")
    world.run(2 * INITDEAD_MS)
    assert world.hosts["a"].state_of("c") == "unknown"
    assert hear_each_other(world, "ab")
    assert b"you are deleted" in world.hosts["c"].bodies("ccm", "a")
    say(world, "ab", "abc")
    world.run_until(lambda: hear_each_other(world, "abc"), 2 * INITDEAD_MS)


def test_nodes_that_have_deleted_each_other_hear_of_it() -> None:
    """An operator had a go on without b and c, which had gone on without a."""
    world = World(list("abc"), CONFIG)
    world.start()
    world.run_until(lambda: hear_each_other(world, "abc"), INITDEAD_MS)
    say(world, "a", "a", ("b", "c"))
    say(world, "bc", "bc", ("a",))
    world.run(INITDEAD_MS)
    assert hear_each_other(world, "bc")
    assert b"you are deleted" in world.hosts["b"].bodies("ccm", "a")
    assert b"you are deleted" in world.hosts["a"].bodies("ccm", "b")


def test_without_a_crm_ha_cf_counts_again() -> None:
    """A cluster that goes back to haresources: what was agreed in the time of the CRM is over."""
    world = World(list("ab"), CONFIG)
    host = world.hosts["a"]
    host.persisted["hostcache"] = hostcache.encode({"a": 1, "c": 1}, {})
    host.persisted["delhostcache"] = hostcache.encode({"b": 0}, {})
    world.start("a", modules=("haresources",))
    world.start("b", modules=("haresources",))
    world.run_until(lambda: hear_each_other(world, "ab"), INITDEAD_MS)
    assert host.persisted["hostcache"] == host.persisted["delhostcache"] == b""
    assert "c" not in host.core.peers.nodes  # type: ignore[attr-defined]


def test_hostcache_has_a_line_for_each_node() -> None:
    data = hostcache.encode({"b": 2, "a": 1}, {"a": bytes(range(16))})
    assert data.decode().splitlines() == [
        "a\t00010203-0405-0607-0809-0a0b0c0d0e0f\t1\t",
        "b\t00000000-0000-0000-0000-000000000000\t2\t",
    ]
    assert hostcache.decode(data) == ["a", "b"]
    assert hostcache.decode(b"") == []
    for broken in (b"a\n", b"\xff", b"\t\t\t\n"):
        with pytest.raises(ValueError):
            hostcache.decode(broken)


def test_a_damaged_hostcache_is_named_and_costs_nothing() -> None:
    world = World(list("ab"), CONFIG)
    world.hosts["a"].persisted["hostcache"] = b"garbage"
    world.start()
    world.run_until(lambda: hear_each_other(world, "ab"), INITDEAD_MS)
    assert any("cannot read hostcache" in note.text for _, note in world.hosts["a"].notes)


@pytest.mark.parametrize(
    ("text", "expected"),
    [("10.0.0.1:694", True), ("[fe80::1]:694", True), ("10.0.0.1", False), ("10.0.0.1:x", False), ("host:694", False),
     ("10.0.0.1:99999", False), ("fe80::1:694", False), ("", False)],
)  # fmt: skip
def test_only_an_address_with_a_port_is_taken_from_others(text: str, expected: bool) -> None:
    assert is_socket_name(text) == expected


def test_the_timer_of_a_node_that_was_just_deleted_may_ring() -> None:
    """What disarms it waits behind what is written."""
    world = World(list("abcd"), CONFIG)
    world.start(modules=("ccm",))
    world.run(1_000)
    core = world.hosts["a"].core
    core.step(Received(Local("ccm"), SetNodes(nodes={"a": 1, "b": 1, "c": 1}, deleted=("d",))), world.now)
    assert core.step(Fired("dead:d"), world.now) == []


def test_what_a_node_said_before_it_was_deleted_proves_nothing_when_it_is_added_again() -> None:
    world = World(list("ab"), CONFIG)
    recorded: list[Received] = []
    travel = world.travel

    def record(sender: Host, wire: Wire, packet: Packet) -> None:
        if sender.name == "b":
            recorded.append(Received(Wire(wire.medium, "10.0.0.2:694"), packet))
        travel(sender, wire, packet)

    world.travel = record  # type: ignore[method-assign]
    world.start()
    world.run(1_000)
    world.transmit("b", "a", b"once")
    world.run(500)
    world.stop("b")
    world.run(500)
    say(world, "a", "a", ("b",))
    say(world, "a", "ab")
    for event in recorded:
        world.step("a", event)
        world.run(1)
    assert (world.hosts["a"].state_of("b"), world.hosts["a"].bodies("cib", "b")) == ("init", [b"once"])
    world.boot("b")
    world.run_until(lambda: hear_each_other(world, "ab"), INITDEAD_MS)

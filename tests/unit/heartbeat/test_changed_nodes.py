# SPDX-License-Identifier: GPL-2.0-or-later
"""Nodes added and deleted at run time: whose packets are accepted, their addresses, and what is saved."""

from __future__ import annotations

import pytest

from ha.heartbeat.model import hostcache
from ha.heartbeat.model.medium import is_socket_name
from ha.heartbeat.msg import SetNodes
from ha.lib.machine import Fired, Local, Packet, Received, Wire
from tests.unit.heartbeat.wire_world import Host, World

INITDEAD_MS = 10_000
CONFIG = "initdead 10"


def say(world: World, hosts: str, nodes: str, deleted: tuple[str, ...] = ()) -> None:
    """Send the node list from ccm to the heartbeat of each of these hosts."""
    for host in hosts:
        told = SetNodes(nodes=dict.fromkeys(nodes, 1), deleted=deleted, farewell=b"you are deleted")
        world.say(host, "ccm", told)


def hear_each_other(world: World, names: str) -> bool:
    return all(world.hosts[one].state_of(other) == "active" for one in names for other in names if one != other)


def newcomers(old: str, new: str, media: str) -> World:
    """Start all nodes with a ha.cf that lists only the old ones. The new ones also have `autojoin any`."""
    world = World(list(old + new), CONFIG, media)
    for name, host in world.hosts.items():
        host.nodes = " ".join(old)
        if name in new:
            host.media += "\nautojoin any"
    world.start()
    return world


@pytest.mark.parametrize("media", ["bcast eth0", "ucast eth0 10.0.0.1\nucast eth0 10.0.0.2"])
def test_an_added_node_is_reached_without_a_configured_address(media: str) -> None:
    """Nodes c and d have ucast lines for a and b, but no node has one for c or d."""
    world = newcomers("ab", "cd", media)
    world.run(2 * INITDEAD_MS)
    assert world.hosts["a"].state_of("c") == "unknown"
    say(world, "ab", "abcd")
    world.run_until(lambda: hear_each_other(world, "abcd"), INITDEAD_MS)
    say(world, "cd", "abcd")
    for name in "abcd":  # power failure: all nodes restart from their saved state
        world.kill(name)
    for name in "abcd":
        world.boot(name)
    world.run_until(lambda: hear_each_other(world, "abcd"), 2 * INITDEAD_MS)


def test_a_deleted_node_is_notified_and_ignored_until_it_is_added_again() -> None:
    world = World(list("abc"), CONFIG + "\nautojoin any")
    world.start()
    world.run_until(lambda: hear_each_other(world, "abc"), INITDEAD_MS)
    world.stop("c")
    say(world, "ab", "ab", ("c",))
    world.kill("a")
    world.start("a")  # the deletion is on its disk
    say(world, "a", "ab", ("c",))
    world.start("c")
    world.run(2 * INITDEAD_MS)
    assert world.hosts["a"].state_of("c") == "unknown"
    assert hear_each_other(world, "ab")
    assert b"you are deleted" in world.hosts["c"].bodies("ccm", "a")
    say(world, "ab", "abc")
    world.run_until(lambda: hear_each_other(world, "abc"), 2 * INITDEAD_MS)


def test_nodes_that_deleted_each_other_are_both_notified() -> None:
    """An operator forced a to continue without b and c, which had already deleted a."""
    world = World(list("abc"), CONFIG)
    world.start()
    world.run_until(lambda: hear_each_other(world, "abc"), INITDEAD_MS)
    say(world, "a", "a", ("b", "c"))
    say(world, "bc", "bc", ("a",))
    world.run(INITDEAD_MS)
    assert hear_each_other(world, "bc")
    assert b"you are deleted" in world.hosts["b"].bodies("ccm", "a")
    assert b"you are deleted" in world.hosts["a"].bodies("ccm", "b")


def test_without_a_crm_the_node_list_of_ha_cf_applies_again() -> None:
    """A cluster that returns to haresources mode discards the node list that was agreed under the CRM."""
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


def test_a_damaged_hostcache_is_logged_and_ignored() -> None:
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
def test_a_peer_address_must_be_an_ip_address_with_a_port(text: str, expected: bool) -> None:
    assert is_socket_name(text) == expected


def test_a_late_timer_of_a_deleted_node_is_ignored() -> None:
    """The timer can still fire because its Disarm effect waits behind the disk write."""
    world = World(list("abcd"), CONFIG)
    world.start(modules=("ccm",))
    world.run(1_000)
    core = world.hosts["a"].core
    core.step(Received(Local("ccm"), SetNodes(nodes={"a": 1, "b": 1, "c": 1}, deleted=("d",))), world.now)
    assert core.step(Fired("dead:d"), world.now) == []


def test_packets_replayed_from_before_a_deletion_are_ignored_after_re_adding() -> None:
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

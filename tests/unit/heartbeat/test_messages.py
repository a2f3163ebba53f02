# SPDX-License-Identifier: GPL-2.0-or-later
"""Messages between workers: order, fragmentation, workers that restart, and limits."""

from __future__ import annotations

import pytest

from ha.heartbeat.core import modules as modules_limits
from ha.heartbeat.core.incoming import MAX_FRAME_BYTES
from ha.heartbeat.core.transmitter import Transmitter
from ha.heartbeat.msg import ModuleStatus, Transmit
from ha.ipc import limits
from ha.lib.machine import Local, Note, Received, Send, Wire
from tests.unit.heartbeat.wire_world import Weather, World

MIB = 1024 * 1024


def settled(names: str = "abc", modules: tuple[str, ...] = ("ccm", "cib"), **how: object) -> World:
    world = World(list(names), **how)  # type: ignore[arg-type]
    world.start(modules=modules)
    world.run(1_000)
    return world


def news(world: World, observer: str, module: str, count: int) -> list[tuple[str, bool]]:
    """Return the statuses of its peer daemons that a module received, skipping the first `count`."""
    told = [status for to, status in world.hosts[observer].modules if to == module][count:]
    assert all(status.module == module for status in told)
    return [(status.node, status.up) for status in told]


def told(world: World, observer: str, module: str) -> int:
    return sum(to == module for to, _ in world.hosts[observer].modules)


def test_a_message_to_one_node_reaches_that_node_alone() -> None:
    world = settled()
    world.transmit("a", "b", b"for b")
    world.run(10)
    assert [host.bodies("cib", "a") for host in world.hosts.values()] == [[], [b"for b"], []]


def test_a_message_to_all_reaches_the_sender_too() -> None:
    world = settled()
    world.transmit("a", None, b"for all")
    world.run(10)
    assert all(host.bodies("cib", "a") == [b"for all"] for host in world.hosts.values())


def test_a_message_to_oneself_comes_back_at_once() -> None:
    world = settled("ab")
    world.transmit("a", "a", b"note to self")
    assert world.hosts["a"].bodies("cib", "a") == [b"note to self"]


def test_order_holds_between_messages_to_one_and_to_all() -> None:
    world = settled()
    world.weather = Weather(loss=0.2, doubling=0.2, delay_ms=(1, 15))
    for number in range(100):
        world.transmit("a", "b" if number % 3 else None, b"%d" % number)
    world.run(5_000)
    assert world.hosts["b"].bodies("cib", "a") == [b"%d" % n for n in range(100)]
    assert world.hosts["c"].bodies("cib", "a") == [b"%d" % n for n in range(0, 100, 3)]


@pytest.mark.parametrize("size", [0, 1, 1199, 1200, 1201, 2400, 100_000])
def test_sizes_around_a_fragment(size: int) -> None:
    world = settled("ab")
    body = bytes(number % 251 for number in range(size))
    world.transmit("a", "b", body)
    world.run(1_000)
    assert world.hosts["b"].bodies("cib", "a") == [body]


def test_five_megabytes_are_delivered_within_50_ms() -> None:
    world = settled("ab", config="fragment_size 32768")
    body = bytes(range(256)) * 4096 * 5
    world.transmit("a", "b", body)
    took = world.run_until(lambda: world.hosts["b"].bodies("cib", "a"), 10_000)
    assert world.hosts["b"].bodies("cib", "a") == [body]
    assert took < 50


def test_a_large_message_does_not_hold_up_other_modules() -> None:
    world = settled("ab", config="fragment_size 8192")
    world.weather = Weather(delay_ms=(5, 5))
    world.transmit("a", "b", bytes(4 * MIB))
    world.transmit("a", "b", b"view", module="ccm", to="ccm")
    took = world.run_until(lambda: world.hosts["b"].bodies("ccm", "a"), 10_000)
    assert took <= 5
    assert not world.hosts["b"].bodies("cib", "a")
    world.run_until(lambda: world.hosts["b"].bodies("cib", "a"), 10_000)


def test_a_frozen_peer_does_not_hold_up_the_others() -> None:
    world = settled()
    world.pause("c", 900)
    for number in range(200):
        world.transmit("a", None, b"%d" % number + bytes(2000))
    took = world.run_until(lambda: len(world.hosts["b"].bodies("cib", "a")) == 200, 10_000)
    assert took < 100
    world.run(3_000)
    assert len(world.hosts["c"].bodies("cib", "a")) == 200


def test_large_packets_that_vanish_do_not_stop_the_small_ones() -> None:
    """If the path MTU is smaller than configured, the nodes stay alive and packets that fit still arrive."""
    world = settled("ab", config="fragment_size 4096")
    world.weather = Weather(max_bytes=1500)
    world.transmit("a", "b", bytes(100_000))
    world.run(5_000)
    assert world.hosts["a"].state_of("b") == "active"
    world.weather = Weather()
    world.run(2_000)
    assert world.hosts["b"].bodies("cib", "a") == [bytes(100_000)]


def test_no_message_is_lost_when_one_of_two_links_is_dead() -> None:
    world = settled("ab", media="bcast eth0\nbcast eth1")
    world.cut_media.add("bcast eth0")
    body = bytes(200_000)
    world.transmit("a", "b", body)
    world.transmit("a", "b", b"small", module="ccm", to="ccm")
    took = world.run_until(lambda: world.hosts["b"].bodies("ccm", "a"), 1_000)
    assert took <= 2
    world.run_until(lambda: world.hosts["b"].bodies("cib", "a"), 3_000)


# Modules -------------------------------------------------------------------------------------------------------------


def test_modules_receive_the_status_of_their_peer_daemons() -> None:
    world = settled("ab", modules=("ccm",))
    world.connect("a", "cib")
    world.run(10)
    assert told(world, "a", "cib") == 0
    world.connect("b", "cib")
    world.run(10)
    assert news(world, "a", "cib", 0) == [("b", True)]
    assert news(world, "b", "cib", 0) == [("a", True)]
    world.lose("b", "cib")
    world.run(10)
    assert news(world, "a", "cib", 1) == [("b", False)]


def test_messages_for_a_worker_that_restarts_wait_for_it() -> None:
    world = settled("ab")
    world.lose("b", "cib")
    for number in range(5):
        world.transmit("a", "b", b"%d" % number)
    world.transmit("b", "b", b"own")
    world.run(500)
    assert world.hosts["b"].delivered == []
    world.connect("b", "cib")
    assert world.hosts["b"].bodies("cib", "a") == [b"0", b"1", b"2", b"3", b"4"]
    assert world.hosts["b"].bodies("cib", "b") == [b"own"]


def test_held_messages_are_limited_and_drops_are_logged(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(modules_limits, "MAX_HELD_MESSAGES", 3)
    world = settled("ab")
    world.lose("b", "cib")
    for number in range(5):
        world.transmit("a", "b", b"%d" % number)
    world.run(100)
    world.connect("b", "cib")
    assert world.hosts["b"].bodies("cib", "a") == [b"0", b"1", b"2"]
    assert any("2 messages for cib were dropped" in note.text for _, note in world.hosts["b"].notes)


def test_a_message_is_never_delivered_before_its_sender_is_known_alive() -> None:
    world = World(["a", "b"])
    order: list[str] = []
    deliver = world.send

    def watch(host: object, effect: object) -> None:
        order.append(type(effect.message).__name__)  # type: ignore[attr-defined]
        deliver(host, effect)  # type: ignore[arg-type]

    world.weather = Weather(loss=0.3, delay_ms=(1, 30))
    world.start()
    world.send = watch  # type: ignore[method-assign]
    for _ in range(20):
        world.transmit("a", "b", b"x")
        world.run(20)
    world.run(2_000)
    bodies = [index for index, name in enumerate(order) if name == "Deliver"]
    assert bodies
    assert order.index("NodeStatus") < bodies[0]


def test_messages_to_dead_or_unknown_nodes_are_dropped_and_logged() -> None:
    world = settled("ab")
    world.kill("b")
    world.run(3_000)
    world.transmit("a", "b", b"too late")
    world.transmit("a", "zz", b"to nobody")
    texts = [note.text for _, note in world.hosts["a"].notes]
    assert "dropping a message from cib to node b (dead)" in texts
    assert "dropping a message from cib to unknown node 'zz'" in texts
    world.boot("b")
    world.run(2_000)
    assert world.hosts["b"].bodies("cib", "a") == []


def test_a_heartbeat_restart_loses_messages_in_flight_and_notifies_modules() -> None:
    """The node's modules reconnect, so each of their peer daemons sees them go down and come up."""
    world = settled("ab")
    count = told(world, "a", "cib")
    world.kill("b")
    world.transmit("a", "b", b"into the void")
    world.run(100)
    world.start("b")
    world.run(500)
    assert news(world, "a", "cib", count) == [("b", False), ("b", True)]
    world.transmit("a", "b", b"after")
    world.run(50)
    assert world.hosts["b"].bodies("cib", "a") == [b"after"]


def test_modules_on_both_sides_reconnect_after_a_one_sided_death() -> None:
    """Node b declares a dead for a while, but a never misses b's packets. The modules of both see the break."""
    world = settled("ab")
    count = told(world, "a", "cib"), told(world, "b", "cib")
    world.cut.add(("a", "b"))
    world.run(1_300)
    world.cut.clear()
    world.run(1_000)
    assert news(world, "a", "cib", count[0]) == [("b", False), ("b", True)]
    assert news(world, "b", "cib", count[1]) == [("a", False), ("a", True)]
    world.transmit("a", "b", b"1")
    world.transmit("b", "a", b"2")
    world.run(50)
    assert world.hosts["b"].bodies("cib", "a")[-1] == b"1"
    assert world.hosts["a"].bodies("cib", "b")[-1] == b"2"


def test_invalid_messages_are_refused() -> None:
    world = settled("ab")
    for message in (
        Transmit(to_node="b", to_module="no such/module", body=b""),
        Transmit(to_node="b", to_module="", body=b""),
        Transmit(to_node="b", to_module="cib", body=bytes(MAX_FRAME_BYTES + 1)),
    ):
        effects = world.step("a", Received(Local("cib"), message))
        assert [type(effect) for effect in effects] == [Note]
    effects = world.step("a", Received(Local("cib"), ModuleStatus(node="a", module="cib", up=True)))
    assert [type(effect) for effect in effects] == [Note]


def test_the_largest_message_fits_into_an_ipc_frame() -> None:
    assert MAX_FRAME_BYTES + 1024 <= limits.MAX_FRAME_BYTES


# Addresses -----------------------------------------------------------------------------------------------------------

UCAST = "\n".join(f"ucast eth0 10.0.0.{number}" for number in (1, 2, 3))


def peers_of(effects: list[object]) -> set[str]:
    return {effect.to.peer for effect in effects if isinstance(effect, Send) and isinstance(effect.to, Wire)}


def test_a_message_to_one_node_goes_to_its_address_alone() -> None:
    """The address comes from the peer's hello, because the source address of its packets may be a relay's."""
    world = settled(media=UCAST)
    transmit = Received(Local("cib"), Transmit(to_node="b", to_module="cib", body=b"x"))
    assert peers_of(world.step("a", transmit)) == {"10.0.0.2:694"}
    assert peers_of(world.step("c", transmit)) == {"10.0.0.2:694"}


def test_peer_addresses_are_learnt_when_interface_names_differ() -> None:
    world = World(list("abc"))
    for host, interface in zip(world.hosts.values(), ("eth0", "ens3", "bond0"), strict=True):
        host.media, host.medium = UCAST.replace("eth0", interface), f"ucast {interface}"
    world.start()
    world.run(1_000)
    assert peers_of(world.say("a", "cib", Transmit(to_node="b", to_module="cib", body=b"x"))) == {"10.0.0.2:694"}


def test_nodes_that_cannot_learn_addresses_back_off(monkeypatch: pytest.MonkeyPatch) -> None:
    """Regression: each answer was also a request, so hellos bounced as fast as the network carried them."""
    monkeypatch.setattr(Transmitter, "reached", lambda *_: None)
    world = World(list("abc"), media=UCAST)
    world.weather = Weather(delay_ms=(4, 8))
    world.start()
    world.run(10_000)
    before = world.packets
    world.run(10_000)
    statuses = 3 * 3 * 10_000 // 200
    assert world.packets - before < 2 * statuses


@pytest.mark.heavy_repeats
@pytest.mark.parametrize("seed", range(5))
def test_peer_addresses_are_learnt_despite_heavy_loss_at_start(seed: int) -> None:
    """Regression, with sixteen nodes on a busy machine: answers to hellos were lost, so every packet went to all
    addresses from then on, and the load made the nodes lose each other.
    """
    names = list("abcdef")
    world = World(names, media="\n".join(f"ucast eth0 10.0.0.{number + 1}" for number in range(6)), seed=seed)
    world.weather = Weather(loss=0.6)
    world.start()
    world.run(1_000)
    world.weather = Weather()
    world.run(3_000)
    for name in names:
        for number, other in enumerate(names, 1):
            if other != name:
                sent = world.say(name, "cib", Transmit(to_node=other, to_module="cib", body=b"x"))
                assert peers_of(sent) == {f"10.0.0.{number}:694"}, f"{name} to {other}"


@pytest.mark.parametrize("answers", [True, False], ids=["both speak", "it is only acknowledged"])
def test_a_broadcast_medium_reaches_a_node_whose_address_is_unreachable(answers: bool) -> None:
    """The address may become filtered, or be taken by another machine, while the node's own packets still arrive."""
    world = settled(media="bcast eth0")
    world.filtered.add("10.0.0.2:694")
    bodies = [bytes(50_000)] * 40
    for body in bodies:
        world.transmit("b", "a", body)
        if answers:
            world.transmit("a", "b", body)
    world.run(200)
    assert world.hosts["a"].bodies("cib", "b") == bodies
    assert world.hosts["b"].bodies("cib", "a") == (bodies if answers else [])


def test_a_broadcast_medium_uses_unicast_for_a_message_to_one_node() -> None:
    world = settled(media="bcast eth0")
    before = world.heard["c"]
    world.transmit("a", "b", bytes(500_000))
    world.run(100)
    assert world.hosts["b"].bodies("cib", "a") == [bytes(500_000)]
    assert world.heard["c"] - before <= len(world.names)  # keepalives


def test_a_changed_address_is_learnt_again() -> None:
    """Nodes b and c swap their addresses while they are off."""
    world = settled(media=UCAST)
    world.kill("b")
    world.kill("c")
    world.names[1:] = ["c", "b"]
    world.boot("b")
    world.boot("c")
    world.run(3_000)
    transmit = Received(Local("cib"), Transmit(to_node="b", to_module="cib", body=b"x"))
    assert peers_of(world.step("a", transmit)) == {"10.0.0.3:694"}


def test_a_node_at_an_address_that_no_ha_cf_lists_is_answered() -> None:
    world = settled(media=UCAST)
    world.kill("c")
    world.names[2:] = ["nobody", "c"]
    for host in world.hosts.values():
        host.nodes = "a b c"
    world.boot("c")
    world.run(3_000)
    assert {world.hosts[name].state_of("c") for name in "ab"} == {"active"}
    transmit = Received(Local("cib"), Transmit(to_node="c", to_module="cib", body=b"x"))
    assert peers_of(world.step("a", transmit)) == {"10.0.0.4:694"}


@pytest.mark.parametrize("media", ["bcast eth0", "\n".join(f"ucast eth0 10.0.0.{number + 1}" for number in range(16))])
def test_nodes_that_boot_together_do_not_flood_each_other(media: str) -> None:
    """Discovery of every node by every other takes on the order of n² packets, not n³."""
    names = [f"n{number:02}" for number in range(16)]
    world = World(names, media=media)
    world.start()
    world.run(1_000)
    assert all(world.hosts[name].state_of(other) == "active" for name in names for other in names)
    heard = sum(world.heard.values())
    assert heard < 60 * len(names) ** 2, heard

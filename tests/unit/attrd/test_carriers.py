# SPDX-License-Identifier: GPL-2.0-or-later
"""The attribute in which each node reports the links that resources require."""

from itertools import count

import pytest

from ha.attrd.core.carriers import RETRY_MS, find_link
from ha.attrd.io import read_interfaces
from ha.attrd.model import VALUE_LIMIT, Interface
from ha.attrd.msg import ClearNode, UpdateAttribute
from ha.cib.language.required_links import (
    CARRIERS,
    LOSS_MS,
    MAX_TARGETS,
    RETURN_MS,
    WANTED,
    Link,
    State,
    links_text,
    read_links,
)
from tests.unit.attrd.world import World

VIP = "192.0.2.100"
PLUGGED = (Interface("eth0", True, True, ("192.0.2.1/24",)),)
PULLED = (Interface("eth0", True, False, ("192.0.2.1/24",)),)
_serials = count()


def want(world, targets):
    node, name = WANTED
    world.ask("n1", UpdateAttribute(request_id=f"r{next(_serials)}", node=node, name=name, value=targets, private=True))


def watching(*others):
    world = World("n1", "n2", *others)
    for node in world.nodes.values():
        node.interfaces = PLUGGED
    world.start("n1", "n2")
    world.run()
    want(world, VIP)
    return world


def state(world, node="n2", after_ms=50):
    world.run(after_ms)
    link = read_links(world.written(node).get(CARRIERS, "")).get(VIP)
    return link and link.state


def test_nothing_is_watched_or_written_without_a_target():
    world = World("n1", "n2")
    world.start("n1", "n2")
    world.run(1_000)
    assert [(node.watch, world.written(node.name)) for node in world.nodes.values()] == [(None, {})] * 2


def test_a_loss_and_a_return_count_when_they_have_lasted():
    world = watching()
    assert state(world) is State.UP
    world.nodes["n2"].set_interfaces(PULLED)
    assert [state(world, after_ms=ms) for ms in (50, LOSS_MS - 100, 100)] == [State.LOST, State.LOST, State.NO_CARRIER]
    assert "eth0 has no carrier" in world.nodes["n2"].notes
    world.nodes["n2"].set_interfaces(PLUGGED)
    assert [state(world, after_ms=ms) for ms in (50, RETURN_MS - 100, 100)] == [State.RETURNED] * 2 + [State.UP]
    assert state(world, "n1") is State.UP


def test_short_losses_do_not_add_up():
    world = watching()
    for _ in range(3):
        world.nodes["n2"].set_interfaces(PULLED)
        assert state(world, after_ms=LOSS_MS - 100) is State.LOST
        world.nodes["n2"].set_interfaces(PLUGGED)
        assert state(world) is State.RETURNED


def test_a_network_manager_that_removes_the_address_neither_hides_the_interface_nor_prolongs_the_wait():
    world = watching()
    world.nodes["n2"].set_interfaces(PULLED)
    world.run(LOSS_MS - 100)
    world.nodes["n2"].set_interfaces((Interface("eth0", True, False),))
    world.run(200)
    assert read_links(world.written("n2")[CARRIERS]) == {VIP: Link("eth0", State.NO_CARRIER)}


def test_a_node_that_joins_without_a_carrier_reports_that_at_once():
    world = watching("n3")
    world.nodes["n3"].interfaces = PULLED
    world.start("n3")
    assert state(world, "n3") is State.NO_CARRIER


@pytest.mark.parametrize(("before", "after", "first", "last"), [
    (PLUGGED, PULLED, State.LOST, State.NO_CARRIER), (PULLED, PLUGGED, State.RETURNED, State.UP),
    (PULLED, PULLED, State.NO_CARRIER, State.NO_CARRIER),
])  # fmt: skip
def test_a_restarted_attrd_notices_what_has_changed_meanwhile(before, after, first, last):
    world = watching()
    world.nodes["n2"].set_interfaces(before)
    world.run(RETURN_MS)
    world.nodes["n2"].interfaces = after
    world.restart_worker("n2")
    assert (state(world), state(world, after_ms=RETURN_MS)) == (first, last)


def test_a_restart_during_a_short_loss_does_not_leave_that_state_for_ever():
    world = watching()
    world.nodes["n2"].set_interfaces(PULLED)
    world.run()
    world.restart_worker("n2")
    assert (state(world), state(world, after_ms=LOSS_MS)) == (State.LOST, State.NO_CARRIER)


def test_the_attribute_returns_after_it_was_cleared_and_ends_with_the_last_target():
    world = watching()
    world.say("n1", ClearNode(node="n2"))
    assert state(world) is State.UP
    want(world, None)
    assert state(world) is None
    world.nodes["n2"].set_interfaces(PULLED)
    assert world.nodes["n2"].watch is None
    want(world, VIP)
    assert state(world) is State.NO_CARRIER


def test_interfaces_that_cannot_be_read_are_unknown_until_they_can():
    world = watching()
    world.nodes["n2"].set_interfaces(OSError("no netlink"))
    assert state(world) is None and "no netlink" in world.nodes["n2"].notes[-1]
    world.nodes["n2"].interfaces = PLUGGED
    assert state(world, after_ms=RETRY_MS) is State.UP


HOST = (
    Interface("eth0", True, True, ("10.0.0.1/8", "fe80::1/64")),
    Interface("bond0.7", True, False, ("10.1.0.1/16", "2001:db8::1/64")),
    Interface("br0", False, False, ("10.1.0.9/8",)),
)


@pytest.mark.parametrize(("target", "interface", "found"), [
    ("10.2.0.5", "eth0", State.UP), ("10.1.0.5", "bond0.7", State.NO_CARRIER), ("10.1.0.9", "br0", State.DISABLED),
    ("2001:DB8:0::5", "bond0.7", State.NO_CARRIER), ("192.0.2.1", "", State.MISSING), ("eth0", "eth0", State.UP),
    ("eth9", "eth9", State.MISSING),
])  # fmt: skip
def test_a_target_is_a_name_or_an_address_in_the_smallest_network(target, interface, found):
    assert find_link(target, HOST) == Link(interface, found)


def test_the_loopback_interface_of_this_machine_is_found():
    assert find_link("127.0.0.100", read_interfaces()) == Link("lo", State.UP)


def test_the_longest_report_fits_into_an_attribute():
    links = {f"{number:045}": Link(f"{number:015}", State.NO_CARRIER) for number in range(MAX_TARGETS)}
    assert len(links_text(links)) <= VALUE_LIMIT and read_links(links_text(links)) == links

# SPDX-License-Identifier: GPL-2.0-or-later
"""What gatewayd answers to sbd during a lease. test_core.py has the refusals without one."""

import errno
from datetime import datetime

import pytest

from ha.lib.machine import Connected, Lost, Received
from ha.stonith.msg import SbdLease, WantSbdLease
from tests.unit.gateway.test_core import FOLLOW, PING, QUERY, add_resource
from tests.unit.gateway.world import ALICE, STONITHD, UNIX_S, GatewayWorld

REGISTER = '<cib_command cib_op="register" cib_clientname="sbd:pcmk"/>'


@pytest.fixture
def world():
    """sbd has tried to connect, and has a lease of 7 s."""
    world = GatewayWorld()
    assert world.to_stonithd == []
    world.connect("pacemakerd", program="sbd")
    assert world.to_stonithd.pop() == WantSbdLease()
    world.give(Received(STONITHD, SbdLease(until=7_000, grace_ms=5_000)))
    return world


def watcher(world):
    cib = world.connect("cib_ro", program="sbd")
    assert cib.ask(REGISTER).get("cib_clientid")
    cib.ask(FOLLOW)
    return cib


def test_sbd_gets_a_cib_of_its_own_that_expires_within_the_grace(world):
    reply = watcher(world).ask(QUERY.format(""))
    assert (reply.find(".//cib").get("have-quorum"), reply.find(".//node_state").get("uname")) == ("1", "n2")
    end = datetime.strptime(reply.find(".//date_expression").get("start"), "%Y-%m-%d %H:%M:%S %z")
    assert end.timestamp() == UNIX_S + 11  # the rule applies from the next second
    assert world.to_cib == []


@pytest.mark.parametrize(("name", "shown"), [("n2.example.org", "n2.example.org"), ("n\x01", r"n\x01")])
def test_the_cib_has_the_name_that_sbd_looks_for(world, name, shown):
    world.give(Received(STONITHD, SbdLease(until=7_000, name=name)))
    reply = watcher(world).ask(QUERY.format(""))
    assert reply.xpath(".//@uname") == [shown, shown]


def test_sbd_is_not_notified_of_changes(world):
    cib = watcher(world)
    add_resource(world, "new")
    world.wait(2_000)
    assert (cib.is_connected, cib.events) == (True, [])


def test_a_ping_gets_the_present_time(world):
    world.wait(3_000)
    pacemakerd = world.connect("pacemakerd", program="sbd")
    pacemakerd.ask(PING.format("7_sbd:pcmk"))
    assert pacemakerd.events[0].find(".//ping_response").get("crm-timestamp") == str(UNIX_S + 3)


def test_the_connections_end_with_the_lease_and_outlast_stonithd(world):
    cib, other = watcher(world), world.connect("cib_ro")
    world.give(Lost(STONITHD))
    world.wait(6_900)
    assert cib.is_connected
    world.wait(100)
    assert (cib.is_connected, other.is_connected) == (False, True)
    assert world.connect("cib_ro", program="sbd").error == errno.ECONNREFUSED
    world.give(Connected(STONITHD))
    assert world.to_stonithd == [WantSbdLease()]


def test_a_withheld_lease_ends_at_once(world):
    cib = watcher(world)
    world.give(Received(STONITHD, SbdLease(until=0)))
    world.wait(1)
    assert not cib.is_connected


def test_a_worker_that_was_paused_beyond_the_lease_answers_nothing(world):
    cib = watcher(world)
    world.now = 8_000
    cib.send(QUERY.format(""))
    assert (cib.is_connected, cib.responses) == (False, [])


def test_another_user_gets_nothing_under_the_name_of_sbd(world):
    program = world.connect("cib_ro", uid=ALICE, program="sbd")
    program.send(REGISTER)
    assert (program.is_connected, program.responses) == (False, [])

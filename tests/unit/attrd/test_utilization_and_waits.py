# SPDX-License-Identifier: GPL-2.0-or-later
"""Transient utilization, and waiting for every member."""

import pytest

from ha.attrd.core.context import INVALID_PARAMETER, TIMED_OUT
from ha.attrd.core.requests import REQUEST_TIMEOUT_MS
from ha.attrd.msg import AwaitAttribute, QueryAttributes, Spread, Updated
from ha.ipc import codec
from tests.unit.attrd.test_attrd import cluster, update
from tests.unit.attrd.world import World

WAIT = AwaitAttribute(request_id="w", name="x")


class WithDeafNode(World):
    """The node `deaf` gets no new values."""

    def __init__(self):
        super().__init__("n1", "n2", "n3")
        self.deaf, self.missed = "", []
        self.start(*self.names)
        self.run(1000)

    def _deliver(self, sender, receiver, body):
        if isinstance(codec.decode(body), Spread) and receiver == self.deaf:
            self.missed.append((sender, receiver, body))
        else:
            super()._deliver(sender, receiver, body)

    def catch_up(self):
        self.deaf = ""
        for delivery in self.missed:
            self._deliver(*delivery)


def capacity(world, node):
    pairs = world.cib.root.iterfind(f"status/node_state[@uname='{node}']/transient_attributes/utilization/nvpair")
    return {pair.get("name"): pair.get("value") for pair in pairs}


def test_utilization_is_apart_from_an_ordinary_attribute_of_its_name():
    world = cluster("n1", "n2")
    world.ask("n1", update("a", "cpu", "fast", "n2"))
    world.ask("n1", update("b", "cpu", "4", "n2", utilization=True))
    assert (world.written("n2"), capacity(world, "n2")) == ({"cpu": "fast"}, {"cpu": "4"})
    assert world.table("n1") == {"n2:cpu": "fast"}
    world.ask("n1", update("c", "cpu", None, "n2", utilization=True))
    assert (world.written("n2"), capacity(world, "n2")) == ({"cpu": "fast"}, {})


@pytest.mark.parametrize("nodes", [("n1",), ("n1", "n2")])
@pytest.mark.parametrize("target", ["n1", "far"])
def test_utilization_outlasts_a_restart_and_is_found_by_its_name_alone(nodes, target):
    world = cluster(*nodes)
    world.add_remote("far")
    world.ask("n1", update("a", "cpu", "4", target, utilization=True))
    world.restart_worker("n1")
    world.ask("n1", update("b", "cpu", "cpu++", target), 1000)
    assert (world.written(target), capacity(world, target)) == ({}, {"cpu": "5"})
    world.say("n1", QueryAttributes(request_id="q", name="cpu"))
    assert [(each.name, each.value) for each in world.nodes["n1"].answers[-1].attributes] == [("cpu", "5")]


@pytest.mark.parametrize("name", ["shutdown", "standby", "maintenance", "fail-count-a#start_0", "<utilization>a"])
def test_utilization_cannot_take_a_name_of_the_cluster(name):
    assert cluster("n1").ask("n1", update("a", name, "1", utilization=True)).rc == INVALID_PARAMETER


def waiting_for_n3(value="2"):
    world = WithDeafNode()
    world.ask("n1", update("a", "x", "1"))
    world.deaf = "n3"
    assert world.ask("n1", update("b", "x", value)).rc == 0
    assert world.ask("n1", WAIT, 1000) is None
    return world


@pytest.mark.parametrize("value", ["2", None])
@pytest.mark.parametrize("end", [WithDeafNode.catch_up, lambda world: world.stop("n3")])
def test_a_wait_lasts_until_the_last_member_has_the_change_or_has_left(value, end):
    world = waiting_for_n3(value)
    end(world)
    world.run(2000)
    assert world.nodes["n1"].answers[-1] == Updated(request_id="w")


def test_a_wait_that_times_out_names_the_member():
    world = waiting_for_n3()
    world.run(REQUEST_TIMEOUT_MS)
    answer = world.nodes["n1"].answers[-1]
    assert (answer.rc, answer.reason) == (TIMED_OUT, "the attribute was changed, but n3 did not confirm it")

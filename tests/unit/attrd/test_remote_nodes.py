# SPDX-License-Identifier: GPL-2.0-or-later
"""The attributes of remote nodes, which have no attrd of their own."""

from __future__ import annotations

from itertools import count

import pytest

from ha.attrd.msg import ClearFailures, ClearNode, CountFailure, UpdateAttribute, Updated
from ha.cib.msg import Written
from ha.lib.machine import Local
from tests.unit.attrd.world import World

SCORE, FAILURES = "master-db", "fail-count-db#monitor_10000"
NODES = ("n1", "n2", "n3")
_serial = count()


def cluster(*names, remote="r1"):
    world = World(*(names or NODES))
    world.add_remote(remote)
    world.start(*world.names)
    world.run(1_000)
    return world


def update(value, name=SCORE, node="r1"):
    return UpdateAttribute(request_id=f"u{next(_serial)}", node=node, name=name, value=value)


def failure(node="r1"):
    return CountFailure(
        request_id=f"f{next(_serial)}", node=node, resource_id="db", operation="monitor", interval_ms=10_000, at_s=5
    )


def assert_everywhere(world, expected):
    world.run(10_000)
    assert world.written("r1") == expected
    for name, node in world.nodes.items():
        if node.core is not None:
            assert world.table(name, "r1") == {f"r1:{key}": value for key, value in expected.items()}, name


@pytest.mark.parametrize("host", NODES)
def test_connectd_sets_an_attribute_from_any_node(host):
    world = cluster()
    request = update("10")
    world.say(host, request, Local("connectd"))
    world.run()
    assert world.nodes[host].answers == [Updated(request_id=request.request_id)]
    assert_everywhere(world, {SCORE: "10"})


@pytest.mark.parametrize("name", ["Web-1", "DB", "Küche", "straße"])
def test_a_name_is_spelled_as_configured_in_the_cib(name):
    world = cluster(remote=name)
    assert world.ask("n2", update("10", node=name)).rc == 0
    assert world.ask("n3", failure(name.lower())).rc == 0
    assert world.written(name)[FAILURES] == "1"
    assert world.ask("n2", ClearFailures(request_id="c", node=name)).rc == 0
    assert world.written(name) == {SCORE: "10"}
    assert world.ask("n2", ClearNode(node=name, request_id="gone")).rc == 0
    assert world.written(name) == {}


def test_an_attribute_waits_for_the_node_state():
    world = cluster()
    world.say("n2", update("10", node="r2"))
    world.run(3_000)
    world.add_remote("r2")
    world.run(1_000)
    assert world.written("r2") == {SCORE: "10"}


@pytest.mark.parametrize("lost", NODES)
def test_attributes_survive_the_loss_and_return_of_any_node(lost):
    world = cluster()
    world.ask("n1", update("10"))
    world.stop(lost)
    assert_everywhere(world, {SCORE: "10"})
    world.start(lost)
    assert_everywhere(world, {SCORE: "10"})


@pytest.mark.parametrize("names", [("n1",), NODES])
def test_a_fail_count_continues_after_every_attrd_was_restarted(names):
    world = cluster(*names)
    world.ask("n1", failure())
    for name in names:
        world.kill(name)
    for name in names:
        world.restart_worker(name)
    world.say(names[-1], failure())
    assert_everywhere(world, {FAILURES: "2", "last-failure-db#monitor_10000": "5"})
    world.ask(names[-1], ClearFailures(request_id="c"))
    assert_everywhere(world, {})


def test_attributes_are_restored_if_the_only_node_that_knew_them_is_lost():
    world = World("n1", "n2")
    world.add_remote("r1")
    world.start("n1")
    world.ask("n1", update("10"), 1_000)
    world.start("n2")
    world.stop("n1")
    assert_everywhere(world, {SCORE: "10"})


def test_a_cleared_value_can_be_set_again():
    world = cluster()
    world.ask("n2", update("10"))
    assert world.ask("n3", ClearNode(node="r1", request_id="gone")) == Updated(request_id="gone")
    assert_everywhere(world, {})
    world.ask("n2", update("10"))
    assert_everywhere(world, {SCORE: "10"})


def test_the_next_owner_completes_a_clearing():
    world = cluster()
    world.ask("n2", update("10"))
    world.refuse = lambda write: Written(request_id=write.request_id, outcome="unknown")
    world.ask("n2", ClearNode(node="r1", request_id="gone"))
    assert world.written("r1") == {SCORE: "10"}
    world.refuse = lambda write: None
    world.stop("n1")
    assert_everywhere(world, {})


@pytest.mark.parametrize("merged", [("n1", "n2", "n3"), ("n2", "n3", "n1")])
class TestMerge:
    @staticmethod
    def partitioned():
        """Return a cluster whose minority, n1, has made more changes than the majority."""
        world = cluster()
        world.ask("n1", update("10"))
        world.partition(("n1",), ("n2", "n3"))
        world.run(1_000)
        for number in range(20):
            world.say("n1", update(str(number), "load", "n1"))
        return world

    def test_a_score_that_the_majority_has_set_again_survives_the_minoritys_clearing(self, merged):
        world = self.partitioned()
        world.ask("n2", update("10"))
        world.ask("n1", ClearNode(node="r1", request_id="gone"))
        world.partition(merged)
        assert_everywhere(world, {SCORE: "10"})

    def test_the_minority_does_not_bring_back_the_score_of_a_fenced_node(self, merged):
        world = self.partitioned()
        world.ask("n2", ClearNode(node="r1", request_id="gone"))
        world.ask("n1", update("1000"))
        world.partition(merged)
        assert_everywhere(world, {})

    def test_a_change_that_only_the_minority_made_is_kept(self, merged):
        world = self.partitioned()
        world.ask("n1", update("1000"))
        world.partition(merged)
        assert_everywhere(world, {SCORE: "1000"})

    def test_a_clearing_that_only_the_minority_made_reaches_the_cib(self, merged):
        world = self.partitioned()
        world.ask("n1", ClearNode(node="r1", request_id="gone"))
        world.partition(merged)
        assert_everywhere(world, {})


@pytest.mark.parametrize("host", NODES)
@pytest.mark.parametrize(("scope", "left"), [("all", []), ("public", ["evacuate"]), ("private", [SCORE])])
def test_a_clearing_removes_the_attributes_of_its_scope(host, scope, left):
    world = cluster()
    world.ask("n2", update("10"))
    world.ask("n3", UpdateAttribute(request_id="p", node="r1", name="evacuate", value="10", private=True))
    assert world.ask(host, ClearNode(node="r1", request_id="gone", scope=scope)).rc == 0
    world.run(10_000)
    assert [world.table(name, "r1") for name in NODES] == [{f"r1:{name}": "10" for name in left}] * len(NODES)
    assert world.written("r1") == {name: "10" for name in left if name == SCORE}


@pytest.mark.parametrize("host", ["n1", "n2"])
def test_a_value_for_an_unknown_node_is_confirmed_and_written_when_it_arrives(host):
    world = cluster(remote="other")
    for value in ("1", "2"):
        request = update(value)
        assert world.ask(host, request, 1_000) == Updated(request_id=request.request_id)
    assert (world.table(host, "r1"), world.written("r1")) == ({f"r1:{SCORE}": "2"}, {})
    world.add_remote("r1")
    assert_everywhere(world, {SCORE: "2"})

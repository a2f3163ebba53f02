# SPDX-License-Identifier: GPL-2.0-or-later
"""One of two nodes returns after a power cut, with a quorum device or a tie-breaker: the option fence-absent-peer."""

from __future__ import annotations

import pytest

from ha.ccm.msg import GetMembership, MembershipEvent
from ha.cib.model.store import NEWER, KeepDropped
from ha.lib.machine import Execute, Send
from ha.sim.agents import Misbehaviour
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.guarantees import EqualCibs, OneQuorum
from ha.sim.power import SwitchFault
from ha.sim.stack import make_world
from ha.sim.world import Watcher
from ha.stonith.msg import Fenced

pytestmark = pytest.mark.heavy  # `make test` has test_starting_alone.py

DEVICE = {"ground": "corosync", "qdevice": "yes"}
REGISTER = {"tie_breaker": "register"}
RESOURCES = ["primitive switch stonith:fence_switch", "primitive web ocf:heartbeat:Dummy op monitor interval=10s"]
WAIT_S = 20
"""Longer than initdead and a fence."""
with_each_arbiter = pytest.mark.parametrize("arbiter", [DEVICE, REGISTER], ids=["device", "register"])


class Story(Watcher):
    """Collects the successful fences, the starts of web, and the CIBs that are saved as newer."""

    def __init__(self):
        self.events, self.newer = [], {}

    def agent_begins(self, node, call):
        if (call.resource_id, call.operation) == ("web", "start"):
            self.events.append(f"start on {node.name}")

    def carrying_out(self, process, effect):
        match effect:
            case Send(_, Fenced(ok=True, target=target)) if f"fence {target}" not in self.events[-1:]:
                self.events.append(f"fence {target}")
            case Execute(_, KeepDropped(xml=xml, kind=kind)) if kind == NEWER:
                self.newer[process.host.name] = xml.decode()


class Pair(Cluster):
    """Two idle nodes that run web."""

    def __init__(self, arbiter, properties="fence-absent-peer=true"):
        super().__init__(make_world(["n1", "n2"], arbiter, seed=1))
        self.start(["n1", "n2"])
        self.run(8)
        self.configure("n1", to_xml([f"property {properties}", *RESOURCES]))
        self.run(3)
        assert len(self.places()["web"]) == 1
        self.story = Story()
        self.world.watch(self.story)

    def run(self, seconds=WAIT_S):
        self.world.run_for(seconds * 1000)

    def cut_power(self):
        self.power_off("n1")
        self.power_off("n2")
        self.story.events.clear()

    def let_n2_go_on_alone(self, *changes):
        self.power_off("n1")
        self.run(15)
        assert self.places()["web"] == ["n2"]
        for change in changes:
            assert self.configure("n2", to_xml([change])).outcome == "committed"

    def has_quorum(self, node):
        return self.ask(node, "ccm", GetMembership(), MembershipEvent).view.quorate


@with_each_arbiter
@pytest.mark.parametrize("properties", ["fence-absent-peer=false", "fence-absent-peer=true stonith-enabled=false"])
def test_without_the_option_or_without_fencing_the_node_waits(arbiter, properties):
    pair = Pair(arbiter, properties)
    pair.cut_power()
    pair.start(["n1"])
    pair.run()
    assert pair.story.events == [] and not pair.has_quorum("n1")


@pytest.mark.parametrize("arbiter", [{}, {"ground": "corosync"}, {"tie_breaker": "ping"}])
def test_without_an_arbiter_that_chooses_one_node_it_waits(arbiter):
    pair = Pair(arbiter)
    pair.cut_power()
    pair.start(["n1"])
    pair.run()
    assert pair.story.events == [] and not pair.has_quorum("n1")


@with_each_arbiter
def test_the_node_fences_its_peer_and_then_starts(arbiter):
    pair = Pair(arbiter)
    pair.cut_power()
    pair.start(["n2"])
    pair.run()
    assert pair.story.events == ["fence n1", "start on n2"]
    pair.configure("n2", to_xml(["property batch-limit=7"]))
    pair.start(["n1"])
    pair.run(15)
    assert pair.state("n1").dc == pair.state("n2").dc and pair.story.newer == {}
    pair.power_off("n2")
    pair.run(15)
    assert pair.places()["web"] == ["n1"], "the arbiter still decides the next tie"


@with_each_arbiter
def test_a_peer_that_boots_within_initdead_is_not_fenced(arbiter):
    pair = Pair(arbiter)
    pair.cut_power()
    pair.start(["n1"])
    pair.run(7)
    pair.start(["n2"])
    pair.run()
    assert pair.story.events in (["start on n1"], ["start on n2"])


@with_each_arbiter
@pytest.mark.parametrize("worker", ["", "ccm", "crmd", "cib"])
def test_nothing_starts_until_the_fence_works(arbiter, worker):
    pair = Pair(arbiter)
    pair.cut_power()
    pair.break_switch(SwitchFault("fails"))
    pair.start(["n1"])
    pair.run()
    if worker:
        pair.kill("n1", worker)
    pair.run(3)
    assert pair.story.events == [] and pair.has_quorum("n1") == (arbiter is REGISTER)
    pair.behave()
    pair.run(40)
    assert pair.story.events == ["fence n2", "start on n1"]


@with_each_arbiter
def test_a_node_that_does_not_reach_the_arbiter_fences_nobody_until_it_does(arbiter):
    pair = Pair(arbiter)
    pair.cut_power()
    pair.world.register.unreachable = {"n1"}
    pair.start(["n1"])
    pair.run()
    assert pair.story.events == []
    pair.world.register.unreachable = set()
    pair.run(15)
    assert pair.story.events == ["fence n2", "start on n1"]


def test_fencing_pauses_while_the_quorum_device_is_lost():
    pair = Pair(DEVICE)
    pair.cut_power()
    pair.break_switch(SwitchFault("fails"))
    pair.start(["n1"])
    pair.run()
    pair.world.register.unreachable = {"n1"}
    pair.run(15)
    pair.behave()
    pair.run()
    assert pair.story.events == []
    pair.world.register.unreachable = set()
    pair.run(15)
    assert pair.story.events == ["fence n2", "start on n1"]


@with_each_arbiter
def test_nodes_that_boot_into_a_partition_do_not_fence_each_other_in_turn(arbiter):
    pair = Pair(arbiter)
    pair.cut_power()
    pair.cut("n1", "n2")
    pair.start(["n1", "n2"])
    pair.run(5 * WAIT_S)
    assert pair.story.events in (["fence n2", "start on n1"], ["fence n1", "start on n2"])


@pytest.mark.parametrize("has_changes", [True, False])
def test_a_newer_configuration_of_the_peer_is_saved_on_both_nodes_and_does_not_win(has_changes):
    pair = Pair(DEVICE)
    pair.let_n2_go_on_alone(*["primitive only-on-n2 ocf:heartbeat:Dummy"] * has_changes)
    pair.cut_power()
    pair.start(["n1"])
    pair.run()
    assert pair.story.events == ["fence n2", "start on n1"]
    pair.configure("n1", to_xml(["property batch-limit=7"]))
    pair.run(3)
    pair.kill("n1", "cib")
    pair.run(3)
    pair.start(["n2"])
    pair.run(15)
    assert "batch-limit" in pair.query("n2").xml and "only-on-n2" not in pair.query("n2").xml
    saved = {node: "only-on-n2" in xml for node, xml in pair.story.newer.items()}
    assert saved == ({"n1": True, "n2": True} if has_changes else {})


def test_the_node_that_was_last_does_not_start_beside_a_peer_that_has_gone_on():
    pair = Pair(DEVICE)
    pair.let_n2_go_on_alone()
    pair.cut_power()
    pair.start(["n1"])
    pair.run()
    pair.misbehave(Misbehaviour("slow", "web", "stop", extra_ms=19_000))
    pair.cut("n1", "n2")
    pair.start(["n2"])
    pair.run()
    # The device moves its vote in one instant, so n2 may install its view while n1 only doubts its own.
    next(each for each in pair.world.watchers if isinstance(each, OneQuorum)).armed = False
    pair.world.register.unreachable = {"n1"}
    pair.run()
    assert pair.story.events == ["fence n2", "start on n1", "fence n1", "start on n2"]


def test_a_peer_that_has_gone_on_without_the_tie_breaker_is_switched_off_and_not_rebooted():
    pair = Pair(REGISTER)
    pair.cut_power()
    pair.world.register.unreachable = {"n1"}
    pair.start(["n1"])
    pair.run()
    assert pair.go_on_without(["n2"], "n1") == "done"
    pair.run(3)
    pair.cut("n1", "n2")
    # Each node has quorum by its own node list, and writes its own CIB, until n2 has fenced n1.
    for checker in (OneQuorum, EqualCibs):
        next(each for each in pair.world.watchers if isinstance(each, checker)).armed = False
    pair.start(["n2"])
    pair.run(3 * WAIT_S)
    assert pair.story.events == ["fence n2", "start on n1", "fence n1", "start on n2"]
    assert not pair.node("n1").powered


def test_setting_the_option_on_a_node_that_runs_alone_fences_nobody():
    pair = Pair(DEVICE, "fence-absent-peer=false")
    pair.let_n2_go_on_alone()
    pair.cut_power()
    pair.start(["n2"])
    pair.run()
    assert pair.go_on_without(["n1"], "n2") == "done"
    pair.run(3)
    assert pair.configure("n2", to_xml(["property fence-absent-peer=true"])).outcome == "committed"
    pair.kill("n2", "cib")
    pair.run(15)
    assert pair.story.events == ["fence n1", "start on n2"], "the only fencing is the confirmation"


def test_a_tie_breaker_that_has_chosen_the_peer_keeps_the_node_waiting():
    pair = Pair(REGISTER)
    pair.let_n2_go_on_alone()
    pair.cut_power()
    pair.start(["n1"])
    pair.run()
    assert pair.story.events == [] and not pair.has_quorum("n1")


def test_a_change_that_only_the_peers_disk_had_is_saved():
    pair = Pair(REGISTER)
    pair.fill_disk("n1", full=True)
    assert pair.configure("n2", to_xml(["primitive only-on-n2 ocf:heartbeat:Dummy"])).outcome == "committed"
    pair.cut_power()
    pair.fill_disk("n1", full=False)
    pair.start(["n1"])
    pair.run()
    pair.start(["n2"])
    pair.run(15)
    assert "only-on-n2" in pair.story.newer["n1"] and "only-on-n2" not in pair.query("n2").xml

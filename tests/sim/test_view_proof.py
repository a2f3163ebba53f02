# SPDX-License-Identifier: GPL-2.0-or-later
"""ccm's proof that a view is current, on both cluster layers, and its deadline while heartbeat keeps restarting."""

from __future__ import annotations

import pytest

from ha.ccm.msg import GetViewProof, MembershipEvent, ViewProof
from ha.ipc import codec
from ha.lib.machine import Local, Received
from ha.sim.cluster import Cluster
from ha.sim.stack import make_world
from ha.sim.world import Watcher


class Layer(Watcher):
    """A settled cluster layer, and what the module above it has received on each node since."""

    def __init__(self, nodes, wrap=None, **options):
        names = [f"n{number}" for number in range(1, nodes + 1)]
        self.world = make_world(names, {"layers": "ground", **options}, 1, wrap)
        self.cluster = Cluster(self.world)
        self.cluster.start(names)
        self.world.run_for(5_000)
        self.proofs, self.views = [], {}
        self.world.watch(self)

    def stepped(self, process, event, effects):
        match process.name, event:
            case "attrd", Received(_, ViewProof() as proof):
                self.proofs.append(proof)
            case "attrd", Received(_, MembershipEvent(view=view)) if view is not None:
                self.views[process.host.name] = view

    def ask(self, node, wait_ms=100):
        """Request a proof from now on, and return those that arrive in time."""
        since = self.world.nodes[node].clock.instant(self.world.agenda.now_us)
        self.proofs.clear()
        self.cluster.process(node, "ccm").post((Local("attrd"), codec.encode(GetViewProof(since=since))))
        self.world.run_for(wait_ms)
        assert all(proof.since >= since for proof in self.proofs)
        return self.proofs


@pytest.mark.parametrize("ground", ["heartbeat", "corosync"])
def test_a_member_gets_one_proof_although_another_ccm_is_paused(ground):
    layer = Layer(3, ground=ground)
    layer.cluster.process("n3", "ccm").freeze()
    assert [proof.quorate for proof in layer.ask("n1")] == [True]


@pytest.mark.parametrize("ground", ["heartbeat", "corosync"])
def test_a_partitioned_node_gets_no_proof_of_quorum_even_before_it_notices(ground):
    layer = Layer(3, ground=ground)
    assert layer.ask("n1")
    layer.cluster.isolate("n1")
    assert [proof.quorate for proof in layer.ask("n1", 6_000)] == [False]


def test_a_node_whose_heartbeat_is_paused_gives_up_its_quorum_for_lack_of_proof():
    layer = Layer(3)
    layer.cluster.process("n1", "heartbeat").freeze()
    assert [proof.quorate for proof in layer.ask("n1", 6_000)] == [False]


def test_a_node_with_quorum_of_its_own_needs_no_peer():
    layer = Layer(3, weights="n1:3")
    layer.cluster.isolate("n1")
    assert [proof.quorate for proof in layer.ask("n1", 5)] == [True]


def test_a_silent_member_whose_answer_is_needed_is_excluded_before_a_lease_would_expire():
    layer = Layer(2, tie_breaker="register")
    layer.cluster.process("n2", "ccm").freeze()
    assert not layer.ask("n1", 2_400)
    layer.world.run_for(1_000)
    assert layer.views["n1"].names() == ("n1",) and [proof.quorate for proof in layer.proofs] == [True]


def restart_heartbeat(layer, times):
    for _ in range(times):
        layer.cluster.kill("n1", "heartbeat")
        layer.world.run_for(800)


def test_a_partitioned_node_loses_quorum_although_no_heartbeat_lives_for_a_deadtime():
    layer = Layer(3)
    layer.cluster.isolate("n1")
    restart_heartbeat(layer, 3)
    assert not layer.views["n1"].quorate


def test_one_of_two_nodes_does_not_blame_its_peer_for_its_own_heartbeat():
    layer = Layer(2)
    layer.cluster.isolate("n1")
    restart_heartbeat(layer, 1)
    assert not layer.ask("n1")
    restart_heartbeat(layer, 10)
    assert "n1" not in layer.views and not layer.views["n2"].quorate


def test_restarts_of_heartbeat_alone_change_no_view():
    layer = Layer(3)
    restart_heartbeat(layer, 10)
    assert not layer.views

# SPDX-License-Identifier: GPL-2.0-or-later
"""Even splits: which half the tie-breaker grants quorum, and the handling of late and lost answers."""

from __future__ import annotations

import pytest

from ha.ccm.core.tie_breaker import TieBreaker
from ha.ccm.model import STATE_NAME, State, load
from ha.ccm.model import encode as encode_state
from ha.ccm.model.register import (
    GRANT_LIMIT_BYTES,
    Failed,
    Grant,
    GrantError,
    Outdated,
    WriteRegister,
    Written,
    decode,
    encode,
)
from ha.ccm.msg import ChangeNodes, Member, View, ViewId
from ha.lib.machine import Local, Received
from ha.sim.adapters import register as twin
from ha.sim.cluster import Cluster
from ha.sim.guarantees import OneQuorum
from ha.sim.network import PING_ADDRESS
from ha.sim.stack import make_world
from ha.sim.world import World


def split(kind: str, count: int = 2) -> tuple[World, Cluster]:
    """Return an idle cluster with one view. Only the cluster layer runs: heartbeat and ccm."""
    names = [f"n{number}" for number in range(1, count + 1)]
    world = make_world(names, {"layers": "ground", "tie_breaker": kind}, 1)
    cluster = Cluster(world)
    cluster.start(names)
    world.run_for(5_000)
    assert all(quorate(world, name) for name in names)
    return world, cluster


def cut(cluster: Cluster, half: str, rest: str) -> None:
    for one in half.split():
        for other in rest.split():
            cluster.cut(one, other)


def view(world: World, name: str) -> View:
    held = next(watcher for watcher in world.watchers if isinstance(watcher, OneQuorum)).held[name]
    assert held is not None
    return held


def quorate(world: World, name: str) -> bool:
    return view(world, name).quorate


def test_exactly_one_half_is_granted_quorum() -> None:
    world, cluster = split("register")
    cut(cluster, "n1", "n2")
    world.run_for(20_000)
    assert [quorate(world, name) for name in ("n1", "n2")].count(True) == 1


def test_a_dead_register_grants_no_quorum_until_it_is_back() -> None:
    world, cluster = split("register", 4)
    world.register.is_dead = True
    cut(cluster, "n1 n2", "n3 n4")
    world.run_for(10_000)
    assert not any(quorate(world, name) for name in world.nodes)
    world.register.repair()
    world.run_for(10_000)
    assert [name for name in world.nodes if quorate(world, name)] in (["n1", "n2"], ["n3", "n4"])


def test_rejected_claims_are_retried_with_backoff(monkeypatch: pytest.MonkeyPatch) -> None:
    """WebDAV answers 409 for a missing folder, which looks like a lost race."""
    world, cluster = split("register")
    carried_out, writes = twin._carried_out, []

    def rejecting(register, process, request):
        if not isinstance(request, WriteRegister):
            return carried_out(register, process, request)
        writes.append(request)
        return Outdated()

    with monkeypatch.context() as patch:
        patch.setattr(twin, "_carried_out", rejecting)
        cluster.power_off("n2")
        world.run_for(21_000)
    assert 5 <= len(writes) <= 9
    assert any("rejects the claim" in line.text for line in world.trace)
    assert not quorate(world, "n1")
    world.run_for(5_000)
    assert quorate(world, "n1")


def test_the_half_that_reaches_the_register_gets_quorum() -> None:
    world, cluster = split("register")
    world.register.unreachable = {"n1"}
    cut(cluster, "n1", "n2")
    world.run_for(10_000)
    assert [name for name in world.nodes if quorate(world, name)] == ["n2"]


def test_a_claim_with_a_late_or_lost_answer_is_found_in_the_register() -> None:
    world, cluster = split("register")
    world.register.delay_us, world.register.lost_answers = 1_500_000, 0.5
    cut(cluster, "n1", "n2")
    world.run_for(60_000)
    assert [quorate(world, name) for name in world.nodes].count(True) == 1


@pytest.mark.parametrize("after_ms", [960, 1010, 2000])
def test_a_ccm_killed_during_a_claim_retries_it(after_ms: int) -> None:
    world, cluster = split("register")
    world.register.unreachable = {"n2"}
    world.register.delay_us = 300_000
    cut(cluster, "n1", "n2")
    world.run_for(after_ms)
    cluster.kill("n1", "ccm")
    world.run_for(10_000)
    assert [name for name in world.nodes if quorate(world, name)] == ["n1"]


def test_the_losing_half_gets_no_quorum_when_the_winner_fails() -> None:
    world, cluster = split("register")
    world.register.unreachable = {"n2"}
    cut(cluster, "n1", "n2")
    world.run_for(10_000)
    cluster.power_off("n1")
    world.register.repair()
    world.run_for(30_000)
    assert not quorate(world, "n2")
    cluster.heal()
    cluster.start(["n1"])
    world.run_for(20_000)
    assert view(world, "n2").names() == view(world, "n1").names()
    assert quorate(world, "n2")


def test_either_half_can_win_the_next_split() -> None:
    world, cluster = split("register")
    for unreachable, winner in (("n2", "n1"), ("n1", "n2"), ("n2", "n1")):
        world.register.unreachable = {unreachable}
        cut(cluster, "n1", "n2")
        world.run_for(10_000)
        assert [name for name in world.nodes if quorate(world, name)] == [winner]
        cluster.heal()
        world.run_for(5_000)
        assert all(quorate(world, name) for name in world.nodes)


def test_the_register_of_another_cluster_grants_nothing() -> None:
    world, cluster = split("register")
    world.register.version = 1
    world.register.data = encode(Grant(nodes=("a", "b"), instance=1, base=0, life="x", members={"a": "x"}))
    cut(cluster, "n1", "n2")
    world.run_for(10_000)
    assert not any(quorate(world, name) for name in world.nodes)
    assert any("cluster with other nodes: a, b" in line.text for line in world.trace)


GARBAGE = [
    b"", b"{}", b"<html>", b"\xff", b"x" * (GRANT_LIMIT_BYTES + 1),
    b'{"format":2,"nodes":[],"instance":1,"base":0,"life":"","members":{}}',
]  # fmt: skip


@pytest.mark.parametrize("data", GARBAGE)
def test_garbage_in_the_register_grants_nothing_and_is_left_there(data: bytes) -> None:
    with pytest.raises(GrantError):
        decode(data)
    world, cluster = split("register")
    world.register.version, world.register.data = 7, data
    cut(cluster, "n1", "n2")
    world.run_for(5_000)
    assert not any(quorate(world, name) for name in world.nodes)
    assert world.register.data == data


def test_state_saved_by_a_release_without_tie_breakers_is_loaded() -> None:
    held = View(ViewId(3, "n1-ccm-1"), (Member("n1", 1, "x"),), quorate=True)
    record = {STATE_NAME: encode_state(State(view=held, promised=3))}
    assert load(record).base == held


def test_the_senior_half_wins_if_both_reach_the_pinged_host() -> None:
    world, cluster = split("ping", 4)
    cut(cluster, "n1 n2", "n3 n4")
    world.run_for(10_000)
    assert [name for name in world.nodes if quorate(world, name)] == ["n1", "n2"]


def test_a_half_has_quorum_while_it_reaches_the_pinged_host() -> None:
    world, cluster = split("ping", 4)
    cut(cluster, "n1 n2", "n3 n4")
    world.network.cut("n1", PING_ADDRESS)
    world.run_for(10_000)
    assert not any(quorate(world, name) for name in world.nodes)
    world.network.heal("n1", PING_ADDRESS)
    world.run_for(5_000)
    assert [name for name in world.nodes if quorate(world, name)] == ["n1", "n2"]
    world.network.silent_pings.add(PING_ADDRESS)
    world.run_for(5_000)
    assert not any(quorate(world, name) for name in world.nodes)


@pytest.mark.parametrize("kind", ["register", "ping"])
def test_the_winning_half_can_delete_the_lost_nodes(kind: str) -> None:
    """A site is destroyed. Its nodes are deleted one by one, and do not affect quorum when they return."""
    world, cluster = split(kind, 4)
    for name in ("n3", "n4"):
        cluster.power_off(name)
    world.run_for(10_000)
    for name in ("n4", "n3"):
        before = len(world.trace)
        request = ChangeNodes(request_id=name, node=name, change="delete")
        cluster.process("n2", "ccm").post(Received(Local("crmd"), request))
        world.run_for(3_000)
        assert name not in view(world, "n1").votes
        assert not [line for line in world.trace[before:] if "WITHOUT quorum" in line.text]
    cluster.start(["n3", "n4"])
    world.run_for(20_000)
    assert [quorate(world, name) for name in ("n1", "n2")] == [True, True]


def test_claims_with_lost_answers_do_not_block_the_next_split(monkeypatch: pytest.MonkeyPatch) -> None:
    """The store answers reads in time, but completes writes only after the timeout."""
    world, cluster = split("register")
    finished = TieBreaker.on_finished

    def too_late(self: TieBreaker, operation: str, outcome: object) -> None:
        finished(self, operation, Failed("timed out") if isinstance(outcome, Written) else outcome)

    with monkeypatch.context() as patch:
        patch.setattr(TieBreaker, "on_finished", too_late)
        cut(cluster, "n1", "n2")
        world.run_for(5_000)
        cluster.heal()
        world.run_for(5_000)
    assert all(quorate(world, name) for name in world.nodes)
    cluster.power_off("n2")
    world.run_for(10_000)
    assert quorate(world, "n1")


def test_a_half_that_may_be_outvoted_by_a_new_node_is_not_granted() -> None:
    """Node n2 has accepted the addition of n3, and is partitioned before it receives the decision."""
    names = ["n1", "n2", "n3"]
    world = make_world(names, {"layers": "ground", "tie_breaker": "register", "listed": "2"}, 1)
    cluster = Cluster(world)
    cluster.start(names)
    world.run_for(15_000)
    world.register.delay_us = 300_000
    cluster.process("n1", "ccm").post(Received(Local("crmd"), ChangeNodes(request_id="1", node="n3", change="add")))
    while not any("node list 1" in line.text for line in world.trace):
        world.run_for(1)
        if cluster.process("n2", "ccm").machine.context.state.change is not None:  # type: ignore[attr-defined]
            cluster.cut("n1", "n2", both_ways=False)
    cut(cluster, "n2", "n1 n3")
    world.run_for(10_000)
    assert [name for name in names if quorate(world, name)] == ["n1", "n3"]

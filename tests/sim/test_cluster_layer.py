# SPDX-License-Identifier: GPL-2.0-or-later
"""heartbeat and ccm together, under virtual time: random faults, crashes between any two effects, and determinism."""

from __future__ import annotations

import os
import subprocess
import sys
from collections import Counter
from itertools import combinations
from pathlib import Path
from random import Random

import pytest

from ha.lib.machine import Effect, Everyone, Remote, Send
from ha.sim.agenda import MS
from ha.sim.cluster import Cluster
from ha.sim.disk import Disk
from ha.sim.guarantees import AgreedViews
from ha.sim.plan import CHANGING_SEEDS, plan
from ha.sim.process import Process
from ha.sim.stack import ha_cf, make_world
from ha.sim.world import Watcher
from tests.marking import marked
from tests.sim.cluster_layer import cluster_layer_run, make_cluster_layer

NODES = ["n1", "n2", "n3"]
MAX_MESSAGES_PER_S = 8
"""Most of 30 runs stay below 4.5; about one in seven, where the node comes back once more, has up to 7.3."""


class CcmMessages(Watcher):
    """Counts the messages of each ccm to other nodes. A broadcast counts once for each receiver."""

    def __init__(self, nodes: int) -> None:
        self.nodes = nodes
        self.sent: Counter[str] = Counter()

    def carrying_out(self, process: Process, effect: Effect) -> None:
        if process.name == "ccm" and isinstance(effect, Send) and isinstance(effect.to, (Remote, Everyone)):
            others = self.nodes - 1
            self.sent[process.host.name] += others if isinstance(effect.to, Everyone) else 1


@pytest.mark.parametrize("seed", marked(pytest.mark.heavy, range(1, 21), but=range(1, 5)))
def test_membership_under_random_faults(seed: int) -> None:
    result = cluster_layer_run(seed)
    assert result.ok, f"{result.failure}\nreplay: tests.sim.cluster_layer.cluster_layer_run({seed})"


@pytest.mark.heavy
@pytest.mark.parametrize("seed", [CHANGING_SEEDS + 13 * number for number in range(2, 7)])
def test_nodes_are_added_and_deleted_under_random_faults(seed: int) -> None:
    assert plan(seed).newcomers
    result = cluster_layer_run(seed)
    assert result.ok, f"{result.failure}\nreplay: tests.sim.cluster_layer.cluster_layer_run({seed})"


@pytest.mark.heavy
def test_equal_seeds_give_equal_runs_under_any_hash_seed() -> None:
    program = "from tests.sim.cluster_layer import cluster_layer_run; print(cluster_layer_run(11).fingerprint)"
    prints = {
        subprocess.run(
            [sys.executable, "-c", program],
            env={**os.environ, "PYTHONHASHSEED": hash_seed},
            cwd=Path(__file__).parents[2],
            capture_output=True,
            text=True,
            check=True,
        ).stdout.strip()
        for hash_seed in ("0", "1", "777")
    }
    assert prints == {cluster_layer_run(11).fingerprint}
    assert prints != {cluster_layer_run(12).fingerprint}


@pytest.mark.heavy
@pytest.mark.parametrize("worker", ["heartbeat", "ccm"])
@pytest.mark.parametrize("effects", range(0, 60, 2))
def test_a_crash_between_any_two_effects_of_a_join(worker: str, effects: int) -> None:
    """A worker of n2 crashes after a given number of effects while n3 joins. All three still end in one view."""
    world = make_cluster_layer(NODES, {}, 5)
    cluster = Cluster(world)
    cluster.start(["n1", "n2"])
    world.run_for(15_000)
    cluster.crash("n2", worker, effects)
    cluster.start(["n3"])
    world.run_for(10_000)
    views = next(watcher for watcher in world.watchers if isinstance(watcher, AgreedViews))
    newest = {views.newest[name] for name in NODES}
    assert len(newest) == 1
    assert {node for node, _ in views.views[newest.pop()].members} == set(NODES)


@pytest.mark.heavy
def test_a_flapping_node_causes_no_message_storm() -> None:
    """The node keeps leaving and joining, and every node forwards its connectivity reports."""
    names = [*NODES, "n4", "n5", "n6"]
    world = make_cluster_layer(names, {}, 5)
    messages = CcmMessages(len(names))
    world.watch(messages)
    Cluster(world).start(names)
    world.run_for(15_000)
    messages.sent.clear()
    world.network.lossy_nodes["n6"] = 0.8
    world.run_for(30_000)
    assert all(messages.sent[name] < 30 * MAX_MESSAGES_PER_S for name in names[:-1]), messages.sent


def test_simultaneous_crashes_cause_one_report_per_survivor() -> None:
    """The nodes are declared dead one after the other, because their last keepalives came at different times.

    Each ccm sends one report, the coordinator proposes one view, and each ccm accepts it.
    """
    names = [*NODES, "n4", "n5", "n6", "n7"]
    world = make_cluster_layer(names, {}, 5)
    messages = CcmMessages(len(names))
    world.watch(messages)
    cluster = Cluster(world)
    for name in names:
        cluster.start([name])
        world.run_for(45)
    world.run_for(15_000)
    messages.sent.clear()
    for name in names[4:]:
        cluster.power_off(name)
    world.run_for(3_000)
    views = next(watcher for watcher in world.watchers if isinstance(watcher, AgreedViews))
    assert {node for node, _ in views.views[views.newest["n1"]].members} == set(names[:4])
    others = len(names) - 1
    assert all(messages.sent[name] <= 2 * others + 3 for name in names[:4]), messages.sent


@pytest.mark.parametrize("profile", ["default", "fast"])
@pytest.mark.parametrize("victims", [("n5", "n6", "n7"), ("n1", "n2", "n4")], ids=["juniors", "seniors"])
@pytest.mark.parametrize("fifths", marked(pytest.mark.heavy, range(5), but=[2]))
def test_nodes_that_crash_together_are_lost_in_one_view(profile: str, victims: tuple[str, ...], fifths: int) -> None:
    """Their keepalives are out of step, and the crash falls anywhere between them."""
    names = [*NODES, "n4", "n5", "n6", "n7"]
    keepalive_ms = ha_cf(tuple(names), profile, 1).keepalive_ms
    world = make_cluster_layer(names, {"profile": profile}, 5)
    cluster = Cluster(world)
    for number, name in enumerate(names):
        cluster.start([name])
        world.nodes[name].set_clock(number * keepalive_ms // 4)
        world.run_for(keepalive_ms // 4)
    world.run_for(keepalive_ms * (50 + fifths) // 5)
    views = next(watcher for watcher in world.watchers if isinstance(watcher, AgreedViews))
    before, start = set(views.views), len(world.trace)
    assert len(views.views[views.newest["n3"]].members) == len(names)
    for name in victims:
        cluster.power_off(name)
    world.run_for(15 * keepalive_ms)
    since = [{node for node, _ in view.members} for name, view in views.views.items() if name not in before]
    assert since == [set(names) - set(victims)]
    given_up_at = {line.at_us // MS for line in world.trace[start:] if "active => dead" in line.text}
    assert len(given_up_at) > 1, "the losses were not staggered"


def test_a_heavy_node_outweighs_two_light_ones() -> None:
    world = make_cluster_layer(NODES, {"weights": "n3:3"}, 5)
    cluster = Cluster(world)
    cluster.start(NODES)
    world.run_for(2_000)
    for light in ("n1", "n2"):
        cluster.cut(light, "n3")
    world.run_for(3_000)
    views = next(watcher for watcher in world.watchers if isinstance(watcher, AgreedViews))
    held = [views.views[views.newest[name]] for name in NODES]
    assert [(len(view.members), view.quorate) for view in held] == [(2, False), (2, False), (1, True)]


@pytest.mark.heavy
@pytest.mark.parametrize("seed", range(1, 7))
def test_any_link_failures_in_a_large_cluster_end_in_agreed_views_and_no_traffic(seed: int) -> None:
    """In a cluster this large, only some nodes forward a report, and changes are reviewed in batches."""
    names = [f"n{number}" for number in range(1, 12)]
    chance, messages = Random(seed), CcmMessages(len(names))
    world = make_cluster_layer(names, {}, seed)
    world.network.quality.jitter_us = 2_000
    world.watch(messages)
    cluster = Cluster(world)
    cluster.start(names)
    world.run_for(1_000)
    cuts = chance.sample(list(combinations(names, 2)), chance.choice((2, 5, 12, 25, 40)))
    for one, other in cuts:
        cluster.cut(one, other, both_ways=chance.random() < 0.5)
        world.run_for(chance.randrange(30))
    world.run_for(15_000)
    views = next(watcher for watcher in world.watchers if isinstance(watcher, AgreedViews))
    for view in set(views.newest.values()):
        members = {node for node, _ in views.views[view].members}
        assert {views.newest[node] for node in members} == {view}
        assert not any(members.issuperset(cut) for cut in cuts)
    messages.sent.clear()
    world.run_for(2_000)
    assert not messages.sent


def test_a_slow_disk_evicts_no_member_when_a_node_is_added(monkeypatch: pytest.MonkeyPatch) -> None:
    world = make_world(["n1", "n2", "n3", "n4"], {"profile": "fast", "listed": "3"}, 1)
    cluster = Cluster(world)
    cluster.start(["n1", "n2", "n3"])
    cluster.run_until_idle()
    monkeypatch.setattr(Disk, "sync_us", lambda disk: 80 * MS)
    start = len(world.trace)
    assert cluster.change_nodes("add", "n4", at="n1") == "done"
    world.run_for(3_000)
    assert not [line for line in world.trace[start:] if "active => dead" in line.text]

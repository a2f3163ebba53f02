# SPDX-License-Identifier: GPL-2.0-or-later
"""View-synchronous multicast over the production heartbeat and ccm. `ViewSynchrony` watches every run as well."""

from __future__ import annotations

from collections import Counter, defaultdict
from random import Random

import pytest

from ha.attrd.msg import ClearNode
from ha.ccm.core import multicast, multicast_queue, review
from ha.ccm.msg import WINDOW, MembershipEvent
from ha.lib.machine import Effect, Event, Received, Remote
from ha.sim.cluster import Cluster
from ha.sim.process import Process
from ha.sim.programs import Program
from ha.sim.stack import make_world
from ha.sim.workers import Wrap
from ha.sim.world import Watcher

NODES = ["n1", "n2", "n3", "n4"]


class Group(Watcher):
    """An idle cluster. `heard` holds, by node, the messages and views that its module has received since."""

    def __init__(self, seed: int = 1, wrap: Wrap | None = None) -> None:
        self.world = make_world(NODES, {"layers": "ground"}, seed, wrap)
        self.cluster = Cluster(self.world)
        self.cluster.start(NODES)
        self.world.run_for(1_000)
        self.heard: defaultdict[str, list[str]] = defaultdict(list)
        self.between_ccms: Counter[str] = Counter()
        self.world.watch(self)

    def stepped(self, process: Process, event: Event, effects: list[Effect]) -> None:
        match process.name, event:
            case "attrd", Received(Remote(), ClearNode(node=word)):
                self.heard[process.host.name].append(word)
            case "attrd", Received(_, MembershipEvent(event="NEW_MEMBERSHIP", view=view)) if view is not None:
                self.heard[process.host.name].append(f"view of {len(view.members)}")
            case "ccm", Received(Remote(), message):
                self.between_ccms[type(message).__name__] += 1

    def send(self, node: str, *words: str) -> None:
        program = Program("test", self.cluster.process(node, "attrd"), lambda answer: None)
        for word in words:
            program.send(ClearNode(node=word))


@pytest.mark.heavy
def test_all_receive_everything_in_order_beyond_the_window_and_then_go_idle() -> None:
    group, words = Group(), [str(number) for number in range(2 * WINDOW + 5)]
    group.world.network.quality.loss = 0.1
    group.send("n2", *words)
    group.world.run_for(10_000)
    assert group.heard == dict.fromkeys(NODES, words)
    group.between_ccms.clear()
    group.world.run_for(10_000)
    assert not group.between_ccms


@pytest.mark.parametrize(("sender", "witness"), [("n4", "n1"), ("n4", "n3"), ("n1", "n2"), ("n1", "n4")])
def test_a_lost_nodes_partly_delivered_messages_reach_all_survivors_before_the_view(sender: str, witness: str) -> None:
    group = Group()
    survivors = [node for node in NODES if node != sender]
    for node in survivors:
        if node != witness:
            group.cluster.cut(sender, node)
    group.send(sender, "last", "words")
    group.world.run_for(5)
    assert set(group.heard) == {sender, witness}
    group.cluster.power_off(sender)
    group.world.run_for(2_000)
    assert [group.heard[node] for node in survivors] == [["last", "words", "view of 3"]] * 3


def test_messages_that_all_members_have_need_no_flush_at_a_view_change() -> None:
    group = Group()
    group.cluster.power_off("n4")
    group.send("n2", "never stable")
    group.world.run_for(2_000)
    assert group.heard == {node: ["never stable", "view of 3"] for node in NODES[:3]}
    assert (group.between_ccms["Accept"], group.between_ccms["Flush"]) == (2, 0)


def test_messages_sent_during_a_view_change_are_delivered_in_the_new_view() -> None:
    group = Group()
    group.cluster.power_off("n4")
    group.world.run_for(700)
    group.cluster.freeze("n3", "ccm")
    assert group.world.run_while(lambda: not group.between_ccms["Accept"], 800)
    group.send("n2", "meanwhile")
    group.world.run_for(2_000)
    assert group.heard["n1"] == group.heard["n2"] == ["view of 3", "meanwhile"]


@pytest.mark.parametrize("worker", ["heartbeat", "ccm"])
def test_messages_lost_in_a_receivers_worker_crash_are_resent(worker: str) -> None:
    group = Group()
    group.send("n2", "before")
    group.world.run_for(50)
    group.cluster.freeze("n3", worker)
    group.send("n2", "lost")
    group.world.run_for(50)
    group.cluster.kill("n3", worker)
    group.world.run_for(100)
    group.send("n2", "after")
    group.world.run_for(2_000)
    assert [word for word in group.heard["n3"] if word != "view of 4"] == ["before", "lost", "after"]


@pytest.mark.heavy
def test_a_flood_is_dropped_and_logged_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(multicast_queue, "MAX_WAITING", 10)
    group, words = Group(), [str(number) for number in range(WINDOW + 50)]
    group.cluster.power_off("n4")
    group.send("n2", *words)
    group.world.run_for(2_000)
    assert group.heard["n1"] == [*words[:WINDOW], "view of 3", *words[WINDOW : WINDOW + 10]]
    assert sum("dropping messages of attrd" in line.text for line in group.world.trace) == 1


def test_streams_of_ccms_that_are_long_gone_are_forgotten(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(multicast, "MAX_STREAMS", 2)
    group = Group()
    for word in "abcd":
        group.cluster.kill("n2", "ccm")
        group.send("n2", word)
        group.world.run_for(1_000)
    assert group.heard["n1"] == list("abcd")
    assert len(group.cluster.process("n1", "ccm").machine.multicaster._streams) == 2


@pytest.mark.heavy
@pytest.mark.parametrize("seed", range(1, 13))
def test_all_nodes_multicast_while_links_and_workers_fail(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    if seed % 2:
        monkeypatch.setattr(review, "NODES_PER_REVIEW_MS", 1)  # changes are batched, as in a large cluster
    group, chance = Group(seed), Random(seed)
    group.world.network.quality.loss, group.world.network.quality.jitter_us = 0.05, 5_000
    for number in range(300):
        one, other = chance.sample(NODES, 2)
        group.send(chance.choice(NODES), str(number))
        if number % 25 == 0:
            group.cluster.cut(one, other, both_ways=chance.random() < 0.5)
        elif number % 70 == 0:
            group.cluster.heal()
        elif number % 40 == 0 and (worker := chance.choice(["heartbeat", "ccm"])) in group.cluster.node(one).processes:
            group.cluster.crash(one, worker, chance.randrange(200))
        group.world.run_for(chance.randrange(80))
    group.cluster.heal()
    for node in NODES:
        for process in group.cluster.node(node).processes.values():
            process.crash_after = None
    group.world.run_for(20_000)
    group.send("n1", "the end")
    group.world.run_for(2_000)
    assert [group.heard[node][-1] for node in NODES] == ["the end"] * len(NODES)

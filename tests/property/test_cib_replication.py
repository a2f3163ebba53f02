# SPDX-License-Identifier: GPL-2.0-or-later
"""The configuration is durable under any message order, disk failures, worker crashes, power loss and partitions.

Acknowledged writes survive, equal versions have equal bytes, and all nodes converge to one CIB once the faults end.
"""

from __future__ import annotations

from dataclasses import replace
from random import Random

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from ha.cib.core.writer import Writer
from ha.cib.model.document import Document
from ha.cib.msg import Accepted, CannotStore, Written
from tests.unit.cib.history import Fate, breaches
from tests.unit.cib.world import World

NAMES = ("n1", "n2", "n3", "n4", "n5")


class History:
    """The requests and replies so far, by request. Time is the number of steps."""

    def __init__(self) -> None:
        self.fates: dict[str, Fate] = {}
        self.moment = 0
        self._heard: dict[str, int] = {}

    def ask(self, request_id: str, fate: Fate) -> None:
        self.fates[request_id] = fate

    def hear(self, world: World) -> None:
        self.moment += 1
        for name, node in world.nodes.items():
            for message in node.replies[self._heard.get(name, 0) :]:
                if isinstance(message, Written) and message.request_id in self.fates:
                    self._take(message)
            self._heard[name] = len(node.replies)

    def _take(self, written: Written) -> None:
        fate = self.fates[written.request_id]
        if fate.outcome == "unknown":
            self.fates[written.request_id] = replace(
                fate, answered=self.moment, outcome=written.outcome, version=written.version
            )


def _split(world: World, chance: Random) -> None:
    """A new partition of the nodes into views; every node that is up belongs to one."""
    names = list(world.nodes)
    chance.shuffle(names)
    cut = chance.randrange(len(names) + 1)
    for group in (sorted(names[:cut]), sorted(names[cut:])):
        if group:
            world.view(*group, writer=chance.choice(group))


def _disturb(world: World, chance: Random, history: History) -> None:
    name = chance.choice(list(world.nodes))
    action = chance.random()
    if action < 0.35:
        option, value = f"o{chance.randrange(12)}", str(world.requests)
        history.ask(world.option(name, option, value), Fate(option, value, history.moment))
    elif action < 0.55:
        world.node_state(name, str(world.requests))
    elif action < 0.75:
        world.restart(name)
    elif action < 0.85:
        # A node that lost its power leaves the view and comes back into another.
        world.views.pop(name, None)
        world.restart(name, power=True)
        _split(world, chance)
    elif action < 0.93:
        disk = world.nodes[name].disk
        disk.is_read_only = not disk.is_read_only
    else:
        _split(world, chance)


def _run(seed: int, nodes: int, steps: int) -> list[str]:
    """Describe each violation of an acknowledged write. All other invariants are asserted during the run."""
    chance = Random(seed)
    history = History()
    world = World(*NAMES[:nodes])
    world.settle()
    world.view(*world.nodes)
    for _ in range(steps):
        choices = world.choices()
        if choices and chance.random() < 0.93:
            world.happen(chance.choice(choices))
        else:
            _disturb(world, chance, history)
        history.hear(world)
    for node in world.nodes.values():
        node.disk.is_read_only = False
    world.view(*world.nodes, writer=chance.choice(list(world.nodes)))
    world.settle(seconds=30)
    assert len(world.digests()) == 1
    history.hear(world)
    root = Document.from_bytes(world.nodes["n1"].disk.shown).root
    values = {str(pair.get("name")): str(pair.get("value")) for pair in root.iter("nvpair")}
    return breaches(list(history.fates.values()), values, world.nodes["n1"].core.version)  # type: ignore[union-attr]


@pytest.mark.heavy
@settings(max_examples=80, deadline=None)
@given(st.integers(0, 2**32), st.sampled_from([1, 2, 3, 3, 5]), st.sampled_from([100, 400]))
@example(317313733, 2, 400)  # acknowledged while an older generation was on its way to shared memory
def test_nothing_acknowledged_is_lost(seed: int, nodes: int, steps: int) -> None:
    assert _run(seed, nodes, steps) == []


@pytest.mark.heavy
def test_a_writer_that_treats_memory_as_durable_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    def cannot_store(self: Writer, node: str, message: CannotStore) -> None:
        if message.seq < 0:
            self.on_have(node, message.have)
        else:
            self.on_accepted(node, Accepted(ballot=message.have.ballot, seq=message.seq))

    monkeypatch.setattr(Writer, "on_cannot_store", cannot_store)
    with pytest.raises(AssertionError, match="CIB "):
        for seed in range(40):
            assert _run(seed, nodes=3, steps=400) == []

# SPDX-License-Identifier: GPL-2.0-or-later
"""Faults that are aimed: a few kinds only, in quick succession, and at the moments when an agent is at work.

An even mix of all faults seldom has the same three meet. Prior art: Groce et al., "Swarm Testing" (ISSTA 2012).
"""

from __future__ import annotations

from random import Random

from ha.sim.administrators import LIVE, strike_at_migration
from ha.sim.agenda import MS, SECOND
from ha.sim.agents import AgentCall, Misbehaviour
from ha.sim.faults import Trouble, Troublemaker, prefer_elsewhere
from ha.sim.node import Node
from ha.sim.world import Watcher

PAUSE_US = (5 * MS, 2 * SECOND)
"""Between two faults."""
KINDS = (3, 10)
"""How many troublemakers a seed has, at least and at most."""
AMBUSH_SHARE = 0.15
"""Of the operations that change something."""


def move_slowly(trouble: Trouble) -> None:
    """A migration that outlasts a change of view, or that goes wrong at either end."""
    chance = trouble.chance
    rule = Misbehaviour("slow", LIVE, chance.choice(("migrate_to", "migrate_to", "migrate_from")), count=1)
    rule.extra_ms = chance.randrange(300, 9_000)
    if chance.random() < 0.2:
        rule.kind = "fails"
    trouble.cluster.misbehave(rule)
    trouble.tell(f"location wish-{LIVE} {LIVE} 1000: {chance.choice(list(trouble.cluster.world.nodes))}")


def few_of(troublemakers: tuple[Troublemaker, ...], chance: Random) -> tuple[Troublemaker, ...]:
    """Some of them, and one that keeps resources moving."""
    mover = chance.choice((move_slowly, move_slowly, strike_at_migration, prefer_elsewhere))
    return (*chance.sample(troublemakers, chance.randint(*KINDS)), mover, mover)


class Ambush(Watcher):
    """Lets a troublemaker loose just after an agent has begun, `left` more times."""

    def __init__(self, trouble: Trouble, troublemakers: tuple[Troublemaker, ...], left: int) -> None:
        self.trouble = trouble
        self.troublemakers = troublemakers
        self.left = left

    def agent_begins(self, node: Node, call: AgentCall) -> None:
        if self.left and self.trouble.chance.random() < AMBUSH_SHARE:
            self.trouble.later(0, self.trouble.chance.choice((5, 50, 250)), self._strike)

    def _strike(self) -> None:
        if self.left:
            self.left -= 1
            self.trouble.chance.choice(self.troublemakers)(self.trouble)

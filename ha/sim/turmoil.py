# SPDX-License-Identifier: GPL-2.0-or-later
"""Faults that are aimed: a few kinds only, in quick succession, and at the moments when an agent is at work.

An even mix of all faults seldom has the same three meet. Prior art: Groce et al., "Swarm Testing" (ISSTA 2012).
"""

from __future__ import annotations

from collections import deque
from random import Random

from ha.machine import Effect, Event, Received
from ha.sim.administrators import LIVE, restart_node, strike_at_migration
from ha.sim.agenda import MS, SECOND
from ha.sim.agents import AgentCall, Misbehaviour
from ha.sim.faults import Trouble, Troublemaker, flap_link, isolate_node, prefer_elsewhere, pull_the_plug
from ha.sim.node import Node
from ha.sim.process import Process
from ha.sim.world import Violation, Watcher
from ha.te.msg import StartTransition

PAUSE_US = (5 * MS, 2 * SECOND)
"""Between two faults."""
KINDS = (2, 8)
"""How many troublemakers a seed has, at least and at most."""
AMBUSH_SHARE = 0.15
"""Of the operations that change something."""
SPIN_TRANSITIONS, SPIN_US = 40, 4 * SECOND
"""More than any troublemakers give reason for."""

WAITS_FOR_NODES = "property shutdown-lock=true"
VARIATIONS = (
    "property no-quorum-policy=freeze",
    "property no-quorum-policy=demote",
    WAITS_FOR_NODES,
    "property start-failure-is-fatal=false",
    "property migration-limit=1",
    "rsc_defaults resource-stickiness=100 failure-timeout=5s",
    "rsc_defaults multiple-active=stop_unexpected",
    f"order disk site {LIVE}",
    f"order guest {LIVE} db",
    f"colocation beside 500: db {LIVE}",
)
"""Of the configuration. None leaves a resource without a place when all is well."""
WITH_REPLICAS = (
    "order leads replicas site first-action=promote then-action=start",
    "colocation follows inf: site replicas with-rsc-role=Promoted",
)


def variations(chance: Random, *, promotions: bool) -> tuple[str, ...]:
    """A few, and no option or section twice."""
    drawn = chance.sample(VARIATIONS + WITH_REPLICAS * 3 * promotions, chance.randrange(5))
    return tuple({"defaults" if "rsc_defaults" in line else line.partition("=")[0]: line for line in drawn}.values())


def change_parameter(trouble: Trouble) -> None:
    """The resource has to be restarted."""
    resource_id = trouble.chance.choice(("web", "db", LIVE))
    trouble.tell(f"primitive {resource_id} ocf:heartbeat:Dummy params fake={trouble.chance.randrange(3)}")


def slow_roles(trouble: Trouble) -> None:
    """Promotions, demotions and their notifications take time, or fail."""
    chance = trouble.chance
    rule = Misbehaviour("slow", "", chance.choice(("promote", "demote", "notify")), count=chance.randint(1, 3))
    rule.extra_ms = chance.randrange(100, 1_900)
    if chance.random() < 0.3:
        rule.kind, rule.count = "fails", 1
    trouble.cluster.misbehave(rule)


def move_promoted(trouble: Trouble) -> None:
    node = trouble.chance.choice(list(trouble.cluster.world.nodes))
    trouble.tell(f"location lead-{node} replicas role=Promoted {trouble.chance.randrange(1, 1_000)}: {node}")


def move_slowly(trouble: Trouble) -> None:
    """A migration that outlasts a change of view, or that goes wrong at either end."""
    chance = trouble.chance
    rule = Misbehaviour("slow", LIVE, chance.choice(("migrate_to", "migrate_to", "migrate_from")), count=1)
    rule.extra_ms = chance.randrange(300, 9_000)
    if chance.random() < 0.2:
        rule.kind = "fails"
    trouble.cluster.misbehave(rule)
    trouble.tell(f"location wish-{LIVE} {LIVE} 1000: {chance.choice(list(trouble.cluster.world.nodes))}")


def few_of(troublemakers: tuple[Troublemaker, ...], chance: Random, *, promotions: bool) -> tuple[Troublemaker, ...]:
    """Some of them, one that takes nodes away, and two that keep resources moving."""
    movers: tuple[Troublemaker, ...] = (
        move_slowly,
        move_slowly,
        strike_at_migration,
        prefer_elsewhere,
        change_parameter,
    )
    movers += (move_promoted, move_promoted, slow_roles) * 2 * promotions
    taker = chance.choice((isolate_node, isolate_node, flap_link, pull_the_plug, restart_node))
    return (*chance.sample(troublemakers, chance.randint(*KINDS)), taker, *chance.sample(movers, 2))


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


class NoSpinning(Watcher):
    """A DC that decides again and again without a pause comes to rest in the end, too; but it floods logs and disks."""

    def __init__(self) -> None:
        self._begun_us: deque[int] = deque(maxlen=SPIN_TRANSITIONS)

    def stepped(self, process: Process, event: Event, effects: list[Effect]) -> None:
        if process.name == "tengine" and isinstance(event, Received) and isinstance(event.message, StartTransition):
            self._begun_us.append(process.world.agenda.now_us)
            if len(self._begun_us) == SPIN_TRANSITIONS and self._begun_us[-1] - self._begun_us[0] < SPIN_US:
                raise Violation("liveness", f"{SPIN_TRANSITIONS} transitions in {SPIN_US // SECOND} s")

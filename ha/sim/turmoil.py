# SPDX-License-Identifier: GPL-2.0-or-later
"""Faults that are aimed: a few kinds only, in quick succession, and at the moments when an agent is at work.

An even mix of all faults seldom has the same three meet. Prior art: Groce et al., "Swarm Testing" (ISSTA 2012).
"""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from functools import partial
from random import Random
from typing import Literal

from ha.machine import Effect, Event, Received
from ha.sim.administrators import LIVE, clean_up, restart_node, stop_resource, strike_at_migration
from ha.sim.agenda import MS, SECOND
from ha.sim.agents import AgentCall, Misbehaviour
from ha.sim.faults import (
    Trouble,
    Troublemaker,
    break_resource,
    crash_worker,
    flap_link,
    isolate_node,
    kill_worker,
    limit_batches,
    prefer_elsewhere,
    pull_the_plug,
    restart_worker,
    split,
    turn_clock,
)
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
GUEST_BLOCKS, GUEST_RESTARTS = (
    f"primitive {LIVE} ocf:heartbeat:Dummy op monitor interval=1s on-fail={what} op monitor interval=10s on-fail={what}"
    for what in ("block", "restart")
)
VARIATIONS = (
    "property no-quorum-policy=freeze",
    "property no-quorum-policy=demote",
    WAITS_FOR_NODES,
    "property start-failure-is-fatal=false",
    "property migration-limit=1",
    "rsc_defaults resource-stickiness=100 failure-timeout=5s",
    "rsc_defaults multiple-active=stop_unexpected",
    "property priority-fencing-delay=3s concurrent-fencing=false",
    f"location unseen {LIVE} resource-discovery=never -inf: n3",
    *(f"primitive web ocf:heartbeat:Dummy op monitor interval=10s on-fail={what}" for what in ("block", "standby")),
    *(f"primitive {LIVE} ocf:heartbeat:Dummy op monitor interval=1s on-fail={what}" for what in ("block", "restart")),
    f"order disk site {LIVE}",
    f"order guest {LIVE} db",
    f"colocation beside 500: db {LIVE}",
)
"""Of the configuration. None leaves a resource without a place when all is well."""
ON_THE_PROMOTED = (
    "order leads replicas site first-action=promote then-action=start",
    "colocation follows inf: site replicas with-rsc-role=Promoted",
)
WITH_REPLICAS = (
    *ON_THE_PROMOTED,
    "clone replicas meta ordered=true",
    "clone replicas meta notify=false interleave=true",
)


def variations(chance: Random, *, promotions: bool) -> tuple[str, ...]:
    return tuple(chance.sample(VARIATIONS + WITH_REPLICAS * 2 * promotions, chance.randrange(6)))


def change_policy(trouble: Trouble) -> None:
    trouble.tell(f"property no-quorum-policy={trouble.chance.choice(('stop', 'freeze', 'demote'))}")


def kill_all_workers(trouble: Trouble) -> None:
    """As when rmd dies, or reloads."""
    node = trouble.node()
    for name in [name for name in node.processes if name != "rmd"]:
        trouble.cluster.kill(node.name, name)


def kill_everywhere(trouble: Trouble) -> None:
    """One worker on all nodes, as a message that it cannot stand would."""
    name = trouble.chance.choice(("ccm", "cib", "crmd", "attrd", "lrmd", "stonithd", "heartbeat"))
    for node in trouble.cluster.powered():
        if name in node.processes:
            trouble.cluster.kill(node.name, name)


def give_worker_up(trouble: Trouble) -> None:
    """On a node whose stops may be slow. Somebody boots it when all is healed."""
    node = trouble.node()
    process = node.processes.get(trouble.chance.choice(("heartbeat", "heartbeat", "ccm", "cib", "crmd", "attrd")))
    if process is None or process.name not in node.supervisor.wanted or node.supervisor.has_given_up or node.paused:
        return
    extra_ms = trouble.chance.choice((0, 1_500, 19_000))
    trouble.cluster.misbehave(Misbehaviour("slow", "", "stop", node.name, extra_ms, count=len(trouble.resources)))
    node.supervisor.give_up(process)


def black_out(trouble: Trouble) -> None:
    """Nearly all nodes lose power at once."""
    for node in trouble.cluster.powered():
        if trouble.chance.random() < 0.7:
            node.power_off("black-out")
            trouble.later(100, 8_000, node.power_on)


def banish(trouble: Trouble, exiles: Sequence[str] = ()) -> None:
    """Once: up to half of the nodes are cut off until the swarm lets them back. Their stops may take nearly all the
    time that they have."""
    world, chance = trouble.cluster.world, trouble.chance
    if world.network.exiles:
        return
    exiles = exiles or sorted({trouble.node().name for _ in range(len(world.nodes) // 2)})
    world.log("network", "operator", f"cut {' '.join(exiles)} off for long")
    world.network.exiles.update(exiles)
    if chance.random() < 0.5:
        for name in exiles:
            trouble.cluster.misbehave(Misbehaviour("slow", "", "stop", name, 19_000, count=len(trouble.resources)))


def banish_in_mid_change(trouble: Trouble) -> None:
    """The DC is among the exiles, and is reconfigured before it notices. For a while the others may still hear it; and
    one of its workers may die when it should stop."""
    world, chance = trouble.cluster.world, trouble.chance
    dcs = [node for node in trouble.cluster.powered() if "tengine" in node.processes]
    if world.network.exiles or not dcs:
        return
    dc = chance.choice(dcs)
    exiles = sorted({dc.name, *(trouble.node().name for _ in range(len(world.nodes) // 2 - 1))})
    for name in [name for name in world.nodes if name not in exiles]:
        trouble.cluster.cut(name, dc.name, both_ways=False)
    trouble.later(0, chance.choice((1, 900)), partial(banish, trouble, exiles))
    for _ in range(chance.randint(1, 3)):
        trouble.later(0, 900, partial(trouble.tell, _about_stops(trouble, dc.name), dc))
    if chance.random() < 0.5:
        trouble.later(800, 2_000, partial(_kill, trouble, dc, chance.choice(("crmd", "crmd", "cib", "pengine"))))


def banish_as_it_blocks(trouble: Trouble) -> None:
    """The guest's host is among the exiles. Its monitor fails just before the cut or after it, while the guest lives
    on; clean-ups and changes of on-fail fall around that."""
    world, chance = trouble.cluster.world, trouble.chance
    if world.network.exiles:
        return
    host, *_ = trouble.cluster.places().get(LIVE) or [trouble.node().name]
    exiles = sorted({host, *(trouble.node().name for _ in range(len(world.nodes) // 2 - 1))})
    failure = Misbehaviour("fails", LIVE, "monitor", host, count=chance.choice((1, 100, 100)))
    trouble.later(0, 1_200, partial(trouble.cluster.misbehave, failure))
    trouble.later(1_000, 1_500, partial(banish, trouble, exiles))
    for _ in range(chance.choice((0, 0, 1, 2))):
        trouble.later(0, 2_500, partial(chance.choice((clean_up, _react_anew)), trouble))


def _react_anew(trouble: Trouble) -> None:
    trouble.tell(trouble.chance.choice((GUEST_BLOCKS, GUEST_RESTARTS)))


def waver(trouble: Trouble) -> None:
    trouble.tell(_about_stops(trouble, trouble.node().name))


def _about_stops(trouble: Trouble, node: str) -> str:
    """A change of what that node would stop without quorum, one way or the other."""
    chance = trouble.chance
    truth, resource_id = chance.choice(("true", "false")), chance.choice(("web", "db", LIVE))
    trouble.unmanaged.add(resource_id)
    return chance.choice(
        (
            f"property maintenance-mode={truth}",
            f"node {node} maintenance={truth}",
            f"primitive {resource_id} ocf:heartbeat:Dummy meta is-managed={truth}",
            f"property no-quorum-policy={chance.choice(('stop', 'freeze'))}",
        )
    )


def _kill(trouble: Trouble, node: Node, worker: str) -> None:
    if worker in node.processes:
        trouble.cluster.kill(node.name, worker)


def regroup(trouble: Trouble) -> None:
    """One partition gives way to another, without a moment in which all meet."""
    trouble.cluster.world.log("network", "operator", "mend all")
    trouble.cluster.world.network.heal_all()
    split(trouble)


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
    """A migration that outlasts a change of view, or of mind."""
    _move(trouble, "slow")


def move_badly(trouble: Trouble) -> None:
    _move(trouble, "fails")


def _move(trouble: Trouble, how: Literal["slow", "fails"]) -> None:
    chance = trouble.chance
    operation = chance.choice(("migrate_to", "migrate_to", "migrate_from"))
    trouble.cluster.misbehave(Misbehaviour(how, LIVE, operation, extra_ms=chance.randrange(300, 9_000), count=1))
    trouble.tell(f"location wish-{LIVE} {LIVE} 1000: {chance.choice(list(trouble.cluster.world.nodes))}")


def slow_agents(trouble: Trouble) -> None:
    """Until all is healed, half of all operations outlast the DC's patience; none its timeout."""
    for resource_id in trouble.resources:
        for operation in ("start", "stop", "monitor", "promote", "demote", "migrate_from"):
            if trouble.chance.random() < 0.5:
                extra_ms = trouble.chance.randrange(500, 1_900)
                trouble.cluster.misbehave(Misbehaviour("slow", resource_id, operation, extra_ms=extra_ms))


def think_again(trouble: Trouble) -> None:
    """A standby that is taken back while it is carried out."""
    name = trouble.node().name
    trouble.tell(f"node {name} standby=on")
    trouble.later(100, 3_000, lambda: trouble.tell(f"node {name} standby=off"))


def unseat_dc(trouble: Trouble) -> None:
    for node in trouble.cluster.powered():
        if {"crmd", "tengine"} <= node.processes.keys():
            trouble.cluster.kill(node.name, trouble.chance.choice(("crmd", "crmd", "tengine")))


TAKERS = (isolate_node, isolate_node, flap_link, pull_the_plug, restart_node, regroup, regroup)
MOVERS = (move_slowly, move_slowly, move_badly, strike_at_migration, prefer_elsewhere, change_parameter)
ROLE_MOVERS = (move_promoted, move_promoted, slow_roles) * 2
MORE = (change_policy, kill_all_workers, kill_everywhere, black_out, break_resource) * 2

GENTLE: tuple[Troublemaker, ...] = (
    kill_worker, crash_worker, restart_worker, kill_all_workers, kill_everywhere, move_slowly, move_slowly,
    prefer_elsewhere, clean_up, limit_batches, turn_clock,
)  # fmt: skip
"""None of these is a reason to fence a node, or to restart what can move live."""


HASTY: tuple[Troublemaker, ...] = (
    think_again, think_again, think_again, unseat_dc, unseat_dc, prefer_elsewhere, change_parameter, stop_resource,
    clean_up, break_resource,
)  # fmt: skip
"""Reasons to decide anew while `slow_agents` are at work."""


def few_of(troublemakers: tuple[Troublemaker, ...], chance: Random, *, promotions: bool) -> tuple[Troublemaker, ...]:
    """Some of them, one that takes nodes away, and two that keep resources moving."""
    some = chance.sample(troublemakers + MORE, chance.randint(*KINDS))
    return (*some, chance.choice(TAKERS), *chance.sample(MOVERS + ROLE_MOVERS * promotions, 2))


class GuestLives(Watcher):
    """P4, among GENTLE troublemakers."""

    def agent_begins(self, node: Node, call: AgentCall) -> None:
        if (call.resource_id, call.operation) == (LIVE, "stop") and node.agents.may_be_active(LIVE):
            raise Violation("P4", f"{LIVE} is stopped on {node.name}, although it can move live")

    def powered_off(self, node: Node) -> None:
        raise Violation("P4", f"{node.name} is fenced after faults of workers only")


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
            self._begun_us.append(process.env.agenda.now_us)
            if len(self._begun_us) == SPIN_TRANSITIONS and self._begun_us[-1] - self._begun_us[0] < SPIN_US:
                raise Violation("liveness", f"{SPIN_TRANSITIONS} transitions in {SPIN_US // SECOND} s")

# SPDX-License-Identifier: GPL-2.0-or-later
"""Targeted faults: only a few kinds per run, in quick succession, and timed to hit while an agent is running.

In an even mix of all faults, any particular three rarely coincide. Prior art: Groce et al., "Swarm Testing" (ISSTA
2012).
"""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from functools import partial
from random import Random
from typing import Literal

from ha.lib.machine import Effect, Event, Received
from ha.sim.administrators import LIVE, clean_up, fail_during_migration, restart_node, stop_resource
from ha.sim.agenda import MS, SECOND
from ha.sim.agents import AgentCall, Misbehaviour
from ha.sim.computer import Computer
from ha.sim.faults import (
    FaultContext,
    FaultInjector,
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
    step_clock,
)
from ha.sim.node import Node
from ha.sim.process import Process
from ha.sim.world import Violation, Watcher
from ha.te.msg import StartTransition

PAUSE_US = (5 * MS, 2 * SECOND)
"""The range of pauses between two faults."""
KINDS = (2, 8)
"""The minimum and maximum number of fault injectors that one seed draws."""
TRIGGER_SHARE = 0.15
"""The fraction of agent calls, other than monitors, that trigger a fault."""
SPIN_TRANSITIONS, SPIN_US = 40, 4 * SECOND
"""No fault justifies this many transitions in this time."""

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
"""Optional configuration lines. With any of them, every resource can still run in a healthy cluster."""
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


def change_policy(context: FaultContext) -> None:
    context.configure(f"property no-quorum-policy={context.chance.choice(('stop', 'freeze', 'demote'))}")


def kill_all_workers(context: FaultContext) -> None:
    """Kill all workers of one node, as happens when rmd dies or reloads."""
    node = context.node()
    for name in [name for name in node.processes if name != "rmd"]:
        context.cluster.kill(node.name, name)


def kill_everywhere(context: FaultContext) -> None:
    """Kill the same worker on all nodes, as a message that crashes it would."""
    name = context.chance.choice(("ccm", "cib", "crmd", "attrd", "lrmd", "stonithd", "heartbeat"))
    for node in context.cluster.powered():
        if name in node.processes:
            context.cluster.kill(node.name, name)


def give_worker_up(context: FaultContext) -> None:
    """Make rmd stop restarting a worker, on a node whose stops may be slow. The swarm reboots the node at the end."""
    node = context.node()
    process = node.processes.get(context.chance.choice(("heartbeat", "heartbeat", "ccm", "cib", "crmd", "attrd")))
    if process is None or process.name not in node.supervisor.wanted or node.supervisor.has_given_up or node.paused:
        return
    extra_ms = context.chance.choice((0, 1_500, 19_000))
    context.cluster.misbehave(Misbehaviour("slow", "", "stop", node.name, extra_ms, count=len(context.resources)))
    node.supervisor.give_up(process)


def black_out(context: FaultContext) -> None:
    """Cut the power of most nodes at once."""
    for node in context.cluster.powered():
        if context.chance.random() < 0.7:
            node.power_off("black-out")
            context.later(100, 8_000, node.power_on)


def begin_long_partition(context: FaultContext, minority: Sequence[str] = ()) -> None:
    """Begin the run's one long partition, of these nodes or of up to half of all nodes. Only the swarm ends it.

    Stops on the partitioned nodes may take nearly their whole timeout.
    """
    world, chance = context.cluster.world, context.chance
    if world.network.minority:
        return
    minority = minority or sorted({context.node().name for _ in range(len(world.nodes) // 2)})
    world.log("network", "operator", f"cut {' '.join(minority)} off for long")
    world.network.minority.update(minority)
    if chance.random() < 0.5:
        for name in minority:
            context.cluster.misbehave(Misbehaviour("slow", "", "stop", name, 19_000, count=len(context.resources)))


def partition_dc_during_change(context: FaultContext) -> None:
    """Begin the long partition with the DC in the minority, and reconfigure the DC before it notices.

    For a moment the others may still receive its messages. One of its workers may die just when it should stop
    resources.
    """
    world, chance = context.cluster.world, context.chance
    dcs = [node for node in context.cluster.powered() if "tengine" in node.processes]
    if world.network.minority or not dcs:
        return
    dc = chance.choice(dcs)
    minority = sorted({dc.name, *(context.node().name for _ in range(len(world.nodes) // 2 - 1))})
    for name in [name for name in world.nodes if name not in minority]:
        context.cluster.cut(name, dc.name, both_ways=False)
    context.later(0, chance.choice((1, 900)), partial(begin_long_partition, context, minority))
    for _ in range(chance.randint(1, 3)):
        context.later(0, 900, partial(context.configure, _stop_policy_change(context, dc.name), dc))
    if chance.random() < 0.5:
        context.later(800, 2_000, partial(_kill, context, dc, chance.choice(("crmd", "crmd", "cib", "pengine"))))


def partition_during_blocking_failure(context: FaultContext) -> None:
    """Begin the long partition with the node of the resource LIVE in the minority.

    That resource keeps running, but its monitor fails just before or after the partition. Cleanups and changes of
    on-fail happen around the same time.
    """
    world, chance = context.cluster.world, context.chance
    if world.network.minority:
        return
    host, *_ = context.cluster.places().get(LIVE) or [context.node().name]
    minority = sorted({host, *(context.node().name for _ in range(len(world.nodes) // 2 - 1))})
    failure = Misbehaviour("fails", LIVE, "monitor", host, count=chance.choice((1, 100, 100)))
    context.later(0, 1_200, partial(context.cluster.misbehave, failure))
    context.later(1_000, 1_500, partial(begin_long_partition, context, minority))
    for _ in range(chance.choice((0, 0, 1, 2))):
        context.later(0, 2_500, partial(chance.choice((clean_up, _change_on_fail)), context))


def _change_on_fail(context: FaultContext) -> None:
    context.configure(context.chance.choice((GUEST_BLOCKS, GUEST_RESTARTS)))


def change_what_stops(context: FaultContext) -> None:
    context.configure(_stop_policy_change(context, context.node().name))


def _stop_policy_change(context: FaultContext, node: str) -> str:
    """Return a random configuration line that changes what this node would stop without quorum."""
    chance = context.chance
    truth, resource_id = chance.choice(("true", "false")), chance.choice(("web", "db", LIVE))
    context.unmanaged.add(resource_id)
    return chance.choice(
        (
            f"property maintenance-mode={truth}",
            f"node {node} maintenance={truth}",
            f"primitive {resource_id} ocf:heartbeat:Dummy meta is-managed={truth}",
            f"property no-quorum-policy={chance.choice(('stop', 'freeze'))}",
        )
    )


def _kill(context: FaultContext, node: Node, worker: str) -> None:
    if worker in node.processes:
        context.cluster.kill(node.name, worker)


def regroup(context: FaultContext) -> None:
    """Replace the current partition by another, without a moment in which all nodes are connected."""
    context.cluster.world.log("network", "operator", "heal all")
    context.cluster.world.network.heal_all()
    split(context)


def change_parameter(context: FaultContext) -> None:
    """Change a parameter of a resource, which forces its restart."""
    resource_id = context.chance.choice(("web", "db", LIVE))
    context.configure(f"primitive {resource_id} ocf:heartbeat:Dummy params fake={context.chance.randrange(3)}")


def slow_roles(context: FaultContext) -> None:
    """Make promotions, demotions or notifications slow, or make one of them fail."""
    chance = context.chance
    rule = Misbehaviour("slow", "", chance.choice(("promote", "demote", "notify")), count=chance.randint(1, 3))
    rule.extra_ms = chance.randrange(100, 1_900)
    if chance.random() < 0.3:
        rule.kind, rule.count = "fails", 1
    context.cluster.misbehave(rule)


def move_promoted(context: FaultContext) -> None:
    node = context.chance.choice(list(context.cluster.world.nodes))
    context.configure(f"location lead-{node} replicas role=Promoted {context.chance.randrange(1, 1_000)}: {node}")


def move_slowly(context: FaultContext) -> None:
    """Trigger a migration that is slow enough to overlap a change of view or configuration."""
    _move(context, "slow")


def move_badly(context: FaultContext) -> None:
    _move(context, "fails")


def _move(context: FaultContext, how: Literal["slow", "fails"]) -> None:
    chance = context.chance
    operation = chance.choice(("migrate_to", "migrate_to", "migrate_from"))
    context.cluster.misbehave(Misbehaviour(how, LIVE, operation, extra_ms=chance.randrange(300, 9_000), count=1))
    context.configure(f"location wish-{LIVE} {LIVE} 1000: {chance.choice(list(context.cluster.world.nodes))}")


def slow_agents(context: FaultContext) -> None:
    """Until the end, make half of all operations outlast the DC's wait after an abort, but not time out."""
    for resource_id in context.resources:
        for operation in ("start", "stop", "monitor", "promote", "demote", "migrate_from"):
            if context.chance.random() < 0.5:
                extra_ms = context.chance.randrange(500, 1_900)
                context.cluster.misbehave(Misbehaviour("slow", resource_id, operation, extra_ms=extra_ms))


def brief_standby(context: FaultContext) -> None:
    """Put a node into standby, and revert that while its resources are still moving."""
    context.turn_on_for_a_while(context.node().name, "standby", 100, 3_000)


def kill_dc_worker(context: FaultContext) -> None:
    for node in context.cluster.powered():
        if {"crmd", "tengine"} <= node.processes.keys():
            context.cluster.kill(node.name, context.chance.choice(("crmd", "crmd", "tengine")))


NODE_REMOVERS = (isolate_node, isolate_node, flap_link, pull_the_plug, restart_node, regroup, regroup)
MOVERS = (move_slowly, move_slowly, move_badly, fail_during_migration, prefer_elsewhere, change_parameter)
ROLE_MOVERS = (move_promoted, move_promoted, slow_roles) * 2
MORE = (change_policy, kill_all_workers, kill_everywhere, black_out, break_resource) * 2

GENTLE: tuple[FaultInjector, ...] = (
    kill_worker, crash_worker, restart_worker, kill_all_workers, kill_everywhere, move_slowly, move_slowly,
    prefer_elsewhere, clean_up, limit_batches, step_clock,
)  # fmt: skip
"""Faults that never justify fencing a node, or restarting a resource that can migrate live."""


RAPID_CHANGES: tuple[FaultInjector, ...] = (
    brief_standby, brief_standby, brief_standby, kill_dc_worker, kill_dc_worker, prefer_elsewhere,
    change_parameter, stop_resource, clean_up, break_resource,
)  # fmt: skip
"""Faults that abort transitions, for use together with `slow_agents`."""


def few_of(injectors: tuple[FaultInjector, ...], chance: Random, *, promotions: bool) -> tuple[FaultInjector, ...]:
    """Pick a few of these injectors, plus one that removes nodes and two that move resources."""
    some = chance.sample(injectors + MORE, chance.randint(*KINDS))
    return (*some, chance.choice(NODE_REMOVERS), *chance.sample(MOVERS + ROLE_MOVERS * promotions, 2))


class NoNeedlessRecovery(Watcher):
    """Checks worker recovery under GENTLE faults: no node is fenced, and the resource LIVE is never stopped."""

    def agent_begins(self, node: Computer, call: AgentCall) -> None:
        if (call.resource_id, call.operation) == (LIVE, "stop") and node.agents.may_be_active(LIVE):
            raise Violation("worker recovery", f"{LIVE} is stopped on {node.name}, although it can move live")

    def powered_off(self, node: Node) -> None:
        raise Violation("worker recovery", f"{node.name} is fenced after faults that need no fencing")


class AgentTrigger(Watcher):
    """Injects a fault just after an agent call has begun, up to `left` times."""

    def __init__(self, context: FaultContext, injectors: tuple[FaultInjector, ...], left: int) -> None:
        self.context = context
        self.injectors = injectors
        self.left = left

    def agent_begins(self, node: Computer, call: AgentCall) -> None:
        if self.left and self.context.chance.random() < TRIGGER_SHARE:
            self.context.later(0, self.context.chance.choice((5, 50, 250)), self._inject)

    def _inject(self) -> None:
        if self.left:
            self.left -= 1
            self.context.chance.choice(self.injectors)(self.context)


class NoSpinning(Watcher):
    """Fails a run in which the DC starts transitions in a tight loop. That may converge, but floods logs and disks."""

    def __init__(self) -> None:
        self._begun_us: deque[int] = deque(maxlen=SPIN_TRANSITIONS)

    def stepped(self, process: Process, event: Event, effects: list[Effect]) -> None:
        if process.name == "tengine" and isinstance(event, Received) and isinstance(event.message, StartTransition):
            self._begun_us.append(process.env.agenda.now_us)
            if len(self._begun_us) == SPIN_TRANSITIONS and self._begun_us[-1] - self._begun_us[0] < SPIN_US:
                raise Violation("liveness", f"{SPIN_TRANSITIONS} transitions in {SPIN_US // SECOND} s")

# SPDX-License-Identifier: GPL-2.0-or-later
"""Faults of fencing itself, and configurations with fencing levels and delays, for the swarm."""

from __future__ import annotations

from collections.abc import Sequence
from random import Random

from ha.sim.computer import BOOT_US
from ha.sim.faults import FaultContext, FaultInjector, heal_link, isolate_node, pull_the_plug
from ha.sim.guarantees import OneQuorum
from ha.sim.node import Node
from ha.sim.power import SwitchFault
from ha.sim.world import World

DEVICE, SPARE = "fence", "spare-fence"
"""The device of `ha.sim.stack.swarm_configuration`, and the one that `levels_and_delays` may add."""
POLL_MS = 200
ANSWER_CHECKS_MS = (50, 500)
"""The target of a false result must be able to answer when that is reported, and at these times after it."""


def answer_late(context: FaultContext) -> None:
    """Cut a node's power, and make the result of its fencing late. The node may be back before it."""
    node = context.node()
    context.cluster.break_switch(SwitchFault("late", node.name, context.chance.randrange(500, 30_000), count=1))
    context.unplug(node)


def lose_node_and_device(context: FaultContext) -> None:
    """Partition a node or cut its power, while every fencing fails or is slow for a long time."""
    fault = SwitchFault(context.chance.choice(("fails", "fails", "slow", "queued")), extra_ms=9_000)

    def repair() -> None:
        fault.count = 0

    context.cluster.break_switch(fault)
    context.later(5_000, 30_000, repair)
    context.chance.choice((isolate_node, pull_the_plug))(context)


def boot_quickly(context: FaultContext) -> None:
    """Let all machines boot within seconds, or within the deadtime, for a while."""
    for node in context.cluster.world.nodes.values():
        node.boot_us = context.chance.randrange(100_000, context.chance.choice((1_000_000, 5_000_000)))

    def boot_slowly() -> None:
        for node in context.cluster.world.nodes.values():
            node.boot_us = BOOT_US

    context.later(5_000, 30_000, boot_slowly)


def suspend_until_fenced(context: FaultContext) -> None:
    """Suspend a machine that the next reboot only resumes, some seconds before the agent reports its success.

    No cluster manager can detect that unless it hears the machine. So the switch does reset a machine that other faults
    keep from answering.
    """
    node, world = context.node(), context.cluster.world
    if not node.powered or node.paused:
        return
    boot = node.boot

    def reset_unless_heard() -> None:
        if node.boot == boot and not _can_answer(world, node):
            node.power_cycle("fenced after all")

    def on_false_result() -> None:
        reset_unless_heard()
        for delay_ms in ANSWER_CHECKS_MS:
            context.at(delay_ms, reset_unless_heard)

    late_ms = context.chance.randrange(2_000, 8_000)
    context.cluster.break_switch(SwitchFault("resumes", node.name, late_ms, count=1, on_false_result=on_false_result))
    node.pause()
    context.later(10_000, 30_000, node.resume)


def _can_answer(world: World, target: Node) -> bool:
    """Return True if the network is whole, and all running nodes have responsive workers and the target as a member."""
    network = world.network
    if network.cuts or network.minority or network.lossy_nodes or not network.quality.calm:
        return False
    views = next(each for each in world.watchers if isinstance(each, OneQuorum)).held
    for node in world.nodes.values():
        workers, view = [node.processes.get(name) for name in ("heartbeat", "ccm", "stonithd")], views.get(node.name)
        is_responsive = not node.paused and all(each is not None and not each.frozen for each in workers)
        if node.powered and not (is_responsive and view is not None and target.name in view.names()):
            return False
    return True


def hang_lists(context: FaultContext) -> None:
    """Make the next `list` of every node hang, and restart some stonithds, which then call it."""
    world = context.cluster.world
    world.log("switch", "operator", "the next list of each node hangs")
    world.switch.hanging_lists.update(world.nodes)
    for node in world.nodes.values():
        if "stonithd" in node.processes and context.chance.random() < 0.7:
            context.cluster.kill(node.name, "stonithd")
    context.later(1_000, 30_000, world.switch.hanging_lists.clear)


def swap_minority(context: FaultContext) -> None:
    """Partition one node, and then another in its place, preferably one that is waiting to fence the first."""
    names = list(context.cluster.world.nodes)
    if len(names) < 3:
        return
    first, other = context.chance.sample(names, 2)
    pauses = context.chance.random() < 0.3

    def rejoin(name: str, but: str = "") -> None:
        for each in names:
            if each not in (name, but):
                heal_link(context, name, each)

    def watch(polls: int) -> None:
        second = next((name for name in names if name != first and _delays_fencing(context.cluster.node(name))), "")
        if second or not polls:
            swap(second or other)
        else:
            context.at(POLL_MS, lambda: watch(polls - 1))

    def swap(second: str) -> None:
        context.cluster.isolate(second)
        rejoin(first, but=second)
        if pauses:
            context.pause(context.cluster.node(second), 2_000, 12_000)
        context.later(12_000, 25_000, lambda: rejoin(second))

    context.cluster.isolate(first)
    watch(context.chance.randrange(3_000, 10_000) // POLL_MS)


def _delays_fencing(node: Node) -> bool:
    stonithd = node.processes.get("stonithd")
    return stonithd is not None and any(timer.startswith(("delay ", "begin ")) for timer in stonithd.armed())


WITH_DEVICES: tuple[FaultInjector, ...] = (answer_late, boot_quickly, suspend_until_fenced, hang_lists, swap_minority)
"""Faults that every cluster with fence devices must survive."""


def levels_and_delays(chance: Random, nodes: Sequence[str]) -> tuple[str, ...]:
    """Draw lines that give DEVICE delays, a second device and levels. They are merged in order, after DEVICE exists."""
    delays = (
        f"pcmk_delay_base={chance.randrange(3, 12)}s",
        f"pcmk_delay_base={chance.choice(nodes)}:{chance.randrange(3, 10)}s",
        f"pcmk_delay_max={chance.randrange(2, 12)}s",
    )
    lines = []
    if chance.random() < 0.8:
        lines.append(f"primitive {DEVICE} stonith:fence_switch params {chance.choice(delays)}")
    if chance.random() < 0.3:
        lines += [f"property priority-fencing-delay={chance.randrange(2, 12)}s", "rsc_defaults priority=1"]
    if chance.random() < 0.6:
        levels = chance.choice((f"{DEVICE} {SPARE}", f"{SPARE} {DEVICE}", f"{DEVICE},{SPARE}"))
        parameters = chance.choice(("", *(f" params {delay}" for delay in delays)))
        lines.append(f"primitive {SPARE} stonith:fence_switch{parameters}")
        lines += [f"fencing_topology {node}: {levels}" for node in nodes if chance.random() < 0.8]
    return tuple(lines)
